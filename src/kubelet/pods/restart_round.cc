#include "kubelet/pods/restart_round.h"

#include <algorithm>
#include <charconv>

#include "api/restart_rules.h"
#include "kubelet/cri/labels.h"

namespace trireme::kubelet {
namespace {

uint32_t round_of(const cri::ContainerStatus& container) {
  const std::string text(labels::value(container.annotations, labels::kRestartRound));
  uint32_t round = 0;
  std::from_chars(text.data(), text.data() + text.size(), round);
  return round;
}

}  // namespace

RestartRound::RestartRound(const api::corev1::Pod& pod, const RuntimePod& runtime) {
  if (!api::can_restart_all(pod.spec)) return;
  for (const auto* list : {&pod.spec.init_containers, &pod.spec.containers}) {
    for (const api::corev1::Container& container : *list) {
      const cri::ContainerStatus* latest = runtime.latest(container.name);
      if (latest == nullptr) continue;
      if (latest->state == cri::ContainerState::kRunning) still_running_.push_back(latest);
      const bool ends_round =
          latest->state == cri::ContainerState::kExited &&
          api::after_exit(container, pod.spec.restart_policy, latest->exit_code) == api::AfterExit::kRestartAll;
      number_ = std::max(number_, round_of(*latest) + (ends_round ? 1 : 0));
    }
  }
  std::erase_if(still_running_, [this](const cri::ContainerStatus* each) { return !is_outdated(each); });
}

bool RestartRound::is_outdated(const cri::ContainerStatus* container) const {
  return number_ > 0 && container != nullptr && round_of(*container) < number_;
}

}  // namespace trireme::kubelet
