#include "machine/server.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <future>
#include <memory>
#include <mutex>
#include <optional>

#include "base/log.h"
#include "base/version.h"
#include "client/client.h"
#include "client/event_recorder.h"
#include "config/cluster_record.h"
#include "controlplane/api_options.h"
#include "controlplane/control_plane.h"
#include "controlplane/etcd_member.h"
#include "controlplane/handover.h"
#include "ingress/ingress_class.h"
#include "ingress/ingress_controller.h"
#include "join/bootstrap_token.h"
#include "join/cluster_info.h"
#include "linux/file.h"
#include "linux/own_addresses.h"
#include "linux/service_manager.h"
#include "machine/addons.h"
#include "machine/claim.h"
#include "net/x509.h"
#include "node/address_watcher.h"
#include "node/dns.h"
#include "node/ingress.h"
#include "node/node.h"
#include "node/overlay.h"
#include "node/runtime.h"
#include "node/usual_places.h"
#include "pki/certificates.h"
#include "pki/credentials.h"
#include "pki/pki.h"
#include "process/instance_lock.h"
#include "process/progress.h"
#include "process/stop_signals.h"
#include "recovery/store_move.h"
#include "settings/resolve.h"

namespace trireme::machine {
namespace {

constexpr auto kNodeReadyTimeout = std::chrono::seconds(60);

/// The identity of the node in the control plane's own process.
Result<node::NodeIdentity> local_identity(const config::Machine& machine, pki::Pki& pki,
                                          controlplane::ControlPlane& control_plane) {
  const pki::Pki::Identity server = pki::kubelet_server_identity(machine);
  TRY(pki.ensure(server).status());
  return node::NodeIdentity{.transport = control_plane.transport(server.common_name, server.organizations),
                            .serving_certificate_file = pki.path("kubelet-server.crt"),
                            .serving_key_file = pki.path("kubelet-server.key"),
                            .client_ca_file = pki.path("ca.crt")};
}

/// Everything that `trireme up` and `trireme server` run, in the order of its start.
class Cluster {
 public:
  /// A request of `stop` ends `start` early, with a failure.
  Cluster(const settings::Settings& settings, std::stop_token stop)
      : settings_(settings), stop_(std::move(stop)), clock_(real_clock()) {}
  ~Cluster() { stop(); }

