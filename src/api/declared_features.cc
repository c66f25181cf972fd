#include "api/declared_features.h"

#include <algorithm>

#include "api/containers.h"
#include "api/restart_rules.h"
#include "api/validation/equal.h"

namespace trireme::api {

bool declares(const corev1::Node& node, std::string_view feature) {
  return std::ranges::count(node.status.declared_features, feature) > 0;
}

std::vector<std::string_view> features_missing_to_run(const corev1::PodSpec& spec, const corev1::Node& node) {
  if (can_restart_all(spec) && !declares(node, kRestartAllFeature)) return {kRestartAllFeature};
  return {};
}

std::vector<std::string_view> features_needed_to_update(const corev1::PodSpec& updated, const corev1::PodSpec& old) {
  std::vector<std::string_view> needed;
  if (updated.resources.has_value() != old.resources.has_value() ||
      (updated.resources && !validation::semantic_equal(*updated.resources, *old.resources))) {
    needed.push_back(kPodLevelResizeFeature);
  }
  const auto needs_nothing = [](const corev1::Container& now, const corev1::Container& before) {
    return is_sidecar(before) || validation::semantic_equal(now.resources, before.resources);
  };
  if (!std::ranges::equal(updated.init_containers, old.init_containers, needs_nothing))
    needed.push_back(kInitContainerResizeFeature);
  return needed;
}

}  // namespace trireme::api
