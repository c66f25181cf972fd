#include "overlay/range_conflicts.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/log.h"

namespace trireme::overlay {

Result<std::vector<std::string>> resolve_range_conflicts(linux::Netlink& netlink, const IpPrefix& subnet,
                                                         std::string_view bridge, std::string_view sibling_prefix) {
  std::vector<std::string> problems;
  const auto own = netlink.link(bridge);
  TRY_ASSIGN(auto addresses, netlink.addresses());
  std::erase_if(addresses, [&](const linux::Address& address) {
    return address.prefix.masked() != subnet || (own.ok() && address.link == own->index);
  });
  if (addresses.empty()) return problems;
  TRY_ASSIGN(const auto links, netlink.links());
  for (const linux::Address& address : addresses) {
    const auto link = std::ranges::find(links, address.link, &linux::Link::index);
    if (link == links.end() || link->name == bridge) continue;
    const bool sibling = link->kind == "bridge" && !sibling_prefix.empty() && link->name.starts_with(sibling_prefix);
    if (sibling && std::ranges::count(links, link->index, &linux::Link::master) == 0) {
      TRY(netlink.delete_address(address));
      log::info("Removed the pod range from another cluster's unused bridge", {{"bridge", link->name}});
      continue;
    }
    problems.push_back(
        fmt::format("interface {} has this node's pod range {}, too: remove it, or choose another range for the pods",
                    link->name, subnet.to_string()));
  }
  return problems;
}

}  // namespace trireme::overlay
