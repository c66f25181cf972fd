#include "kubelet/pods/init_progress.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/value.h"
#include "base/log.h"
#include "kubelet/pods/restart_round.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/support/pod_files.h"
#include "linux/file.h"

namespace trireme::kubelet {

size_t init_progress(const api::corev1::Pod& pod, const RuntimePod& runtime) {
  const cri::SandboxStatus* sandbox = runtime.newest_sandbox();
  if (sandbox == nullptr) return 0;
  const RestartRound round(pod, runtime);
  const auto run_of = [&](const api::corev1::Container& container) {
    const cri::ContainerStatus* status = runtime.latest(container.name);
    const bool has_run = status != nullptr && status->sandbox_id == sandbox->id && !round.is_outdated(status) &&
                         status->state != cri::ContainerState::kCreated;
    return has_run ? status : nullptr;
  };
  const auto& inits = pod.spec.init_containers;
  if (std::ranges::any_of(pod.spec.containers, run_of)) return inits.size() + 1;
  size_t progress = runtime.recorded_init_progress;
  for (size_t i = 0; i < inits.size(); ++i) {
    const cri::ContainerStatus* status = run_of(inits[i]);
    if (status == nullptr) continue;
    const bool has_completed =
        !is_restartable_init(inits[i]) && status->state == cri::ContainerState::kExited && status->exit_code == 0;
    progress = std::max(progress, has_completed ? i + 1 : i);
  }
  return progress;
}

void InitRecord::update(const std::string& root_dir, const api::corev1::Pod& pod, RuntimePod& runtime) {
  const cri::SandboxStatus* sandbox = runtime.newest_sandbox();
  if (pod.spec.init_containers.empty() || sandbox == nullptr) return;
  const std::string file = fmt::format("{}/pods/{}/init-progress.json", root_dir, pod.metadata.uid);
  if (!std::exchange(is_loaded_, true)) {
    if (const auto saved = api::parse_value(linux::read_file(file).value_or("")); saved.ok()) {
      sandbox_id_ = saved->text_at({"sandbox"});
      round_ = static_cast<uint32_t>(integer_of(*saved, "round"));
      progress_ = static_cast<size_t>(integer_of(*saved, "progress"));
    }
  }
  const uint32_t round = RestartRound(pod, runtime).number();
  if (sandbox->id != sandbox_id_ || round != round_) progress_ = 0;
  sandbox_id_ = sandbox->id;
  round_ = round;
  runtime.recorded_init_progress = progress_;
  progress_ = init_progress(pod, runtime);
  if (progress_ == runtime.recorded_init_progress || sandbox->state != cri::SandboxState::kReady) return;
  // The file is not synced, because no sandbox outlasts a power cut.
  const api::Value record = api::Value::Map{
      {"sandbox", sandbox_id_}, {"round", static_cast<int64_t>(round_)}, {"progress", static_cast<int64_t>(progress_)}};
  if (const Status written = linux::write_file(file, api::to_json(record)); !written.ok())
    log::warning("Could not record which init containers have finished", {{"error", written}});
}

}  // namespace trireme::kubelet
