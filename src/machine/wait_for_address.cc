#include "machine/wait_for_address.h"

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "controlplane/etcd_roster.h"
#include "health/problem.h"
#include "linux/own_addresses.h"
#include "machine/start_wait.h"
#include "net/client_connection.h"
#include "node/address_watcher.h"

namespace trireme::machine {
namespace {

constexpr Duration kAddressPoll = std::chrono::milliseconds(250);
/// A sole server works without a network, so it waits only as long as DHCP takes.
constexpr Duration kSoleMemberTimeout = std::chrono::minutes(1);

/// The addresses of the members of etcd on other machines, or that which a sole member has had.
std::vector<IpAddress> peer_addresses(const config::Machine& machine, const controlplane::EtcdRoster& roster) {
  std::vector<IpAddress> addresses;
  for (const controlplane::EtcdPeer& peer : roster.members) {
    if ((peer.name == machine.node_name && roster.members.size() > 1) || peer.peer_urls.empty()) continue;
    const std::string host = net::parse_base_url(peer.peer_urls.front()).value_or({}).host;
    if (const auto address = IpAddress::parse(host); address && !host.starts_with("127."))
      addresses.push_back(*address);
  }
  return addresses;
}

}  // namespace

bool wait_for_address(const settings::Settings& settings, settings::Host& host, const std::stop_token& stop) {
  const config::Machine& machine = settings.machine;
  if (const std::string& name = machine.address_interface; !name.empty()) {
    const auto find = [&] {
      host.interfaces = linux::interface_addresses();
      return linux::addresses_on(host.interfaces, name).empty() ? Status::not_found(name + " has no address yet")
                                                                : Status();
    };
    return wait_to_start(machine, health::PartName::kAddresses, "Bring the overlay-interface up, or set node-ip", find,
                         stop)
        .ok();
  }
  if (!machine.follows_addresses || machine.advertise_address != host.addresses.front()) return true;
  const controlplane::EtcdRoster roster = controlplane::read_roster(machine).value_or({});
  const std::vector<IpAddress> peers = peer_addresses(machine, roster);
  const Duration began = real_clock()->monotonic();
  const auto is_reachable = [&](const std::string& own) {
    // An IPv6 address often arrives before DHCP has answered.
    const bool is_ipv6 = IpAddress::parse(own).value_or(IpAddress()).is_ipv6();
    return node::is_machine_address(own, machine.network.pod_ranges) &&
           std::ranges::count(peers, is_ipv6, &IpAddress::is_ipv6) > 0;
  };
  for (bool is_reported = false; !peers.empty() && !is_reachable(host.addresses.front());) {
    if (!std::exchange(is_reported, true)) {
      const health::Problem problem{machine.node_name, "addresses",
                                    "this server has no address yet at which the others can reach it",
                                    "Connect its network, or set node-ip"};
      log::warning("The start waits for the network", {{"problem", problem.text()}});
      static_cast<void>(health::write_problems_file(machine.problems_file(), {problem}));  // The log has it, too.
    }
    if (roster.members.size() == 1 && real_clock()->monotonic() - began > kSoleMemberTimeout) break;
    if (!real_clock()->sleep_for(kAddressPoll, stop)) return false;
    host.addresses = linux::own_addresses();
  }
  return true;
}

}  // namespace trireme::machine
