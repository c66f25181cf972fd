#pragma once

#include <optional>
#include <string>
#include <vector>

#include "config/machine.h"
#include "controlplane/settings.h"
#include "join/cluster_info.h"
#include "join/joining.h"
#include "join/prepared.h"
#include "node/settings.h"

namespace trireme::settings {

/// What a server does for its cluster besides the control plane.
struct AddonSettings {
  std::string manifests_folder;
  bool helm_controller = false;  ///< Also if the folder has no HelmChart.
  bool dns = true;               ///< Nodes serve the cluster's DNS.
  bool ingress = true;           ///< Nodes may serve Ingresses.
  std::vector<std::string> ingress_classes;
  std::string api_address;  ///< The servers' virtual address; may be empty.
  int fake_nodes = 0;
};

struct UpgradeSettings {
  bool is_allowed_from_cluster = false;  ///< Then there is a key.
  std::string key_file;                  ///< Empty: a release needs no signature.
  std::string restart_command;           ///< Empty: by systemd.
};

/// Everything that a machine runs, checked and typed. A running machine never changes it.
struct Settings {
  config::Machine machine;
  std::optional<controlplane::ServerSettings> server;  ///< Absent on a node that has joined.
  std::optional<node::NodeSettings> node;              ///< Absent with --no-node.
  AddonSettings addons;
  UpgradeSettings upgrade;
  join::ClusterFacts facts;  ///< The settings that a server publishes for the machines that join.
  join::Invitation invitation;
  join::Prepared prepared;                   ///< Of a server.
  std::optional<Duration> standby_interval;  ///< Set on a standby.
  std::string ready_file;
};

}  // namespace trireme::settings
