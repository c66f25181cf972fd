#include "proxy/layer2.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>

#include "base/text.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "linux/tell_neighbours.h"
#include "proxy/service_route.h"

namespace trireme::proxy {
namespace {

using linux::Link;
using linux::Neighbour;
using linux::Netlink;

Status unless_absent(Status status) { return status.is(Reason::kNotFound) ? Status() : status; }

Neighbour entry(int link, const IpAddress& address) {
  Neighbour out;
  out.link = link;
  out.address = address;
  out.proxy = true;
  out.protocol = kServiceRoute;
  return out;
}

}  // namespace

Result<std::vector<Neighbour>> announced_entries(Netlink& netlink) {
  TRY_ASSIGN(auto proxies, netlink.proxies());
  std::erase_if(proxies, [](const Neighbour& each) { return each.protocol != kServiceRoute; });
  return proxies;
}

Result<Layer2> Layer2::open(std::string settings_file) {
  TRY_ASSIGN(Netlink netlink, Netlink::open());
  Layer2 opened(std::move(netlink));
  const std::string saved = linux::read_file(settings_file).value_or("");
  for (const std::string_view line : split_list(saved, '\n')) {
    if (const auto words = split(line, ' '); words.size() == 2) opened.before_.emplace(words[0], words[1]);
  }
  opened.settings_file_ = std::move(settings_file);
  return opened;
}

Result<std::map<IpAddress, Link>> Layer2::links_for(const std::set<IpAddress>& addresses, Status& missing) {
  std::map<IpAddress, Link> out;
  if (addresses.empty()) return out;
  std::map<int, Link> links;
  TRY_ASSIGN(const auto all_links, netlink_.links());
  for (const Link& link : all_links) {
    if (link.up && !link.loopback && link.name != kServiceDevice && !link.mac.empty()) links[link.index] = link;
  }
  TRY_ASSIGN(const auto own, netlink_.addresses());
  std::map<bool, IpAddress> main;
  for (const std::string& text : linux::own_addresses()) {
    if (const auto address = IpAddress::parse(text)) main.emplace(address->is_ipv6(), *address);
  }
  for (const IpAddress& address : addresses) {
    const Link* chosen = nullptr;
    uint8_t longest = 0;
    for (const linux::Address& each : own) {
      const auto link = links.find(each.link);
      if (link == links.end() || each.prefix.address.family != address.family) continue;
      if (each.prefix.masked().contains(address) && each.prefix.length >= longest) {
        chosen = &link->second;
        longest = each.prefix.length;
      } else if (longest == 0 && each.prefix.address == main[address.is_ipv6()]) {
        chosen = &link->second;
      }
    }
    if (chosen != nullptr) {
      out.emplace(address, *chosen);
    } else {
      missing = Status::not_found(fmt::format("no link to answer for {} on", address.to_string()));
    }
  }
  return out;
}

/// By default the kernel answers IPv6's only when it is told to, and IPv4's after up to 0.8 seconds.
Status Layer2::keep_settings() {
  std::map<std::string, std::string> wanted;
  for (const auto& [address, link] : held_) {
    wanted.emplace(fmt::format("/proc/sys/net/{}/neigh/{}/proxy_delay", address.is_ipv6() ? "ipv6" : "ipv4", link.name),
                   "0");
    if (address.is_ipv6()) wanted.emplace(fmt::format("/proc/sys/net/ipv6/conf/{}/proxy_ndp", link.name), "1");
  }
  const auto saved = before_;
  for (const auto& [path, value] : saved) {
    if (wanted.contains(path)) continue;
    static_cast<void>(linux::write_existing(path, value));  // A link that was deleted has taken its settings along.
    before_.erase(path);
  }
  Status first;
  for (const auto& [path, value] : wanted) {
    const auto now = linux::read_file(path);
    if (now.ok() && trimmed(*now) == value) continue;
    if (now.ok()) before_.emplace(path, trimmed(*now));
    if (Status written = linux::write_existing(path, value); first.ok()) first = std::move(written);
  }
  if (before_ == saved || settings_file_.empty()) return first;
  std::string text;
  for (const auto& [path, value] : before_) text += fmt::format("{} {}\n", path, value);
  // A full disk must not keep an address from being announced.
  static_cast<void>(linux::write_file(settings_file_, text));
  return first;
}

Status Layer2::route(const std::set<IpAddress>& all) {
  std::vector<Prefix> hosts;
  for (const IpAddress& address : all) {
    hosts.push_back(
        {{reinterpret_cast<const char*>(address.bytes.data()), address.size()}, static_cast<unsigned>(address.bits())});
  }
  return keep_host_routes(hosts);
}

Status Layer2::apply(const std::set<IpAddress>& all, const std::set<IpAddress>& ours, std::vector<IpAddress>& fresh) {
  Status first = route(all);
  const auto note = [&first](Status status) {
    if (first.ok()) first = std::move(status);
  };
  Status missing;
  TRY_ASSIGN(const auto links, links_for(ours, missing));
  note(std::move(missing));
  TRY_ASSIGN(auto standing, announced_entries(netlink_));
  held_ = links;
  note(keep_settings());
  for (const auto& [address, link] : links) {
    const Neighbour wanted = entry(link.index, address);
    const auto there = std::ranges::find_if(standing, [&, &host = address, &on = link](const Neighbour& each) {
      return each.address == host && each.link == on.index;
    });
    if (there != standing.end()) {
      standing.erase(there);
      continue;
    }
    Status status = netlink_.set_neighbour(wanted);
    if (status.ok()) fresh.push_back(address);
    note(std::move(status));
  }
  for (const Neighbour& each : standing) note(unless_absent(netlink_.delete_neighbour(each)));
  return first;
}

Status Layer2::tell(const std::vector<IpAddress>& addresses) {
  Status first;
  for (const IpAddress& address : addresses) {
    const auto at = held_.find(address);
    if (at == held_.end()) continue;
    Status status = linux::tell_neighbours(at->second.index, at->second.mac, address);
    if (first.ok()) first = std::move(status);
  }
  return first;
}

Status remove_layer2(const std::string& settings_file) {
  TRY_ASSIGN(Layer2 layer2, Layer2::open(settings_file));
  std::vector<IpAddress> none;
  return layer2.apply({}, {}, none);
}

}  // namespace trireme::proxy