  Status start() {
    TRY(process::step("certificates", [&] { return make_certificates(); }));
    if (server_.store.is_own_etcd) TRY(process::step("etcd", [&] { return prepare_etcd(); }));
    // containerd takes longest to start: it does so while the control plane comes up.
    std::future<Status> node_prepared;
    if (settings_.node) {
      TRY(node::claim_usual_places(*settings_.node));
      node_ = std::make_unique<node::Node>(*settings_.node, clock_);
      if (settings_.node->stop_pods) until_pods_are_removed_.emplace();
      node_prepared = std::async(std::launch::async, [&]() -> Status {
        TRY(node_->prepare_network());
        return runtime_.prepare(*settings_.node, stop_);
      });
    }
    Status status = process::step("API server", [&]() -> Status {
      TRY_ASSIGN(control_plane_, controlplane::ControlPlane::start(server_, *pki_, clock_));
      return {};
    });
    if (status.ok()) status = record_settings();
    if (status.ok()) status = write_admin_kubeconfig();
    if (status.ok()) status = process::step("controllers", [&] { return control_plane_->start_controllers(stop_); });
    if (status.ok()) status = process::step("scheduler", [&] { return control_plane_->start_scheduler(stop_); });
    if (node_prepared.valid()) {
      Status prepared = status.ok() ? process::step("containerd and node network", [&] { return node_prepared.get(); })
                                    : node_prepared.get();
      if (status.ok()) status = prepared;
    }
    TRY(status);
    if (!settings_.addons.dns) {
      const Status released = node::release_dns_service(control_plane_->admin());
      if (!released.ok()) log::warning("Cannot release the service kube-dns", {{"error", released}});
    } else if (node_ || machine_.many_machines) {
      // Another service may have the address: names are served all the same.
      Status service =
          node::ensure_dns_service(control_plane_->admin(), machine_.network.dns_addresses, *clock_, stop_);
      if (!service.ok()) log::warning("The service kube-dns could not be made", {{"error", service}});
    }
    if (!settings_.addons.ingress) {
      const Status withdrawn = ingress::withdraw(control_plane_->admin());
      if (!withdrawn.ok()) log::warning("Cannot remove the built-in ingress class", {{"error", withdrawn}});
    } else {
      const Status taken = ingress::take_over_classes(control_plane_->admin(), settings_.addons.ingress_classes);
      if (!taken.ok()) log::warning("Cannot record which ingress classes are served", {{"error", taken}});
    }
    // Before the node, which may need a network plugin from the manifests.
    events_ = std::make_unique<client::EventBroadcaster>(control_plane_->admin(), clock_);
    addons_ = std::make_unique<Addons>(settings_, *control_plane_, *events_, clock_);
    if (node_) {
      TRY(process::step(node::node_step_name(*settings_.node), [&]() -> Status {
        TRY_ASSIGN(const node::NodeIdentity identity, local_identity(machine_, *pki_, *control_plane_));
        const bool is_new =
            control_plane_->admin().get<api::corev1::Node>("", machine_.node_name).status().is(Reason::kNotFound);
        TRY(node_->start(identity, runtime_.endpoint()));
        const Status ready = node_->wait_ready(kNodeReadyTimeout, stop_);
        if (is_new) label_as_control_plane();
        return ready;
      }));
    }
    // Admission may refuse these objects, and the API is needed to remove that rule. The certificate keeper tries
    // again.
    Status opened;
    if (machine_.many_machines) opened = process::step("open to other machines", [&] { return open_to_others(); });
    if (!opened.ok())
      log::warning("Cannot publish what other machines need to join; will try again", {{"error", opened}});
    if (node_ && settings_.node->ingress) TRY(process::step("ingress", [&] { return start_ingress(); }));
    if (machine_.follows_addresses) TRY(follow_addresses());
    warn_of_ending_certificates();
    TRY_ASSIGN(keeper_, pki::CertificateKeeper::start(
                            controlplane::credential_folders(server_.credential_files, {pki_->path("ca.crt")}),
                            [this] { return keep_certificates(); }, !opened.ok()));
    return {};
  }

  /// By which another machine joins, with a token that is made for it.
  Result<std::string> new_join_command() {
    const std::lock_guard lock(mutex_);
    const join::BootstrapToken token = join::BootstrapToken::generate();
    join::TokenSettings settings;
    settings.description = "made by trireme server at its start";
    TRY_ASSIGN(const auto secret, join::token_secret(token, settings, clock_->now()));
    TRY(control_plane_->admin().create(secret).status());
    TRY_ASSIGN(const std::string hash, net::public_key_fingerprint(pki_->authority_pem()));
    return join::join_command(cluster_address().server, token, hash);
  }

  void stop() {
    if (const process::StopDelay delay; node_) node_->begin_stop();
    watcher_.reset();
    keeper_.reset();
    addons_.reset();
    events_.reset();
    ingress_.reset();
    if (node_) node_->stop();
    runtime_.stop(node_ && settings_.node->stop_pods);
    node_.reset();
    until_pods_are_removed_.reset();
    if (control_plane_) control_plane_->stop();
    control_plane_.reset();
    etcd_.reset();
  }

 private:
  /// A node may not give itself a role. An existing node is not labelled: pods that avoid the role may run on it.
  void label_as_control_plane() {
    const Status labelled =
        control_plane_->admin()
            .patch<api::corev1::Node>("", machine_.node_name, client::PatchType::kMerge,
                                      R"({"metadata":{"labels":{"node-role.kubernetes.io/control-plane":""}}})")
            .status();
    if (!labelled.ok()) log::warning("Cannot label the node as the control plane's", {{"error", labelled}});
  }

  Status start_ingress() {
    TRY_ASSIGN(ingress_, node::start_node_ingress(*settings_.node, *settings_.node->ingress,
                                                  control_plane_->transport("system:trireme-ingress", {}), clock_));
    return {};
  }

