#include "node/node.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <thread>
#include <utility>

#include "api/types/corev1.h"
#include "base/log.h"
#include "base/text.h"
#include "client/client.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"
#include "config/cluster_options.h"
#include "ingress/nginx.h"
#include "join/server_follower.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/kubelet.h"
#include "kubelet/node/runtime_check.h"
#include "linux/bridge_filter.h"
#include "linux/file.h"
#include "linux/service_manager.h"
#include "node/dns.h"
#include "node/host_ports.h"
#include "node/kubelet_setup.h"
#include "node/network.h"
#include "node/overlay.h"
#include "node/policy_hooks.h"
#include "node/proxy.h"
#include "node/usual_places.h"
#include "overlay/overlay.h"
#include "policy/kernel_table.h"
#include "proxy/announcer.h"
#include "proxy/proxy.h"

namespace trireme::embedded {
std::string_view pause_image();
}

namespace trireme::node {
namespace {

constexpr auto kContainerdTimeout = std::chrono::seconds(30);
constexpr auto kReadyPoll = std::chrono::milliseconds(10);
constexpr auto kPluginPatience = std::chrono::seconds(5);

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
         message.find("reason:NetworkPluginNotReady ") != std::string::npos &&
         message.find(", container runtime") == std::string::npos;
}

/// The mirrors of --registry-mirror are asked before those of the file.
Result<Registries> registries_of(const config::ClusterOptions& options) {
  Registries registries;
  if (!options.registry_config.empty()) {
    TRY_ASSIGN(const std::string text, linux::read_file(options.registry_config));
    auto parsed = parse_registries(text);
    if (!parsed.ok()) return parsed.status().with_context(options.registry_config);
    registries = std::move(*parsed);
  }
  for (const std::string& entry : registries.unsupported)
    log::warning("An entry of the registries' settings has no effect",
                 {{"file", options.registry_config}, {"entry", entry}});
  TRY_ASSIGN(const auto flagged, config::parse_mirrors(options.registry_mirrors));
  registries.mirrors.insert(registries.mirrors.begin(), flagged.begin(), flagged.end());
  return registries;
}

/// Puts the built-in image among the archives that the kubelet imports.
Status provide_sandbox_image(const config::ClusterOptions& options) {
  const std::string file = options.images_folder() + "/trireme-pause.tar";
  if (options.sandbox_image != config::kBuiltInSandboxImage) return linux::remove_tree(file);
  TRY(linux::make_dirs(options.images_folder()));
  return linux::update_file(file, embedded::pause_image(), 0644);
}

std::string networks_file(const config::ClusterOptions& options) { return options.network_folder() + "/networks"; }

Status remember_networks(const config::ClusterOptions& options, const std::vector<std::string>& networks) {
  const std::vector<std::string> before = remembered_networks(options);
  std::vector<std::string> all = before;
  for (const std::string& network : networks) {
    if (std::ranges::find(all, network) == all.end()) all.push_back(network);
  }
  if (all == before) return {};
  TRY(linux::make_dirs(options.network_folder()));
  return linux::replace_file(networks_file(options), fmt::format("{}\n", fmt::join(all, "\n")), 0644);
}

}  // namespace

std::vector<std::string> remembered_networks(const config::ClusterOptions& options) {
  const std::string text = linux::read_file(networks_file(options)).value_or("");
  const auto lines = split_list(text, '\n');
  return {lines.begin(), lines.end()};
}

Node::Node(const config::ClusterOptions& options, std::shared_ptr<Clock> clock)
    : options_(options), clock_(std::move(clock)) {}

Node::~Node() = default;

Status Node::prepare_network() {
  const NodeNetworkOptions network = node_network_options(options_);
  TRY(remember_networks(options_, network.networks));
  TRY(set_up_node_network(network));
  TRY_ASSIGN(route_keeper_, keep_unreachable_routes(network));
  if (Status status = linux::enable_bridge_filter(); !status.ok()) {
    log::error("Network policies and services do not apply between pods of this machine", {{"error", status}});
  }
  return {};
}

