#include "linux/netlink_client.h"

#include <endian.h>
#include <fmt/format.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <linux/veth.h>
#include <net/if.h>
#include <sys/socket.h>

#include <cerrno>
#include <cstring>
#include <utility>

#include "linux/netlink_parse.h"

namespace trireme::linux {
namespace {

Status failure(std::string_view what, int error, std::string_view explanation) {
  std::string message = fmt::format("{}: {}", what, std::strerror(error));
  if (!explanation.empty()) message += fmt::format(" ({})", explanation);
  switch (error) {
    case ENOENT:
    case ENODEV:
    case ESRCH:
    case EADDRNOTAVAIL:
      return Status::not_found(std::move(message));
    case EEXIST:
      return {Reason::kAlreadyExists, std::move(message)};
    case EPERM:
    case EACCES:
      return {Reason::kForbidden, std::move(message)};
    default:
      return Status::internal(std::move(message));
  }
}

void put_vxlan(NetlinkRequest& request, const Vxlan& vxlan) {
  request.put_native<uint32_t>(IFLA_VXLAN_ID, vxlan.vni);
  if (!vxlan.local.empty())
    request.put_address(vxlan.local.is_ipv6() ? IFLA_VXLAN_LOCAL6 : IFLA_VXLAN_LOCAL, vxlan.local);
  if (vxlan.link > 0) request.put_native<uint32_t>(IFLA_VXLAN_LINK, static_cast<uint32_t>(vxlan.link));
  request.put_native<uint8_t>(IFLA_VXLAN_LEARNING, vxlan.learning ? 1 : 0);
  request.put_native<uint16_t>(IFLA_VXLAN_PORT, htobe16(vxlan.port));
  if (vxlan.gbp) request.put(IFLA_VXLAN_GBP, {});
}

void put_peer(NetlinkRequest& request, const NewLink& link) {
  const size_t peer = request.begin(VETH_INFO_PEER);
  request.append(ifinfomsg{});
  request.put_text(IFLA_IFNAME, link.peer);
  if (link.mtu > 0) request.put_native<uint32_t>(IFLA_MTU, link.mtu);
  if (link.peer_namespace >= 0) {
    request.put_native<uint32_t>(IFLA_NET_NS_FD, static_cast<uint32_t>(link.peer_namespace));
  }
  request.end(peer);
}

}  // namespace

std::string to_string(const Route& route) {
  std::string text = route.destination.to_string();
  if (route.type == RouteType::kUnreachable) text = "unreachable " + text;
  if (!route.gateway.empty()) text += " via " + route.gateway.to_string();
  return text;
}

Result<Netlink> Netlink::open() {
  NetlinkSocket socket(NETLINK_ROUTE);
  if (!socket.valid()) return failure("open rtnetlink", errno, {});
  socket.set_option(SOL_NETLINK, NETLINK_GET_STRICT_CHK, 1);  // Newer kernels then filter the listings themselves.
  return Netlink(std::move(socket));
}

template <typename T, typename Keep>
Result<std::vector<T>> Netlink::dump(const NetlinkRequest& request, std::string_view what, Keep keep) {
  std::vector<T> found;
  const auto read = [&](const NetlinkFrame& frame) {
    NetlinkMessage message = parse_netlink(frame);
    auto* object = std::get_if<T>(&message.object);
    if (object != nullptr && !message.removed && keep(*object)) found.push_back(std::move(*object));
  };
  const NetlinkOutcome outcome = socket_.list(
      request, [&] { found.clear(); }, read);
  if (outcome.error != 0) return failure(what, outcome.error, outcome.explanation);
  if (outcome.was_interrupted) return failure(what, EAGAIN, outcome.explanation);
  return found;
}

Status Netlink::change(const NetlinkRequest& request, std::string_view what) {
  const NetlinkOutcome outcome = socket_.call(request);
  return outcome.error == 0 ? Status() : failure(what, outcome.error, outcome.explanation);
}

Result<std::vector<Link>> Netlink::links() {
  const NetlinkRequest request(RTM_GETLINK, NLM_F_DUMP, ifinfomsg{});
  return dump<Link>(request, "list links", [](const Link&) { return true; });
}

Result<Link> Netlink::link(std::string_view name) {
  TRY_ASSIGN(auto all, links());
  for (Link& each : all) {
    if (each.name == name) return std::move(each);
  }
  return Status::not_found(fmt::format("there is no link {}", name));
}

Status Netlink::add_link(const NewLink& link) {
  NetlinkRequest request(RTM_NEWLINK, NLM_F_CREATE | NLM_F_EXCL, ifinfomsg{});
  request.put_text(IFLA_IFNAME, link.name);
  if (link.mtu > 0) request.put_native<uint32_t>(IFLA_MTU, link.mtu);
  if (!link.mac.empty()) request.put_native(IFLA_ADDRESS, link.mac.bytes);
  const size_t info = request.begin(IFLA_LINKINFO);
  request.put_text(IFLA_INFO_KIND, link.kind);
  if (link.vxlan || !link.peer.empty()) {
    const size_t data = request.begin(IFLA_INFO_DATA);
    if (link.vxlan) put_vxlan(request, *link.vxlan);
    if (!link.peer.empty()) put_peer(request, link);
    request.end(data);
  }
  request.end(info);
  return change(request, fmt::format("add {} link {}", link.kind, link.name));
}

Status Netlink::delete_link(int index) {
  const NetlinkRequest request(RTM_DELLINK, 0, ifinfomsg{.ifi_index = index});
  return change(request, fmt::format("delete link {}", index));
}

Status Netlink::set_up(int index, bool up) {
  const NetlinkRequest request(
      RTM_NEWLINK, 0,
      ifinfomsg{.ifi_index = index, .ifi_flags = static_cast<uint32_t>(up ? IFF_UP : 0), .ifi_change = IFF_UP});
  return change(request, fmt::format("set link {} {}", index, up ? "up" : "down"));
}

Status Netlink::set_mtu(int index, uint32_t mtu) {
  NetlinkRequest request(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = index});
  request.put_native<uint32_t>(IFLA_MTU, mtu);
  return change(request, fmt::format("set MTU {} of link {}", mtu, index));
}