  Status make_certificates() {
    TRY_ASSIGN(pki::Pki pki, pki::Pki::open(machine_.pki_folder(), *clock_));
    pki_ = std::make_unique<pki::Pki>(std::move(pki));
    return pki::check_external_certificates(machine_, settings_.node.has_value(), *pki_);
  }

  /// The cluster's own: the certificate for it and, with --etcd, this machine's member.
  Status prepare_etcd() {
    TRY(controlplane::ensure_etcd_certificates(machine_, *clock_));
    if (!server_.store.runs_member) return {};
    TRY_ASSIGN(etcd_, controlplane::EtcdMember::start(server_.store.member, clock_, stop_));
    return {};
  }

  /// Once the API server has accepted them.
  Status record_settings() {
    TRY(config::write_cluster_record(machine_.data_dir, config::record_of(machine_.network)));
    // A control plane alone may have a host name that no node can have.
    const bool is_node_name = config::check_node_name(machine_.node_name).ok();
    return is_node_name ? config::record_node_name(machine_.data_dir, machine_.node_name) : Status();
  }

  join::ClusterAddress cluster_address() const {
    return {pki::server_address(machine_.advertise_address, control_plane_->port()), pki_->authority_pem()};
  }

  Status open_to_others() {
    join::ClusterFacts facts = settings_.facts;
    facts.authorities_pem = pki_->authority_pem();
    // Any server of several does: the address that is published stays.
    const bool joined = server_.store.etcd && linux::exists(machine_.control_plane_file());
    if (!joined) TRY(join::open_cluster(control_plane_->admin(), cluster_address(), facts));
    return list_server();
  }

  /// Nodes learn from the list which servers they may use. The embedded store has one.
  Status list_server() {
    return join::change_servers(control_plane_->admin(), *clock_, [this](join::ServerList& servers) {
      const std::string own = cluster_address().server;
      for (const std::string& url : std::vector(servers.active)) {
        if (url != own && !server_.store.etcd) servers.retire(url);
      }
      servers.activate(own);
    });
  }

  Status follow_addresses() {
    TRY_ASSIGN(watcher_,
               node::AddressWatcher::start({machine_.addresses, machine_.network.pod_ranges},
                                           [this](const auto& addresses) { return addresses_changed(addresses); }));
    return {};
  }

  /// Those of the API server, of this machine's node and of the administrator; joined nodes see to their own.
  Status keep_certificates() {
    const std::lock_guard lock(mutex_);
    TRY(pki_->reload());
    TRY(control_plane_->renew_certificates(*pki_, machine_));
    if (node_) TRY(local_identity(machine_, *pki_, *control_plane_).status());
    TRY(write_admin_kubeconfig());
    // etcd and its clients read the files again.
    if (linux::exists(machine_.pki_folder() + "/etcd/ca.key"))
      TRY(controlplane::ensure_etcd_certificates(machine_, *clock_));
    if (machine_.many_machines) TRY(open_to_others());  // who trust the authorities that it tells
    warn_of_ending_certificates();
    return {};
  }

  Status write_admin_kubeconfig() {
    return pki::write_client_kubeconfig(*pki_, machine_, control_plane_->port(), "admin", "kubernetes-admin",
                                        {"system:masters"});
  }

  void warn_of_ending_certificates() {
    pki::warn_of_ending(machine_.data_dir, clock_->now(), events_->recorder("trireme"));
  }

  /// The node, both servers' certificates and what tells others where the API server is. On the watcher's thread.
  Status addresses_changed(const std::vector<std::string>& addresses) {
    const std::lock_guard lock(mutex_);
    const bool advertised = machine_.advertise_address == machine_.addresses.front();
    machine_ = machine_.with_addresses(addresses);
    TRY(pki::ensure_server_certificate(machine_, *pki_));
    if (node_) {
      TRY(local_identity(machine_, *pki_, *control_plane_).status());
      node_->set_addresses(addresses);
    }
    if (ingress_) ingress_->set_published(addresses);
    if (!advertised) return {};
    TRY(control_plane_->advertise(machine_.advertise_address));
    if (!machine_.many_machines) return {};
    TRY(join::update_cluster_address(control_plane_->admin(), cluster_address()));
    return list_server();
  }

