#include <fmt/format.h>

#include <set>

#include "api/node_labels.h"
#include "dns/dns_server.h"
#include "kubelet/config/validation.h"
#include "linux/file.h"
#include "node/containerd.h"
#include "node/kubelet_setup.h"
#include "pki/credentials.h"
#include "process/upstream_flags.h"
#include "proxy/config.h"
#include "settings/components.h"

namespace trireme::settings {
namespace {

Result<overlay::NetworkConfig> read_network(const std::string& network, const std::vector<IpPrefix>& pod_ranges) {
  if (network.starts_with('{')) return overlay::parse_network_config(network);
  if (network.ends_with(".json")) {
    TRY_ASSIGN(const std::string json, linux::read_file(network));
    auto config = overlay::parse_network_config(json);
    return config.ok() ? config : config.status().with_context(network);
  }
  overlay::NetworkConfig config;
  config.enable_ipv4 = false;
  for (const IpPrefix& range : pod_ranges) {
    const bool ipv6 = range.address.is_ipv6();
    (ipv6 ? config.enable_ipv6 : config.enable_ipv4) = true;
    (ipv6 ? config.ipv6_network : config.network) = range;
  }
  if (network == "host-gw") config.backend = overlay::Backend::kHostGw;
  if (network == "alloc") config.backend = overlay::Backend::kAlloc;
  if (network == "wireguard") {
    config.backend = overlay::Backend::kWireGuard;
    config.keepalive_seconds = 25;  // Keeps the way through a NAT open.
  }
  return config;
}

/// An installation in the default folder does, unless it is older than this rule or found another network there.
bool uses_usual_places(const Resolution& in, const node::NodeSettings& node) {
  if (!node.machine.in_default_folder() || !in.values.container_runtime_endpoint.empty()) return false;
  return in.records.has_usual_places || (!in.records.has_network && (!node.overlay || !in.host.has_cni_config));
}

Result<node::Registries> read_registries(const std::string& file) {
  if (file.empty()) return node::Registries();
  TRY_ASSIGN(const std::string text, linux::read_file(file));
  auto parsed = node::parse_registries(text);
  return parsed.ok() ? parsed : parsed.status().with_context(file);
}

node::RuntimeSettings runtime_settings(const Resolution& in, const node::NodeSettings& node) {
  node::RuntimeSettings runtime{.endpoint = in.values.container_runtime_endpoint,
                                .cni_config_folder = !node.overlay || node.uses_usual_places
                                                         ? node::kUsualCniConfigFolder
                                                         : node.machine.network_folder() + "/conf",
                                .cni_bin_dir = in.values.cni_bin_dir,
                                .sandbox_image = in.values.sandbox_image,
                                .selinux = in.values.selinux};
  if (!runtime.endpoint.empty()) return runtime;
  in.check(node::check_containerd_folder(node.machine.containerd_folder()));
  runtime.registries = in.take(read_registries(in.values.registry_config));
  // The mirrors of the flag are asked before those of the file.
  auto& mirrors = runtime.registries.mirrors;
  auto next = mirrors.begin();
  for (const std::string& mirror : in.values.registry_mirrors)
    next = mirrors.insert(next, in.take(parse_mirror(mirror))) + 1;
  return runtime;
}

proxy::ProxyOptions proxy_options(const Resolution& in, const config::Machine& machine) {
  proxy::Configuration config;
  config.hostname_override = machine.node_name;
  config.healthz_bind_address = in.values.proxy_healthz_bind_address;
  config.metrics_bind_address = in.values.proxy_metrics_bind_address;
  config.cluster_cidr = config::joined_ranges(machine.network.pod_ranges);
  config.service_cidr = config::joined_ranges(machine.network.service_ranges);
  config.nodeport_addresses = in.values.nodeport_addresses;
  proxy::ProxyOptions options = in.take(proxy::options_of(config));
  if (in.records.membership) options.api_endpoints = in.records.membership->api_endpoints;
  return options;
}

node::NodeDnsOptions dns_options(const Resolution& in, const config::Machine& machine) {
  node::NodeDnsOptions dns{.folder = machine.dns_folder(),
                           .addresses = machine.network.dns_addresses,
                           .domain = machine.network.domain,
                           .ranges = config::range_texts(machine.network.service_ranges),
                           .resolv_conf = in.values.resolv_conf,
                           .upstreams = in.values.dns_upstreams,
                           .stub_domains = in.values.dns_stub_domains,
                           .hosts = in.values.dns_hosts,
                           .fallback_program = in.host.program,
                           .yields = in.runs(BuiltIn::kProxy)};
  for (const IpPrefix& range : machine.network.pod_ranges) dns.ranges.push_back(range.to_string());
  in.check(dns::check_options(node::server_options(dns)));
  return dns;
}

ingress::IngressOptions ingress_options(const Resolution& in, const node::NodeSettings& node) {
  return {.folder = node.machine.ingress_folder(),
          .http_port = in.values.ingress_http_port,
          .https_port = in.values.ingress_https_port,
          .max_rules = in.values.ingress_max_rules,
          .published = node::shown_addresses(node.machine.addresses, in.values.node_public_ip),
          .resolvers = node.machine.network.dns_addresses,
          .trusted_proxies = in.values.ingress_trusted_proxies,
          .node_name = node.machine.node_name,
          .pod_networks = node.overlay ? node.machine.network.pod_ranges : std::vector<IpPrefix>()};
}

/// The ports of this machine that no LoadBalancer service may take.
std::vector<std::string> reserved_ports(const Resolution& in, const node::NodeSettings& node, bool etcd_ports) {
  std::vector<std::string> ports = in.host.ssh_ports;
  ports.insert(ports.end(), in.values.reserved_ports.begin(), in.values.reserved_ports.end());
  if (node.overlay && node.overlay->config.has_tunnel()) ports.emplace_back("8472/UDP");
  if (node.overlay && node.overlay->config.backend == overlay::Backend::kWireGuard)
    ports.insert(ports.end(), {"51820/UDP", "51821/UDP"});
  if (etcd_ports) ports.insert(ports.end(), {"2379", "2380"});
  if (node.ingress)
    ports.insert(ports.end(), {std::to_string(node.ingress->http_port), std::to_string(node.ingress->https_port)});
  if (const std::string& address = in.values.proxy_healthz_bind_address; address.contains(':'))
    ports.push_back(address.substr(address.rfind(':') + 1));
  std::set<std::string> unique;
  for (const std::string& port : ports) {
    if (const auto parsed = parse_reserved_port(port); parsed.ok()) unique.insert(*parsed);
  }
  return {unique.begin(), unique.end()};
}

kubelet::KubeletOptions kubelet_defaults(const Resolution& in, const node::NodeSettings& node, bool has_other_servers) {
  const config::Machine& machine = node.machine;
  kubelet::KubeletOptions kubelet;
  if (!machine.in_default_folder()) {
    kubelet.root_dir = machine.kubelet_folder();
    kubelet.pod_logs_dir = machine.logs_folder() + "/pods";
    kubelet.container_logs_dir = machine.logs_folder() + "/containers";
  }
  kubelet.node_name = machine.node_name;
  kubelet.local_path_dir = machine.local_path_folder();
  kubelet.copies_volumes = true;
  kubelet.static_pod_path = machine.static_pods_folder();
  kubelet.images_dir = machine.images_folder();
  kubelet.serves_ingress = node.ingress && node.overlay;
  kubelet.node_ip = node::published_addresses(node, machine.addresses);
  kubelet.is_node_ip_detected = machine.follows_addresses && machine.address_interface.empty();
  // The one server of a cluster reaches its own node directly.
  kubelet.dials_back =
      in.role == Role::kJoin ? !(in.records.membership && in.records.membership->facts.is_kubeadm) : has_other_servers;
  kubelet.external_ip = in.values.node_public_ip;
  kubelet.node_lease_duration_seconds = in.values.node_lease_duration_seconds;
  kubelet.cgroup_root = machine.cgroup_root();
  kubelet.address = kubelet.node_ip.front();
  // Where the node's address may change, or get a second one, a server on the first would be left behind.
  if (machine.many_machines || machine.follows_addresses) kubelet.address = in.host.has_ipv6 ? "::" : "0.0.0.0";
  kubelet.port = in.values.kubelet_port;
  // This cluster's authority issues the name to its API servers, which bind it to system:kubelet-api-admin.
  kubelet.server_allowed_names = {pki::kubelet_client_identity().common_name};
  kubelet.cluster_dns = machine.network.dns_addresses;
  kubelet.cluster_domain = machine.network.domain;
  kubelet.resolv_conf = in.values.resolv_conf;
  // The disk is shared with everything else on the machine. Upstream's 15 % would evict pods with much of it free.
  kubelet.eviction_hard["imagefs.available"] = kubelet.eviction_hard["nodefs.available"] = "5%";
  return kubelet;
}

/// The admission plugin NodeRestriction would keep the node from registering.
Status check_own_label(std::string_view key) {
  if (api::kubelet_may_set_label(key)) return {};
  return Status::bad_request(
      fmt::format("flag --node-labels: a node may not give itself the label {}; set it with kubectl label node", key));
}

/// `defaults`, then --kubelet-config, then the node's own flags, then --kubelet-arg.
kubelet::Configuration kubelet_configuration(const Resolution& in, const kubelet::KubeletOptions& defaults) {
  const Values& values = in.values;
  const bool is_folder = linux::is_directory(values.kubelet_config);
  auto read = kubelet::read_configuration(is_folder ? "" : values.kubelet_config,
                                          is_folder ? values.kubelet_config : "", defaults);
  in.check(read.status());
  kubelet::Configuration config = std::move(read).value_or({defaults});
  kubelet::KubeletOptions& kubelet = config.options;
  if (values.max_pods != 0) kubelet.max_pods = values.max_pods;
  kubelet.register_with_taints.insert(kubelet.register_with_taints.end(), values.node_taints.begin(),
                                      values.node_taints.end());
  FlagSet flags("");
  kubelet::add_flags(flags, kubelet);
  process::add_upstream_flags(flags, "kubelet");
  std::vector<std::string> words;
  words.reserve(values.node_labels.size());
  for (const std::string& label : values.node_labels) words.push_back("--node-labels=" + label);
  in.check(flags.parse(words).status());
  words.clear();
  for (const std::string& argument : values.kubelet_arguments)
    words.push_back(argument.starts_with("--") ? argument : "--" + argument);
  in.check(flags.parse(words).status().with_context("--kubelet-arg"));
  config.flag_notes = flags.notes();
  if (kubelet.node_ip != defaults.node_ip) kubelet.is_node_ip_detected = false;
  for (const auto& [key, value] : kubelet.node_labels) in.check(check_own_label(key));
  in.check(kubelet::validate(kubelet).with_context("the kubelet's settings"));
  return config;
}

}  // namespace

std::optional<overlay::NetworkConfig> overlay_config(const Resolution& in, const config::Machine& machine) {
  if (in.values.network == "none" || !in.runs(BuiltIn::kOverlay)) return std::nullopt;
  return in.take(read_network(in.values.network, machine.network.pod_ranges));
}

node::NodeSettings node_settings(const Resolution& in, const config::Machine& machine,
                                 const std::optional<overlay::NetworkConfig>& overlay, bool etcd_ports) {
  in.check(config::check_node_name(machine.node_name));
  node::NodeSettings node{
      .machine = machine, .stop_pods = in.values.stop_pods, .enforces_policies = in.runs(BuiltIn::kNetworkPolicy)};
  if (overlay) {
    node.overlay = {*overlay, in.values.node_external_ip, in.values.iptables_forward_rules,
                    in.values.overlay_interface};
    for (const std::string& text : in.values.overlay_trusted_sources) {
      const IpPrefix host = IpPrefix::host(IpAddress::parse(text).value_or(IpAddress()));
      node.overlay->trusted_sources.push_back(IpPrefix::parse(text).value_or(host));
    }
  }
  node.local_api_port = static_cast<uint16_t>(in.values.local_api_port);
  node.uses_usual_places = uses_usual_places(in, node);
  node.runtime = runtime_settings(in, node);
  if (in.runs(BuiltIn::kProxy)) node.proxy = proxy_options(in, machine);
  if (in.runs(BuiltIn::kDns) && !machine.network.dns_addresses.empty()) node.dns = dns_options(in, machine);
  if (in.runs(BuiltIn::kIngress) && in.values.ingress) node.ingress = ingress_options(in, node);
  node.kubelet = kubelet_configuration(
      in, kubelet_defaults(in, node, etcd_ports || !in.values.etcd_servers.empty() || in.records.joined_server));
  node.kubelet.options.reserved_ports = reserved_ports(in, node, etcd_ports);
  return node;
}

}  // namespace trireme::settings
