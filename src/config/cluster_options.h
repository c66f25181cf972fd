#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/flags.h"
#include "config/api_server_options.h"
#include "config/data_folder.h"
#include "config/security_options.h"
#include "controllers/runtime/options.h"

namespace trireme::config {

/// The add-ons that Trireme has built in, each of which --disable switches off.
enum class BuiltIn : uint8_t {
  kConsole,
  kDns,
  kIngress,
  kLoadBalancer,
  kLocalPath,
  kMetrics,
  kNetworkPolicy,
  kOverlay,
  kProxy
};

inline constexpr const char* kUsualCniConfigFolder = "/etc/cni/net.d";
/// The image that the program carries (src/node/pause). Its host cannot exist, so it is never pulled.
inline constexpr const char* kBuiltInSandboxImage = "trireme.invalid/pause:1";

/// What `trireme up`, `server`, `join` and `reset` are told.
struct ClusterOptions : DataFolder {
  std::string bind_address = "0.0.0.0";
  std::string advertise_address;  ///< Empty: the node's address.
  int https_port = 6443;
  int kubelet_port = 10250;
  std::string node_name;
  std::string node_ip;                        ///< One address, or an IPv4 and an IPv6 one with a comma between them.
  std::vector<std::string> node_external_ip;  ///< To which other nodes send the overlay's packets; empty: `node_ip`.
  int node_lease_duration_seconds = 40;
  std::vector<std::string> node_labels;        ///< "key=value"
  std::vector<std::string> node_taints;        ///< "key=value:Effect"
  int max_pods = 0;                            ///< 0: as the kubelet's configuration says.
  std::string kubelet_config;                  ///< A KubeletConfiguration, or a folder of them.
  std::vector<std::string> kubelet_arguments;  ///< "flag=value"
  std::vector<std::string> reserved_ports;     ///< "2222" or "53/UDP"
  bool no_node = false;
  bool stop_pods = false;
  std::vector<std::string> controllers = {"*"};  ///< Those that run.
  controllers::ControllerOptions controller_options = {.allocate_node_cidrs = true};
  /// How pods of different machines reach each other: "vxlan", "host-gw", "wireguard", "none" (another plugin's CNI
  /// configuration), or the path of a flannel net-conf.json. Empty: as the cluster says that this machine has
  /// joined.
  std::string network;
  bool iptables_forward_rules = true;
  std::string cni_bin_dir;                      ///< Empty: where the standard plugins are found.
  std::string cluster_cidr = "10.244.0.0/16";   ///< One range, or an IPv4 and an IPv6 one with a comma between them.
  std::string service_cidr = "10.96.0.0/16";    ///< See service_ranges.
  std::vector<std::string> nodeport_addresses;  ///< Networks, or "primary"; empty: all addresses of the node.
  std::string proxy_healthz_bind_address = "0.0.0.0:10256";
  std::string proxy_metrics_bind_address = "127.0.0.1:10249";
  std::string container_runtime_endpoint;
  std::vector<std::string> registry_mirrors;  ///< "docker.io=http://127.0.0.1:5000"
  std::string registry_config;                ///< A file in the format of k3s's registries.yaml.
  std::string sandbox_image = kBuiltInSandboxImage;
  bool etcd = false;                      ///< A member of the cluster's own etcd runs on this machine.
  std::vector<std::string> etcd_servers;  ///< Where the store is; empty: in `database_file`.
  std::vector<std::string> etcd_servers_overrides;
  std::string etcd_ca_file;
  std::string etcd_certificate_file;
  std::string etcd_key_file;
  std::string etcd_prefix = "/registry";
  Duration etcd_compaction_interval = std::chrono::minutes(5);
  std::string store_quota;            ///< A quantity: "4Gi". See store_quota_bytes.
  std::string emulated_version;       ///< Empty: the cluster's own (api_level.h).
  std::string api_version_at_join;    ///< What the other servers served when this one joined them.
  std::vector<std::string> disabled;  ///< The names of built-ins that do not run.
  std::vector<std::string> feature_gates;
  std::string token_auth_file;
  std::vector<std::string> enable_admission_plugins;
  std::vector<std::string> disable_admission_plugins;
  std::string admission_control_config_file;
  ApiServerOptions api;
  SecurityOptions security;
  std::string manifests_dir;  ///< Empty: DATA-DIR/manifests.
  bool helm_controller = false;
  std::string snapshot_schedule = "0 */12 * * *";  ///< Empty: no scheduled snapshots.
  int snapshot_retention = 5;
  std::string snapshot_dir;  ///< Empty: DATA-DIR/snapshots.
  std::string snapshot_command;
  bool ingress = false;
  int ingress_http_port = 80;
  int ingress_https_port = 443;
  int ingress_max_rules = 5000;
  std::vector<std::string> ingress_classes;  ///< Served besides "trireme".
  std::vector<std::string> ingress_trusted_proxies;
  std::vector<std::string> cluster_dns;  ///< Empty: the tenth of the services; "none": no DNS server.
  std::string cluster_domain = "cluster.local";
  std::string resolv_conf = "/etc/resolv.conf";
  std::vector<std::string> dns_upstreams;
  std::vector<std::string> dns_stub_domains;  ///< "corp.example=10.0.0.1"
  std::vector<std::string> dns_hosts;         ///< "nas.example=10.0.0.5"
  std::vector<std::string> extra_names;       ///< More names and addresses in the API server's certificate.
  /// Other machines may join: the kubelet listens on all addresses, not on the node's alone.
  bool many_machines = false;
  /// The node's address was not given: it follows the machine's, and the kubelet listens on all addresses.
  bool follow_addresses = false;
  std::string ready_file;
  int verbosity = 0;
  std::string log_format = "text";
  std::vector<std::string> config_files;

