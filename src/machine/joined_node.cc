#include "machine/joined_node.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <future>
#include <memory>
#include <stop_token>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "base/version.h"
#include "config/folder_marker.h"
#include "ingress/ingress_controller.h"
#include "join/discovery.h"
#include "join/membership.h"
#include "join/node_certificates.h"
#include "join/server_follower.h"
#include "linux/file.h"
#include "linux/service_manager.h"
#include "node/address_watcher.h"
#include "node/ingress.h"
#include "node/kubelet_setup.h"
#include "node/node.h"
#include "node/usual_places.h"
#include "process/instance_lock.h"
#include "process/progress.h"
#include "process/stop_signals.h"

namespace trireme::machine {
namespace {

constexpr auto kFirstReadyTimeout = std::chrono::seconds(60);
constexpr auto kAgainReadyTimeout = std::chrono::seconds(20);
constexpr auto kServingTimeout = std::chrono::seconds(10);

/// A node of a cluster whose control plane runs elsewhere.
class JoinedNode {
 public:
  /// `stop` ends a start that waits for an approval.
  JoinedNode(JoinOptions options, std::stop_token stop)
      : options_(std::move(options)),
        stop_(std::move(stop)),
        network_given_(!options_.node.network.empty()),
        clock_(real_clock()),
        node_(options_.node, clock_) {}
  ~JoinedNode() { stop(); }

  Status start() {
    TRY(find_membership());
    TRY(node::claim_usual_places(options_.node));
    // containerd takes longest to start: it does so while the machine joins.
    const std::string cni_config_folder = options_.node.cni_config_folder();
    std::future<Status> prepared =
        std::async(std::launch::async, [&] { return node_.prepare_runtime(cni_config_folder, stop_); });
    const bool again = !membership_.server.empty();
    Status status = again ? rejoin() : join_as_new();
    const Status runtime = process::step("containerd", [&] { return prepared.get(); });
    TRY(status);
    TRY(runtime);
    if (options_.node.cni_config_folder() != cni_config_folder) {
      // The cluster has said meanwhile that another plugin provides the network.
      TRY(process::step("containerd again",
                        [&] { return node_.prepare_runtime(options_.node.cni_config_folder(), stop_); }));
    }
    if (options_.standby) TRY(process::step("copy of the cluster's state", [&] { return start_standby(); }));
    TRY(process::step(node::node_step_name(options_.node), [&]() -> Status {
      TRY(start_node());
      Status ready = node_.wait_ready(again ? kAgainReadyTimeout : kFirstReadyTimeout, stop_);
      if (ready.ok() || !again || stop_.stop_requested()) return ready;
      // Pods go on without an API server, and the kubelet reports when there is one.
      log::warning("The node has started, but the cluster does not call it Ready yet", {{"reason", ready}});
      return {};
    }));
    certificates_->start();
    follow_servers();
    TRY(process::step("serving certificate", [&]() -> Status {
      if (certificates_->wait_serving(kServingTimeout)) return {};
      log::warning("The cluster has not issued the kubelet's serving certificate yet; logs cannot be read until then",
                   {{"look", "kubectl get csr"}});
      return {};
    }));
    if (options_.node.ingress) TRY(process::step("ingress", [&] { return start_ingress(); }));
    return options_.node.follow_addresses ? follow_addresses() : Status();
  }

  void stop() {
    {
      const process::StopDelay delay;
      node_.begin_stop();
    }
    watcher_.reset();
    ingress_.reset();
    standby_.reset();
    if (servers_) servers_->stop();
    if (certificates_) certificates_->stop();
    node_.stop(options_.node.stop_pods);
  }

 private:
  std::string pki(std::string_view file) const { return options_.node.pki_folder() + "/" + std::string(file); }

  /// What an earlier join has left: then no token is needed.
  Status find_membership() {
    auto found = join::read_membership(options_.node.membership_file());
    if (!found.ok()) return found.status().is(Reason::kNotFound) ? Status() : found.status();
    if (!options_.invitation.address.empty()) {
      TRY_ASSIGN(found->server, join::server_url(options_.invitation.address));
    }
    membership_ = std::move(*found);
    if (!network_given_) options_.node.network = membership_.facts.network;
    return {};
  }

