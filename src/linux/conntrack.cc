#include "linux/conntrack.h"

#include <arpa/inet.h>
#include <fmt/format.h>
#include <linux/netfilter/nf_conntrack_common.h>
#include <linux/netfilter/nfnetlink.h>
#include <linux/netfilter/nfnetlink_conntrack.h>

#include <cerrno>
#include <charconv>
#include <cstring>
#include <string>
#include <string_view>
#include <vector>

#include "linux/file.h"
#include "linux/netlink_socket.h"

namespace trireme::linux {
namespace {

std::string_view protocol_field(std::string_view tuple, uint16_t type) {
  return attribute(attribute(tuple, CTA_TUPLE_PROTO), type);
}

uint16_t port_of(std::string_view tuple, uint16_t type) {
  return ntohs(payload_as<uint16_t>(protocol_field(tuple, type)));
}

/// The attributes by which the kernel finds one flow.
struct FlowKey {
  std::string tuple;
  std::string zone;
  std::string id;
};

constexpr uint16_t conntrack_message(uint8_t type) { return static_cast<uint16_t>(NFNL_SUBSYS_CTNETLINK << 8 | type); }

Status failure(const char* doing, int error) {
  return Status::internal(fmt::format("connection tracking: {}: {}", doing, std::strerror(error)));
}

/// Nothing for a flow of another protocol.
std::optional<Flow> flow_of(std::string_view all, bool ip6, uint8_t protocol) {
  const std::string_view original = attribute(all, CTA_TUPLE_ORIG);
  const std::string_view reply = attribute(all, CTA_TUPLE_REPLY);
  // A deletion without a tuple would flush the whole table.
  if (original.empty() || payload_as<uint8_t>(protocol_field(original, CTA_PROTO_NUM)) != protocol) return std::nullopt;
  const uint16_t source = ip6 ? CTA_IP_V6_SRC : CTA_IP_V4_SRC;
  Flow flow;
  flow.source = attribute(attribute(original, CTA_TUPLE_IP), source);
  flow.destination = attribute(attribute(original, CTA_TUPLE_IP), ip6 ? CTA_IP_V6_DST : CTA_IP_V4_DST);
  flow.reply_source = attribute(attribute(reply, CTA_TUPLE_IP), source);
  flow.source_port = port_of(original, CTA_PROTO_SRC_PORT);
  flow.destination_port = port_of(original, CTA_PROTO_DST_PORT);
  flow.reply_source_port = port_of(reply, CTA_PROTO_SRC_PORT);
  return flow;
}

/// The flows whose status bits (IPS_*) under `mask` equal `status`, and that expire within `max_seconds_left`.
struct FlowFilter {
  uint32_t status = 0;
  uint32_t mask = 0;
  uint32_t max_seconds_left = UINT32_MAX;

  bool matches(std::string_view all) const {
    const auto number = [&](uint16_t type) { return ntohl(payload_as<uint32_t>(attribute(all, type))); };
    return (number(CTA_STATUS) & mask) == status && number(CTA_TIMEOUT) <= max_seconds_left;
  }
};

Result<size_t> delete_matching_flows(bool ip6, uint8_t protocol, const FlowFilter& filter,
                                     const std::function<bool(const Flow&)>& wanted) {
  NetlinkSocket socket(NETLINK_NETFILTER);
  if (!socket.valid()) return failure("open a netlink socket", errno);
  const nfgenmsg family{.nfgen_family = static_cast<uint8_t>(ip6 ? AF_INET6 : AF_INET), .version = NFNETLINK_V0};

  std::vector<FlowKey> found;
  NetlinkRequest listing(conntrack_message(IPCTNL_MSG_CT_GET), NLM_F_DUMP, family);
  if (filter.mask != 0) {  // Linux 5.15 and later then send only these flows.
    listing.put_be32(CTA_STATUS, filter.status);
    listing.put_be32(CTA_STATUS_MASK, filter.mask);
  }
  // The table changes all the time, so an interrupted listing is accepted.
  const NetlinkOutcome listed = socket.call(listing, [&](const NetlinkFrame& frame) {
    const std::string_view all = frame.attributes_behind<nfgenmsg>();
    if (!filter.matches(all)) return;
    if (const std::optional<Flow> flow = flow_of(all, ip6, protocol); !flow || !wanted(*flow)) return;
    found.push_back({std::string(attribute(all, CTA_TUPLE_ORIG)), std::string(attribute(all, CTA_ZONE)),
                     std::string(attribute(all, CTA_ID))});
  });
  if (listed.error != 0) return failure("list flows", listed.error);

  size_t deleted = 0;
  Status failed;  // The other flows are still deleted.
  for (const FlowKey& flow : found) {
    NetlinkRequest request(conntrack_message(IPCTNL_MSG_CT_DELETE), 0, family);
    request.put(CTA_TUPLE_ORIG | NLA_F_NESTED, flow.tuple);
    if (!flow.zone.empty()) request.put(CTA_ZONE, flow.zone);
    if (!flow.id.empty()) request.put(CTA_ID, flow.id);
    const int error = socket.call(request).error;
    deleted += error == 0 ? 1 : 0;
    if (error != 0 && error != ENOENT) failed = failure("delete a flow", error);  // ENOENT: it has ended by itself.
  }
  if (!failed.ok()) return failed;
  return deleted;
}

}  // namespace

Result<size_t> delete_flows(bool ip6, uint8_t protocol, const std::function<bool(const Flow&)>& wanted) {
  return delete_matching_flows(ip6, protocol, {}, wanted);
}

Result<size_t> delete_unanswered_flows(bool ip6, const std::function<bool(const Flow&)>& wanted) {
  // A younger handshake may complete between the listing and the deletion, which would break its connection.
  // The kernel reports no age, only the whole seconds that are left of the timeout.
  constexpr uint32_t kMinSecondsUsed = 2;
  TRY_ASSIGN(const std::string setting, read_file("/proc/sys/net/netfilter/nf_conntrack_tcp_timeout_syn_sent"));
  uint32_t timeout = 0;
  std::from_chars(setting.data(), setting.data() + setting.size(), timeout);
  if (timeout <= kMinSecondsUsed) return size_t{0};
  const FlowFilter unanswered{
      .status = IPS_DST_NAT, .mask = IPS_DST_NAT | IPS_SEEN_REPLY, .max_seconds_left = timeout - kMinSecondsUsed};
  return delete_matching_flows(ip6, IPPROTO_TCP, unanswered, wanted);
}

}  // namespace trireme::linux
