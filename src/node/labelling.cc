#include "node/labelling.h"

#include <filesystem>
#include <string>
#include <string_view>
#include <vector>

#include "host/programs.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/selinux.h"
#include "node/usual_places.h"

namespace trireme::node {
namespace {

constexpr std::string_view kContainerData = "container_var_lib_t";

struct PolicyTypes {
  std::string_view engine;     ///< The programs of containerd.
  std::string_view runtime;    ///< runc
  std::string_view plugins;    ///< CNI
  std::string_view state;      ///< What is otherwise in /run.
  std::string_view snapshots;  ///< Of images and containers.
};
/// Fedora, RHEL and their relatives.
constexpr PolicyTypes kContainerSelinux{"container_runtime_exec_t", "container_runtime_exec_t", linux::kProgramType,
                                        "container_var_run_t", linux::kContainerFileType};
/// Debian, Flatcar and Gentoo.
constexpr PolicyTypes kReferencePolicy{"dockerd_exec_t", "container_engine_exec_t", "container_plugin_t",
                                       "container_runtime_t", "container_ro_file_t"};

const PolicyTypes* policy_types() {
  if (!linux::selinux_enabled()) return nullptr;
  for (const PolicyTypes* types : {&kContainerSelinux, &kReferencePolicy}) {
    if (linux::has_selinux_type(types->engine)) return types;
  }
  return nullptr;
}

struct LabelledFolder {
  std::string path;
  std::string_view type;
  mode_t mode = 0700;
};

/// A folder precedes those within it.
std::vector<LabelledFolder> labelled_folders(const NodeSettings& node, const PolicyTypes& types) {
  const std::string containerd = node.machine.containerd_folder();
  const kubelet::KubeletOptions& kubelet = node.kubelet.options;
  std::vector<LabelledFolder> folders = {
      {containerd, kContainerData, 0711},
      {containerd + "/root", kContainerData, 0711},
      {containerd + "/state", types.state, 0711},
      {containerd + "/root/io.containerd.snapshotter.v1.overlayfs/snapshots", types.snapshots},
      {containerd + "/root/io.containerd.snapshotter.v1.native/snapshots", types.snapshots},
      {containerd + "/root/io.containerd.grpc.v1.cri/sandboxes", "container_ro_file_t", 0755},
      {"/run/containerd", types.state, 0711},
      {node.machine.network_folder(), kContainerData, 0755},
      {"/var/lib/cni", kContainerData},
      {kubelet.root_dir, kContainerData, 0750},
      // containerd gives each volume of a pod that pod's level.
      {kubelet.root_dir + "/pods", linux::kContainerFileType, 0750},
      {node.machine.local_path_folder(), linux::kContainerFileType},
      {kubelet.pod_logs_dir, "container_log_t", 0755}};
  if (!node.uses_usual_places) return folders;
  folders.insert(folders.end(), {{kUsualCniConfigFolder, "container_config_t", 0755},
                                 {kUsualDropInFolder, "container_config_t", 0755},
                                 {kUsualCniPrograms, types.plugins, 0755}});
  return folders;
}

}  // namespace

bool has_container_policy() { return policy_types() != nullptr; }

Result<bool> confines_pods(const NodeSettings& node) {
  if (node.runtime.selinux == "unconfined") return false;
  if (!has_container_policy()) {
    if (node.runtime.selinux.empty()) return false;
    return Status::bad_request(
        "the setting selinux is confined, but SELinux is disabled, or its policy has no types for containers: install "
        "container-selinux");
  }
  const auto earlier = linux::read_file(node.machine.containerd_folder() + "/config.toml");
  return !node.runtime.selinux.empty() || !earlier.ok() || earlier->contains("enable_selinux = true");
}

Status label_node_folders(const NodeSettings& node) {
  const PolicyTypes* types = policy_types();
  if (types == nullptr) return {};
  if (const auto shipped = host::shipped_folder_in_use()) {
    if (shipped != host::own_shipped_folder()) TRY(linux::label_tree(*shipped, linux::kProgramType));
    TRY(linux::label_tree(*shipped + "/containerd", types->engine));
    TRY(linux::label_tree(*shipped + "/containerd-shim-runc-v2", types->engine));
    TRY(linux::label_tree(*shipped + "/runc", types->runtime));
    TRY(linux::label_tree(*shipped + "/cni", types->plugins));
  }
  for (const LabelledFolder& folder : labelled_folders(node, *types)) {
    TRY(linux::make_dirs(folder.path, folder.mode));
    TRY(linux::label_tree(linux::without_links(folder.path), folder.type));
  }
  // The reference policy does not let containerd follow a link that has the type of plugins.
  for (const std::string& name :
       node.uses_usual_places ? linux::list_dir(kUsualCniPrograms) : std::vector<std::string>()) {
    const std::filesystem::path link = std::filesystem::path(kUsualCniPrograms) / name;
    if (std::error_code error; std::filesystem::is_symlink(link, error))
      TRY(linux::label_tree(link, linux::kProgramType));
  }
  return {};
}

}  // namespace trireme::node
