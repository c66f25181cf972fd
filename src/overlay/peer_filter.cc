#include "overlay/peer_filter.h"

#include <netinet/in.h>

#include "overlay/masquerade.h"

namespace trireme::overlay {
namespace {

namespace nft = linux::nft;

constexpr int32_t kBeforeOtherFilters = -10;

nft::Set senders_set(bool ipv6) { return {.name = "nodes", .key = {ipv6 ? nft::Type::kIpv6 : nft::Type::kIpv4}}; }

/// Matches the packets of this network only, because another one may share the port.
nft::Rule own_vxlan(const NetworkConfig& config) {
  const std::string vni = {static_cast<char>(config.vni >> 16), static_cast<char>(config.vni >> 8),
                           static_cast<char>(config.vni)};
  nft::Rule rule;
  rule.match(nft::Field::kL4Proto, nft::byte_of(IPPROTO_UDP))
      .match(nft::Field::kThDport, nft::port_bytes(config.vxlan_port()))
      .match(nft::Field::kVxlanVni, vni);
  return rule;
}

std::vector<nft::Element> elements_only_in(const std::set<IpAddress>& these, const std::set<IpAddress>& others,
                                           bool ipv6) {
  std::vector<nft::Element> elements;
  for (const IpAddress& address : these) {
    if (address.is_ipv6() == ipv6 && !others.contains(address))
      elements.push_back({.key = std::string(packet_bytes(address))});
  }
  return elements;
}

}  // namespace

std::set<IpAddress> senders_of(const std::vector<Lease>& leases) {
  std::set<IpAddress> senders;
  for (const Lease& lease : leases) {
    senders.insert({lease.public_ip, lease.public_ipv6});
    senders.insert(lease.node_addresses.begin(), lease.node_addresses.end());
  }
  senders.erase(IpAddress());
  return senders;
}

void add_peer_filter(const std::string& name, const NetworkConfig& config, const Lease& own,
                     const std::vector<IpPrefix>& trusted, nft::Batch& batch) {
  for (const bool ipv6 : {false, true}) {
    const IpPrefix& subnet = ipv6 ? own.ipv6_subnet : own.subnet;
    if (subnet.empty()) continue;
    const nft::Table table = table_of(name, ipv6);
    const nft::Field source = ipv6 ? nft::Field::kIp6Saddr : nft::Field::kIpSaddr;
    const std::string set = senders_set(ipv6).name;
    batch.add_set(table, senders_set(ipv6));
    batch.add_chain(table, {.name = "input", .hook = nft::Hook::kInput, .priority = kBeforeOtherFilters});
    for (const IpPrefix& network : trusted) {
      if (network.address.is_ipv6() != ipv6) continue;
      nft::Rule rule = own_vxlan(config);
      if (network.length > 0) rule.match_prefix(source, packet_bytes(network.masked().address), network.length);
      batch.add_rule(table, "input", rule.verdict(nft::accept()));
    }
    batch.add_rule(table, "input", own_vxlan(config).match_set({source}, set, true).counter().verdict(nft::drop()));
    batch.add_chain(table, {.name = "forward", .hook = nft::Hook::kForward, .priority = kBeforeOtherFilters});
    batch.add_rule(table, "forward",
                   own_vxlan(config)
                       .match_prefix(source, packet_bytes(subnet.address), subnet.length)
                       .match_set({ipv6 ? nft::Field::kIp6Daddr : nft::Field::kIpDaddr}, set)
                       .counter()
                       .verdict(nft::drop()));
  }
}

void change_senders(const std::string& name, const Lease& own, const std::set<IpAddress>& before,
                    const std::set<IpAddress>& after, nft::Batch& batch) {
  for (const bool ipv6 : {false, true}) {
    if ((ipv6 ? own.ipv6_subnet : own.subnet).empty()) continue;
    if (const auto gone = elements_only_in(before, after, ipv6); !gone.empty())
      batch.delete_elements(table_of(name, ipv6), senders_set(ipv6), gone);
    if (const auto added = elements_only_in(after, before, ipv6); !added.empty())
      batch.add_elements(table_of(name, ipv6), senders_set(ipv6), added);
  }
}

}  // namespace trireme::overlay
