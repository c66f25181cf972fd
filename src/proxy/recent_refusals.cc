#include "proxy/recent_refusals.h"

#include <fmt/format.h>
#include <netinet/in.h>

#include <map>

#include "api/recent_failures.h"
#include "base/ip_address.h"
#include "proxy/rules.h"

namespace trireme::proxy {
namespace {

constexpr uint32_t kMaxRefusals = 1024;

/// Each refusal renews the timeout in the set "last", but not in "first". What is left of the timeouts gives the times.
nft::Set refusals_set(bool is_last, bool ip6) {
  const nft::Type address = ip6 ? nft::Type::kIpv6 : nft::Type::kIpv4;
  return {.name = is_last ? "refusals-last" : "refusals-first",
          .key = {address, address, nft::Type::kInetProto, nft::Type::kInetService},
          .dynamic = true,
          .timeouts = true,
          .size = kMaxRefusals};
}

void read_refusals(nft::Socket& socket, bool ip6, int64_t now, api::Value& refusals) {
  const auto times = [&](bool is_last) {
    std::map<std::string, int64_t> by_key;
    for (const nft::Element& each : socket.elements(table_of(ip6), refusals_set(is_last, ip6).name).value_or({}))
      by_key[each.key] = now - api::kFailureSeconds + std::chrono::ceil<std::chrono::seconds>(each.timeout).count();
    return by_key;
  };
  const size_t size = ip6 ? sizeof(in6_addr) : sizeof(in_addr);
  const size_t protocol_at = 2 * size, port_at = protocol_at + 4;
  auto first = times(false);
  for (const auto& [key, last] : times(true)) {
    if (key.size() < port_at + 2) continue;
    const int protocol = static_cast<uint8_t>(key[protocol_at]);
    const int port = static_cast<uint8_t>(key[port_at]) << 8 | static_cast<uint8_t>(key[port_at + 1]);
    if (protocol != IPPROTO_TCP && protocol != IPPROTO_UDP) continue;
    const api::RequestFailure refusal{IpAddress::from_bytes(key.data(), size).to_string(),
                                      IpAddress::from_bytes(&key[size], size).to_string(),
                                      fmt::format("{}/{}", port, protocol == IPPROTO_TCP ? "TCP" : "UDP"),
                                      std::min(first.try_emplace(key, last).first->second, last), last};
    refusals.push_back(refusal.to_value());
  }
}

}  // namespace

std::vector<nft::Rule> note_refusal_rules(bool ip6) {
  using nft::Field;
  const auto noting = [&](bool is_last) {
    return nft::Rule()
        .load({ip6 ? Field::kIp6Saddr : Field::kIpSaddr, ip6 ? Field::kIp6Daddr : Field::kIpDaddr, Field::kL4Proto,
               Field::kThDport},
              0)
        .dynamic(is_last ? nft::DynamicOperation::kUpdate : nft::DynamicOperation::kAdd,
                 refusals_set(is_last, ip6).name, 0, {}, std::chrono::seconds(api::kFailureSeconds));
  };
  return {noting(false), noting(true)};
}

void add_refusal_sets(nft::Batch& batch, const nft::Table& table) {
  for (const bool is_last : {false, true})
    batch.add_set(table, refusals_set(is_last, table.family == nft::Family::kIp6));
}

api::Value recent_refusals(int64_t now) {
  api::Value refusals = api::Value::array();
  auto socket = nft::Socket::open();
  if (!socket.ok()) return refusals;
  for (const bool ip6 : {false, true}) read_refusals(*socket, ip6, now, refusals);
  return refusals;
}

}  // namespace trireme::proxy
