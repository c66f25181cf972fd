#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/request.h"
#include "cluster/spec.h"

namespace trireme::cmd {

inline constexpr const char* kDefaultCluster = "dev";

/// The flags of `trireme cluster`. Each verb takes some of them.
struct ClusterFlags {
  std::string name;
  std::string node;
  int nodes = 1;
  int servers = 1;
  bool no_node = false;
  int fake_nodes = 0;
  std::string config;
  std::string from;
  std::string emulated_version;
  std::vector<std::string> settings;
  std::vector<std::string> unset;
  std::string proxy;
  std::string owner;
  std::vector<std::string> mounts;
  std::vector<std::string> ports;
  std::vector<std::string> host_ports;
  std::string api_port;
  std::string subnet;
  std::string registry;
  std::string context;
  std::string kubeconfig;
  bool dry_run = false;
  bool server = false;
  bool all = false;
  bool follow = false;
  std::string output;
};

Status create_cluster(const ClusterFlags& flags);
/// The verb `set`. `request` names the cluster.
Status change_cluster(const ClusterFlags& flags, cluster::Request request);
/// Appends --set, --mount and --host-port, and the mounts of the files that the settings name.
Status add_host_flags(const ClusterFlags& flags, cluster::Spec& spec);

/// Reads kind's file, and prints its warnings. An empty `file` gives kind's default, and "-" is the standard input. An
/// empty `name` becomes the file's.
Result<cluster::Spec> spec_by_kind_file(const std::string& file, std::string& name, const std::string& image = "");
/// What kubectl needs to read the spec's kubeconfig: nothing, or a blank and --kubeconfig.
std::string kubeconfig_flag(const cluster::Spec& spec);

/// The program under the name `kind`.
int kind_command(const std::vector<std::string>& words);

/// The hidden verb `machine`, by which the keeper and the tests make a machine of namespaces.
int cluster_machine(const std::vector<std::string>& words);

}  // namespace trireme::cmd
