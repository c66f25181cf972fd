#include "config/cluster_options.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>

#include "api/level.h"
#include "api/names.h"
#include "base/hash.h"
#include "base/host_name.h"
#include "base/ip_address.h"
#include "base/quantity.h"
#include "base/text.h"
#include "config/cluster_record.h"
#include "controllers/runtime/flags.h"
#include "controllers/servicelb/balancer_addresses.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "process/command_line.h"
#include "process/component.h"
#include "process/upstream_flags.h"

namespace trireme::config {
namespace {

std::string default_node_name() {
  std::string result = host_name();
  for (char& c : result) c = static_cast<char>(c >= 'A' && c <= 'Z' ? c | 0x20 : c);
  return result.empty() ? "node" : result;
}

/// By BuiltIn: the name, and k3s's.
constexpr std::pair<std::string_view, std::string_view> kBuiltInNames[] = {{"console", "console"},
                                                                           {"dns", "coredns"},
                                                                           {"ingress", "traefik"},
                                                                           {"load-balancer", "servicelb"},
                                                                           {"local-path", "local-storage"},
                                                                           {"metrics", "metrics-server"},
                                                                           {"network-policy", "network-policy"},
                                                                           {"overlay", "flannel"},
                                                                           {"proxy", "kube-proxy"}};

/// Settings that nearly every user of k3s has.
constexpr std::pair<const char*, const char*> kK3sNames[] = {
    {"tls-san", ", here called apiserver-cert-extra-sans"},
    {"service-cidr", ", here called service-cluster-ip-range"},
    {"node-label", ", here called node-labels"},
    {"cluster-init", ", here called etcd"},
    {"flannel-backend", ", here called network"},
    {"kube-apiserver-arg", ": here each option of the API server is a setting"},
    {"write-kubeconfig-mode", ""}};

Status check_disabled(const std::vector<std::string>& names) {
  for (const std::string& name : names) {
    if (std::ranges::any_of(kBuiltInNames, [&](const auto& each) { return name == each.first || name == each.second; }))
      continue;
    std::vector<std::string_view> known;
    for (const auto& each : kBuiltInNames) known.push_back(each.first);
    return Status::bad_request(fmt::format("flag --disable: \"{}\" is not one of {}", name, fmt::join(known, ", ")));
  }
  return {};
}

Status check_port(std::string_view flag, int port) {
  if (port >= 0 && port <= 65535) return {};
  return Status::bad_request(fmt::format("flag --{}: {} is no port number", flag, port));
}

Status check_addresses(const std::vector<std::string>& addresses) {
  int families[2] = {0, 0};
  for (const std::string& text : addresses) {
    const auto address = IpAddress::parse(text);
    if (!address) return Status::bad_request(fmt::format("flag --node-ip: \"{}\" is no address", text));
    if (++families[address->is_ipv6() ? 1 : 0] > 1) {
      return Status::bad_request("flag --node-ip: one address of each family at most");
    }
  }
  return addresses.empty() ? Status::bad_request("flag --node-ip: no address") : Status();
}

/// A range that is smaller than a node's size is one node's whole range, as a /28 or the like is chosen for.
Status check_pod_ranges(ClusterOptions& options) {
  int families[2] = {0, 0};
  for (const std::string_view text : split_list(options.cluster_cidr)) {
    const auto range = IpPrefix::parse(text);
    if (!range || range->masked() != *range || range->length < 8 || range->length > range->address.bits() - 2) {
      return Status::bad_request(fmt::format("\"{}\" is not a CIDR range (example: 10.244.0.0/16)", text));
    }
    const bool ipv6 = range->address.is_ipv6();
    if (++families[ipv6 ? 1 : 0] > 1) {
      return Status::bad_request("flag --cluster-cidr: one range of each family at most");
    }
    int& mask = ipv6 ? options.controller_options.node_cidr_mask_size_ipv6
                     : options.controller_options.node_cidr_mask_size_ipv4;
    mask = std::max<int>(mask, range->length);
    if (mask > range->address.bits() - 2) {
      return Status::bad_request(fmt::format("a node's range of pod addresses cannot be as small as /{}", mask));
    }
  }
  return {};
}

/// Puts the cluster's recorded ranges and domain in place of the defaults. A damaged record stops only a start.
void use_recorded_settings(ClusterOptions& options) {
  const auto record = read_cluster_record(options.data_dir);
  if (!record.ok()) return;
  const ClusterOptions defaults;
  if (options.cluster_cidr == defaults.cluster_cidr) options.cluster_cidr = record->cluster_cidr;
  if (options.service_cidr == defaults.service_cidr) options.service_cidr = record->service_cidr;
  if (options.cluster_domain == defaults.cluster_domain) options.cluster_domain = record->cluster_domain;
}

/// A flag that may be repeated, and whose values may contain commas.
void add_unsplit_list(FlagSet& flags, std::string name, std::vector<std::string>& values, std::string help) {
  FlagSet::Flag& flag = flags.add(std::move(name), &values, std::move(help));
  flag.set = [&values, begin = flag.set](std::string_view text) {
    TRY(begin(""));  // Drops what an earlier source has set.
    values.emplace_back(text);
    return Status();
  };
}

}  // namespace

std::string bridge_name(const std::string& folder) { return fmt::format("{}{:08x}", kBridgePrefix, fnv1a_32(folder)); }

FlagSet node_flags(std::string usage, ClusterOptions& options) {
  FlagSet flags(std::move(usage));
  process::add_config_flag(flags, options.config_files);
  flags.section("Node");
  flags.add("data-dir", &options.data_dir, "folder of all state: certificates, store, containers, admin.kubeconfig");
  flags.add("node-name", &options.node_name, "name of this node (default: that of the last start, or the host's name)");
  flags.add("node-ip", &options.node_ip,
            "address of this node, or an IPv4 and an IPv6 one (default: those of the default route's interface, "
            "followed when they change)");
  flags.add("node-external-ip", &options.node_external_ip,
            "public address of a node behind a NAT, to which other nodes send the overlay's packets");
  flags.add("node-labels", &options.node_labels, "labels of this node: KEY=VALUE");
  flags.add("node-taints", &options.node_taints, "taints with which this node registers: KEY=VALUE:EFFECT");
  flags.add("max-pods", &options.max_pods, "pods that may run on this node; 0: the kubelet's default of 110");
  flags.add("kubelet-config", &options.kubelet_config,
            "a KubeletConfiguration, or a folder of *.conf files with parts of one");
  add_unsplit_list(flags, "kubelet-arg", options.kubelet_arguments,
                   "FLAG=VALUE: a flag of `trireme kubelet`; may be repeated");
  flags.add("reserved-ports", &options.reserved_ports,
            "ports of this machine that no LoadBalancer service may take, besides SSH's and Trireme's: 8080, 53/UDP");
  flags.add("kubelet-port", &options.kubelet_port, "port of the kubelet's server; 0 picks a free one");
  flags.add("node-lease-duration-seconds", &options.node_lease_duration_seconds,
            "node lease duration; the lease is renewed every quarter of it");
  flags.add("nodeport-addresses", &options.nodeport_addresses,
            "networks on whose addresses node ports are served, or \"primary\" (default: all addresses)");
  flags.add("proxy-healthz-bind-address", &options.proxy_healthz_bind_address,
            "address and port of the service proxy's /healthz; empty: off");
  flags.add("proxy-metrics-bind-address", &options.proxy_metrics_bind_address,
            "address and port of the service proxy's /metrics, /configz and /proxyMode; empty: off");
  flags.add("container-runtime-endpoint", &options.container_runtime_endpoint,
            "use a running containerd (unix:///run/containerd/containerd.sock) instead of starting one");
  flags.add("network", &options.network,
            "how pods of different machines reach each other: vxlan, host-gw, wireguard, the path of a flannel "
            "net-conf.json, or "
            "none: a network plugin that is configured in /etc/cni/net.d (default: vxlan, or as the cluster has it)");
  flags.add("cni-bin-dir", &options.cni_bin_dir,
            "folder of the CNI plugins' programs, for the containerd that is started here (default: /opt/cni/bin in a "
            "new default installation, else /usr/lib/cni if it has them)");
  flags.add("iptables-forward-rules", &options.iptables_forward_rules,
            "let packets of pods pass iptables' chain FORWARD, also where another program makes it drop");
  flags.add("registry-mirror", &options.registry_mirrors, "HOST=URL: ask URL before HOST for images; may be repeated");
  flags.add("registry-config", &options.registry_config,
            "mirrors, logins and authorities of registries, in the format of k3s's registries.yaml");
  flags.add("sandbox-image", &options.sandbox_image, "image that holds a pod's namespaces; the default is built in");
  flags.add("cluster-dns", &options.cluster_dns,
            "addresses of the cluster's DNS server (default: the tenth of the services); none: no DNS server");
  flags.add("cluster-domain", &options.cluster_domain, "domain of the cluster's names");
  flags.add("resolv-conf", &options.resolv_conf,
            "file that names the DNS servers for names outside the cluster; pods with dnsPolicy Default get it, too");
  flags.add("dns-upstream", &options.dns_upstreams, "ask these DNS servers instead of --resolv-conf's");
  flags.add("dns-stub-domain", &options.dns_stub_domains,
            "DOMAIN=ADDRESS[,ADDRESS]: ask these DNS servers for names of DOMAIN; may be repeated; nodes follow their "
            "server");
  flags.add(
      "dns-host", &options.dns_hosts,
      "NAME=ADDRESS or *.DOMAIN=ADDRESS: what pods get for this name; may be repeated; nodes follow their server");
  flags.add(
      "disable", &options.disabled,
      "built-in add-ons that do not run: console, dns, ingress, load-balancer, local-path, metrics, network-policy, "
      "overlay, proxy; nodes follow their server");
  flags.add("ingress", &options.ingress, "serve Ingresses on this node, with nginx");
  flags.add("ingress-http-port", &options.ingress_http_port, "port of the ingress for HTTP");
  flags.add("ingress-https-port", &options.ingress_https_port, "port of the ingress for HTTPS");
  flags.add("ingress-max-rules", &options.ingress_max_rules, "hosts, paths and certificates of one Ingress; 0: any");
  flags.add("ingress-trusted-proxies", &options.ingress_trusted_proxies,
            "CIDR ranges of proxies whose X-Forwarded-For and X-Forwarded-Proto the ingress believes");
  flags.add("stop-pods", &options.stop_pods, "on Ctrl-C also stop and remove the containers");
  flags.add("ready-file", &options.ready_file, "create this file when everything is ready");
  process::add_log_flags(flags, options.verbosity, options.log_format);
  return flags;
}

FlagSet cluster_flags(std::string usage, ClusterOptions& options) {
  FlagSet flags = node_flags(std::move(usage), options);
  flags.section("Control plane");
  flags.add("https-port", &options.https_port, "port of the API server; 0 picks a free one").also("secure-port");
  flags.add("bind-address", &options.bind_address, "address the API server listens on");
  flags.add("advertise-address", &options.advertise_address, "address by which others reach the API server");
  flags.add("apiserver-cert-extra-sans", &options.extra_names,
            "more names and addresses by which clients reach the API server");
  flags.add("no-node", &options.no_node, "control plane only: start no containers");
  flags.add("cluster-cidr", &options.cluster_cidr, "addresses of pods; with a comma an IPv4 and an IPv6 range");
  flags.add("service-cluster-ip-range", &options.service_cidr,
            "addresses of services: a range, or one of each family with a comma between them");
  flags.add(
      "emulated-version", &options.emulated_version,
      "serve the API of this Kubernetes release, 1.32 to 1.36 (default: the highest that the cluster has served)");
  flags.add("feature-gates", &options.feature_gates,
            "features to switch on or off: ImageVolume=true; others are fixed");
  flags.add("token-auth-file", &options.token_auth_file, "file with static bearer tokens");
  flags.add("enable-admission-plugins", &options.enable_admission_plugins,
            "admission plugins that run besides the default ones");
  flags.add("disable-admission-plugins", &options.disable_admission_plugins, "admission plugins that do not run");
  flags.add("admission-control-config-file", &options.admission_control_config_file,
            "an AdmissionConfiguration: settings of admission plugins");
  flags.add("snapshot-schedule", &options.snapshot_schedule,
            "when to back up the cluster's state by itself, as a CronJob's schedule; empty: never");
  flags.add("snapshot-retention", &options.snapshot_retention, "how many of these snapshots are kept");
  flags.add("snapshot-dir", &options.snapshot_dir, "folder of these snapshots (default: snapshots in the data folder)");
  flags.add("snapshot-command", &options.snapshot_command,
            "shell command that is run on each of these snapshots, whose path is $1");
  flags.add("manifests-dir", &options.manifests_dir,
            "folder of manifests that are applied at the start and on change (default: manifests in the data folder)");
  flags.add("helm-controller", &options.helm_controller,
            "install HelmChart objects with the program helm, even if the folder of manifests has none");
  flags.add("ingress-classes", &options.ingress_classes,
            "more ingress classes that the built-in ingress serves, such as nginx");
  add_api_server_flags(flags, options.api);
  add_security_flags(flags, options.security);
  flags.section("Store");
  flags.add(
      "etcd", &options.etcd,
      "keep the cluster's objects in an etcd that runs here (Debian: etcd-server), which lets other servers join");
  flags.add("etcd-servers", &options.etcd_servers,
            "URLs of an etcd that runs elsewhere and keeps the cluster's objects (default: a file in the data folder)");
  flags.add("etcd-servers-overrides", &options.etcd_servers_overrides,
            "an etcd for events alone, with the same credentials: /events#URL[;URL]");
  flags.add("etcd-cafile", &options.etcd_ca_file, "authority of that etcd's certificates");
  flags.add("etcd-certfile", &options.etcd_certificate_file, "client certificate for it");
  flags.add("etcd-keyfile", &options.etcd_key_file, "its key");
  flags.add("etcd-prefix", &options.etcd_prefix, "what the keys in etcd begin with");
  flags.add("etcd-compaction-interval", &options.etcd_compaction_interval,
            "time after which etcd forgets old revisions; 0: this server never asks it to");
  flags.add("store-quota", &options.store_quota,
            "size of all objects at which writes that add more are refused; 0: none (default: 2Gi; with --etcd, 8Gi "
            "for its database)");
  flags.section("Controllers");
  flags.add("controllers", &options.controllers, "controllers to run: * for all, name, -name; empty for none");
  controllers::add_flags(flags, options.controller_options);
  flags.add_without_effect("cert-dir", "the certificates are in the data folder");
  process::add_upstream_flags(flags, "kube-apiserver");
  for (const auto& [theirs, ours] : kK3sNames) {
    flags.add_refused(theirs, fmt::format("this is a setting of k3s{}; `trireme import k3s` converts them all", ours));
  }
  return flags;
}

Status complete(ClusterOptions& options) {
  options.data_dir = std::filesystem::absolute(options.data_dir).lexically_normal().string();
  while (options.data_dir.size() > 1 && options.data_dir.ends_with('/')) options.data_dir.pop_back();
  if (options.data_dir == "/") return Status::bad_request("flag --data-dir: / cannot be the data folder");
  if (options.node_name.empty()) options.node_name = recorded_node_name(options.data_dir);
  if (options.node_name.empty()) options.node_name = default_node_name();
  use_recorded_settings(options);
  TRY(check_disabled(options.disabled));
  if (!options.runs(BuiltIn::kOverlay)) options.network = "none";
  options.ingress = options.ingress && options.runs(BuiltIn::kIngress);
  options.controller_options.load_balancer = options.runs(BuiltIn::kLoadBalancer);
  options.controller_options.local_path = options.runs(BuiltIn::kLocalPath);
  if (options.node_ip.empty()) {
    options.follow_addresses = true;
    options.node_ip = fmt::format("{}", fmt::join(linux::own_addresses(), ","));
  }
  TRY(check_addresses(options.node_addresses()));
  if (options.advertise_address.empty()) options.advertise_address = options.node_addresses().front();
  TRY(check_port("https-port", options.https_port));
  TRY(check_port("kubelet-port", options.kubelet_port));
  TRY(check_port("ingress-http-port", options.ingress_http_port));
  TRY(check_port("ingress-https-port", options.ingress_https_port));
  if (options.node_lease_duration_seconds < 1) {
    return Status::bad_request("flag --node-lease-duration-seconds: at least 1");
  }
  for (const std::string& address : options.node_external_ip) {
    if (!IpAddress::parse(address))
      return Status::bad_request(fmt::format("flag --node-external-ip: \"{}\" is not an IP address", address));
  }
  TRY(check_pod_ranges(options));
  TRY(store_quota_bytes(options, 0).status());
  TRY(api::Level::parse(options.emulated_version, options.feature_gates).status());
  TRY(first_address(options.service_cidr).status());
  for (const std::string& address : options.dns_addresses()) {
    if (!IpAddress::parse(address)) {
      return Status::bad_request(fmt::format("flag --cluster-dns: \"{}\" is no address", address));
    }
  }
  TRY(controllers::check_load_balancer_options(options.controller_options));
  return parse_mirrors(options.registry_mirrors).status();
}

Result<int64_t> store_quota_bytes(const ClusterOptions& options, int64_t otherwise) {
  if (options.store_quota.empty()) return otherwise;
  constexpr int64_t kSmallest = 1'000'000;
  constexpr int64_t kLargest = int64_t{1} << 60;
  const auto size = Quantity::parse(options.store_quota);
  if (size.ok() && (size->is_zero() || size->value() >= kSmallest)) return std::min<int64_t>(size->value(), kLargest);
  return Status::bad_request(
      fmt::format("flag --store-quota: \"{}\" is not 0 or a size of at least 1M (example: 4Gi)", options.store_quota));
}

Status check_node_name(std::string_view name) {
  if (api::is_dns1123_subdomain(name)) return {};
  return Status::bad_request(fmt::format(
      "\"{}\" cannot be a node's name: give it one of lower-case letters, digits, '-' and '.' by --node-name", name));
}

bool ClusterOptions::runs(BuiltIn part) const {
  const auto& [name, alias] = kBuiltInNames[static_cast<size_t>(part)];
  return std::ranges::count(disabled, name) + std::ranges::count(disabled, alias) == 0;
}

bool ClusterOptions::uses_usual_places() const {
  if (!in_default_folder() || !container_runtime_endpoint.empty()) return false;
  if (linux::exists(usual_places_mark())) return true;
  return !linux::exists(network_folder()) && (network == "none" || linux::list_dir(kUsualCniConfigFolder).empty());
}

bool ClusterOptions::uses_own_etcd() const {
  return !etcd_servers.empty() && etcd_ca_file.empty() && linux::exists(pki_folder() + "/etcd/ca.key");
}

std::vector<std::string> ClusterOptions::node_addresses() const {
  const auto parts = split_list(node_ip);
  return {parts.begin(), parts.end()};
}

std::string ClusterOptions::cgroup_root() const {
  return in_default_folder() ? "" : "/" + bridge_name(network_folder());
}

std::vector<std::string> service_ranges(const std::string& cidrs) {
  const auto parts = split(cidrs, ',');
  return {parts.begin(), parts.end()};
}

Result<std::string> first_address(const std::string& cidrs) {
  const std::vector<std::string> ranges = service_ranges(cidrs);
  std::vector<IpPrefix> networks;
  for (const std::string& each : ranges) {
    const auto range = IpPrefix::parse(each);
    if (!range || range->masked() != *range || range->length < 8 || range->length > range->address.bits() - 2) {
      return Status::bad_request(fmt::format("\"{}\" is not a CIDR range (example: 10.96.0.0/16)", each));
    }
    networks.push_back(*range);
  }
  const bool mixed = networks.size() == 2 && networks[0].address.is_ipv6() != networks[1].address.is_ipv6();
  if (networks.size() != 1 && !mixed) {
    return Status::bad_request(fmt::format("\"{}\" is not one range, or one of each family", cidrs));
  }
  return networks.front().address.plus(1).to_string();
}

std::vector<std::string> ClusterOptions::dns_addresses() const {
  if (cluster_dns == std::vector<std::string>{"none"}) return {};
  if (!cluster_dns.empty()) return cluster_dns;
  constexpr uint64_t kTenth = 10;
  std::vector<std::string> addresses;
  for (const std::string_view cidr : split_list(service_cidr)) {
    const auto network = IpPrefix::parse(cidr);
    if (network) addresses.push_back(network->masked().address.plus(kTenth).to_string());
  }
  return addresses;
}

bool in_networks(const std::string& cidrs, const std::string& address) {
  const auto one = IpAddress::parse(address);
  return one && std::ranges::any_of(split_list(cidrs), [&](std::string_view cidr) {
           const auto network = IpPrefix::parse(cidr);
           return network && network->contains(*one);
         });
}

Result<std::vector<std::pair<std::string, std::string>>> parse_mirrors(const std::vector<std::string>& mirrors) {
  std::vector<std::pair<std::string, std::string>> result;
  for (const std::string& mirror : mirrors) {
    size_t equals = mirror.find('=');
    bool valid = equals != std::string::npos && equals > 0 && mirror.find("://", equals) != std::string::npos &&
                 mirror.find('/') > equals;
    if (!valid) return Status::bad_request(fmt::format("flag --registry-mirror: \"{}\" is not HOST=URL", mirror));
    result.emplace_back(mirror.substr(0, equals), mirror.substr(equals + 1));
  }
  return result;
}

}  // namespace trireme::config
