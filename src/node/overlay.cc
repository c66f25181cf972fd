#include "node/overlay.h"

#include <fmt/format.h>

#include <utility>

#include "client/client.h"
#include "client/informer_factory.h"
#include "linux/file.h"
#include "linux/route.h"
#include "node/usual_places.h"
#include "overlay/files.h"
#include "overlay/kube_leases.h"
#include "overlay/overlay.h"

namespace trireme::node {
namespace {

using overlay::NetworkConfig;

/// The overlay's configuration stands beside what it writes: for whoever looks, and for `reset`.
std::string config_file(const config::DataFolder& data) { return data.network_folder() + "/net-conf.json"; }
std::string subnet_file(const config::DataFolder& data) { return data.network_folder() + "/subnet.env"; }

std::string cni_file(const NodeSettings& node) {
  return fmt::format("{}/{}", node.uses_usual_places ? kUsualCniConfigFolder : node.machine.network_folder() + "/conf",
                     kOwnConflist);
}

/// Clusters in other than the default folder keep to rules of their own.
std::string own_name(std::string_view usual, const config::DataFolder& data) {
  std::string name(usual);
  if (!data.in_default_folder()) name += "-" + data.bridge_name();
  return name;
}
std::string rules_table(const config::DataFolder& data) { return own_name(overlay::kMasqueradeTable, data); }
std::string forward_chain(const config::DataFolder& data) { return own_name(overlay::kForwardChain, data); }

/// What an earlier start with an overlay has left would stand beside the other plugin's network.
Status forget_overlay(const NodeSettings& node) {
  const config::DataFolder& data = node.machine;
  if (!linux::exists(config_file(data))) return {};
  TRY(remove_node_overlay(data));
  for (const IpPrefix& range : node.machine.network.pod_ranges) TRY(linux::remove_unreachable_route(range.to_string()));
  for (const std::string& file : {cni_file(node), subnet_file(data), config_file(data)}) {
    TRY(linux::remove_tree(file));
  }
  return {};
}

}  // namespace

NodeNetworkOptions node_network_options(const NodeSettings& node) {
  NodeNetworkOptions out{.folder = node.machine.network_folder(), .bridge = node.machine.bridge_name()};
  // Another network plugin knows itself what to do with the addresses of pods.
  if (node.overlay) out.networks = config::range_texts(node.machine.network.pod_ranges);
  if (node.overlay && node.overlay->config.backend == overlay::Backend::kAlloc) out.routed_elsewhere = out.networks;
  if (node.proxy) {
    for (const IpPrefix& range : node.machine.network.service_ranges) out.networks.push_back(range.to_string());
  }
  return out;
}

Result<std::unique_ptr<overlay::Overlay>> start_node_overlay(
    const NodeSettings& node, const std::vector<std::string>& addresses, std::shared_ptr<client::RawClient> client,
    client::InformerFactory& informers, std::shared_ptr<Clock> clock, std::shared_ptr<linux::nft::Journal> journal) {
  const config::DataFolder& data = node.machine;
  if (!node.overlay) {
    journal->forget(rules_table(data));
    TRY(forget_overlay(node));
    return std::unique_ptr<overlay::Overlay>();
  }
  overlay::KubeLeaseOptions leases;
  leases.node_name = node.machine.node_name;
  leases.config = node.overlay->config;
  leases.set_node_network_unavailable =
      leases.config.backend != overlay::Backend::kAlloc;  // The route controller does.
  TRY_ASSIGN(leases.annotations, overlay::AnnotationNames::make());
  TRY(linux::make_dirs(data.network_folder()));
  // The device of another backend would keep the node's address, and VXLAN's would still accept unencrypted packets.
  const auto before = overlay::parse_network_config(linux::read_file(config_file(data)).value_or(""));
  if (before.ok() && before->backend != leases.config.backend) TRY(remove_node_overlay(data));
  TRY(linux::update_file(config_file(data), overlay::network_config_json(leases.config) + "\n", 0600));

  overlay::OverlayOptions overlay;
  overlay.interface.iface = node.overlay->interfaces(addresses);
  for (const std::string& address : node.overlay->external_addresses)
    (!address.contains(':') ? overlay.public_ip : overlay.public_ipv6) = address;
  overlay.wireguard_key_file = data.network_folder() + "/wireguard.key";
  overlay.ip_masq = true;
  overlay.trusted_sources = node.overlay->trusted_sources;
  overlay.masquerade_table = rules_table(data);
  overlay.forward_rules = node.overlay->forward_rules;
  overlay.forward_chain = forward_chain(data);
  overlay.subnet_file = subnet_file(data);
  overlay.cni_file = cni_file(node);
  overlay.cni_bridge = data.bridge_name();
  overlay.sibling_bridge_prefix = config::kBridgePrefix;
  overlay.cni_address_folder = data.cni_leases_folder();
  // A machine alone needs no tunnel, and two clusters on one machine would want the same one.
  overlay.device_always = false;
  overlay::OverlayDeps deps;
  deps.leases = overlay::kube_leases(std::move(leases), std::move(client), informers, clock);
  deps.clock = std::move(clock);
  deps.journal = std::move(journal);
  return overlay::Overlay::start(std::move(overlay), std::move(deps));
}

Status remove_node_overlay(const config::DataFolder& data) {
  const auto json = linux::read_file(config_file(data));
  if (!json.ok()) return json.status().is(Reason::kNotFound) ? Status() : json.status();
  TRY_ASSIGN(const NetworkConfig config, overlay::parse_network_config(*json));
  overlay::Lease own;
  if (const auto env = linux::read_file(subnet_file(data)); env.ok()) {
    own = overlay::previous_subnets(*env, config);
  }
  return overlay::remove_overlay(config, own, rules_table(data), forward_chain(data));
}

}  // namespace trireme::node
