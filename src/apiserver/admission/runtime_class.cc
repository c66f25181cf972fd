#include <fmt/format.h>

#include <algorithm>

#include "api/types/corev1.h"
#include "api/types/nodev1.h"
#include "api/validation/equal.h"
#include "apiserver/admission/plugins.h"

namespace trireme::apiserver::admission {
namespace {

using api::corev1::Pod;
using api::corev1::Toleration;
using api::nodev1::RuntimeClass;
using api::validation::semantic_equal;

constexpr std::string_view kOtherOverhead =
    "pod rejected: Pod's Overhead doesn't match RuntimeClass's defined Overhead";

/// Whether `wide` tolerates all that `narrow` does, and for as long.
bool covers(const Toleration& wide, const Toleration& narrow) {
  if (semantic_equal(wide, narrow)) return true;
  const bool exists = wide.operator_ == api::corev1::kTolerationOpExists;
  if (wide.key != narrow.key && !(wide.key.empty() && exists)) return false;
  if (wide.effect != narrow.effect && !wide.effect.empty()) return false;
  if (wide.effect == api::corev1::kTaintEffectNoExecute && wide.toleration_seconds &&
      (!narrow.toleration_seconds || *narrow.toleration_seconds > *wide.toleration_seconds)) {
    return false;
  }
  return exists || (narrow.operator_ == api::corev1::kTolerationOpEqual && narrow.value == wide.value);
}

/// Both lists in order, without what another toleration covers; of equal ones the first stays.
std::vector<Toleration> merged(std::vector<Toleration> all, const std::vector<Toleration>& more) {
  all.insert(all.end(), more.begin(), more.end());
  std::vector<Toleration> out;
  for (auto each = all.begin(); each != all.end(); ++each) {
    const auto covers_it = [&](const Toleration& other) { return covers(other, *each); };
    const auto is_wider = [&](const Toleration& other) { return !semantic_equal(other, *each) && covers_it(other); };
    if (std::any_of(out.begin(), out.end(), covers_it) || std::any_of(each + 1, all.end(), is_wider)) continue;
    out.push_back(*each);
  }
  return out;
}

class RuntimeClassPlugin final : public Plugin {
 public:
  explicit RuntimeClassPlugin(std::shared_ptr<Caches> caches) : caches_(std::move(caches)) {}
  std::string_view name() const override { return "RuntimeClass"; }

  Status admit(Attributes& attributes) override {
    Pod* pod = created<Pod>(attributes);
    if (pod == nullptr) return {};
    TRY_ASSIGN(const auto found, class_of(*pod, attributes));
    if (!found) return {};
    if (found->overhead) {
      const auto& fixed = found->overhead->pod_fixed;
      if (!pod->spec.overhead.empty() && pod->spec.overhead != fixed) return forbidden(attributes, kOtherOverhead);
      pod->spec.overhead = fixed;
    }
    if (!found->scheduling) return {};
    for (const auto& [key, value] : found->scheduling->node_selector) {
      const auto [at, added] = pod->spec.node_selector.emplace(key, value);
      if (added || at->second == value) continue;
      return forbidden(attributes, fmt::format("conflict: runtimeClass.scheduling.nodeSelector[{}] = {}; "
                                               "pod.spec.nodeSelector[{}] = {}",
                                               key, value, key, at->second));
    }
    pod->spec.tolerations = merged(std::move(pod->spec.tolerations), found->scheduling->tolerations);
    return {};
  }

  Status validate(const Attributes& attributes) override {
    const Pod* pod = created<Pod>(attributes);
    if (pod == nullptr) return {};
    TRY_ASSIGN(const auto found, class_of(*pod, attributes));
    if (found && found->overhead) {
      return pod->spec.overhead == found->overhead->pod_fixed ? Status() : forbidden(attributes, kOtherOverhead);
    }
    if (pod->spec.overhead.empty()) return {};
    return forbidden(attributes, "pod rejected: Pod Overhead set without corresponding RuntimeClass defined Overhead");
  }

 private:
  /// Null when the pod names none.
  Result<std::shared_ptr<const RuntimeClass>> class_of(const Pod& pod, const Attributes& attributes) {
    const auto& name = pod.spec.runtime_class_name;
    if (!name) return std::shared_ptr<const RuntimeClass>();
    auto found = caches_->get<RuntimeClass>("", *name);
    if (!found.status().is(Reason::kNotFound)) return found;
    return forbidden(attributes, fmt::format("pod rejected: RuntimeClass {} not found", api::go_quote(*name)));
  }

  std::shared_ptr<Caches> caches_;
};

}  // namespace

std::shared_ptr<Plugin> runtime_class_plugin(std::shared_ptr<Caches> caches) {
  return std::make_shared<RuntimeClassPlugin>(std::move(caches));
}

}  // namespace trireme::apiserver::admission
