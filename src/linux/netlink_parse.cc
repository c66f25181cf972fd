#include "linux/netlink_parse.h"

#include <endian.h>
#include <linux/if_link.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <net/if.h>

#include <cstring>

namespace trireme::linux {
namespace {

/// The attributes of a message or of a nested attribute, by type; of several of one type the last.
class Attributes {
 public:
  explicit Attributes(std::string_view all) : all_(all) {}

  std::string_view bytes(uint16_t type) const { return attribute(all_, type); }
  bool has(uint16_t type) const { return bytes(type).data() != nullptr; }
  Attributes nested(uint16_t type) const { return Attributes(bytes(type)); }

  /// Zero when it is absent or of another size.
  template <typename T>
  T number(uint16_t type) const {
    const std::string_view payload = bytes(type);
    return payload.size() == sizeof(T) ? payload_as<T>(payload) : T{};
  }
  std::string text(uint16_t type) const { return text_attribute(all_, type); }
  IpAddress address(uint16_t type) const { return IpAddress::from_bytes(bytes(type).data(), bytes(type).size()); }
  MacAddress mac(uint16_t type) const {
    MacAddress value;
    if (bytes(type).size() == value.bytes.size()) std::memcpy(value.bytes.data(), bytes(type).data(), 6);
    return value;
  }

