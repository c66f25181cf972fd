#include "node/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/recent_failures.h"
#include "api/types/corev1.h"
#include "base/host_port.h"
#include "base/log.h"
#include "base/text.h"
#include "base/word_list.h"
#include "client/client.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"
#include "client/network_view.h"
#include "dialback/agent.h"
#include "host/archive.h"
#include "ingress/nginx.h"
#include "ingress/request_failures.h"
#include "join/server_follower.h"
#include "kubelet/kubelet.h"
#include "linux/bridge_filter.h"
#include "linux/file.h"
#include "linux/first_process.h"
#include "linux/route.h"
#include "linux/service_manager.h"
#include "node/dns.h"
#include "node/host_ports.h"
#include "node/kubelet_setup.h"
#include "node/network.h"
#include "node/overlay.h"
#include "node/pod_shutdown.h"
#include "node/policy_hooks.h"
#include "node/portmap_rules.h"
#include "node/trial.h"
#include "node/usual_places.h"
#include "overlay/overlay.h"
#include "policy/kernel_table.h"
#include "policy/recent_drops.h"
#include "proxy/announcer.h"
#include "proxy/layer2.h"
#include "proxy/proxy.h"
#include "proxy/recent_refusals.h"

namespace trireme::node {
namespace {

constexpr auto kReadyPoll = std::chrono::milliseconds(10);
constexpr auto kPluginPatience = std::chrono::seconds(5);
/// For each of the two stages of pods. The keeper of a throw-away cluster waits for both.
constexpr Seconds kMaxGraceAtMachineEnd{60};

/// Null: the node has not said yet.
const api::corev1::NodeCondition* readiness(const api::corev1::Node& node) {
  for (const auto& condition : node.status.conditions) {
    if (condition.type == "Ready") return &condition;
  }
  return nullptr;
}

/// As the runtime reports it, alone: other problems stand before or behind it with a comma between.
bool lacks_only_a_network_plugin(const std::string& message) {
  return message.starts_with("container runtime network not ready: ") &&
         message.contains("reason:NetworkPluginNotReady ") && !message.contains(", container runtime");
}

std::vector<std::string> addresses_in_status(const api::corev1::Node& node, std::string_view types) {
  std::vector<std::string> found;
  for (const auto& each : node.status.addresses) {
    const auto address = is_among(types, each.type) ? IpAddress::parse(each.address) : std::nullopt;
    if (address && std::ranges::count(found, address->to_string()) == 0) found.push_back(address->to_string());
  }
  return found;
}

/// Removes the rules and routes that an earlier start with the proxy has left.
Status remove_node_proxy(const config::ClusterNetwork& network) {
  TRY(proxy::remove_proxy_rules());
  // The machine's own packets need a route before another proxy can translate them.
  for (const IpPrefix& range : network.service_ranges) TRY(linux::remove_unreachable_route(range.to_string()));
  return {};
}

/// Puts back the saved tables that a flush of the firewall has removed, which needs no API server.
std::shared_ptr<linux::nft::Journal> restore_saved_rules(const config::DataFolder& data) {
  auto journal = std::make_shared<linux::nft::Journal>(data.network_folder() + "/rules");
  journal->restore();
  return journal;
}

std::string link_settings_file(const config::DataFolder& data) { return data.network_folder() + "/links.before"; }

std::string networks_file(const config::DataFolder& options) { return options.network_folder() + "/networks"; }

Status remember_networks(const config::DataFolder& options, const std::vector<std::string>& networks) {
  const std::vector<std::string> before = remembered_networks(options);
  std::vector<std::string> all = before;
  for (const std::string& network : networks) {
    if (std::ranges::find(all, network) == all.end()) all.push_back(network);
  }
  if (all == before) return {};
  TRY(linux::make_dirs(options.network_folder()));
  return linux::replace_file(networks_file(options), fmt::format("{}\n", join_texts(all, "\n")), 0644);
}

}  // namespace

std::vector<std::string> remembered_networks(const config::DataFolder& options) {
  const std::string text = linux::read_file(networks_file(options)).value_or("");
  const auto lines = split_list(text, '\n');
  return {lines.begin(), lines.end()};
}

Status withdraw_announced_addresses(const config::DataFolder& data) {
  return proxy::remove_layer2(link_settings_file(data));
}

Node::Node(NodeSettings settings, std::shared_ptr<Clock> clock)
    : settings_(std::move(settings)), clock_(std::move(clock)) {}

Result<std::unique_ptr<linux::NetlinkMonitor>> prepare_network(const NodeSettings& node) {
  const NodeNetworkOptions network = node_network_options(node);
  restore_saved_rules(node.machine);  // The node itself may wait long for its runtime or its control plane.
  TRY(remember_networks(node.machine, network.networks));
  TRY(set_up_node_network(network));
  if (Status status = linux::enable_bridge_filter(); !status.ok()) {
    log::error("Network policies and services do not apply between pods of this machine", {{"error", status}});
  }
  return keep_unreachable_routes(network);
}

Status Node::start(const NodeIdentity& identity, const std::string& endpoint,
                   const std::vector<std::string>& addresses) {
  const config::Machine& machine = settings_.machine;
  kubelet::apply_to_log(settings_.kubelet);
  kubelet::KubeletOptions kubelet = settings_.kubelet.options;
  if (addresses != machine.addresses) kubelet.node_ip = published_addresses(settings_, addresses);
  TRY(prepare_kubelet_folders(machine, kubelet));
  kubelet::protect_from_oom_killer(kubelet);
  kubelet.container_runtime_endpoint = endpoint_ = endpoint;
  kubelet.tls_cert_file = identity.serving_certificate_file;
  kubelet.tls_private_key_file = identity.serving_key_file;
  kubelet.client_ca_file = identity.client_ca_file;
  client_ = std::make_shared<client::RawClient>(identity.transport, "kubelet");
  informers_ = client::network_informers(client_, clock_);
  const auto failed_lookups = std::make_shared<api::RecentFailures>();
  TRY(start_dns(failed_lookups));
  if (!settings_.ingress) ingress::Nginx::end_leftover(machine.ingress_folder());
  const auto journal = restore_saved_rules(machine);
  if (settings_.enforces_policies) {
    const std::string saved = client_->local() ? "" : machine.network_folder() + "/policies.json";
    TRY_ASSIGN(policies_, policy::Enforcer::start({.node_name = machine.node_name, .saved_file = saved},
                                                  {*informers_, client_, clock_, {}, journal}));
  } else {
    log::warning("Trireme enforces no network policies on this node (--disable)");
    journal->forget(policy::kTableName);
    TRY(policy::remove_kernel_table());
  }
  TRY_ASSIGN(overlay_, start_node_overlay(settings_, addresses, client_, *informers_, clock_, journal));
  if (settings_.proxy) {
    events_ = std::make_shared<client::EventBroadcaster>(client::Client(client_), clock_);
    TRY_ASSIGN(auto applier, proxy::nft_applier(journal));
    TRY_ASSIGN(proxy_, proxy::Proxy::start(*settings_.proxy, {*informers_, clock_, std::move(applier), events_}));
    TRY_ASSIGN(announcer_, proxy::Announcer::start(settings_.machine.node_name,
                                                   {*informers_, clock_, events_, link_settings_file(machine)}));
  } else {
    journal->forget(proxy::table_of(false).name);
    TRY(withdraw_announced_addresses(machine));
    TRY(remove_node_proxy(machine.network));
  }
  auto& services = informers_->informer<api::corev1::Service>();
  informers_->start();
  const auto open_way = [this] {
    return settings_.runtime.endpoint.empty() ? open_way_to_containers(settings_.machine) : Status();
  };
  kubelet::NetworkHooks hooks = policies_ ? policy_hooks(*policies_) : kubelet::NetworkHooks();
  if (settings_.overlay) {
    TRY_ASSIGN(host_ports_, HostPorts::start(kubelet::cri::grpc_runtime(endpoint), machine.bridge_name(), journal));
    hooks.sync_host_ports = [this] { return host_ports_->sync(); };
  } else {
    journal->forget(kHostPortTable);
    TRY(remove_host_port_rules());
  }
  hooks.recent_failures = [failed_lookups, folder = machine.ingress_folder(), clock = clock_] {
    const int64_t now = api::Time(clock->now()).unix_seconds();
    return api::Value::Map{{"dns", failed_lookups->list(now)},
                           {"ingress", ingress::request_failures(folder, now)},
                           {"policy", policy::recent_drops(now)},
                           {"proxy", proxy::recent_refusals(now)}};
  };
  TRY_ASSIGN(kubelet_, kubelet::Kubelet::start(std::move(kubelet),
                                               {client_, clock_, nullptr, std::move(hooks), open_way,
                                                identity.certificate_metrics, &services, host::decompress_file}));
  if (const auto plugins = cni_programs_of(settings_); plugins.ok()) {
    TRY_ASSIGN(portmap_, keep_portmap_rules(endpoint, *plugins, clock_, journal));
  }
  follow_own_node(identity);
  if (settings_.kubelet.options.dials_back) start_dial_back(identity);
  return {};
}

void Node::follow_own_node(const NodeIdentity& identity) {
  using api::corev1::NodeAddress;
  const auto handler = [this, notify = identity.on_published_addresses, on_node = identity.on_node](const auto& before,
                                                                                                    const auto& after) {
    if (after && on_node) on_node(*after);
    if (!after || (before && std::ranges::equal(before->status.addresses, after->status.addresses, {},
                                                &NodeAddress::address, &NodeAddress::address)))
      return;
    if (notify) notify(addresses_in_status(*after, "InternalIP ExternalIP"));
    if (!settings_.kubelet.options.has_cloud_controller()) return;
    // Pods get the addresses that the cloud controller has chosen: the first of each family.
    std::vector<std::string> chosen;
    for (const std::string& address : addresses_in_status(*after, "InternalIP"))
      chosen = shown_addresses({address}, chosen);
    const std::lock_guard lock(kubelet_mutex_);
    if (!chosen.empty() && !is_stopping_) kubelet_->set_addresses(std::move(chosen));
  };
  informers_->informer<api::corev1::Node>({.field_selector = "metadata.name=" + settings_.machine.node_name})
      .add_handler(handler);
  informers_->start();
}

void Node::start_dial_back(const NodeIdentity& identity) {
  const std::string& bound = settings_.kubelet.options.address;
  const dialback::Target kubelet{bound == "::" || bound == "0.0.0.0" ? "127.0.0.1" : bound, kubelet_->port()};
  dialback::Agent::Options options{settings_.machine.node_name, identity.transport, identity.dial_back_transport};
  if (!options.answers) options.answers = [transport = identity.transport] { return transport; };
  options.locate = [this, kubelet](const dialback::Target& asked) -> Result<dialback::Target> {
    if (asked.address.empty()) return kubelet;
    if (IpAddress::parse(asked.address).value_or(IpAddress()).is_global_unicast() &&
        kubelet_->has_pod_at(asked.address, asked.port))
      return asked;
    return Status(Reason::kForbidden,
                  fmt::format("no pod of node {} is at {}; one in the host's network must declare the port",
                              settings_.machine.node_name, host_port(asked.address, asked.port)));
  };
  dial_back_ = std::make_unique<dialback::Agent>(std::move(options), clock_);
}

void Node::set_api_endpoints(const std::vector<std::string>& endpoints) {
  if (proxy_) proxy_->set_api_endpoints(endpoints);
}

void Node::on_api_servers(std::function<void(std::vector<std::string> urls)> changed) {
  using api::discoveryv1::EndpointSlice;
  // The proxy and the DNS server watch all slices anyway.
  const client::Scope scope =
      proxy_ || dns_ ? client::Scope() : client::Scope{.ns = "default", .field_selector = "metadata.name=kubernetes"};
  informers_->informer<EndpointSlice>(scope).add_handler(
      [changed = std::move(changed)](const auto& /*before*/, const std::shared_ptr<const EndpointSlice>& after) {
        if (after && after->metadata.namespace_ == "default" && after->metadata.name == "kubernetes") {
          changed(join::server_urls(*after));
        }
      });
  informers_->start();
}

void Node::set_addresses(const std::vector<std::string>& addresses) {
  if (kubelet_ && !settings_.kubelet.options.has_cloud_controller())
    kubelet_->set_addresses(published_addresses(settings_, addresses));
  if (overlay_)
    overlay_->set_interface(
        {.iface = settings_.overlay->interfaces(addresses), .iface_regex = {}, .iface_can_reach = {}});
}

Status Node::start_dns(std::shared_ptr<api::RecentFailures> failures) {
  if (!settings_.dns) return remove_node_dns(settings_.machine.dns_folder());
  TRY_ASSIGN(dns_, NodeDns::start(*settings_.dns, informers_.get(), clock_, std::move(failures)));
  return {};
}

Status Node::wait_ready(Duration timeout, const std::stop_token& stop) {
  client::Client client(client_);
  const Duration began = clock_->monotonic();
  std::string cause = "it has not registered";
  while (clock_->monotonic() - began < timeout) {
    auto node = client.get<api::corev1::Node>("", settings_.machine.node_name);
    const auto* ready = node.ok() ? readiness(*node) : nullptr;
    if (ready != nullptr && ready->status == "True") return {};
    if (ready != nullptr) cause = ready->message;
    // The runtime may not have read yet what is there.
    const bool configured = !linux::list_dir(settings_.runtime.cni_config_folder).empty();
    const bool long_enough = clock_->monotonic() - began > kPluginPatience;
    if (ready != nullptr && !settings_.overlay && lacks_only_a_network_plugin(ready->message) &&
        (!configured || long_enough)) {
      log::print(fmt::format("  {} is not Ready before a network plugin is configured in {}\n",
                             settings_.machine.node_name, settings_.runtime.cni_config_folder));
      return {};
    }
    // A node that is not Ready soon may not be for hours.
    const Duration pause =
        std::clamp<Duration>((clock_->monotonic() - began) / 50, kReadyPoll, std::chrono::seconds(1));
    if (!clock_->sleep_for(pause, stop)) return Status::timeout("stopped before the node was Ready");
  }
  if (!settings_.runtime.endpoint.empty() && lacks_only_a_network_plugin(cause)) {
    cause +=
        fmt::format("; set the CRI plugin's conf_dir to \"{}\" in /etc/containerd/config.toml and restart containerd",
                    settings_.runtime.cni_config_folder);
  }
  return Status::timeout(fmt::format("node {} did not become Ready: {}", settings_.machine.node_name, cause));
}

Status Node::check_runtime_answers() const { return kubelet_->check_runtime_answers(); }

Status Node::check_pressure() const { return kubelet_->check_pressure(); }

Status Node::check_ready() const {
  const Status ready = kubelet_->check_ready();
  if (!settings_.overlay && lacks_only_a_network_plugin(ready.message())) return {};
  return ready.with_context("the node is not ready");
}

bool Node::shows_that_pods_start() const { return kubelet_->shows_that_pods_start(); }

TrialResult Node::try_pod(TrialDepth depth, const std::stop_token& stop) {
  return node::try_pod(settings_, *kubelet_, depth, *clock_, stop);
}

Status Node::retry_host_ports() const { return host_ports_ ? host_ports_->retry() : Status(); }

std::string node_step_name(const NodeSettings& node) {
  return fmt::format("node {} {}", node.machine.node_name, node.overlay ? "Ready" : "started");
}

void Node::begin_stop() {
  if (!kubelet_) return;
  const bool ends_machine = linux::machine_ends_with_process() && settings_.runtime.endpoint.empty();
  if (linux::machine_is_shutting_down()) {
    kubelet_->stop_containers();
  } else if (ends_machine || settings_.stop_pods) {
    kubelet_->stop_pod_workers();
    PodShutdown shutdown{endpoint_};
    if (ends_machine) shutdown.max_grace = kMaxGraceAtMachineEnd;
    if (const Status stopped = shut_down_pods(shutdown); !stopped.ok())
      log::error("Stopping the pods failed", {{"error", stopped}});
  } else {
    return;
  }
  if (dns_) dns_->end_fallback();
}

Node::~Node() {
  // DNS is handed over first, because the kubelet may wait for a silent API server until the cut-off.
  if (dns_ && settings_.stop_pods) dns_->end_fallback();
  dns_.reset();
  portmap_.reset();
  dial_back_.reset();
  {
    const std::lock_guard lock(kubelet_mutex_);
    is_stopping_ = true;
  }
  kubelet_.reset();
  if (host_ports_ && settings_.stop_pods) static_cast<void>(host_ports_->sync());
  host_ports_.reset();
  announcer_.reset();
  // The rules would lead to pods that have ended, and no fallback would yield the addresses.
  if (const Status withdrawn = settings_.stop_pods ? withdraw_announced_addresses(settings_.machine) : Status();
      !withdrawn.ok())
    log::warning("Cannot withdraw load balancer addresses", {{"error", withdrawn}});
  proxy_.reset();
  overlay_.reset();
  policies_.reset();
  if (informers_) informers_->stop();
}

}  // namespace trireme::node