Status Node::prepare_runtime(const std::string& cni_config_folder, const std::stop_token& stop) {
  endpoint_ = options_.container_runtime_endpoint;
  if (!endpoint_.empty()) {
    // A runtime that does not answer may still be starting; one with wrong settings will not get better.
    const Status checked = kubelet::check_runtime(*kubelet::cri::grpc_runtime(endpoint_), endpoint_).status();
    return checked.is(Reason::kBadRequest) ? checked : Status();
  }

  ContainerdOptions containerd;
  containerd.folder = options_.containerd_folder();
  containerd.cni_config_folder = cni_config_folder;
  TRY_ASSIGN(containerd.cni_program_folder, cni_programs_of(options_));
  if (options_.uses_usual_places()) containerd.drop_in_folders.emplace_back(kUsualDropInFolder);
  containerd.cni_leases_folder = options_.cni_leases_folder();
  containerd.sandbox_image = options_.sandbox_image;
  TRY_ASSIGN(containerd.registries, registries_of(options_));
  TRY(provide_sandbox_image(options_));
  containerd_.reset();  // its keeper would start again what is ended next; the process itself goes on
  TRY_ASSIGN(containerd_, Containerd::start(containerd));
  endpoint_ = containerd_->endpoint();
  TRY(containerd_->wait_ready(kContainerdTimeout, stop));
  containerd_->keep(clock_);
  return {};
}

Status Node::start(const NodeIdentity& identity) {
  TRY_ASSIGN(kubelet::Configuration config, kubelet_configuration(options_));
  kubelet::apply_to_log(config);
  kubelet::KubeletOptions& kubelet = config.options;
  TRY(prepare_kubelet_folders(options_, kubelet));
  kubelet::protect_from_oom_killer(kubelet);
  kubelet.container_runtime_endpoint = endpoint_;
  kubelet.tls_cert_file = identity.serving_certificate_file;
  kubelet.tls_private_key_file = identity.serving_key_file;
  kubelet.client_ca_file = identity.client_ca_file;
  client_ = std::make_shared<client::RawClient>(identity.transport, "kubelet");
  informers_ = std::make_unique<client::InformerFactory>(client_, clock_);
  TRY(start_dns());
  if (!options_.ingress) ingress::Nginx::end_leftover(options_.ingress_folder());
  if (options_.runs(config::BuiltIn::kNetworkPolicy)) {
    TRY_ASSIGN(policies_,
               policy::Enforcer::start({.node_name = options_.node_name}, {*informers_, client_, clock_, {}}));
  } else {
    log::warning("Trireme enforces no network policies on this node (--disable)");
    TRY(policy::remove_kernel_table());
  }
  TRY_ASSIGN(overlay_, start_node_overlay(options_, client_, *informers_, clock_));
  if (options_.runs(config::BuiltIn::kProxy)) {
    events_ = std::make_shared<client::EventBroadcaster>(client::Client(client_), clock_);
    TRY_ASSIGN(proxy_, start_node_proxy(options_, *informers_, clock_, events_));
    TRY_ASSIGN(announcer_, proxy::Announcer::start(options_.node_name, {*informers_, clock_, events_}));
  } else {
    TRY(remove_node_proxy(options_));
  }
  informers_->start();
  const auto open_way = [this] { return open_way_to_containers(options_); };
  TRY_ASSIGN(kubelet_, kubelet::Kubelet::start(
                           std::move(kubelet),
                           {client_, clock_, nullptr, policies_ ? policy_hooks(*policies_) : kubelet::NetworkHooks(),
                            open_way, identity.certificate_metrics}));
  if (const auto plugins = cni_programs_of(options_); plugins.ok()) {
    TRY_ASSIGN(host_ports_, keep_host_ports(endpoint_, *plugins, clock_));
  }
  return {};
}

void Node::on_api_servers(std::function<void(std::vector<std::string> urls)> changed) {
  using api::discoveryv1::EndpointSlice;
  informers_->informer<EndpointSlice>().add_handler(
      [changed = std::move(changed)](const auto& /*before*/, const std::shared_ptr<const EndpointSlice>& after) {
        if (after && after->metadata.namespace_ == "default" && after->metadata.name == "kubernetes") {
          changed(join::server_urls(*after));
        }
      });
}

void Node::set_addresses(const std::vector<std::string>& addresses) {
  if (kubelet_) kubelet_->set_addresses(published_addresses(options_, addresses));
  if (overlay_) overlay_->set_interface({.iface = addresses, .iface_regex = {}, .iface_can_reach = {}});
}

