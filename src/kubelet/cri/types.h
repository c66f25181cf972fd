#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

/// CRI's messages as plain structs: what the kubelet uses of runtime.v1, with its field names.
/// Source: https://github.com/kubernetes/cri-api (pkg/apis/runtime/v1/api.proto).
namespace trireme::kubelet::cri {

using StringMap = std::map<std::string, std::string>;

enum class NamespaceMode { kPod, kContainer, kNode, kTarget };

/// The ids from 0 on in a user namespace are `length` ids of the host from `host_id` on, for users and groups alike.
struct IdMapping {
  uint32_t host_id = 0;
  uint32_t length = 0;
};

struct NamespaceOptions {
  NamespaceMode network = NamespaceMode::kPod;
  NamespaceMode pid = NamespaceMode::kContainer;
  NamespaceMode ipc = NamespaceMode::kPod;
  std::string target_id;
  std::optional<IdMapping> users;  ///< Absent: the host's user namespace.
};

struct SecurityProfile {
  enum class Type { kRuntimeDefault, kUnconfined, kLocalhost };
  Type type = Type::kUnconfined;
  std::string localhost_ref;
};

struct SelinuxOptions {
  std::string user;
  std::string role;
  std::string type;
  std::string level;
};

struct Resources {
  int64_t cpu_period = 0;
  int64_t cpu_quota = 0;
  int64_t cpu_shares = 0;
  int64_t memory_limit_bytes = 0;
  int64_t memory_swap_limit_bytes = 0;  ///< Memory and swap together.
  int64_t oom_score_adj = 0;
  std::string cpuset_cpus;
  std::string cpuset_mems;
  std::map<std::string, uint64_t> hugepage_limits;  ///< page size ("2MB") to bytes
  StringMap unified;                                ///< cgroup v2 files
};

struct SandboxSecurity {
  NamespaceOptions namespaces;
  std::optional<int64_t> run_as_user;
  std::optional<int64_t> run_as_group;
  std::vector<int64_t> supplemental_groups;
  bool strict_groups = false;  ///< The image's /etc/group adds none.
  bool privileged = false;
  SecurityProfile seccomp{SecurityProfile::Type::kRuntimeDefault, {}};
  std::optional<SelinuxOptions> selinux;
};

struct PortMapping {
  std::string protocol = "TCP";
  int32_t container_port = 0;
  int32_t host_port = 0;
  std::string host_ip;
};

struct DnsConfig {
  std::vector<std::string> servers;
  std::vector<std::string> searches;
  std::vector<std::string> options;
};

struct SandboxMetadata {
  std::string name;
  std::string uid;
  std::string ns;
  uint32_t attempt = 0;
};

struct SandboxConfig {
  SandboxMetadata metadata;
  std::string hostname;
  std::string log_directory;
  std::optional<DnsConfig> dns;
  std::vector<PortMapping> ports;
  StringMap labels;
  StringMap annotations;
  std::string cgroup_parent;
  Resources resources;  ///< Of all containers together, for runtimes that start a virtual machine.
  Resources overhead;
  SandboxSecurity security;
  StringMap sysctls;
  std::string runtime_handler;  ///< As the runtime's configuration names it; empty: its default.
};

enum class SandboxState { kReady, kNotReady };

struct Sandbox {
  std::string id;
  SandboxMetadata metadata;
  SandboxState state = SandboxState::kNotReady;
  int64_t created_at = 0;  ///< nanoseconds since the epoch
  StringMap labels;
  StringMap annotations;
};

struct SandboxStatus : Sandbox {
  std::vector<std::string> ips;  ///< Primary first; empty on the host's network.
  NamespaceMode network = NamespaceMode::kPod;
  std::string runtime_handler;
};

enum class MountPropagation { kPrivate, kHostToContainer, kBidirectional };

struct Mount {
  std::string container_path;
  std::string host_path;
  bool read_only = false;
  MountPropagation propagation = MountPropagation::kPrivate;
  bool recursive_read_only = false;
  std::string image = {};  ///< The id of an image that is mounted instead of a host path.
  std::string image_sub_path = {};
  bool selinux_relabel = false;  ///< The runtime gives all its files the label of the container.
};

struct Device {
  std::string container_path;
  std::string host_path;
  std::string permissions;
};

struct ContainerSecurity {
  std::vector<std::string> add_capabilities;
  std::vector<std::string> drop_capabilities;
  bool privileged = false;
  NamespaceOptions namespaces;
  std::optional<int64_t> run_as_user;
  std::optional<int64_t> run_as_group;
  std::string run_as_username;
  bool read_only_rootfs = false;
  std::vector<int64_t> supplemental_groups;
  bool strict_groups = false;  ///< The image's /etc/group adds none.
  bool no_new_privileges = false;
  std::vector<std::string> masked_paths;
  std::vector<std::string> read_only_paths;
  SecurityProfile seccomp;
  std::optional<SecurityProfile> apparmor;  ///< Absent: as the runtime sees fit.
  std::optional<SelinuxOptions> selinux;
};

struct EnvVar {
  std::string name;
  std::string value;
};

struct ContainerConfig {
  std::string name;
  uint32_t attempt = 0;
  std::string image;  ///< The image's id or reference as the runtime knows it.
  std::string user_specified_image;
  std::vector<std::string> command;
  std::vector<std::string> args;
  std::string working_dir;
  std::vector<EnvVar> envs;
  std::vector<Mount> mounts;
  std::vector<Device> devices;
  std::vector<std::string> cdi_devices;  ///< "vendor.com/gpu=0"
  StringMap labels;
  StringMap annotations;
  std::string log_path;  ///< Relative to the sandbox's log directory.
  bool stdin_open = false;
  bool stdin_once = false;
  bool tty = false;
  Resources resources;
  ContainerSecurity security;
};

enum class ContainerState { kCreated, kRunning, kExited, kUnknown };

struct Container {
  std::string id;
  std::string sandbox_id;
  std::string name;
  uint32_t attempt = 0;
  std::string image;
  std::string image_ref;
  ContainerState state = ContainerState::kUnknown;
  int64_t created_at = 0;  ///< nanoseconds since the epoch, as all times here
  StringMap labels;
  StringMap annotations;
};

struct ContainerUser {
  int64_t uid = 0;
  int64_t gid = 0;
  std::vector<int64_t> supplemental_groups;
};

struct ContainerStatus : Container {
  std::optional<ContainerUser> user;  ///< Of the first process; older runtimes do not tell.
  int64_t started_at = 0;
  int64_t finished_at = 0;
  int32_t exit_code = 0;
  std::string reason;
  std::string message;
  std::string log_path;
};

/// What a client of an interactive command, or of a container's main process, is connected to.
struct StreamOptions {
  bool in = false;
  bool out = false;
  bool err = false;  ///< Never with `tty`, which has one output.
  bool tty = false;
};

struct ExecResult {
  std::string output;  ///< stdout
  std::string error_output;
  int32_t exit_code = 0;
};

struct Image {
  std::string id;
  std::vector<std::string> repo_tags;
  std::vector<std::string> repo_digests;
  uint64_t size = 0;
  std::optional<int64_t> uid;  ///< The user the image runs as, when numeric;
  std::string username;        ///< or by name.
  bool pinned = false;
};

struct AuthConfig {
  std::string username;
  std::string password;
  std::string auth;
  std::string server_address;
  std::string identity_token;
  std::string registry_token;
};

struct FilesystemUsage {
  std::string mountpoint;
  uint64_t used_bytes = 0;
  uint64_t inodes_used = 0;
};

struct ContainerStats {
  std::string id;
  std::string name;
  StringMap labels;
  int64_t timestamp = 0;
  uint64_t cpu_usage_nanoseconds = 0;  ///< Cumulative.
  uint64_t memory_working_set_bytes = 0;
  uint64_t memory_usage_bytes = 0;
  uint64_t memory_rss_bytes = 0;
  uint64_t writable_layer_bytes = 0;
  uint64_t writable_layer_inodes = 0;
};

struct VersionInfo {
  std::string runtime_name;
  std::string runtime_version;
};

struct RuntimeCondition {
  std::string type;  ///< RuntimeReady, NetworkReady
  bool status = false;
  std::string reason;
  std::string message;
};

struct HandlerFeatures {
  bool recursive_read_only_mounts = false;
  bool user_namespaces = false;
};

/// What the runtime can do, and how it is configured.
struct RuntimeFeatures {
  std::map<std::string, HandlerFeatures> handlers;  ///< "" is the default one. containerd 1 lists none.
  bool supplemental_groups_policy = false;
  bool selinux = true;  ///< Whether containers get the labels that pods ask for.
  bool cdi = true;
  bool image_volumes = true;
  bool image_sub_paths = true;
  std::optional<bool> systemd_cgroups;  ///< Absent: the runtime does not tell.
  std::string sandbox_image;            ///< Empty: likewise.

  HandlerFeatures of(const std::string& handler) const {
    const auto found = handlers.find(handler);
    return found == handlers.end() ? HandlerFeatures() : found->second;
  }
};

/// Empty fields match everything.
struct SandboxFilter {
  std::string id;
  StringMap labels;
};

struct ContainerFilter {
  std::string id;
  std::string sandbox_id;
  StringMap labels;
};

}  // namespace trireme::kubelet::cri
