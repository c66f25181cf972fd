#include "ingress/ingress_controller.h"

#include <fmt/format.h>
#include <netdb.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <condition_variable>
#include <mutex>
#include <thread>
#include <tuple>
#include <utility>

#include "api/endpoint_slices.h"
#include "api/ingress_backends.h"
#include "api/ingress_guards.h"
#include "api/ingress_source.h"
#include "base/descriptor.h"
#include "base/log.h"
#include "base/resolv_conf.h"
#include "base/text.h"
#include "base/thread_name.h"
#include "client/event_recorder.h"
#include "client/informer_factory.h"
#include "client/retry.h"
#include "ingress/external_names.h"
#include "ingress/ingress_class.h"
#include "ingress/nginx.h"
#include "ingress/nginx_config.h"
#include "ingress/nginx_stream.h"
#include "ingress/plan.h"
#include "ingress/secret_files.h"
#include "ingress/upstreams.h"
#include "linux/file.h"
#include "linux/rotate_log.h"
#include "net/x509.h"

namespace trireme::ingress {
namespace {

using api::corev1::ConfigMap;
using api::corev1::Node;
using api::corev1::Service;
using api::discoveryv1::EndpointSlice;
using api::networkingv1::Ingress;
using api::networkingv1::IngressClass;

constexpr const char* kByService = "service";
constexpr Duration kLongestSettle = std::chrono::seconds(1);
constexpr Duration kRetry = std::chrono::seconds(2);
constexpr int64_t kLargestAccessLog = 10 << 20;
constexpr auto kCertificateLife = std::chrono::hours(24 * 3650);
/// A secret that is missing may be a certificate that is being issued.
constexpr Duration kMissingSecretRefresh = std::chrono::seconds(5);

std::vector<std::string> system_resolvers() {
  std::vector<std::string> addresses = ResolvConf::parse(linux::read_file("/etc/resolv.conf").value_or("")).servers;
  std::erase_if(addresses, [](const std::string& each) { return !IpAddress::parse(each); });
  return addresses;
}

/// Fails when another program serves the port.
Status check_free(const std::string& address, int port, bool is_udp = false) {
  addrinfo hints{};
  hints.ai_family = address.empty() ? AF_INET : AF_UNSPEC;
  hints.ai_socktype = is_udp ? SOCK_DGRAM : SOCK_STREAM;
  hints.ai_flags = AI_PASSIVE | AI_NUMERICHOST | AI_NUMERICSERV;
  addrinfo* place = nullptr;
  const char* host = address.empty() ? nullptr : address.c_str();
  if (::getaddrinfo(host, std::to_string(port).c_str(), &hints, &place) != 0) return {};  // nginx will say
  const Descriptor listener(::socket(place->ai_family, hints.ai_socktype | SOCK_CLOEXEC, 0));
  const int on = is_udp ? 0 : 1;  // With UDP, the option would let two programs share the port.
  ::setsockopt(listener.get(), SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
  const bool taken = ::bind(listener.get(), place->ai_addr, place->ai_addrlen) != 0 && errno == EADDRINUSE;
  ::freeaddrinfo(place);
  if (!taken) return {};
  return Status::unavailable(fmt::format(
      "port {} is in use, by another web server perhaps; the ingress can have others (--help shows the flags)", port));
}

/// The addresses that the settings name for the Ingresses' status, sorted as ingress-nginx sorts them. It may run
/// beside this controller.
std::vector<std::string> configured_addresses(const Inputs& inputs) {
  std::set<std::string> found(inputs.settings.published_addresses.begin(), inputs.settings.published_addresses.end());
  if (const auto named = inputs.services.find(inputs.settings.published_service);
      found.empty() && named != inputs.services.end()) {
    const Service& service = *named->second;
    found.insert(service.spec.external_ips.begin(), service.spec.external_ips.end());
    for (const auto& each : service.status.load_balancer.ingress)
      found.insert(each.ip.empty() ? each.hostname : each.ip);
    if (found.empty() && service.spec.type != "LoadBalancer" && IpAddress::parse(service.spec.cluster_ip))
      found.insert(service.spec.cluster_ip);
  }
  return {found.begin(), found.end()};
}

class IngressControllerImpl final : public IngressController {
 public:
  IngressControllerImpl(IngressOptions options, IngressDeps deps)
      : options_(std::move(options)),
        deps_(std::move(deps)),
        client_(deps_.client),
        broadcaster_(client_, deps_.clock),
        events_(broadcaster_.recorder("trireme-ingress")),
        published_(options_.published),
        factory_(deps_.client, deps_.clock),
        secrets_(client_, options_.folder + "/certs", Nginx::workers_folder(options_.folder)) {}

  ~IngressControllerImpl() override {
    thread_.request_stop();
    if (thread_.joinable()) thread_.join();
    factory_.stop();
  }

  Status begin() {
    for (const std::string& range : options_.trusted_proxies) {
      if (!IpPrefix::parse(range) && !IpAddress::parse(range))
        return Status::bad_request(
            fmt::format("trusted proxies: \"{}\" is not a CIDR range (example: 10.0.0.0/8)", range));
    }
    TRY(linux::make_dirs(options_.folder, 0700));
    TRY(linux::make_dirs(options_.folder + "/certs", 0700));
    TRY(make_default_certificate());
    const std::string listen = fmt::format("{} {} {}\n", options_.address, options_.http_port, options_.https_port);
    TRY_ASSIGN(nginx_, Nginx::create(options_.folder, listen, deps_.clock));
    if (nginx_->pid() == 0) {
      // nginx itself would keep trying, and another server would answer in its place.
      for (const int port : {options_.http_port, options_.https_port}) TRY(check_free(options_.address, port));
    }
    factory_.ignore_heartbeats();
    factory_.informer<EndpointSlice>().add_index(
        kByService, [](const EndpointSlice& slice) { return std::vector<std::string>{api::service_key(slice)}; });
    on_change<Ingress>([](const Ingress&) { return true; });
    on_change<IngressClass>([](const IngressClass&) { return true; });
    settings_map().add_handler([this](const auto& /*before*/, const auto& /*after*/) { wake(); });
    on_change<Service>([this](const Service& service) { return is_used(client::key_of(service.metadata)); });
    on_change<EndpointSlice>([this](const EndpointSlice& slice) { return is_used(api::service_key(slice)); });
    // An address that no node has any longer leaves the status.
    factory_.informer<Node>().add_handler([this](const auto& before, const auto& after) {
      if (before && (!after || node_addresses(*before) != node_addresses(*after))) wake();
      const bool is_own = after && after->metadata.name == options_.node_name;
      if (is_own && (!before || before->spec.pod_cidrs != after->spec.pod_cidrs)) wake();
    });
    factory_.start();
    thread_ = named_thread("ingress", [this](const std::stop_token& stop) { run(stop); });
    return {};
  }

  void leave_running() override { nginx_->leave_running(); }
  Status check() const override {
    if (nginx_->pid() != 0) return nginx_->check_running();
    const std::lock_guard lock(mutex_);
    return last_sync_.with_context("nginx has not started");
  }
  int reloads() const override { return reloads_; }

  void set_published(std::vector<std::string> addresses) override {
    {
      const std::lock_guard lock(mutex_);
      published_ = std::move(addresses);
    }
    wake();
  }

 private:
  template <typename T>
  void on_change(std::function<bool(const T&)> relevant) {
    factory_.informer<T>().add_handler([this, relevant](const auto& before, const auto& after) {
      if ((before && relevant(*before)) || (after && relevant(*after))) wake();
    });
  }

  client::Informer<ConfigMap>& settings_map() {
    return factory_.informer<ConfigMap>(
        {.ns = std::string(kSettingsNamespace), .field_selector = fmt::format("metadata.name={}", kSettingsName)});
  }

  void wake() {
    {
      const std::lock_guard lock(mutex_);
      changed_ = true;
    }
    wakeup_.notify_all();
  }

  bool is_used(const std::string& service) {
    const std::lock_guard lock(mutex_);
    return used_.contains(service);
  }

  bool try_create_class() {
    const Status status = create_class(client_, factory_.informer<IngressClass>().list(), {});
    if (!status.ok()) log::warning("The ingress class trireme could not be created", {{"error", status}});
    return status.ok();
  }

  void run(const std::stop_token& stop) {
    if (!factory_.wait_synced(stop)) return;
    bool has_class = false;
    Duration wait = Duration::zero();  // at once, also without any Ingress: the port answers 404
    while (true) {
      {
        std::unique_lock lock(mutex_);
        if (wait != Duration::zero()) {
          const auto due = [this] { return changed_; };
          if (wait == Duration::max()) {
            wakeup_.wait(lock, stop, due);
          } else {
            wakeup_.wait_for(lock, stop, wait, due);
          }
        }
        if (stop.stop_requested()) return;
        // A rollout changes many things at a time: nginx hears of them once.
        const Duration limit = deps_.clock->monotonic() + kLongestSettle;
        while (changed_ && deps_.clock->monotonic() < limit) {
          changed_ = false;
          wakeup_.wait_for(lock, stop, options_.settle, [this] { return changed_; });
        }
        changed_ = false;
        if (stop.stop_requested()) return;
      }
      has_class = has_class || try_create_class();
      const Status status = sync();
      {
        const std::lock_guard lock(mutex_);
        last_sync_ = status;
      }
      if (!status.ok()) log::error("The ingress could not be brought up to date", {{"error", status}});
      wait = !status.ok() || !has_class ? kRetry
                                        : std::min<Duration>(time_until_secrets_are_due(),
                                                             needs_upkeep_ ? options_.secret_refresh : Duration::max());
    }
  }

  Duration time_until_secrets_are_due() const {
    if (secrets_.files().empty()) return Duration::max();
    const Duration left = std::max<Duration>(secrets_due_ - deps_.clock->monotonic(), std::chrono::milliseconds(1));
    return secrets_.has_problems() ? std::min(left, kMissingSecretRefresh) : left;
  }

  std::vector<Source> find_sources() {
    std::vector<Source> sources;
    const auto node = options_.pod_networks.empty() ? nullptr : factory_.informer<Node>().get("", options_.node_name);
    for (const IpPrefix& bridge : node ? api::bridge_addresses(*node) : std::vector<IpPrefix>()) {
      const auto network =
          std::ranges::find_if(options_.pod_networks, [&](const auto& each) { return each.contains(bridge); });
      if (network == options_.pod_networks.end()) continue;
      const Status assigned = assigned_sources_.contains(bridge) ? Status() : deps_.assign_source(bridge);
      if (assigned.ok()) {
        assigned_sources_.insert(bridge);
        sources.push_back({*network, bridge.address});
      } else {
        log::warning("Network policies cannot recognize this node's ingress", {{"error", assigned}});
      }
    }
    return sources;
  }

  Inputs gather() {
    Inputs inputs;
    inputs.ingresses = factory_.informer<Ingress>().list();
    inputs.classes = factory_.informer<IngressClass>().list();
    if (options_.max_rules > 0) inputs.max_rules = static_cast<size_t>(options_.max_rules);
    std::set<std::string> used;
    for (const auto& ingress : inputs.ingresses) {
      if (!is_ours(*ingress, inputs.classes)) continue;
      const std::string& ns = ingress->metadata.namespace_;
      for (const auto* backend : api::service_backends(*ingress)) used.insert(ns + "/" + backend->name);
    }
    inputs.settings = read_settings();
    for (const PortService& port : inputs.settings.ports) used.insert(port.service.ns + "/" + port.service.name);
    if (const ObjectName& published = inputs.settings.published_service; !published.name.empty())
      used.insert(published.ns + "/" + published.name);
    gather_services(used, inputs);
    gather_external_names(std::move(used), inputs);
    inputs.sources = find_sources();
    return inputs;
  }

  void gather_services(const std::set<std::string>& keys, Inputs& inputs) {
    {
      // Before they are read: a change after that wakes us.
      const std::lock_guard lock(mutex_);
      used_ = keys;
    }
    for (const std::string& key : keys) {
      const client::ObjectKey parts = client::split_key(key);
      const ObjectName name{parts.ns, parts.name};
      if (auto service = factory_.informer<Service>().get(key)) inputs.services[name] = service;
      inputs.slices[name] = factory_.informer<EndpointSlice>().by_index(kByService, key);
    }
  }

  void gather_external_names(std::set<std::string> used, Inputs& inputs) {
    std::set<std::string> hosts;
    const size_t services = used.size();
    for (const auto& [name, service] : inputs.services) {
      if (service->spec.type != "ExternalName" || !inputs.settings.external_names) continue;
      const ObjectName other = service_named(service->spec.external_name);
      if (!other.name.empty()) used.insert(other.ns + "/" + other.name);
      if (other.name.empty()) hosts.insert(service->spec.external_name);
    }
    if (used.size() != services) gather_services(used, inputs);
    inputs.external_addresses = external_names_.follow(std::move(hosts));
    if (inputs.external_addresses.empty()) return;
    inputs.node_addresses = interface_addresses();
    for (const auto& node : factory_.informer<Node>().list()) {
      for (const std::string& text : node_addresses(*node))
        inputs.node_addresses.insert(IpAddress::parse(text).value_or(IpAddress()));
    }
  }

  /// Without the ports that nginx could not open, because it would refuse the whole reload for one of them.
  ControllerSettings read_settings() {
    std::map<std::string, std::string> data;
    if (const auto map = settings_map().get(kSettingsNamespace, kSettingsName)) {
      for (const auto& [key, value] : map->data) data[key] = value;
    }
    ControllerSettings read = read_controller_settings(data);
    const std::string served =
        nginx_->pid() == 0 ? "" : linux::read_file(options_.folder + "/nginx.conf", SIZE_MAX).value_or("");
    std::erase_if(read.ports, [&](const PortService& each) {
      const bool is_own = !each.is_udp && (each.port == options_.http_port || each.port == options_.https_port);
      if (!is_own && (listens_on(served, each) || check_free(options_.address, each.port, each.is_udp).ok()))
        return false;
      read.ignored[fmt::format("{}-services.{}", each.is_udp ? "udp" : "tcp", each.port)] =
          "the port is in use on this node";
      return true;
    });
    return read;
  }

  /// Sets what depends on the module `stream`.
  void prepare_streams(Inputs& inputs, NginxSettings& settings) {
    if (!inputs.settings.passthrough && inputs.settings.ports.empty()) return;
    if (!stream_module_.ok()) stream_module_ = Nginx::stream_module();
    inputs.stream_problem = stream_module_.status().message();
    if (stream_module_.ok()) settings.stream_module = *stream_module_;
    // nginx takes the client's address from the PROXY protocol, which passthrough needs, or from a header.
    if (inputs.settings.passthrough && !inputs.settings.proxy_protocol &&
        (inputs.settings.real_ip || !settings.trusted_proxies.empty())) {
      inputs.settings.passthrough = false;
      inputs.settings.ignored["enable-ssl-passthrough"] = "behind a proxy it needs use-proxy-protocol";
    }
  }

  NginxSettings settings(const ControllerSettings& controller) const {
    NginxSettings settings;
    settings.folder = options_.folder;
    settings.address = options_.address;
    settings.http_port = options_.http_port;
    settings.https_port = options_.https_port;
    settings.default_certificate = options_.folder + "/default.pem";
    settings.ipv6 = linux::exists("/proc/net/if_inet6");
    settings.user = Nginx::workers_user();
    settings.group = Nginx::workers_group();
    settings.resolvers = options_.resolvers.empty() ? system_resolvers() : options_.resolvers;
    settings.trusted_proxies = options_.trusted_proxies;
    for (const std::string& range :
         controller.forwarded_headers ? controller.proxy_ranges : std::vector<std::string>()) {
      if (std::ranges::count(settings.trusted_proxies, range) == 0) settings.trusted_proxies.push_back(range);
    }
    settings.controller = controller;
    settings.sockets_folder = Nginx::workers_folder(options_.folder);
    return settings;
  }

  /// BadRequest when nginx refuses the configuration.
  Status serve(const std::string& text) {
    if (text == applied_) return {};
    TRY(nginx_->apply(text, differs_only_in_endpoints(applied_, text)));
    if (!applied_.empty()) ++reloads_;
    applied_ = text;
    return {};
  }

  Status sync() {
    Inputs inputs = gather();
    const Duration now = deps_.clock->monotonic();
    const Status unreachable = secrets_.update(wanted_secrets(inputs), now >= secrets_due_);
    if (now >= secrets_due_) secrets_due_ = now + options_.secret_refresh;
    // The nginx of the last start has certificates that this process has yet to read.
    if (!unreachable.ok() && applied_.empty() && nginx_->pid() != 0) return unreachable;
    inputs.secrets = secrets_.files();
    NginxSettings fixed = settings(inputs.settings);
    prepare_streams(inputs, fixed);
    needs_upkeep_ = inputs.settings.access_log || !inputs.settings.ignored.empty() || !inputs.stream_problem.empty();
    // A full disk must not keep the configuration from changing.
    if (inputs.settings.access_log)
      static_cast<void>(linux::rotate_log(access_log_file(options_.folder), kLargestAccessLog));
    const auto text_of = [&](const Plan& plan) { return nginx_config(plan, fixed); };
    Plan plan = make_plan(inputs);
    const std::string wanted = text_of(plan);
    if (wanted != wanted_) {
      Status status = serve(wanted);
      if (status.is(Reason::kBadRequest)) {
        // One Ingress must not keep the others from being served.
        inputs.refused = refused_;
        TRY(find_refused(inputs, [&](const Plan& some) { return nginx_->check(text_of(some)); }));
        status = serve(text_of(make_plan(inputs)));
      }
      TRY(status);
      refused_ = inputs.refused;
      wanted_ = wanted;
      secrets_.remove_unused();
    }
    if (!refused_.empty()) {
      inputs.refused = refused_;
      plan = make_plan(inputs);
    }
    tell(plan);
    report_settings(inputs.settings, plan.problems_of_settings);
    return publish(plan, configured_addresses(inputs));
  }

  /// Each problem once, as an event of the config map.
  void report_settings(const ControllerSettings& settings, const std::vector<std::string>& problems) {
    std::set<std::string> now(problems.begin(), problems.end());
    for (const auto& [key, reason] : settings.ignored) now.insert(fmt::format("{} has no effect: {}", key, reason));
    for (const std::string& guard : settings.guards) now.insert("no Ingress is served, because of " + guard);
    const auto map = settings_map().get(kSettingsNamespace, kSettingsName);
    for (const std::string& message : now) {
      if (map && !reported_of_settings_.contains(message)) events_.warning(*map, "InvalidSetting", message);
    }
    reported_of_settings_ = std::move(now);
  }

  /// Each problem once, for as long as it lasts.
  void tell(const Plan& plan) {
    std::set<std::tuple<std::string, std::string, std::string>> now;
    for (const Problem& problem : plan.problems) {
      const auto key = std::tuple(problem.ingress->metadata.uid, problem.reason, problem.message);
      if (now.insert(key).second && !told_.contains(key)) {
        events_.warning(*problem.ingress, problem.reason, problem.message);
      }
    }
    told_ = std::move(now);
    std::set<std::pair<std::string, int64_t>> synced;
    for (const auto& ingress : plan.claimed) {
      const auto key =
          std::pair(std::string(ingress->metadata.uid), static_cast<int64_t>(ingress->metadata.generation));
      synced.insert(key);
      if (!synced_.contains(key)) events_.normal(*ingress, "Sync", "Scheduled for sync");
    }
    synced_ = std::move(synced);
  }

  /// Writes `configured` into every status, or else this node's addresses beside those of other nodes that serve the
  /// same.
  Status publish(const Plan& plan, const std::vector<std::string>& configured) {
    std::set<std::string> nodes;
    for (const auto& node : factory_.informer<Node>().list()) {
      nodes.merge(node_addresses(*node));
    }
    const auto wanted = [&](const Ingress& each) {
      return configured.empty() ? wanted_addresses(each, nodes) : configured;
    };
    Status first;
    for (const auto& ingress : plan.claimed) {
      Status status = client::retry_on_conflict(*deps_.clock, [&]() -> Status {
        if (addresses_in(*ingress) == wanted(*ingress)) return {};
        TRY_ASSIGN(Ingress fresh, client_.get<Ingress>(ingress->metadata.namespace_, ingress->metadata.name));
        const std::vector<std::string> addresses = wanted(fresh);
        if (addresses_in(fresh) == addresses) return {};
        fresh.status.load_balancer.ingress.clear();
        for (const std::string& address : addresses) {
          auto& published = fresh.status.load_balancer.ingress.emplace_back();
          (IpAddress::parse(address) ? published.ip : published.hostname) = address;
          if (!configured.empty() || (options_.http_port == 80 && options_.https_port == 443)) continue;
          for (const int port : {options_.http_port, options_.https_port}) {
            published.ports.emplace_back().port = port;
            published.ports.back().protocol = "TCP";
          }
        }
        return client_.update_status(fresh).status();
      });
      if (!status.ok() && !status.is(Reason::kNotFound) && first.ok()) first = status;
    }
    for (const auto& ingress : plan.guarded) {
      if (Status status = withdraw(*ingress, wanted(*ingress)); !status.is(Reason::kNotFound) && first.ok())
        first = status;
    }
    return first;
  }

  /// Takes the ingress's addresses out of the status of an Ingress that is not served.
  Status withdraw(Ingress ingress, const std::vector<std::string>& ours) {
    const auto is_listed = [&](const auto& each) {
      return std::ranges::count(ours, each.ip.empty() ? each.hostname : each.ip) > 0;
    };
    if (std::erase_if(ingress.status.load_balancer.ingress, is_listed) == 0) return {};
    const Status status = client_.update_status(ingress).status();
    return status.is(Reason::kConflict) ? Status() : status;  // The newer version brings another pass.
  }

  static std::set<std::string> node_addresses(const Node& node) {
    std::set<std::string> out;
    for (const auto& address : node.status.addresses) out.insert(address.address);
    return out;
  }

  static std::vector<std::string> addresses_in(const Ingress& ingress) {
    std::vector<std::string> out;
    for (const auto& each : ingress.status.load_balancer.ingress)
      out.push_back(each.ip.empty() ? each.hostname : each.ip);
    return out;
  }

  std::vector<std::string> wanted_addresses(const Ingress& ingress, const std::set<std::string>& nodes) {
    std::set<std::string> wanted;
    {
      const std::lock_guard lock(mutex_);
      wanted.insert(published_.begin(), published_.end());
    }
    for (const std::string& address : addresses_in(ingress)) {
      if (nodes.contains(address)) wanted.insert(address);
    }
    return {wanted.begin(), wanted.end()};
  }

  Status make_default_certificate() {
    const std::string file = options_.folder + "/default.pem";
    const WallTime now = deps_.clock->now();
    if (auto before = linux::read_file(file); before.ok()) {
      auto info = net::parse_certificate(*before);
      if (info.ok() && info->not_after > now + std::chrono::hours(24)) return {};
    }
    net::CertificateSpec spec;
    spec.common_name = "Kubernetes Ingress Controller Fake Certificate";
    spec.organizations = {"Acme Co"};
    spec.dns_names = {"ingress.local"};
    spec.use = net::CertificateUse::kServer;
    spec.not_before = now - std::chrono::hours(1);
    spec.not_after = now + kCertificateLife;
    TRY_ASSIGN(const auto authority, net::create_authority(spec.common_name, spec.not_before, spec.not_after));
    TRY_ASSIGN(const auto pair, net::issue_certificate(authority, spec));
    return linux::replace_file(file, pair.certificate_pem + "\n" + pair.key_pem, 0600);
  }

  const IngressOptions options_;
  const IngressDeps deps_;
  client::Client client_;
  client::EventBroadcaster broadcaster_;
  client::EventRecorder events_;
  mutable std::mutex mutex_;
  std::condition_variable_any wakeup_;
  Status last_sync_;
  bool changed_ = false;
  std::vector<std::string> published_;
  std::set<std::string> used_;  ///< Services that Ingresses name: "namespace/name".
  client::InformerFactory factory_;
  std::unique_ptr<Nginx> nginx_;
  // The thread's own.
  std::string wanted_;   ///< The configuration of all Ingresses.
  std::string applied_;  ///< That without the refused ones.
  std::map<ObjectName, std::string> refused_;
  SecretFiles secrets_;
  Duration secrets_due_{};  ///< When all secrets are read again.
  std::set<IpPrefix> assigned_sources_;
  std::set<std::tuple<std::string, std::string, std::string>> told_;
  std::set<std::pair<std::string, int64_t>> synced_;
  std::set<std::string> reported_of_settings_;
  bool needs_upkeep_ = false;  ///< The log grows, or a port or a module may become available.
  Result<std::string> stream_module_ = Status::not_found("nginx has not been asked yet");
  ExternalNames external_names_{[this] { wake(); }};
  std::atomic<int> reloads_ = 0;
  std::jthread thread_;
};

}  // namespace

Result<std::unique_ptr<IngressController>> IngressController::start(IngressOptions options, IngressDeps deps) {
  auto controller = std::make_unique<IngressControllerImpl>(std::move(options), std::move(deps));
  TRY(controller->begin());
  return std::unique_ptr<IngressController>(std::move(controller));
}

}  // namespace trireme::ingress