Status Netlink::set_mac(int index, const MacAddress& mac) {
  NetlinkRequest request(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = index});
  request.put_native(IFLA_ADDRESS, mac.bytes);
  return change(request, fmt::format("set address {} of link {}", mac.to_string(), index));
}

Status Netlink::set_master(int index, int bridge) {
  NetlinkRequest request(RTM_NEWLINK, 0, ifinfomsg{.ifi_index = index});
  request.put_native<uint32_t>(IFLA_MASTER, static_cast<uint32_t>(bridge));
  return change(request, fmt::format("put link {} into bridge {}", index, bridge));
}

Result<std::vector<Address>> Netlink::addresses(int link) {
  const NetlinkRequest request(RTM_GETADDR, NLM_F_DUMP, ifaddrmsg{});
  return dump<Address>(request, "list addresses",
                       [&](const Address& address) { return link == 0 || address.link == link; });
}

Status Netlink::add_address(const Address& address) {
  NetlinkRequest request(RTM_NEWADDR, NLM_F_CREATE | NLM_F_EXCL,
                         ifaddrmsg{.ifa_family = address.prefix.address.family,
                                   .ifa_prefixlen = address.prefix.length,
                                   .ifa_scope = address.scope,
                                   .ifa_index = static_cast<uint32_t>(address.link)});
  request.put_address(IFA_LOCAL, address.prefix.address);
  request.put_address(IFA_ADDRESS, address.prefix.address);
  if (address.flags != 0) request.put_native<uint32_t>(IFA_FLAGS, address.flags);
  return change(request, fmt::format("add address {} to link {}", address.prefix.to_string(), address.link));
}

Status Netlink::delete_address(const Address& address) {
  NetlinkRequest request(RTM_DELADDR, 0,
                         ifaddrmsg{.ifa_family = address.prefix.address.family,
                                   .ifa_prefixlen = address.prefix.length,
                                   .ifa_index = static_cast<uint32_t>(address.link)});
  request.put_address(IFA_LOCAL, address.prefix.address);
  request.put_address(IFA_ADDRESS, address.prefix.address);
  return change(request, fmt::format("delete address {} of link {}", address.prefix.to_string(), address.link));
}

Result<std::vector<Route>> Netlink::routes(const RouteFilter& filter) {
  NetlinkRequest request(
      RTM_GETROUTE, NLM_F_DUMP,
      rtmsg{.rtm_family = filter.family, .rtm_table = RT_TABLE_MAIN, .rtm_protocol = filter.protocol});
  if (filter.link != 0) request.put_native<uint32_t>(RTA_OIF, static_cast<uint32_t>(filter.link));
  return dump<Route>(request, "list routes", [&](const Route& route) {
    return route.table == RT_TABLE_MAIN && (filter.family == 0 || route.destination.address.family == filter.family) &&
           (filter.protocol == 0 || route.protocol == filter.protocol) &&
           (filter.link == 0 || route.link == filter.link);
  });
}

