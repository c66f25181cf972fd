#include "node/runtime.h"

#include <utility>

#include "base/log.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/node/runtime_check.h"
#include "linux/file.h"
#include "linux/process.h"
#include "node/labelling.h"
#include "node/pod_shutdown.h"
#include "node/usual_places.h"

namespace trireme::embedded {
std::string_view pause_image();
}

namespace trireme::node {
namespace {

constexpr auto kContainerdTimeout = std::chrono::seconds(30);

/// Puts the built-in image among the archives that the kubelet imports.
Status provide_sandbox_image(const NodeSettings& node) {
  const std::string file = node.machine.images_folder() + "/" + kBuiltInSandboxArchive;
  if (node.runtime.sandbox_image != kBuiltInSandboxImage) return linux::remove_tree(file);
  TRY(linux::make_dirs(node.machine.images_folder()));
  return linux::update_file(file, embedded::pause_image(), 0644);
}

}  // namespace

Status Runtime::prepare(const NodeSettings& node, const std::stop_token& stop) {
  const RuntimeSettings& settings = node.runtime;
  if (!settings.endpoint.empty()) {
    // A runtime that does not answer may still be starting; one with wrong settings will not get better.
    const Status checked =
        kubelet::check_runtime(*kubelet::cri::grpc_runtime(settings.endpoint), settings.endpoint).status();
    if (checked.is(Reason::kBadRequest)) return checked;
    endpoint_ = settings.endpoint;
    return {};
  }
  if (!endpoint_.empty() && cni_config_folder_ == settings.cni_config_folder) return {};
  ContainerdOptions options{.folder = node.machine.containerd_folder(),
                            .cni_config_folder = settings.cni_config_folder,
                            .cni_leases_folder = node.machine.cni_leases_folder(),
                            .sandbox_image = settings.sandbox_image,
                            .registries = settings.registries};
  TRY_ASSIGN(options.cni_program_folder, cni_programs_of(node));
  if (node.uses_usual_places) options.drop_in_folders.emplace_back(kUsualDropInFolder);
  for (const std::string& entry : settings.registries.unsupported)
    log::warning("An entry of the registries' settings has no effect", {{"entry", entry}});
  TRY_ASSIGN(options.confines_by_selinux, confines_pods(node));
  TRY(label_node_folders(node));
  TRY(provide_sandbox_image(node));
  endpoint_.clear();
  containerd_.reset();  // Its keeper would restart what is ended next. The process itself continues.
  TRY_ASSIGN(containerd_, Containerd::start(options, stop));
  TRY(containerd_->wait_ready(kContainerdTimeout, stop));
  containerd_->keep(clock_);
  programs_ = {"containerd", "containerd-shim-runc-v2", "runc"};
  std::erase_if(programs_, [](const std::string& name) { return !linux::find_program(name); });
  endpoint_ = containerd_->endpoint();
  cni_config_folder_ = settings.cni_config_folder;
  return {};
}

Status Runtime::check(const std::stop_token& stop) const {
  for (const std::string& name : programs_) {
    if (!linux::find_program(name)) return Status::not_found(name + " is no longer installed");
  }
  return containerd_ ? containerd_->check(stop) : Status();
}

void Runtime::stop(bool remove_pods) {
  const std::string endpoint = std::exchange(endpoint_, {});
  if (remove_pods && !endpoint.empty()) {
    Status removed = shut_down_pods({endpoint});
    if (removed.ok()) removed = remove_all_pods(endpoint);
    if (!removed.ok()) log::error("Removing the pods failed", {{"error", removed}});
  }
  if (containerd_ && (remove_pods || !containerd_->has_containers())) containerd_->stop();
  release();
}

}  // namespace trireme::node