Status Node::start_dns() {
  if (options_.dns_addresses().empty() || !options_.runs(config::BuiltIn::kDns))
    return remove_node_dns(options_.dns_folder());
  NodeDnsOptions dns;
  dns.folder = options_.dns_folder();
  dns.addresses = options_.dns_addresses();
  dns.domain = options_.cluster_domain;
  for (const std::string* list : {&options_.service_cidr, &options_.cluster_cidr}) {
    for (const std::string_view range : split_list(*list)) dns.ranges.emplace_back(range);
  }
  dns.resolv_conf = options_.resolv_conf;
  dns.upstreams = options_.dns_upstreams;
  dns.stub_domains = options_.dns_stub_domains;
  dns.hosts = options_.dns_hosts;
  dns.yields = options_.runs(config::BuiltIn::kProxy);
  dns.fallback_program = linux::executable_of(::getpid()).value_or("");
  TRY_ASSIGN(dns_, NodeDns::start(dns, informers_.get(), clock_));
  return {};
}

Status Node::wait_ready(Duration timeout, const std::stop_token& stop) {
  client::Client client(client_);
  Duration deadline = clock_->monotonic() + timeout;
  std::string cause = "it has not registered";
  while (clock_->monotonic() < deadline) {
    auto node = client.get<api::corev1::Node>("", options_.node_name);
    const auto* ready = node.ok() ? readiness(*node) : nullptr;
    if (ready != nullptr && ready->status == "True") return {};
    if (ready != nullptr) cause = ready->message;
    // The runtime may not have read yet what is there.
    const bool configured = !linux::list_dir(options_.cni_config_folder()).empty();
    const bool long_enough = clock_->monotonic() > deadline - timeout + kPluginPatience;
    if (ready != nullptr && options_.network == "none" && lacks_only_a_network_plugin(ready->message) &&
        (!configured || long_enough)) {
      log::print(fmt::format("  {} is not Ready before a network plugin is configured in {}\n", options_.node_name,
                             options_.cni_config_folder()));
      return {};
    }
    if (!clock_->sleep_for(kReadyPoll, stop)) return Status::timeout("stopped before the node was Ready");
  }
  if (!options_.container_runtime_endpoint.empty() && lacks_only_a_network_plugin(cause)) {
    cause +=
        fmt::format("; set the CRI plugin's conf_dir to \"{}\" in /etc/containerd/config.toml and restart containerd",
                    options_.cni_config_folder());
  }
  return Status::timeout(fmt::format("node {} did not become Ready: {}", options_.node_name, cause));
}

std::string node_step_name(const config::ClusterOptions& options) {
  return fmt::format("node {} {}", options.node_name, options.network == "none" ? "started" : "Ready");
}

void Node::begin_stop() {
  if (!kubelet_ || !linux::machine_is_shutting_down()) return;
  kubelet_->stop_containers();
  if (dns_) dns_->end_fallback();
}

void Node::stop(bool remove_pods) {
  route_keeper_.reset();
  host_ports_.reset();
  kubelet_.reset();
  announcer_.reset();
  proxy_.reset();
  overlay_.reset();
  policies_.reset();
  if (dns_ && remove_pods) dns_->end_fallback();
  dns_.reset();
  if (informers_) informers_->stop();
  const std::string endpoint = std::exchange(endpoint_, {});  // called again it finds nothing to do
  if (remove_pods && !endpoint.empty()) {
    Status removed = remove_all_pods(endpoint);
    if (!removed.ok()) log::error("Removing the pods failed", {{"error", removed}});
  }
  if (containerd_) containerd_->stop();
  containerd_.reset();
}

Status remove_all_pods(const std::string& endpoint) {
  auto runtime = kubelet::cri::grpc_runtime(endpoint);
  // A containerd that has just started accepts calls before its CRI part can answer them.
  auto listed = runtime->list_sandboxes({});
  for (auto waited = kReadyPoll; !listed.ok() && waited < kContainerdTimeout; waited += kReadyPoll) {
    std::this_thread::sleep_for(kReadyPoll);
    listed = runtime->list_sandboxes({});
  }
  TRY_ASSIGN(auto sandboxes, std::move(listed));
  Status first;
  for (const auto& sandbox : sandboxes) {
    Status status = runtime->stop_sandbox(sandbox.id);
    if (status.ok()) status = runtime->remove_sandbox(sandbox.id);
    if (!status.ok() && first.ok()) first = status.with_context("pod sandbox " + sandbox.id);
  }
  return first;
}

}  // namespace trireme::node
