#pragma once

#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/folder.h"
#include "cluster/proxy_variables.h"
#include "cluster/setting_change.h"
#include "cluster/snapshots.h"

namespace trireme::cluster {

/// A cluster that the holder of this object may change. Each change returns when it has taken effect.
class Cluster {
 public:
  /// Makes a cluster and starts it. `origin` is the snapshot that it is a clone of. A failure leaves only the logs, or
  /// with `retains` an unfinished cluster.
  static Result<Cluster> create(const Folder& folder, Spec spec, const std::optional<Snapshot>& origin, bool retains);
  /// Waits for other commands. Only loads of images share a cluster.
  static Result<Cluster> open(const std::string& name, Sharing sharing = Sharing::kExclusive);
  /// Also removes a cluster that is damaged or half made. Returns its last spec.
  static Result<Spec> remove(const Folder& folder, bool keeps_logs);

  const Folder& folder() const { return folder_; }
  const Spec& spec() const { return spec_; }

  Status start();
  Status stop();

  /// Changes the settings, and the proxy unless that is absent. A running cluster restarts if anything differs, and
  /// gets its former settings back if it fails to start.
  Status change(const SettingChange& change, const std::optional<ProxyVariables>& proxy);

  /// Returns its name.
  Result<std::string> add_node(bool is_server, std::vector<std::string> settings);
  Status set_node_stopped(const std::string& name, bool is_stopped);
  /// Removes none if a name is unknown.
  Status remove_nodes(const std::vector<std::string>& names);

  /// Both change all ports or none. `publish` returns them, with the host's numbers that were chosen for 0.
  Result<std::vector<Port>> publish(std::vector<Port> ports);
  Status unpublish(const std::vector<uint16_t>& host_ports);

  /// Conflict, with `remedy` in its message, if the snapshot exists and was saved from another cluster.
  Status check_owns(const Snapshot& snapshot, std::string_view remedy) const;
  /// A running cluster stops for the copy, and starts again. Another cluster's snapshot is never replaced.
  Status save(const Snapshot& snapshot);
  /// Discards the cluster's state. Its ports, registry and context stay.
  Status reset(const Snapshot& snapshot);

 private:
  Cluster(Folder folder, Descriptor lock, Spec spec)
      : folder_(std::move(folder)), lock_(std::move(lock)), spec_(std::move(spec)) {}
  Status check_running() const;
  Status check_may_start(const Spec& spec) const;
  Status start_checked();
  Status store_settings(Spec spec, const std::optional<ProxyVariables>& proxy);
  Status discard_node(const std::string& name);
  Status leave_etcd(const NodeSpec& server);

  Folder folder_;
  Descriptor lock_;
  Spec spec_;
};

/// The spec that a clone of the snapshot begins with: its nodes, settings and mounts, but none of its ports.
Result<Spec> spec_of_clone(const Snapshot& snapshot);

/// The words before a command that make it run in a node. NotFound if that does not run.
Result<std::vector<std::string>> enter_node(const Folder& folder, const NodeSpec& node);

}  // namespace trireme::cluster