  std::string scheduled_snapshot_folder() const { return snapshot_dir.empty() ? snapshot_folder() : snapshot_dir; }
  std::vector<std::string> node_addresses() const;
  bool runs(BuiltIn part) const;
  /// Whether this installation uses the machine's usual places for CNI and containerd, where add-ons look for them. One
  /// in the default folder does, unless it is older than this rule or found another network configured there.
  bool uses_usual_places() const;
  std::string usual_places_mark() const { return network_folder() + "/usual-places"; }
  /// Where the container runtime looks for the network's configuration.
  std::string cni_config_folder() const {
    return network == "none" || uses_usual_places() ? kUsualCniConfigFolder : network_folder() + "/conf";
  }
  /// Where pods ask for names; empty: nowhere.
  std::vector<std::string> dns_addresses() const;
  /// The objects are in an etcd that servers of this cluster run, on other machines perhaps.
  bool uses_own_etcd() const;
  /// Below which "/kubepods" is made. Clusters in other than the default folder keep to groups of their own.
  std::string cgroup_root() const;
};

/// Binds the flags. `usage` names the command.
FlagSet cluster_flags(std::string usage, ClusterOptions& options);
/// Only those of a node.
FlagSet node_flags(std::string usage, ClusterOptions& options);

/// Makes paths absolute, fills in names, addresses and what the data folder has recorded, and checks what can be
/// checked early.
Status complete(ClusterOptions& options);

/// --store-quota, or `otherwise` without the flag; 0 for no quota. BadRequest for a text that is no size.
Result<int64_t> store_quota_bytes(const ClusterOptions& options, int64_t otherwise);

/// Whether the API server takes a node of this name. Not part of `complete`: `reset` and a control plane alone need
/// none.
Status check_node_name(std::string_view name);

inline constexpr std::string_view kBridgePrefix = "tri";
/// Name of the bridge of the pods, made from the folder so that two clusters on one machine do not meet.
std::string bridge_name(const std::string& folder);

/// The ranges of --service-cluster-ip-range: one, or one of each family.
std::vector<std::string> service_ranges(const std::string& cidrs);
/// The address of the service default/kubernetes: the first of the first service range. BadRequest when the ranges are
/// none.
Result<std::string> first_address(const std::string& cidrs);

/// Whether an address is in one of the networks, which commas separate.
bool in_networks(const std::string& cidrs, const std::string& address);

/// {"docker.io", "http://…"} of each --registry-mirror.
Result<std::vector<std::pair<std::string, std::string>>> parse_mirrors(const std::vector<std::string>& mirrors);

}  // namespace trireme::config
