#include "settings/declarations.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/cron.h"
#include "controllers/runtime/flags.h"
#include "dns/upstreams.h"
#include "join/discovery.h"
#include "join/prepared.h"
#include "offsite/secret.h"
#include "process/command_line.h"
#include "process/component.h"
#include "process/upstream_flags.h"
#include "settings/parsers.h"
#include "simulator/fake_nodes.h"

namespace trireme::settings {
namespace {

using join::ClusterFacts;

/// Every machine takes the cluster's value.
constexpr Scope kWholeCluster{.on_server = Take::kAlways, .on_node = Take::kAlways};
/// Servers take the cluster's value, and nodes do unless they have their own.
constexpr Scope kServersAndNodes{.on_server = Take::kAlways, .on_node = Take::kUnlessSet};
constexpr Scope kInherited{.on_server = Take::kUnlessSet, .on_node = Take::kUnlessSet};
constexpr Scope kAddedOnNodes{.on_node = Take::kAdded};

/// Settings that nearly every user of k3s has.
constexpr std::pair<const char*, const char*> kK3sNames[] = {
    {"tls-san", ", here called apiserver-cert-extra-sans"},
    {"service-cidr", ", here called service-cluster-ip-range"},
    {"node-label", ", here called node-labels"},
    {"cluster-init", ", here called etcd"},
    {"flannel-backend", ", here called network"},
    {"kube-apiserver-arg", ": here each option of the API server is a setting"},
    {"write-kubeconfig-mode", ""}};

Status outcome_of(Status status) { return status; }
template <typename T>
Status outcome_of(const Result<T>& result) {
  return result.status();
}

/// The setting that was declared last. A validator returns a Status or a Result.
template <typename T>
struct Row {
  FlagSet::Flag& flag;
  Declaration& declaration;
  T* value;

  Row also(std::string alias) const {
    flag.also(std::move(alias));
    return *this;
  }
  template <typename Validator>
  Row check(Validator validator) const {
    declaration.check = [validator, value = value] { return outcome_of(validator(*value)); };
    return *this;
  }
  template <typename Validator>
  Row check_each(Validator validator) const {
    return check([validator](const T& items) -> Status {
      for (const std::string& item : items) TRY(outcome_of(validator(item)));
      return {};
    });
  }
  void inherit(std::string ClusterFacts::*fact, Scope scope) const {
    declaration.fact = fact;
    declaration.scope = scope;
  }
};

struct Table {
  FlagSet& flags;
  std::vector<Declaration> declarations;

  void section(std::string title) const { flags.section(std::move(title)); }

  template <typename T>
  Row<T> add(const char* name, T* value, const char* help) {
    declarations.push_back({.name = name, .reset = [value, initial = *value] { *value = initial; }});
    return {flags.add(name, value, help), declarations.back(), value};
  }

