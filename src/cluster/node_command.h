#pragma once

#include <string>
#include <vector>

#include "base/result.h"
#include "cluster/folder.h"
#include "cluster/spec.h"

/// What a node of a throw-away cluster runs, and with which settings.
namespace trireme::cluster {

// Paths within a node.
inline constexpr const char* kReadyFile = "/ready";
/// A settings file with the token by which the node joins, because any user can read a command line.
inline constexpr const char* kInvitationFile = "/etc/trireme/invitation.yaml";
/// Has the user's settings, for the same reason.
inline constexpr const char* kNodeSettingsFile = "/etc/trireme/cluster-settings.yaml";
inline constexpr const char* kKubeletConfigFile = "/etc/trireme/kubelet.yaml";
inline constexpr const char* kRegistryConfigFile = "/etc/trireme/kind-registries.yaml";

inline constexpr uint16_t kImageCachePort = 4999;  ///< At the switch.

/// The names by which nodes and pods reach the host.
inline constexpr const char* kHostNames[] = {"host.trireme.internal", "host.docker.internal"};

/// Whether the keeper and the nodes get this environment variable of the user.
bool is_passed_to_nodes(std::string_view variable);

/// The spec's KubeletConfiguration. By default a node evicts no pods and removes no images for a share of the disk,
/// because that disk is the host's, of which a small share may be much.
std::string kubelet_config_of(const Spec& spec);

/// NAME of NAME=VALUE, with hyphens for underscores.
std::string name_of_setting(const std::string& setting);
/// Whether a further value of the setting is added to the former ones.
bool is_list_setting(const std::string& name);
/// Whether `trireme server` has this setting, and the cluster leaves it to the user.
bool is_free_setting(const std::string& name);

/// Refuses all that the nodes would refuse at their start. Returns the ranges of pods and of services.
struct Ranges {
  std::vector<IpPrefix> pods;
  std::vector<IpPrefix> services;
};
Result<Ranges> check_settings(const Spec& spec);

/// The registries that the image cache serves, with the URLs that it asks, in order.
std::vector<std::pair<std::string, std::vector<std::string>>> cached_registries(const Spec& spec);

struct NodeCommand {
  std::vector<std::string> words;  ///< The arguments of this program.
  std::string settings;            ///< The content of `kNodeSettingsFile`; empty if the words do not name that file.
};
/// `server` is a running server, through which a node joins or returns; it may be null.
NodeCommand node_command(const State& state, const Spec& spec, const NodeSpec& node, const NodeSpec* server);

}  // namespace trireme::cluster