  Status join_as_new() {
    TRY_ASSIGN(join::Joined joined,
               join::join_cluster(options_.invitation, options_.node, options_.lasting_flags, clock_, stop_));
    certificates_ = std::move(joined.certificates);
    membership_ = std::move(joined.membership);
    use_facts();
    return {};
  }

  Status rejoin() {
    TRY_ASSIGN(const std::string ca_pem, linux::read_file(pki("ca.crt")));
    const std::vector<std::string>& hashes = options_.invitation.ca_hashes;
    Status invited = hashes == membership_.invitation_hashes ? Status() : join::check_same_cluster(ca_pem, hashes);
    if (!invited.ok()) {
      // The cluster may have replaced its authority while this machine was off.
      if (options_.invitation.token.empty() || !join::is_known_server(membership_.server, ca_pem)) return invited;
      invited = join_as_new();
      if (invited.ok()) return {};
      // Or the invitation is the older of the two. The membership outranks it if the server accepts the node.
    }
    certificates_ = std::make_unique<join::NodeCertificates>(join::NodeCertificateOptions{options_.node.pki_folder(),
                                                                                          options_.node.node_name,
                                                                                          {membership_.server, ca_pem},
                                                                                          membership_.known_servers},
                                                             clock_);
    Status loaded = certificates_->load();
    const bool lost = loaded.is(Reason::kExpired) || loaded.is(Reason::kNotFound);
    if (lost && !options_.invitation.token.empty() && !options_.invitation.address.empty()) return join_as_new();
    TRY(loaded);
    membership_.flags = options_.lasting_flags;
    auto facts = join::ask_facts(*certificates_);
    if (!facts.ok()) TRY(invited);
    if (!hashes.empty()) membership_.invitation_hashes = hashes;
    if (facts.ok()) {
      membership_.facts = std::move(*facts);
    } else if (facts.status().is(Reason::kForbidden) || facts.status().is(Reason::kUnauthorized)) {
      log::error(
          "The API server does not accept this node's certificate; the whole join command, which `trireme token "
          "create --print-join-command` prints on the server, lets the node join again",
          {{"error", facts.status()}});
    } else {
      log::warning("The API server cannot be asked; starting with what it said before", {{"error", facts.status()}});
    }
    // A new address is kept once an API server has answered there.
    if (facts.ok() || options_.invitation.address.empty()) {
      TRY(join::write_membership(options_.node.membership_file(), membership_));
    }
    use_facts();
    return {};
  }

  void use_facts() {
    const join::ClusterFacts& facts = membership_.facts;
    options_.node.cluster_cidr = facts.cluster_cidr;
    options_.node.service_cidr = facts.service_cidr;
    if (!network_given_) options_.node.network = facts.network;
    for (const std::string_view name : split_list(facts.disabled)) options_.node.disabled.emplace_back(name);
    options_.node.ingress = options_.node.ingress && options_.node.runs(config::BuiltIn::kIngress);
    join::use_dns_facts(facts, options_.node);
    // Servers from before the cluster's DNS say nothing of it.
    if (!facts.cluster_domain.empty()) options_.node.cluster_domain = facts.cluster_domain;
    if (options_.node.cluster_dns.empty()) {
      for (const std::string_view address : split_list(facts.cluster_dns)) {
        options_.node.cluster_dns.emplace_back(address);
      }
    }
  }

  Status start_node() {
    TRY(node_.prepare_network());
    TRY(certificates_->prepare_serving(node::published_addresses(options_.node, options_.node.node_addresses())));
    node::NodeIdentity identity;
    identity.transport = certificates_->transport();
    identity.serving_certificate_file = identity.serving_key_file = certificates_->serving_file();
    identity.client_ca_file = pki("ca.crt");
    identity.certificate_metrics = &*certificates_;
    return node_.start(identity);
  }