  /// A flag that may be repeated, and whose values may contain commas.
  void add_unsplit(const char* name, std::vector<std::string>* values, const char* help) {
    declarations.push_back({.name = name, .reset = [values] { values->clear(); }});
    flags.add_unsplit(name, values, help);
  }
};

template <typename Validator>
auto unless_empty(Validator validator) {
  return [validator](const std::string& text) { return text.empty() ? Status() : outcome_of(validator(text)); };
}

auto ranges_like(const char* example) {
  return [example](const std::string& text) { return parse_ranges(text, example); };
}

/// The validator of a setting that may also be empty.
auto either_or(std::string_view one, std::string_view other) {
  return [=](const std::string& text) {
    if (text.empty() || text == one || text == other) return Status();
    return Status::bad_request(fmt::format("\"{}\" is neither {} nor {}", text, one, other));
  };
}

/// A file is read later. A cluster publishes its network as JSON.
Status check_backend(const std::string& text) {
  constexpr std::string_view kNames[] = {"", "vxlan", "host-gw", "wireguard", "alloc", "none"};
  if (std::ranges::count(kNames, text) > 0 || text.ends_with(".json") || text.starts_with('{')) return {};
  return Status::bad_request(
      fmt::format("\"{}\" is neither vxlan, host-gw, wireguard, alloc, none nor the path of a net-conf.json", text));
}

Status check_dns_addresses(const std::vector<std::string>& addresses) {
  if (addresses == std::vector<std::string>{"none"}) return {};
  for (const std::string& address : addresses) TRY(check_address(address));
  return {};
}

/// A link-local address names its interface after a '%'.
Status check_bind_address(const std::string& text) { return check_address(text.substr(0, text.find('%'))); }

/// A certificate's name may be a wildcard, or end with the dot of the root.
Status check_certificate_name(std::string name) {
  if (name.starts_with("*.")) name.erase(0, 2);
  if (name.ends_with('.')) name.pop_back();
  return check_host(name);
}

void declare_node(Table& table, Values& values) {
  process::add_config_flag(table.flags, values.config_files);
  table.add("data-dir", &values.data_dir, "folder of all state: certificates, store, containers, admin.kubeconfig")
      .check(check_data_dir);
  table.add("ready-file", &values.ready_file, "create this file when everything is ready");
  table
      .add("programs", &values.programs,
           "which containerd, runc, CNI plugins, etcd, nginx, restic and helm to use: shipped or host (default: as at "
           "the last start; at the first, shipped if the release has them)")
      .check(either_or("shipped", "host"));
  process::add_log_flags(table.flags, values.verbosity, values.log_format);
  table.section("Node");
  table.add("node-name", &values.node_name, "name of this node (default: that of the last start, or the host's name)");
  table
      .add("node-ip", &values.node_ip,
           "address of this node, or an IPv4 and an IPv6 one (default: those of the default route's interface, "
           "followed when they change)")
      .check(unless_empty(parse_node_addresses));
  table
      .add("node-external-ip", &values.node_external_ip,
           "public address of a node behind a NAT, to which other nodes send the overlay's packets")
      .check_each(check_address);
  table
      .add("node-public-ip", &values.node_public_ip,
           "public addresses of this machine, also behind 1:1 NAT: for its certificates, its Node's ExternalIP, and "
           "the statuses of load balancers and Ingresses")
      .check_each(check_address);
  table
      .add("overlay-interface", &values.overlay_interface,
           "name or address of the interface that carries the overlay's packets, and has the default node-ip")
      .check(check_interface);
  table
      .add("overlay-trusted-sources", &values.overlay_trusted_sources,
           "CIDR ranges from which VXLAN packets are accepted, besides the addresses of the nodes")
      .check_each(check_network);
  table.add("node-labels", &values.node_labels, "labels of this node: KEY=VALUE");
  table.add("node-taints", &values.node_taints, "taints with which this node registers: KEY=VALUE:EFFECT");
  table.add("max-pods", &values.max_pods, "pods that may run on this node; 0: the kubelet's default of 110");
  table.add("kubelet-config", &values.kubelet_config,
            "a KubeletConfiguration, or a folder of *.conf files with parts of one");
  table.add_unsplit("kubelet-arg", &values.kubelet_arguments,
                    "FLAG=VALUE: a flag of `trireme kubelet`; may be repeated");
  table
      .add("reserved-ports", &values.reserved_ports,
           "ports of this machine that no LoadBalancer service may take, besides SSH's and Trireme's: 8080, 53/UDP")
      .check_each(parse_reserved_port);
  table.add("kubelet-port", &values.kubelet_port, "port of the kubelet's server; 0 picks a free one").check(check_port);
  table
      .add("local-api-port", &values.local_api_port,
           "port of 127.0.0.1 that leads to an API server, for network plugins that replace the service proxy; 0: none")
      .check(check_port);
  table
      .add("node-lease-duration-seconds", &values.node_lease_duration_seconds,
           "node lease duration; the lease is renewed every quarter of it")
      .check(check_at_least_one);
  table.add("stop-pods", &values.stop_pods, "on Ctrl-C also stop and remove the containers");
  table.section("Service proxy");
  table.add("nodeport-addresses", &values.nodeport_addresses,
            "networks on whose addresses node ports are served, or \"primary\" (default: all addresses)");
  table.add("proxy-healthz-bind-address", &values.proxy_healthz_bind_address,
            "address and port of the service proxy's /healthz; empty: off");
  table.add("proxy-metrics-bind-address", &values.proxy_metrics_bind_address,
            "address and port of the service proxy's /metrics, /configz and /proxyMode; empty: off");
  table.section("Containers and pod network");
  table.add("container-runtime-endpoint", &values.container_runtime_endpoint,
            "use a running containerd (unix:///run/containerd/containerd.sock) instead of starting one");
  table
      .add("network", &values.network,
           "how pods of different machines reach each other: vxlan, host-gw, wireguard, alloc (by a cloud's routes), "
           "the path of a flannel "
           "net-conf.json, or "
           "none: a network plugin that is configured in /etc/cni/net.d (default: vxlan, or as the cluster has it)")
      .check(check_backend)
      .inherit(&ClusterFacts::network, kServersAndNodes);
  table.add("cni-bin-dir", &values.cni_bin_dir,
            "folder of the CNI plugins' programs, for the containerd that is started here (default: /opt/cni/bin in a "
            "new default installation, else /usr/lib/cni if it has them)");
  table
      .add("selinux", &values.selinux,
           "whether SELinux confines pods: confined or unconfined (default: as at the last start; at the first, "
           "confined if the host's policy can)")
      .check(either_or("confined", "unconfined"));
  table.add("iptables-forward-rules", &values.iptables_forward_rules,
            "accept pod traffic in iptables' FORWARD chain, even if its policy is DROP");
  table.add("registry-mirror", &values.registry_mirrors, "HOST=URL: ask URL before HOST for images; may be repeated")
      .check_each(parse_mirror);
  table.add("registry-config", &values.registry_config,
            "mirrors, logins and CAs of registries, in the format of k3s's registries.yaml");
  table.add("sandbox-image", &values.sandbox_image, "image that holds a pod's namespaces; the default is built in");
  table.section("DNS");
  table
      .add("cluster-dns", &values.cluster_dns,
           "addresses of the cluster's DNS server (default: the tenth address of the service range); none: no DNS "
           "server")
      .check(check_dns_addresses)
      .inherit(&ClusterFacts::cluster_dns, kServersAndNodes);
  table.add("cluster-domain", &values.cluster_domain, "domain of the cluster's names")
      .inherit(&ClusterFacts::cluster_domain, kWholeCluster);
  table.add("resolv-conf", &values.resolv_conf,
            "file that names the DNS servers for names outside the cluster; pods with dnsPolicy Default get it, too");
  table.add("dns-upstream", &values.dns_upstreams, "ask these DNS servers instead of --resolv-conf's")
      .check_each(dns::parse_endpoint);
  table
      .add("dns-stub-domain", &values.dns_stub_domains,
           "DOMAIN=ADDRESS[,ADDRESS]: ask these DNS servers for names of DOMAIN; may be repeated; nodes follow their "
           "server")
      .check(dns::parse_stub_domains)
      .inherit(&ClusterFacts::dns_stub_domains, kInherited);
  table
      .add("dns-host", &values.dns_hosts,
           "NAME=ADDRESS or *.DOMAIN=ADDRESS: a static DNS record for pods; may be repeated; nodes follow their server")
      .inherit(&ClusterFacts::dns_hosts, kInherited);
  table.section("Add-ons");
  table
      .add("disable", &values.disabled,
           "built-in add-ons that do not run: console, dns, ingress, load-balancer, local-path, metrics, "
           "network-policy, "
           "overlay, proxy; nodes follow their server")
      .check(check_built_ins)
      .inherit(&ClusterFacts::disabled, kAddedOnNodes);
  table.add("ingress", &values.ingress, "serve Ingresses on this node, with nginx");
  table.add("ingress-http-port", &values.ingress_http_port, "port of the ingress for HTTP").check(check_port);
  table.add("ingress-https-port", &values.ingress_https_port, "port of the ingress for HTTPS").check(check_port);
  table.add("ingress-max-rules", &values.ingress_max_rules,
            "maximum of hosts, paths and certificates in one Ingress; 0: no limit");
  table
      .add("ingress-trusted-proxies", &values.ingress_trusted_proxies,
           "CIDR ranges of proxies whose X-Forwarded-For and X-Forwarded-Proto the ingress trusts")
      .check_each(check_network);
  table.section("Upgrades");
  table.add(
      "allow-cluster-upgrades", &values.allow_cluster_upgrades,
      "let `trireme upgrade --cluster` replace this machine's program by a release that --upgrade-key-file has signed");
  table.add("upgrade-key-file", &values.upgrade_key_file,
            "public key by which the checksums of a release must be signed");
  table.add("upgrade-restart-command", &values.upgrade_restart_command,
            "shell command by which an upgrade restarts Trireme here (default: systemd restarts the unit)");
}

void declare_control_plane(Table& table, Values& values) {
  table.section("Control plane");
  table.add("https-port", &values.https_port, "port of the API server; 0 picks a free one")
      .also("secure-port")
      .check(check_port);
  table.add("bind-address", &values.bind_address, "address the API server listens on").check(check_bind_address);
  table.add("advertise-address", &values.advertise_address, "address by which others reach the API server")
      .check(unless_empty(check_host));
  table
      .add("api-address", &values.api_address,
           "a free address of the servers' network, at which one of the running servers answers; the same on all "
           "servers")
      .check(unless_empty(check_address));
  table
      .add("apiserver-cert-extra-sans", &values.extra_names,
           "more names and addresses by which clients reach the API server")
      .check_each(check_certificate_name);
  table.add("renew-kubeconfig", &values.renewed_kubeconfigs,
            "kubeconfigs of other programs whose client certificates this server renews before they expire");
  table
      .add("cluster-name", &values.cluster_name,
           "name of the cluster and its contexts in kubeconfigs; `trireme kubeconfig` adds six digits to the default")
      .check(config::check_cluster_name);
  table.add("fake-nodes", &values.fake_nodes, "for tests: nodes that report their pods as running, without containers")
      .check(simulator::check_fake_nodes);
  table.add("no-node", &values.no_node, "control plane only: start no containers");
  table.add("cluster-cidr", &values.cluster_cidr, "CIDR range of pods; for dual-stack: IPV4,IPV6")
      .check(ranges_like("10.244.0.0/16"))
      .inherit(&ClusterFacts::cluster_cidr, kWholeCluster);
  table
      .add("service-cluster-ip-range", &values.service_cidr,
           "CIDR range of services; for dual-stack, one of each family with a comma")
      .check(ranges_like("10.96.0.0/16"))
      .inherit(&ClusterFacts::service_cidr, kWholeCluster);
  table.add(
      "emulated-version", &values.emulated_version,
      "serve the API of this Kubernetes release, 1.32 to 1.36 (default: the highest that the cluster has served)");
  table.add("feature-gates", &values.feature_gates, "features to switch on or off: ImageVolume=true; others are fixed");
  table.add("token-auth-file", &values.token_auth_file, "file with static bearer tokens");
  table.add("enable-admission-plugins", &values.enable_admission_plugins,
            "admission plugins that run besides the default ones");
  table.add("disable-admission-plugins", &values.disable_admission_plugins, "admission plugins that do not run");
  table.add("admission-control-config-file", &values.admission_control_config_file,
            "an AdmissionConfiguration: settings of admission plugins");
  table.add("ingress-classes", &values.ingress_classes,
            "more ingress classes that the built-in ingress serves, such as nginx");
  table.section("Snapshots");
  table.add("snapshot-schedule", &values.snapshot_schedule, "cron schedule of automatic backups; empty: never")
      .check(unless_empty(api::CronSchedule::parse));
  table.add("snapshot-retention", &values.snapshot_retention, "number of snapshots to keep").check(check_at_least_one);
  table.add("snapshot-dir", &values.snapshot_dir, "folder of the snapshots (default: snapshots in the data folder)");
  table.add("snapshot-command", &values.snapshot_command,
            "shell command that is run on each snapshot, whose path is $1");
  table.section("Off-site backups");
  table
      .add("backup-to", &values.backups.address,
           "where restic keeps copies of the state and all local volumes, such as s3:https://HOST/BUCKET/cluster")
      .check(unless_empty(offsite::check_address));
  table.add("backup-secret-file", &values.backups.secret_file,
            "has RESTIC_PASSWORD and the storage's credentials, as NAME=VALUE");
  table.add("backup-schedule", &values.backups.schedule, "cron schedule of the copies; empty: only by command")
      .check(unless_empty(api::CronSchedule::parse));
  table.add("backup-retention-days", &values.backups.retention_days, "days for which copies are kept")
      .check([](int days) { return days <= 36500 ? check_at_least_one(days) : Status::bad_request("at most 36500"); });
  table
      .add("backup-idle-timeout", &values.backups.idle_timeout,
           "time after which a storage that is silent or keeps refusing fails an attempt")
      .check([](Duration time) { return time >= Seconds(5) ? Status() : Status::bad_request("at least 5s"); });
  table.section("Manifests");
  table.add("manifests-dir", &values.manifests_dir,
            "folder of manifests that are applied at the start and on change (default: manifests in the data folder)");
  table.add("helm-controller", &values.helm_controller,
            "install HelmChart objects with the program helm, even if the folder of manifests has none");
  config::add_api_server_flags(table.flags, values.api);
  config::add_security_flags(table.flags, values.security);
  table.section("Store");
  table.add(
      "etcd", &values.etcd,
      "keep the cluster's objects in an etcd that runs here (Debian: etcd-server), which lets other servers join");
  table.add("etcd-servers", &values.etcd_servers,
            "URLs of an etcd that runs elsewhere and keeps the cluster's objects (default: a file in the data folder)");
  table.add("etcd-servers-overrides", &values.etcd_servers_overrides,
            "an etcd for events alone, with the same credentials: /events#URL[;URL]");
  table.add("etcd-cafile", &values.etcd_ca_file, "CA of that etcd's certificates");
  table.add("etcd-certfile", &values.etcd_certificate_file, "client certificate for etcd");
  table.add("etcd-keyfile", &values.etcd_key_file, "key of --etcd-certfile");
  table.add("etcd-prefix", &values.etcd_prefix, "prefix of the keys in etcd");
  table.add("etcd-compaction-interval", &values.etcd_compaction_interval,
            "interval of etcd compaction; 0: this server never compacts");
  table
      .add("store-quota", &values.store_quota,
           "size of all objects at which writes that add more are refused; 0: none (default: 2Gi; with --etcd, 8Gi "
           "for its database)")
      .check(parse_quota);
  table.section("Controllers");
  table.add("controllers", &values.controllers, "controllers to run: * for all, name, -name; empty for none");
  controllers::add_flags(table.flags, values.controller_options);
  table.flags.add_without_effect("cert-dir", "the certificates are in the data folder");
  process::add_upstream_flags(table.flags, "kube-apiserver");
  for (const auto& [theirs, ours] : kK3sNames) {
    table.flags.add_refused(theirs,
                            fmt::format("this is a setting of k3s{}; `trireme import k3s` converts them all", ours));
  }
}

void declare_unattended_join(Table& table, Values& values, const char* about_servers) {
  table.add("initial-servers", &values.invitation.initial_servers, about_servers).check_each(join::server_url);
  table
      .add("unsafe-skip-ca-verification", &values.invitation.skips_ca_verification,
           "join without ca-hash; every holder of the token can then pose as the cluster")
      .also("discovery-token-unsafe-skip-ca-verification");
}

void declare_joining_server(Table& table, Values& values) {
  table.section("More servers");
  table.add("join", &values.invitation.address,
            "ADDRESS:PORT of a server of a cluster that keeps its objects in etcd: become one more server of it");
  table.add("token", &values.invitation.token,
            "with join: what `trireme token create --control-plane` on that server printed; otherwise the token that a "
            "new cluster accepts from nodes");
  table.add("ca-hash", &values.invitation.ca_hashes, "SHA-256 of the cluster CA's public key; may be repeated");
  declare_unattended_join(
      table, values,
      "own addresses of the servers that form a new cluster; a blank server joins the cluster that one of them runs");
  table
      .add("server-token", &values.server_token,
           "token that a new cluster accepts from servers, and by which they join it")
      .check(unless_empty(join::BootstrapToken::parse));
  table.add("initial-ca", &values.initial_ca, "certificate and key of a new cluster's CA, as PEM in base64")
      .check(unless_empty(join::parse_prepared_authority));
}

void declare_joining_node(Table& table, Values& values) {
  table.section("Joining");
  table.add("token", &values.invitation.token,
            "bootstrap token that `trireme token create` or `trireme server` printed");
  table.add("ca-hash", &values.invitation.ca_hashes, "SHA-256 of the cluster CA's public key; may be repeated")
      .also("discovery-token-ca-cert-hash");
  declare_unattended_join(table, values,
                          "addresses of servers or of their balancer, which a new node tries until it has joined");
  table.section("Warm standby");
  table.add("standby", &values.standby,
            "keep a copy of the server's state and keys, from which `trireme promote` makes this machine the server");
  table.add("standby-interval", &values.standby_interval,
            "how often the copy is updated; a promotion loses the writes since the last update");
}

}  // namespace

std::vector<Declaration> declare(FlagSet& flags, Values& values, Role role) {
  Table table{flags};
  declare_node(table, values);
  if (role == Role::kJoin) {
    declare_joining_node(table, values);
  } else {
    declare_control_plane(table, values);
  }
  if (role == Role::kServer) declare_joining_server(table, values);
  return std::move(table.declarations);
}

}  // namespace trireme::settings
