#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/pod_resources.h"
#include "apiserver/admission/plugins.h"

namespace trireme::apiserver::admission {
namespace {

using Tolerations = std::vector<api::corev1::Toleration>;

/// Whether `wide` tolerates every taint that `narrow` does.
bool includes(const api::corev1::Toleration& wide, const api::corev1::Toleration& narrow) {
  const bool any_value = wide.operator_ == api::corev1::kTolerationOpExists;
  const bool shorter = wide.effect == api::corev1::kTaintEffectNoExecute && wide.toleration_seconds &&
                       narrow.toleration_seconds.value_or(INT64_MAX) > *wide.toleration_seconds;
  return (wide.key == narrow.key || (wide.key.empty() && any_value)) &&
         (wide.effect.empty() || wide.effect == narrow.effect) && !shorter &&
         (any_value || (narrow.operator_ != api::corev1::kTolerationOpExists && wide.value == narrow.value));
}

bool is_included(const Tolerations& all, const api::corev1::Toleration& narrow) {
  return std::ranges::any_of(all, [&](const auto& wide) { return includes(wide, narrow); });
}

class TolerationRestriction final : public Plugin {
 public:
  TolerationRestriction(TolerationPolicy policy, std::shared_ptr<Caches> caches)
      : policy_(std::move(policy)), caches_(std::move(caches)) {}
  std::string_view name() const override { return "PodTolerationRestriction"; }

  Status admit(Attributes& attributes) override {
    auto* pod = written<api::corev1::Pod>(attributes);
    if (pod == nullptr) return {};
    Tolerations added;
    if (attributes.operation == Operation::kCreate) {
      TRY_ASSIGN(auto own, of_namespace(attributes, "scheduler.alpha.kubernetes.io/defaultTolerations"));
      added = std::move(own).value_or(policy_.defaults);
    }
    if (api::qos_class(pod->spec) != api::corev1::kPodQOSBestEffort) {
      api::corev1::Toleration& pressure = added.emplace_back();
      pressure.key = "node.kubernetes.io/memory-pressure";
      pressure.operator_ = api::corev1::kTolerationOpExists;
      pressure.effect = api::corev1::kTaintEffectNoSchedule;
    }
    for (api::corev1::Toleration& each : added) {
      if (is_included(pod->spec.tolerations, each)) continue;
      std::erase_if(pod->spec.tolerations, [&](const auto& narrow) { return includes(each, narrow); });
      pod->spec.tolerations.push_back(std::move(each));
    }
    return {};
  }

  Status validate(const Attributes& attributes) override {
    const auto* pod = written<api::corev1::Pod>(attributes);
    if (pod == nullptr) return {};
    TRY_ASSIGN(const auto own, of_namespace(attributes, "scheduler.alpha.kubernetes.io/tolerationsWhitelist"));
    const Tolerations& whitelist = own ? *own : policy_.whitelist;
    if (whitelist.empty() ||
        std::ranges::all_of(pod->spec.tolerations, [&](const auto& each) { return is_included(whitelist, each); }))
      return {};
    return forbidden(
        attributes,
        fmt::format(
            "pod tolerations (possibly merged with namespace default tolerations) conflict with its {} whitelist",
            own ? "namespace" : "cluster"));
  }

 private:
  /// Null when the namespace has no such annotation.
  Result<std::optional<Tolerations>> of_namespace(const Attributes& attributes, std::string_view annotation) const {
    TRY_ASSIGN(const auto ns, caches_->get<api::corev1::Namespace>("", attributes.ns));
    if (!ns->metadata.annotations.contains(annotation)) return std::optional<Tolerations>();
    const std::string text = ns->metadata.annotations.get(annotation);
    auto spec =
        api::decode_json<api::corev1::PodSpec>(fmt::format(R"({{"tolerations":{}}})", text.empty() ? "[]" : text));
    if (!spec.ok())
      return forbidden(attributes, fmt::format("the namespace's annotation {} is no list of tolerations", annotation));
    return std::optional(std::move(spec->tolerations));
  }

  const TolerationPolicy policy_;
  const std::shared_ptr<Caches> caches_;
};

}  // namespace

std::shared_ptr<Plugin> toleration_restriction_plugin(TolerationPolicy policy, std::shared_ptr<Caches> caches) {
  return std::make_shared<TolerationRestriction>(std::move(policy), std::move(caches));
}

}  // namespace trireme::apiserver::admission
