#include "node/host_port_rules.h"

#include <netinet/in.h>

#include <charconv>
#include <set>

#include "base/text.h"

namespace trireme::node {
namespace {

namespace nft = linux::nft;
using nft::Field;

/// After the service proxy (-101) and the plugin portmap (-100), whose rules an earlier release may have left.
constexpr int32_t kHostPortPriority = -99;
constexpr int32_t kBeforeNatPriority = -110;
constexpr int32_t kSourceNatPriority = 100;
constexpr std::string_view kLoopbackRange("\x7f\0\0\0", 4);
constexpr unsigned kLoopbackBits = 8;

std::string address_bytes(const IpAddress& address) {
  return {address.bytes.begin(), address.bytes.begin() + address.bits() / 8};
}

uint16_t port_number(std::string_view digits) {
  uint16_t port = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), port);
  return port;
}

nft::Rule translation(const HostPort& port, Field destination) {
  constexpr int kAddressRegister = 0;
  constexpr int kPortRegister = 4;
  nft::Rule rule;
  if (!port.address.empty()) rule.match(destination, address_bytes(port.address));
  rule.match(Field::kL4Proto, nft::byte_of(port.protocol))
      .match(Field::kThDport, nft::port_bytes(port.port))
      .immediate(address_bytes(port.pod), kAddressRegister)
      .immediate(nft::port_bytes(port.pod_port), kPortRegister)
      .dnat(port.pod.is_ipv6(), kAddressRegister, kPortRegister);
  return rule;
}

}  // namespace

std::vector<HostPort> host_ports_of(std::string_view annotation, const std::vector<std::string>& ips) {
  std::vector<HostPort> ports;
  for (const std::string_view entry : split_list(annotation)) {
    const std::vector<std::string_view> words = split_list(entry, ' ');
    if (words.size() < 3) continue;
    const uint8_t protocol = words[0] == "UDP" ? IPPROTO_UDP : words[0] == "SCTP" ? IPPROTO_SCTP : IPPROTO_TCP;
    const std::optional<IpAddress> address = words.size() > 3 ? IpAddress::parse(words[3]) : IpAddress();
    for (const std::string& ip : ips) {
      const std::optional<IpAddress> pod = IpAddress::parse(ip);
      if (!address || !pod || (!address->empty() && address->family != pod->family)) continue;
      const bool is_any = address->bytes == IpAddress().bytes;
      ports.push_back({protocol, is_any ? IpAddress() : *address, port_number(words[1]), *pod, port_number(words[2])});
    }
  }
  return ports;
}

nft::Table host_port_table(bool ipv6) { return {ipv6 ? nft::Family::kIp6 : nft::Family::kIp, kHostPortTable}; }

nft::Batch host_port_rules(bool ipv6, const std::vector<HostPort>& ports, const std::string& bridge) {
  const nft::Table table = host_port_table(ipv6);
  const Field source = ipv6 ? Field::kIp6Saddr : Field::kIpSaddr;
  const Field destination = ipv6 ? Field::kIp6Daddr : Field::kIpDaddr;
  nft::Batch batch;
  batch.destroy_table(table);
  batch.add_table(table, "host ports of pods, kept by trireme");
  batch.add_chain(table, {.name = "ports"});
  for (const auto& [name, hook] : {std::pair("prerouting", nft::Hook::kPrerouting), {"output", nft::Hook::kOutput}}) {
    batch.add_chain(table, {.name = name, .type = "nat", .hook = hook, .priority = kHostPortPriority});
    nft::Rule rule;
    // IPv6 cannot route its loopback address to a pod.
    if (ipv6)
      rule.match(destination, address_bytes(IpAddress::parse("::1").value_or(IpAddress())), nft::Compare::kNotEqual);
    batch.add_rule(table, name,
                   rule.match(Field::kFibDaddrType, nft::bytes_of(nft::kFibLocal)).verdict(nft::jump("ports")));
  }
  std::set<IpAddress> pods;
  for (const HostPort& port : ports) {
    if (port.pod.is_ipv6() != ipv6) continue;
    batch.add_rule(table, "ports", translation(port, destination));
    pods.insert(port.pod);
  }
  // A pod's answer to its own address, or to the loopback address, would never leave the pod.
  batch.add_chain(
      table, {.name = "postrouting", .type = "nat", .hook = nft::Hook::kPostrouting, .priority = kSourceNatPriority});
  for (const IpAddress& pod : pods) {
    const auto to_pod = [&] {
      return nft::Rule().match_bits(Field::kCtStatus, nft::kCtDnatStatus).match(destination, address_bytes(pod));
    };
    batch.add_rule(table, "postrouting", to_pod().match(source, address_bytes(pod)).masquerade());
    if (!ipv6)
      batch.add_rule(table, "postrouting", to_pod().match_prefix(source, kLoopbackRange, kLoopbackBits).masquerade());
  }
  if (ipv6) return batch;
  // With route_localnet on the bridge, the kernel would accept such packets from pods (CVE-2020-8558).
  batch.add_chain(table, {.name = "loopback", .hook = nft::Hook::kPrerouting, .priority = kBeforeNatPriority});
  for (const Field field : {source, destination}) {
    batch.add_rule(table, "loopback",
                   nft::Rule()
                       .match(Field::kIifName, nft::interface_bytes(bridge))
                       .match_prefix(field, kLoopbackRange, kLoopbackBits)
                       .verdict(nft::drop()));
  }
  return batch;
}

}  // namespace trireme::node
