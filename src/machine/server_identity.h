#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "controlplane/control_plane.h"
#include "health/supervisor.h"
#include "node/node.h"
#include "pki/pki.h"
#include "settings/settings.h"

namespace trireme::machine {

/// What a server is known by, and what may change while it runs: its addresses, the certificates for them, and the
/// objects that tell other machines of both. Thread-safe after `start_control_plane`.
class ServerIdentity {
 public:
  /// Both settings must outlive the object.
  ServerIdentity(const settings::Settings& settings, const controlplane::ServerSettings& server,
                 std::shared_ptr<Clock> clock)
      : settings_(settings), server_(server), clock_(std::move(clock)), machine_(settings.machine) {}

  /// Reads the cluster's keys, or makes them.
  Status open();
  /// The result must exist for as long as the later calls are made.
  Result<std::unique_ptr<controlplane::ControlPlane>> start_control_plane(
      health::Supervisor& parts, const controlplane::ControlPlane::Routes& routes);
  /// Before any part uses this object.
  Status write_admin_kubeconfig();

  /// Of the node in this process. `wake` is called when its Node shows an address that the settings do not have.
  Result<node::NodeIdentity> node_identity(std::function<void()> wake);
  /// Adds such addresses to the kubelet's certificate.
  Status follow_published_addresses();
  /// The folders whose files `renew` reads.
  std::vector<std::string> credential_folders() const;
  /// Reads the keys again, and renews the certificates of the API server, etcd, the node and the administrator.
  Status renew();
  Status set_addresses(const std::vector<std::string>& addresses);
  std::string advertise_address();

  /// Writes what other machines need to join and to find this server.
  Status publish();
  /// On a server that has joined: notes the cluster's present DNS settings, which apply from its next start, as a
  /// node's do.
  Status follow_dns_settings();
  /// Takes the servers at these addresses off the list that nodes follow.
  Status retire(const std::vector<std::string>& hosts);
  /// With a token that is made for it.
  Result<std::string> new_join_command();

 private:
  join::ClusterAddress cluster_address();
  /// Called with `mutex_` locked.
  Status ensure_kubelet_certificate();
  Result<bool> is_publisher(const std::string& own_url) const;

  const settings::Settings& settings_;
  const controlplane::ServerSettings& server_;
  const std::shared_ptr<Clock> clock_;
  controlplane::ControlPlane* plane_ = nullptr;
  std::mutex published_mutex_;  ///< An informer takes it, so it is never held for long.
  std::vector<std::string> published_;
  std::mutex mutex_;  ///< Guards the next two.
  config::Machine machine_;
  std::unique_ptr<pki::Pki> pki_;
};

}  // namespace trireme::machine
