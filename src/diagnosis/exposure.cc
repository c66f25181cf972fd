#include "diagnosis/exposure.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>

#include "base/private_address.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/own_addresses.h"

namespace trireme::diagnosis {
namespace {

constexpr const char* kVxlanPurpose = "VXLAN, unencrypted";

bool is_public(const IpAddress& address) { return address.is_global_unicast() && !is_private(address); }

/// A socket on :: accepts IPv4, too.
bool listens_at(const linux::Listener& listener, const IpAddress& address) {
  const bool is_wildcard = std::ranges::count(listener.address.bytes, 0) == std::ssize(listener.address.bytes);
  return listener.address == address || (is_wildcard && (listener.address.is_ipv6() || !address.is_ipv6()));
}

std::map<std::string, std::string> purposes_of_ports(const settings::Settings& settings) {
  std::map<std::string, std::string> purposes;
  const auto add = [&](int port, const char* protocol, const char* purpose) {
    purposes[fmt::format("{}/{}", port, protocol)] = purpose;
  };
  if (const auto& server = settings.server) {
    add(server->api.port, "tcp", "API");
    if (server->store.runs_member) {
      for (const int port : {server->store.member.client_port, server->store.member.peer_port})
        add(port, "tcp", "etcd");
    }
  }
  if (!settings.node) return purposes;
  const node::NodeSettings& node = *settings.node;
  add(node.kubelet.options.port, "tcp", "kubelet");
  if (node.proxy && node.proxy->healthz) add(node.proxy->healthz->port, "tcp", "proxy's health, no login");
  if (node.ingress) {
    for (const int port : {node.ingress->http_port, node.ingress->https_port}) add(port, "tcp", "ingress");
  }
  if (!node.overlay) return purposes;
  const overlay::NetworkConfig& network = node.overlay->config;
  if (network.backend == overlay::Backend::kVxlan) add(network.vxlan_port(), "udp", kVxlanPurpose);
  if (network.backend == overlay::Backend::kWireGuard) {
    for (const int port : {network.listen_port, network.listen_port_ipv6}) add(port, "udp", "WireGuard");
  }
  return purposes;
}

}  // namespace

Sockets Sockets::of_this_machine() {
  Sockets sockets;
  for (const auto& [name, addresses] : linux::interface_addresses()) {
    for (const std::string& text : addresses) sockets.addresses.push_back(IpAddress::parse(text).value_or(IpAddress()));
  }
  for (const std::string table : {"tcp", "tcp6", "udp", "udp6"}) {
    const bool is_udp = table.starts_with("udp");
    std::ranges::copy(linux::parse_listeners(linux::read_file("/proc/net/" + table).value_or(""), is_udp),
                      std::back_inserter(is_udp ? sockets.udp : sockets.tcp));
  }
  return sockets;
}

std::optional<Exposure> find_exposure(const settings::Settings& settings, const Sockets& sockets) {
  const config::Machine& machine = settings.machine;
  const auto is_own = [&](const IpAddress& address) {
    return std::ranges::count(machine.addresses, address.to_string()) > 0;
  };
  const bool is_behind_nat = std::ranges::any_of(machine.public_addresses, [&](const std::string& text) {
    return std::ranges::count(sockets.addresses, IpAddress::parse(text)) == 0;
  });
  const IpAddress primary = IpAddress::parse(machine.addresses.front()).value_or(IpAddress());
  const bool is_meant_private =
      is_private(primary) && (!machine.follows_addresses || !machine.address_interface.empty());
  const std::map<std::string, std::string> purposes = purposes_of_ports(settings);
  std::vector<std::string> shown;
  std::set<std::pair<int, std::string>> ports;
  Exposure exposure;
  for (const IpAddress& address : sockets.addresses) {
    if (!is_public(address) && !(is_behind_nat && is_own(address))) continue;
    shown.push_back(address.to_string());
    for (const auto& [protocol, listeners] : {std::pair("tcp", &sockets.tcp), {"udp", &sockets.udp}}) {
      for (const linux::Listener& listener : *listeners) {
        if (!listens_at(listener, address)) continue;
        const std::string port = fmt::format("{}/{}", listener.port, protocol);
        const auto purpose = purposes.find(port);
        const bool is_ours = purpose != purposes.end();
        ports.emplace(listener.port, is_ours ? fmt::format("{} ({})", port, purpose->second) : port);
        exposure.is_risky |= is_ours && (purpose->second == kVxlanPurpose || (is_meant_private && !is_own(address)));
      }
    }
  }
  if (ports.empty()) return std::nullopt;
  std::vector<std::string> list;
  list.reserve(ports.size() + 1);
  for (const auto& [number, text] : ports) list.push_back(text);
  if (settings.node && settings.node->proxy) list.emplace_back("the ports of Services");
  exposure.text = fmt::format("unless a firewall prevents it, these answer at {}{}: {}", join_texts(shown, " and "),
                              is_behind_nat ? " through NAT" : "", join_texts(list, ", "));
  if (exposure.is_risky)
    exposure.text += ". Nodes need no inbound TCP port; for pod traffic, use a private network or `network: wireguard`";
  return exposure;
}

}  // namespace trireme::diagnosis
