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
/// Creates that folder, and waits until no other process changes what clusters share.
Result<Descriptor> lock_all_clusters();
inline std::string image_cache_folder() { return clusters_folder() + "/.image-cache"; }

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

  State state() const { return {path + "/state"}; }
  /// Marks the folder as a cluster's. A command that changes the cluster holds a lock on it.
  std::string marker_file() const { return path + "/trireme-cluster"; }
  /// Exists until `create` has finished.
  std::string unfinished_file() const { return path + "/unfinished"; }
  std::string log_file(const std::string& of) const { return path + "/logs/" + of + ".log"; }
  /// The keeper's socket, and a file with the process id of each node that runs.
  std::string run_folder() const { return path + "/run"; }
  std::string pid_file(const NodeSpec& node) const { return run_folder() + "/" + node.name + ".pid"; }

  /// Eight digits that tell the cluster's link, rules and control group from those of others.
  std::string id() const;
  std::string cgroup() const { return "/trireme-" + id(); }

  /// Conflict while another command changes the cluster.
  Result<Descriptor> lock() const;
  /// 0 if the cluster is stopped.
  pid_t keeper_pid() const;
  /// Of the process that holds the node's namespaces; 0 if the node is stopped.
  pid_t node_pid(const NodeSpec& node) const;
};

}  // namespace trireme::cluster
