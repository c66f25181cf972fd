#include "node/range_conflicts.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

#include "base/resolv_conf.h"
#include "base/text.h"
#include "base/word_list.h"
#include "linux/file.h"
#include "linux/netlink_client.h"
#include "node/node.h"

namespace trireme::node {
namespace {

/// These links keep their addresses after their cluster has been removed, until a reboot.
constexpr std::string_view kLinksOfOtherClusters = "cni0 tunl0 vxlan.calico cilium_host weave kube-bridge kube-ipvs0";

struct UsedAddress {
  IpAddress address;
  std::string role;
  std::string link;  ///< That has the address; empty if it is another machine's.
};

/// The node's own bridge and overlay devices are left out, also those that it is going to adopt.
std::vector<UsedAddress> addresses_of_links_and_routers() {
  auto netlink = linux::Netlink::open();
  if (!netlink.ok()) return {};
  std::map<int, std::string> links;
  for (const linux::Link& link : netlink->links().value_or({})) {
    if (!link.loopback && !link.name.starts_with(config::kBridgePrefix) && !link.name.starts_with("flannel"))
      links[link.index] = link.name;
  }
  std::vector<UsedAddress> used;
  for (const linux::Address& each : netlink->addresses().value_or({})) {
    if (links.contains(each.link))
      used.push_back({each.prefix.address, "the address of " + links[each.link], links[each.link]});
  }
  for (const linux::Route& route : netlink->routes().value_or({})) {
    if (links.contains(route.link) && !route.gateway.empty()) used.push_back({route.gateway, "this machine's router"});
  }
  return used;
}

std::vector<UsedAddress> used_addresses(const config::ClusterNetwork& network) {
  std::vector<UsedAddress> used = addresses_of_links_and_routers();
  for (const char* file : {"/etc/resolv.conf", "/run/systemd/resolve/resolv.conf"}) {
    for (const std::string& server : ResolvConf::parse(linux::read_file(file).value_or("")).servers) {
      // A host may use the cluster's DNS on purpose.
      if (const auto address = IpAddress::parse(server);
          address && std::ranges::count(network.dns_addresses, server) == 0)
        used.push_back({*address, "this machine's name server"});
    }
  }
  return used;
}

}  // namespace

std::vector<std::string> range_conflicts(const NodeSettings& node) {
  const config::ClusterNetwork& network = node.machine.network;
  const std::vector<UsedAddress> used = used_addresses(network);
  std::vector<std::string> lines;
  const auto check = [&](const std::vector<IpPrefix>& ranges, std::string_view users, std::string_view setting) {
    for (const IpPrefix& range : ranges) {
      const auto inside =
          std::ranges::find_if(used, [&](const UsedAddress& each) { return range.contains(each.address); });
      if (inside == used.end()) continue;
      lines.push_back(fmt::format(
          "{}, {}, is in the range of {}, {}: {}", inside->role, inside->address.to_string(), users, range.to_string(),
          !inside->link.empty() && is_among(kLinksOfOtherClusters, inside->link)
              ? fmt::format("if its cluster is gone, run `ip address flush dev {}`", inside->link)
              : fmt::format("create the cluster with another --{}", setting)));
    }
  };
  // Another vendor's network or proxy has links of its own in these ranges.
  if (node.overlay) check(network.pod_ranges, "pods", "cluster-cidr");
  if (node.proxy) check(network.service_ranges, "services", "service-cluster-ip-range");
  return lines;
}

bool is_about_to_take_ranges(const config::DataFolder& data) {
  return remembered_networks(data).empty() && !linux::exists(data.node_hold_file());
}

Status check_ranges_are_free(const NodeSettings& node) {
  if (!is_about_to_take_ranges(node.machine)) return {};
  const std::vector<std::string> conflicts = range_conflicts(node);
  return conflicts.empty() ? Status() : Status(Reason::kConflict, join_texts(conflicts, "\n"));
}

}  // namespace trireme::node
