#include "apiserver/strategy/app_armor.h"

#include <fmt/format.h>

#include "api/validation/equal.h"
#include "api/validation/pod_parts.h"
#include "base/text.h"

namespace trireme::apiserver::strategy {
namespace {

using api::corev1::AppArmorProfile;
using api::corev1::Pod;
using Profile = Box<AppArmorProfile>;

/// Nothing for annotations that no kubelet understands.
Profile read_annotation(std::string_view annotation) {
  constexpr std::string_view kLocalhost = api::corev1::kDeprecatedAppArmorBetaProfileNamePrefix;
  Profile out;
  if (annotation == api::corev1::kDeprecatedAppArmorBetaProfileNameUnconfined) {
    out.emplace().type = api::corev1::kAppArmorProfileTypeUnconfined;
  } else if (annotation == api::corev1::kDeprecatedAppArmorBetaProfileRuntimeDefault) {
    out.emplace().type = api::corev1::kAppArmorProfileTypeRuntimeDefault;
  } else if (annotation.starts_with(kLocalhost)) {
    const std::string_view name = annotation.substr(kLocalhost.size());
    if (name.empty() || trimmed(name) != name) return out;
    out.emplace().type = api::corev1::kAppArmorProfileTypeLocalhost;
    out->localhost_profile = std::string(name);
  }
  return out;
}

std::string annotation_of(const AppArmorProfile& profile) {
  if (profile.type == api::corev1::kAppArmorProfileTypeUnconfined) {
    return std::string(api::corev1::kDeprecatedAppArmorBetaProfileNameUnconfined);
  }
  if (profile.type == api::corev1::kAppArmorProfileTypeRuntimeDefault) {
    return std::string(api::corev1::kDeprecatedAppArmorBetaProfileRuntimeDefault);
  }
  if (profile.type != api::corev1::kAppArmorProfileTypeLocalhost || !profile.localhost_profile) return {};
  return std::string(api::corev1::kDeprecatedAppArmorBetaProfileNamePrefix) + *profile.localhost_profile;
}

std::string app_armor_annotation(std::string_view container) {
  return std::string(api::corev1::kDeprecatedAppArmorBetaContainerAnnotationKeyPrefix) + std::string(container);
}

bool is_windows(const api::corev1::PodSpec& spec) { return spec.os && spec.os->name == api::corev1::kWindows; }

const AppArmorProfile* pod_profile(const api::corev1::PodSpec& spec) {
  return spec.security_context ? spec.security_context->app_armor_profile.get() : nullptr;
}

/// What a container's annotation adds to the pod's own profile; `known` is false when it cannot be read.
Profile added_by(std::string_view annotation, const AppArmorProfile* of_pod, bool& known) {
  Profile profile = read_annotation(annotation);
  known = profile.has_value();
  if (profile && of_pod != nullptr && api::validation::semantic_equal(*profile, *of_pod)) return {};
  return profile;
}

template <typename Container>
void sync_container(Pod& pod, Container& container, bool annotate) {
  const std::string key = app_armor_annotation(container.name);
  const AppArmorProfile* of_pod = pod_profile(pod.spec);
  auto& context = container.security_context;
  const AppArmorProfile* own = context ? context->app_armor_profile.get() : nullptr;
  const auto annotation = pod.metadata.annotations.find(key);
  if (annotation == pod.metadata.annotations.end()) {
    const AppArmorProfile* in_force = own != nullptr ? own : of_pod;
    std::string text = in_force != nullptr ? annotation_of(*in_force) : "";
    if (annotate && !text.empty()) pod.metadata.annotations[key] = std::move(text);
    return;
  }
  if (own != nullptr) return;
  bool known = false;
  Profile added = added_by(annotation->second, of_pod, known);
  if (!added) return;
  if (!context) context.emplace();
  context->app_armor_profile = std::move(added);
}

}  // namespace

void sync_app_armor(Pod& pod, bool annotate) {
  if (is_windows(pod.spec)) return;
  for (auto& container : pod.spec.init_containers) sync_container(pod, container, annotate);
  for (auto& container : pod.spec.containers) sync_container(pod, container, annotate);
  for (auto& container : pod.spec.ephemeral_containers)
    sync_container(pod, container.ephemeral_container_common, annotate);
}

WarningList app_armor_warnings(const api::metav1::ObjectMeta& metadata, const api::corev1::PodSpec& spec,
                               const api::validation::Path& at) {
  WarningList out;
  if (is_windows(spec) || metadata.annotations.empty()) return out;
  api::validation::visit_containers(spec, {}, [&](const auto& container, const api::validation::Path&) {
    const std::string key = app_armor_annotation(container.name);
    const auto annotation = metadata.annotations.find(key);
    const auto& context = container.security_context;
    if (annotation == metadata.annotations.end() || (context && context->app_armor_profile)) return;
    bool known = false;
    if (added_by(annotation->second, pod_profile(spec), known) || !known) {
      out.add(fmt::format("{}: deprecated since v1.30; use the \"appArmorProfile\" field instead",
                          at.child("metadata", "annotations").key(key).str()));
    }
  });
  return out;
}

}  // namespace trireme::apiserver::strategy