  std::mutex mutex_;  ///< Guards `pki_` and `machine_` once the watcher and the keeper run.
  const settings::Settings& settings_;
  const controlplane::ServerSettings& server_ = *settings_.server;
  config::Machine machine_ = settings_.machine;
  const std::stop_token stop_;
  std::shared_ptr<Clock> clock_;
  std::unique_ptr<pki::Pki> pki_;
  std::unique_ptr<controlplane::EtcdMember> etcd_;  ///< With --etcd.
  std::unique_ptr<controlplane::ControlPlane> control_plane_;
  node::Runtime runtime_{clock_};
  std::unique_ptr<node::Node> node_;
  std::optional<process::StopDelay> until_pods_are_removed_;  ///< With --stop-pods.
  std::unique_ptr<node::AddressWatcher> watcher_;
  std::unique_ptr<client::EventBroadcaster> events_;
  std::unique_ptr<Addons> addons_;
  std::unique_ptr<pki::CertificateKeeper> keeper_;
  std::unique_ptr<ingress::IngressController> ingress_;
};

/// A token is a secret: it is printed on a terminal, and when the cluster is new, but not into a service's log
/// at each of its starts.
void print_join_command(Cluster& cluster, bool first_start) {
  if (first_start || ::isatty(STDOUT_FILENO) != 0) {
    const auto command = cluster.new_join_command();
    if (command.ok()) return log::print(fmt::format("On another machine, within 24 hours:\n\n  {}\n\n", *command));
    // Not fatal: a server that ends takes its member's vote from etcd.
    log::warning("Cannot make a token for other machines", {{"error", command.status()}});
  }
  log::print("Other machines join by what `trireme token create --print-join-command` prints.\n\n");
}

/// Starts the cluster and tells how to use it.
Status start(Cluster& cluster, const settings::Settings& settings) {
  const bool first_start = !linux::exists(settings.machine.kubeconfig_file());
  const auto started = std::chrono::steady_clock::now();
  TRY(cluster.start());
  const auto taken = std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - started);
  if (linux::runs_as_service()) {
    log::print(fmt::format("Ready after {} ms. The administrator's kubeconfig is {}\n", taken.count(),
                           settings.machine.kubeconfig_file()));
  } else {
    log::print(fmt::format(
        "Ready after {} ms. In another terminal:\n\n  export KUBECONFIG={}\n  kubectl get nodes\n\n{}\n", taken.count(),
        settings.machine.kubeconfig_file(),
        !settings.node || settings.node->stop_pods ? "Ctrl-C stops it." : "Ctrl-C stops it; containers keep running."));
  }
  if (settings.machine.many_machines) print_join_command(cluster, first_start);
  return {};
}

}  // namespace

Status run_server(const settings::Input& input) {
  const std::stop_token stop = process::listen_for_stop();
  const settings::Host host = settings::probe_host();
  const config::DataFolder folder = input.folder();
  const auto resolve = [&] { return settings::resolve(input, host, settings::read_records(folder)).checked(); };
  TRY_ASSIGN(const settings::Settings given, resolve());
  TRY_ASSIGN(const auto claim, claim_machine(given));
  log::print(fmt::format("Starting Trireme {} in {}\n", release_text(), folder.data_dir));
  if (!given.invitation.address.empty()) {
    TRY(process::step("keys of the cluster", [&] {
      return controlplane::join_control_plane(given.invitation, *given.server, given.node.has_value(), *real_clock());
    }));
  }
  TRY(recovery::settle_move(folder).status());
  // Both steps may have changed the folder's records.
  TRY_ASSIGN(const settings::Settings settings, resolve());
  TRY(controlplane::check_security_before_first_start(*settings.server));
  const config::SecurityOptions& security = settings.server->api.security;
  const process::StopDelay delay(security.shutdown_delay + security.watch_drain_period);
  Cluster cluster(settings, stop);
  return process::run_command_until_signal(
      stop, settings.ready_file, [&] { return start(cluster, settings); }, [&] { cluster.stop(); });
}

}  // namespace trireme::machine