 private:
  std::string_view all_;
};

template <typename Header>
std::optional<Header> header_of(const NetlinkFrame& frame) {
  if (frame.payload.size() < sizeof(Header)) return std::nullopt;
  return payload_as<Header>(frame.payload);
}

Vxlan parse_vxlan(const Attributes& data) {
  Vxlan vxlan;
  vxlan.vni = data.number<uint32_t>(IFLA_VXLAN_ID);
  vxlan.port = be16toh(data.number<uint16_t>(IFLA_VXLAN_PORT));
  vxlan.local = data.address(data.has(IFLA_VXLAN_LOCAL6) ? IFLA_VXLAN_LOCAL6 : IFLA_VXLAN_LOCAL);
  vxlan.link = data.number<int32_t>(IFLA_VXLAN_LINK);
  vxlan.learning = data.number<uint8_t>(IFLA_VXLAN_LEARNING) != 0;
  vxlan.gbp = data.has(IFLA_VXLAN_GBP);
  return vxlan;
}

void parse_link(const NetlinkFrame& frame, NetlinkMessage& out) {
  const auto header = header_of<ifinfomsg>(frame);
  // Bridges report their ports' own settings as links of the family AF_BRIDGE: not what is meant here.
  if (!header || header->ifi_family == AF_BRIDGE) return;
  const Attributes attributes(frame.attributes_behind<ifinfomsg>());
  Link link;
  link.index = header->ifi_index;
  link.name = attributes.text(IFLA_IFNAME);
  link.up = (header->ifi_flags & IFF_UP) != 0;
  link.loopback = (header->ifi_flags & IFF_LOOPBACK) != 0;
  link.mtu = attributes.number<uint32_t>(IFLA_MTU);
  link.mac = attributes.mac(IFLA_ADDRESS);
  link.master = attributes.number<int32_t>(IFLA_MASTER);
  const Attributes info = attributes.nested(IFLA_LINKINFO);
  link.kind = info.text(IFLA_INFO_KIND);
  if (link.kind == "vxlan") link.vxlan = parse_vxlan(info.nested(IFLA_INFO_DATA));
  out.object = std::move(link);
}

void parse_address(const NetlinkFrame& frame, NetlinkMessage& out) {
  const auto header = header_of<ifaddrmsg>(frame);
  if (!header) return;
  const Attributes attributes(frame.attributes_behind<ifaddrmsg>());
  Address address;
  address.link = static_cast<int>(header->ifa_index);
  // IFA_ADDRESS is the other end's on point-to-point links.
  address.prefix.address = attributes.address(attributes.has(IFA_LOCAL) ? IFA_LOCAL : IFA_ADDRESS);
  if (address.prefix.empty() || header->ifa_prefixlen > address.prefix.address.bits()) return;
  address.prefix.length = header->ifa_prefixlen;
  address.scope = header->ifa_scope;
  address.flags = attributes.has(IFA_FLAGS) ? attributes.number<uint32_t>(IFA_FLAGS) : header->ifa_flags;
  out.object = address;
}

void parse_hop(const Attributes& attributes, Route& route) {
  route.gateway = attributes.address(RTA_GATEWAY);
  // RTA_VIA: a gateway of the other family, behind its family number.
  if (const std::string_view via = attributes.bytes(RTA_VIA); via.size() > 2) {
    route.gateway = IpAddress::from_bytes(via.data() + 2, via.size() - 2);
  }
}

void parse_route(const NetlinkFrame& frame, NetlinkMessage& out) {
  const auto header = header_of<rtmsg>(frame);
  if (!header || (header->rtm_family != AF_INET && header->rtm_family != AF_INET6)) return;
  const Attributes attributes(frame.attributes_behind<rtmsg>());
  Route route;
  route.destination.address = attributes.address(RTA_DST);
  if (route.destination.empty()) route.destination.address.family = header->rtm_family;
  if (header->rtm_dst_len > route.destination.address.bits()) return;
  route.destination.length = header->rtm_dst_len;
  parse_hop(attributes, route);
  route.link = attributes.number<int32_t>(RTA_OIF);
  route.source = attributes.address(RTA_PREFSRC);
  route.protocol = header->rtm_protocol;
  route.scope = header->rtm_scope;
  switch (header->rtm_type) {
    case RTN_UNICAST:
    case RTN_LOCAL:
    case RTN_BLACKHOLE:
    case RTN_UNREACHABLE:
      route.type = static_cast<RouteType>(header->rtm_type);
      break;
    default:
      route.type = RouteType::kOther;
  }
  route.metric = attributes.number<uint32_t>(RTA_PRIORITY);
  route.table = attributes.has(RTA_TABLE) ? attributes.number<uint32_t>(RTA_TABLE) : header->rtm_table;
  route.onlink = (header->rtm_flags & RTNH_F_ONLINK) != 0;
  if (const std::string_view hops = attributes.bytes(RTA_MULTIPATH); hops.size() >= sizeof(rtnexthop)) {
    rtnexthop hop;
    std::memcpy(&hop, hops.data(), sizeof hop);
    if (hop.rtnh_len >= sizeof hop && hop.rtnh_len <= hops.size()) {
      route.link = hop.rtnh_ifindex;
      route.onlink = (hop.rtnh_flags & RTNH_F_ONLINK) != 0;
      parse_hop(Attributes(hops.substr(sizeof hop, hop.rtnh_len - sizeof hop)), route);
    }
  }
  out.object = route;
}

void parse_neighbour(const NetlinkFrame& frame, NetlinkMessage& out) {
  const auto header = header_of<ndmsg>(frame);
  if (!header) return;
  const Attributes attributes(frame.attributes_behind<ndmsg>());
  Neighbour neighbour;
  neighbour.link = header->ndm_ifindex;
  neighbour.address = attributes.address(NDA_DST);
  neighbour.mac = attributes.mac(NDA_LLADDR);
  neighbour.fdb = header->ndm_family == AF_BRIDGE;
  neighbour.permanent = (header->ndm_state & NUD_PERMANENT) != 0;
  neighbour.proxy = (header->ndm_flags & NTF_PROXY) != 0;
  if (neighbour.proxy) neighbour.protocol = attributes.number<uint8_t>(NDA_PROTOCOL);
  out.object = neighbour;
}

}  // namespace

NetlinkMessage parse_netlink(const NetlinkFrame& frame) {
  const uint16_t type = frame.header.nlmsg_type;
  NetlinkMessage out;
  out.removed = type == RTM_DELLINK || type == RTM_DELADDR || type == RTM_DELROUTE || type == RTM_DELNEIGH;
  if (type == RTM_NEWLINK || type == RTM_DELLINK) parse_link(frame, out);
  if (type == RTM_NEWADDR || type == RTM_DELADDR) parse_address(frame, out);
  if (type == RTM_NEWROUTE || type == RTM_DELROUTE) parse_route(frame, out);
  if (type == RTM_NEWNEIGH || type == RTM_DELNEIGH) parse_neighbour(frame, out);
  return out;
}

}  // namespace trireme::linux
