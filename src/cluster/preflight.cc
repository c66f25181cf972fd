#include "cluster/preflight.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <random>

#include "base/text.h"
#include "cluster/folder.h"
#include "cluster/host_network.h"
#include "cluster/keeper.h"
#include "cluster/kind_folders.h"
#include "cluster/node_command.h"
#include "cluster/proxy_variables.h"
#include "config/machine.h"
#include "host/program_versions.h"
#include "linux/capabilities.h"
#include "linux/file.h"
#include "linux/process.h"
#include "node/network.h"
#include "node/relay.h"

namespace trireme::cluster {
namespace {

std::vector<Port> listeners_of(const Spec& spec) {
  std::vector<Port> ports = spec.ports;
  ports.push_back(spec.api);
  if (spec.registry_port != 0) ports.push_back({.host_port = spec.registry_port});
  return ports;
}

bool collides(const Port& one, const Port& other) {
  const auto is_any = [](const Port& port) { return port.address == "0.0.0.0" || port.address == "::"; };
  return one.host_port == other.host_port && one.is_udp == other.is_udp &&
         (one.address == other.address || is_any(one) || is_any(other));
}

bool has_listener(const Spec& spec, const Port& port) {
  return std::ranges::any_of(listeners_of(spec), [&](const Port& each) { return collides(each, port); });
}

/// An unfinished cluster may be about to start.
bool is_active(const Folder& folder) { return folder.keeper_pid() != 0 || linux::exists(folder.unfinished_file()); }

Status check_port_is_free(const Port& port, const Spec& spec, bool avoids_stopped = false) {
  if (has_listener(spec, port))
    return {Reason::kConflict, fmt::format("the cluster uses the port {} already", port.listener())};
  for (const Folder& folder : Folder::all()) {
    const auto other = folder.state().read_spec();
    if (other.ok() && has_listener(*other, port) && (avoids_stopped || collides(other->api, port) || is_active(folder)))
      return {Reason::kConflict,
              fmt::format("the port {} belongs to the cluster \"{}\"; choose another", port.listener(), folder.name)};
  }
  return node::listen_at({IpAddress::parse(port.address).value_or(IpAddress()), port.host_port}, port.is_udp).status();
}

Status claim_ports(Spec& spec) {
  Spec claimed;
  TRY(claim_port(spec.api, claimed));
  claimed.api = spec.api;
  for (Port& port : spec.ports) {
    if (!port.node.empty()) TRY(spec.find_node(port.node).status());
    TRY(claim_port(port, claimed));
    claimed.ports.push_back(port);
  }
  return spec.registry_port == 0 ? Status() : check_port_is_free({.host_port = spec.registry_port}, claimed);
}

}  // namespace

Status check_host(const Spec& spec) {
  if (spec.no_node) return {};
  if (const Status rights = linux::check_may_run_containers(); !rights.ok())
    return {rights.reason(), rights.message() + ". A cluster with --no-node needs no rights"};
  std::vector<std::pair<std::string, std::string>> programs = {
      {"containerd", "containerd"}, {"ctr", "containerd"}, {"runc", "runc"}};
  if (spec.is_on("etcd")) programs.emplace_back("etcd", "etcd-server");
  if (spec.is_on("ingress")) programs.emplace_back("nginx", "nginx-light");
  for (const auto& [program, package] : programs) {
    if (!linux::find_program(program, {"/usr/sbin", "/sbin"}))
      return Status::not_found(fmt::format("{} is not installed; on Debian: apt-get install {}", program, package));
    if (program != "ctr") TRY(host::check_recent_enough(program));
  }
  TRY(node::cni_program_folder("").status());
  return spec.registry_port == 0 ? Status() : find_registry_program().status();
}

Status check_mounts_exist(const std::string& cluster, const Spec& spec) {
  for (const Mount& mount : spec.all_mounts()) {
    if (!linux::exists(mount.host_path))
      return Status::not_found(
          fmt::format("{} does not exist, but the nodes mount it; create it, or run `trireme cluster set --name {} "
                      "--unset mount={}`{}",
                      mount.host_path, cluster, mount.node_path,
                      mount.is_for_setting ? " with an --unset for the setting that names it" : ""));
  }
  return {};
}

uint64_t free_disk_space() {
  std::filesystem::path folder = clusters_folder();
  while (!linux::exists(folder)) folder = folder.parent_path();
  std::error_code error;
  return std::filesystem::space(folder, error).available;  // The greatest number if it is unknown.
}

Status check_disk_space(uint64_t bytes) {
  constexpr uint64_t kReserve = 64 << 20;
  const uint64_t available = free_disk_space();
  if (available >= bytes + kReserve) return {};
  return Status::unavailable(
      fmt::format("the disk of {} has {} MiB free, and this needs {} MiB; free some space, for example with `trireme "
                  "cluster clear-cache`",
                  clusters_folder(), available >> 20, (bytes + kReserve) >> 20));
}

Status claim_port(Port& port, const Spec& spec) {
  if (port.host_port != 0) return check_port_is_free(port, spec);
  // These are below the ports of outgoing connections, one of which could have the port at a later start.
  std::random_device chance;
  Status checked;
  for (int tries = 0; tries < 100; ++tries) {
    port.host_port = std::uniform_int_distribution<uint16_t>(20000, 29999)(chance);
    if (checked = check_port_is_free(port, spec, /*avoids_stopped=*/true); !checked.is(Reason::kConflict)) break;
  }
  return checked;
}

Status check_ports_are_unused(const Folder& folder, const Spec& spec) {
  for (const Folder& other : Folder::all()) {
    if (other.name == folder.name || !is_active(other)) continue;
    const Spec its = other.last_spec();
    for (const Port& port : listeners_of(spec)) {
      if (has_listener(its, port))
        return {Reason::kConflict,
                fmt::format("the cluster \"{}\" uses the port {}; stop it, or unpublish the port in one of the two",
                            other.name, port.listener())};
    }
  }
  return {};
}

void add_loopback_services(Spec& spec) {
  if (spec.no_node) return;
  for (const std::string& list : spec.values_of("registry-mirror")) {
    for (const std::string_view mirror : split_list(list))
      spec.host_ports.push_back(loopback_port_of(mirror.substr(mirror.find('=') + 1)));
  }
  for (const uint16_t port : local_registry_ports(spec.all_mounts())) spec.host_ports.push_back(port);
  spec.host_ports.push_back(spec.registry_port);
  std::erase(spec.host_ports, 0);
  std::ranges::sort(spec.host_ports);
  spec.host_ports.erase(std::unique(spec.host_ports.begin(), spec.host_ports.end()), spec.host_ports.end());
}

Status complete_spec(Spec& spec, const Ranges& ranges) {
  if (spec.no_node && (spec.nodes.size() > 1 || !spec.ports.empty() || !spec.mounts.empty() ||
                       !spec.host_ports.empty() || spec.registry_port != 0 || !spec.network.empty()))
    return Status::bad_request(
        "a cluster with --no-node has one server, and no mounts, subnet, registry or further ports");
  TRY(claim_ports(spec));
  if (spec.no_node) return {};
  add_loopback_services(spec);
  spec.pod_ranges = config::range_texts(ranges.pods);
  TRY_ASSIGN(std::vector<IpPrefix> taken, taken_networks());
  const bool is_given = !spec.network.empty();
  // The user may choose a part of a wider route, such as a VPN's.
  if (is_given) std::erase_if(taken, [&](const IpPrefix& each) { return each.length < spec.network.length; });
  for (const auto* some : {&ranges.pods, &ranges.services}) taken.insert(taken.end(), some->begin(), some->end());
  if (is_given) {
    if (spec.origin_network == spec.network) spec.origin_network = {};
    const auto other = std::ranges::find_if(taken, [&](const IpPrefix& each) { return each.overlaps(spec.network); });
    if (other == taken.end()) return {};
    return {Reason::kConflict,
            fmt::format("the subnet {} overlaps {}, which the host, a cluster, pods or services use; choose another",
                        spec.network.to_string(), other->to_string())};
  }
  // A clone takes the network of its original if that has been deleted, and so keeps its addresses.
  const bool may_keep = !spec.origin_network.empty() && std::ranges::none_of(taken, [&](const IpPrefix& each) {
    return each.overlaps(spec.origin_network);
  });
  TRY_ASSIGN(spec.network, may_keep ? std::exchange(spec.origin_network, {}) : free_network(taken));
  return {};
}

}  // namespace trireme::cluster