Status Netlink::write_route(const Route& route, uint16_t type, uint16_t flags, std::string_view verb) {
  NetlinkRequest request(type, flags,
                         rtmsg{.rtm_family = route.destination.address.family,
                               .rtm_dst_len = route.destination.length,
                               .rtm_table = RT_TABLE_UNSPEC,
                               .rtm_protocol = route.protocol,
                               .rtm_scope = route.scope,
                               .rtm_type = static_cast<uint8_t>(route.type),
                               .rtm_flags = static_cast<uint32_t>(route.onlink ? RTNH_F_ONLINK : 0)});
  if (route.destination.length > 0) request.put_address(RTA_DST, route.destination.address);
  request.put_native<uint32_t>(RTA_TABLE, route.table);
  if (!route.gateway.empty()) request.put_address(RTA_GATEWAY, route.gateway);
  if (route.link != 0) request.put_native<uint32_t>(RTA_OIF, static_cast<uint32_t>(route.link));
  if (!route.source.empty()) request.put_address(RTA_PREFSRC, route.source);
  if (route.metric != 0) request.put_native<uint32_t>(RTA_PRIORITY, route.metric);
  return change(request, fmt::format("{} route {}", verb, to_string(route)));
}

Status Netlink::add_route(const Route& route) {
  return write_route(route, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_EXCL, "add");
}

Status Netlink::replace_route(const Route& route) {
  return write_route(route, RTM_NEWROUTE, NLM_F_CREATE | NLM_F_REPLACE, "set");
}

Status Netlink::delete_route(const Route& route) {
  Route exact = route;
  if (exact.scope == 0) exact.scope = RT_SCOPE_NOWHERE;  // matches any
  return write_route(exact, RTM_DELROUTE, 0, "delete");
}

Result<Route> Netlink::route_to(const IpAddress& destination) {
  NetlinkRequest request(
      RTM_GETROUTE, 0,
      rtmsg{.rtm_family = destination.family, .rtm_dst_len = static_cast<uint8_t>(destination.bits())});
  request.put_address(RTA_DST, destination);
  TRY_ASSIGN(const auto found, dump<Route>(request, "look up the route to " + destination.to_string(),
                                           [](const Route&) { return true; }));
  if (found.empty()) return Status::not_found("there is no route to " + destination.to_string());
  return found.front();
}

Result<std::vector<Neighbour>> Netlink::neighbours(int link) {
  NetlinkRequest request(RTM_GETNEIGH, NLM_F_DUMP, ndmsg{});
  request.put_native<uint32_t>(NDA_IFINDEX, static_cast<uint32_t>(link));
  return dump<Neighbour>(request, "list neighbours",
                         [&](const Neighbour& each) { return !each.fdb && each.link == link; });
}

Result<std::vector<Neighbour>> Netlink::forwarding(int link) {
  const NetlinkRequest request(RTM_GETNEIGH, NLM_F_DUMP, ndmsg{.ndm_family = AF_BRIDGE, .ndm_ifindex = link});
  return dump<Neighbour>(request, "list forwarding entries",
                         [&](const Neighbour& each) { return each.fdb && each.link == link; });
}

Result<std::vector<Neighbour>> Netlink::proxies() {
  std::vector<Neighbour> all;
  for (const uint8_t family : {AF_INET, AF_INET6}) {
    const NetlinkRequest request(RTM_GETNEIGH, NLM_F_DUMP, ndmsg{.ndm_family = family, .ndm_flags = NTF_PROXY});
    TRY_ASSIGN(auto found, dump<Neighbour>(request, "list proxy neighbours", [&](const Neighbour& each) {
                 return each.proxy && each.address.family == family;
               }));
    all.insert(all.end(), found.begin(), found.end());
  }
  return all;
}

Status Netlink::write_neighbour(const Neighbour& neighbour, uint16_t type, uint16_t flags, std::string_view verb) {
  NetlinkRequest request(type, flags,
                         ndmsg{.ndm_family = static_cast<uint8_t>(neighbour.fdb ? AF_BRIDGE : neighbour.address.family),
                               .ndm_ifindex = neighbour.link,
                               .ndm_state = static_cast<uint16_t>(neighbour.permanent ? NUD_PERMANENT : NUD_REACHABLE),
                               .ndm_flags = static_cast<uint8_t>(neighbour.fdb     ? NTF_SELF
                                                                 : neighbour.proxy ? NTF_PROXY
                                                                                   : 0)});
  if (!neighbour.address.empty()) request.put_address(NDA_DST, neighbour.address);
  if (neighbour.fdb || (type == RTM_NEWNEIGH && !neighbour.proxy)) request.put_native(NDA_LLADDR, neighbour.mac.bytes);
  if (neighbour.proxy && neighbour.protocol != 0) request.put_native<uint8_t>(NDA_PROTOCOL, neighbour.protocol);
  return change(request, fmt::format("{} {} {} {} of link {}", verb, neighbour.fdb ? "forwarding entry" : "neighbour",
                                     neighbour.address.to_string(), neighbour.mac.to_string(), neighbour.link));
}

Status Netlink::set_neighbour(const Neighbour& neighbour) {
  return write_neighbour(neighbour, RTM_NEWNEIGH, NLM_F_CREATE | NLM_F_REPLACE, "set");
}

Status Netlink::delete_neighbour(const Neighbour& neighbour) {
  return write_neighbour(neighbour, RTM_DELNEIGH, 0, "delete");
}

}  // namespace trireme::linux