  Status start_standby() {
    recovery::StandbyOptions standby{.folder = options_.node.standby_folder(),
                                     .node_name = options_.node.node_name,
                                     .own_address = options_.node.node_addresses().front(),
                                     .server = membership_.server,
                                     .token = options_.invitation.token,
                                     .interval = options_.standby_interval};
    TRY_ASSIGN(standby.authority_pem, linux::read_file(pki("ca.crt")));
    TRY_ASSIGN(standby_, recovery::Standby::start(std::move(standby), clock_));
    return {};
  }

  /// As the node itself: an administrator says which nodes may read the certificates that Ingresses name.
  Status start_ingress() {
    if (const std::string grant = node::missing_ingress_grant(options_.node, certificates_->transport());
        !grant.empty()) {
      log::print(fmt::format("This node serves Ingresses as soon as an administrator lets it:\n\n  {}\n\n", grant));
    }
    TRY_ASSIGN(ingress_, node::start_node_ingress(options_.node, certificates_->transport(), clock_));
    return {};
  }

  /// The cluster's API servers come and go; the next start begins with those that were known last.
  void follow_servers() {
    servers_ = std::make_unique<join::ServerFollower>(
        membership_.server, [this] { return join::ask_facts(*certificates_); },
        [this](const std::vector<std::string>& servers) {
          membership_.server = servers.front();
          membership_.known_servers = servers;
          Status status = certificates_->set_servers(servers);
          if (status.ok()) status = join::write_membership(options_.node.membership_file(), membership_);
          if (!status.ok()) log::warning("Cannot store the list of API servers", {{"error", status}});
        },
        clock_);
    node_.on_api_servers([this](std::vector<std::string> live) { servers_->endpoints_changed(std::move(live)); });
  }

  Status follow_addresses() {
    TRY_ASSIGN(watcher_, node::AddressWatcher::start({options_.node.node_addresses(), options_.node.cluster_cidr},
                                                     [this](const std::vector<std::string>& addresses) -> Status {
                                                       node_.set_addresses(addresses);
                                                       certificates_->set_addresses(
                                                           node::published_addresses(options_.node, addresses));
                                                       if (ingress_) ingress_->set_published(addresses);
                                                       return {};
                                                     }));
    return {};
  }

  JoinOptions options_;
  const std::stop_token stop_;
  const bool network_given_;  ///< By a flag; else the cluster says it.
  std::shared_ptr<Clock> clock_;
  join::Membership membership_;
  std::unique_ptr<join::NodeCertificates> certificates_;
  std::unique_ptr<join::ServerFollower> servers_;
  std::unique_ptr<recovery::Standby> standby_;
  node::Node node_;
  std::unique_ptr<ingress::IngressController> ingress_;
  std::unique_ptr<node::AddressWatcher> watcher_;
};

/// Starts the node and tells how to go on.
Status start(JoinedNode& joined, const config::ClusterOptions& node) {
  const auto started = std::chrono::steady_clock::now();
  TRY(joined.start());
  const auto taken = std::chrono::duration_cast<std::chrono::milliseconds>(std::chrono::steady_clock::now() - started);
  if (linux::runs_as_service()) {
    log::print(fmt::format("Ready after {} ms.\n", taken.count()));
  } else {
    log::print(fmt::format("Ready after {} ms. `trireme join` without arguments starts this node again. {}\n",
                           taken.count(),
                           node.stop_pods ? "Ctrl-C stops it." : "Ctrl-C stops it; containers keep running."));
  }
  return {};
}

}  // namespace

Status run_joined_node(const JoinOptions& options) {
  const std::stop_token stop = process::listen_for_stop();
  ::umask(0022);
  const config::ClusterOptions& node = options.node;
  TRY(config::claim_data_folder(node.data_dir));
  TRY_ASSIGN(process::InstanceLock lock, process::InstanceLock::take(node.data_dir));
  log::print(
      fmt::format("Joining as node {}, state in {}, with Trireme {}\n", node.node_name, node.data_dir, release_text()));
  const process::StopDelay delay(node.stop_pods ? Duration::max() : Duration::zero());
  JoinedNode joined(options, stop);
  return process::run_command_until_signal(
      stop, node.ready_file, [&] { return start(joined, node); }, [&] { joined.stop(); });
}

}  // namespace trireme::machine
