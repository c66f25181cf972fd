#include "node/runtime.h"

#include <thread>
#include <utility>

#include "base/log.h"
#include "kubelet/cri/runtime.h"
#include "kubelet/node/runtime_check.h"
#include "linux/file.h"
#include "linux/process.h"
#include "node/usual_places.h"

namespace trireme::embedded {
std::string_view pause_image();
}

namespace trireme::node {
namespace {

constexpr auto kContainerdTimeout = std::chrono::seconds(30);
constexpr auto kListRetry = std::chrono::milliseconds(10);

/// Puts the built-in image among the archives that the kubelet imports.
Status provide_sandbox_image(const NodeSettings& node) {
  const std::string file = node.machine.images_folder() + "/trireme-pause.tar";
  if (node.runtime.sandbox_image != kBuiltInSandboxImage) return linux::remove_tree(file);
  TRY(linux::make_dirs(node.machine.images_folder()));
  return linux::update_file(file, embedded::pause_image(), 0644);
}

/// containerd loses its connection to the shim if a container ends by itself during the call, and only its newest
/// releases then repeat the stop themselves (containerd/containerd#12399).
Status stop_sandbox(kubelet::cri::Runtime& runtime, const std::string& id) {
  constexpr int kMaxAttempts = 4;
  for (int attempt = 1;; ++attempt) {
    Status status = runtime.stop_sandbox(id);
    if (status.ok() || attempt == kMaxAttempts || status.message().find("ttrpc: closed") == std::string::npos)
      return status;
    std::this_thread::sleep_for(std::chrono::milliseconds(250) * attempt);
  }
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
    const Status removed = remove_all_pods(endpoint);
    if (!removed.ok()) log::error("Removing the pods failed", {{"error", removed}});
  }
  if (containerd_ && (remove_pods || !containerd_->has_containers())) containerd_->stop();
  release();
}

Status remove_all_pods(const std::string& endpoint) {
  auto runtime = kubelet::cri::grpc_runtime(endpoint);
  // A containerd that has just started accepts calls before its CRI part can answer them.
  auto listed = runtime->list_sandboxes({});
  for (auto waited = kListRetry; !listed.ok() && waited < kContainerdTimeout; waited += kListRetry) {
    std::this_thread::sleep_for(kListRetry);
    listed = runtime->list_sandboxes({});
  }
  TRY_ASSIGN(auto sandboxes, std::move(listed));
  Status first;
  for (const auto& sandbox : sandboxes) {
    Status status = stop_sandbox(*runtime, sandbox.id);
    if (status.ok()) status = runtime->remove_sandbox(sandbox.id);
    if (!status.ok() && first.ok()) first = status.with_context("pod sandbox " + sandbox.id);
  }
  return first;
}

}  // namespace trireme::node
