#pragma once

#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/result.h"
#include "cluster/spec.h"
#include "config/data_folder.h"

namespace trireme::cluster {

/// The folder of all clusters, their snapshots and the image cache: $TRIREME_CLUSTERS_DIR, or else
/// /var/lib/trireme-clusters for root and ~/.local/share/trireme-clusters for other users.
std::string clusters_folder();
/// What `clusters_folder` is for root, given this process's environment. Every user may read the names in it.
std::string roots_clusters_folder();
/// Whether this user needs sudo for an entry of the folder of all clusters: the user has no such entry, and root has it
/// or, in the unreadable folder of an earlier release, may have it. False for root.
bool is_roots(const std::string& entry);
/// The clusters for which that holds, as far as the user can see them.
std::vector<std::string> names_of_roots_clusters();

/// BadRequest unless the name can begin the names of nodes.
Status check_name(std::string_view name);

/// The failures of a command that needs a cluster in another state.
Status stopped_cluster(const std::string& name);
Status unfinished_cluster(const std::string& name);
Status deleted_cluster(const std::string& name);

enum class Sharing : uint8_t { kExclusive, kShared };
/// Locks a file or folder, and waits for other holders. After a few seconds it prints that it waits for `what`.
Result<Descriptor> lock_path(const std::string& path, Sharing sharing, std::string_view what);
/// The same for a folder whose names every user may read. Creates the folder.
Result<Descriptor> lock_public_folder(const std::string& folder, Sharing sharing);
/// Waits until no other process changes what clusters share.
inline Result<Descriptor> lock_all_clusters() { return lock_public_folder(clusters_folder(), Sharing::kExclusive); }
inline std::string image_cache_folder() { return clusters_folder() + "/.image-cache"; }

/// In the folder of all clusters: the folder of the snapshots, and what precedes the name of a failed cluster's logs.
inline constexpr std::string_view kSnapshotsFolder = ".snapshots";
inline constexpr std::string_view kFailedPrefix = ".failed-";

inline constexpr std::string_view kLoadedArchivePrefix = "loaded-";

/// All that a cluster has stored. A snapshot is a copy of it.
struct State {
  std::string path;

  std::string spec_file() const { return path + "/cluster.json"; }
  /// The pods that were ready at the last stop.
  std::string ready_pods_file() const { return path + "/ready-pods"; }
  /// The archives of `load`.
  std::string images_folder() const { return path + "/images"; }
  std::string registry_folder() const { return path + "/registry"; }
  std::string nodes_folder() const { return path + "/nodes"; }
  std::string node_root(const NodeSpec& node) const { return nodes_folder() + "/" + node.name; }
  config::DataFolder data_folder(const NodeSpec& node) const {
    return {node_root(node) + std::string(config::kDefaultDataDir)};
  }

  Result<Spec> read_spec() const;
  Status write_spec(const Spec& spec) const;
};

/// The folder of one cluster.
struct Folder {
  std::string name;
  std::string path;

  /// BadRequest for a bad name. The cluster need not exist.
  static Result<Folder> of(const std::string& name);
  /// NotFound lists the clusters.
  static Result<Folder> find(const std::string& name);
  static std::vector<Folder> all();
  /// The failure of a second `create`.
  Status exists_already() const;

  State state() const { return {path + "/state"}; }
  /// Marks the folder as a cluster's. A command that changes the cluster holds a lock on it.
  std::string marker_file() const { return path + "/trireme-cluster"; }
  /// Exists until `create` has finished, and from the beginning of `delete`.
  std::string unfinished_file() const { return path + "/unfinished"; }
  /// See proxy_variables.h.
  std::string proxy_file() const { return path + "/proxy-environment"; }
  std::string logs_folder() const { return path + "/logs"; }
  std::string log_file(const std::string& of) const { return logs_folder() + "/" + of + ".log"; }
  /// Has the logs of a failed `create`, until the next `create` or `delete` of this name.
  std::string failed_logs_folder() const { return clusters_folder() + "/" + std::string(kFailedPrefix) + name; }
  /// The keeper's socket, and a file with the process id of each node that runs.
  std::string run_folder() const { return path + "/run"; }
  std::string pid_file(const NodeSpec& node) const { return run_folder() + "/" + node.name + ".pid"; }

  /// Eight digits that tell the cluster's link, rules and control group from those of others.
  std::string id() const;
  std::string cgroup() const { return "/trireme-" + id(); }

  /// Waits while another command changes the cluster. NotFound if that command has deleted it.
  Result<Descriptor> lock(Sharing sharing = Sharing::kExclusive) const;
  /// The spec, also of a cluster whose deletion was interrupted. It has no nodes if it cannot be read.
  Spec last_spec() const;
  /// 0 if the cluster is stopped.
  pid_t keeper_pid() const;
  /// Of the process that holds the node's namespaces; 0 if the node is stopped.
  pid_t node_pid(const NodeSpec& node) const;
};

}  // namespace trireme::cluster
