#include <fmt/format.h>

#include <vector>

#include "api/status_convert.h"
#include "api/validation/equal.h"
#include "api/validation/field.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/admission/pod_template.h"

namespace trireme::apiserver::admission {
namespace {

TemplateView pod_or_template(const api::Object& object) {
  const auto* pod = object.as<api::corev1::Pod>();
  return pod != nullptr ? TemplateView{&pod->metadata, &pod->spec, "spec"} : template_of(object);
}

/// The paths of the fields that make containers privileged.
std::vector<std::string> privileged_fields(const TemplateView& pod) {
  std::vector<std::string> paths;
  const auto check = [&](const auto& container, std::string_view list, size_t index) {
    if (container.security_context && container.security_context->privileged.value_or(false)) {
      paths.push_back(fmt::format("{}.{}[{}].securityContext.privileged", pod.path, list, index));
    }
  };
  const api::corev1::PodSpec& spec = *pod.spec;
  for (size_t i = 0; i < spec.containers.size(); ++i) check(spec.containers[i], "containers", i);
  for (size_t i = 0; i < spec.init_containers.size(); ++i) check(spec.init_containers[i], "initContainers", i);
  for (size_t i = 0; i < spec.ephemeral_containers.size(); ++i) {
    check(spec.ephemeral_containers[i].ephemeral_container_common, "ephemeralContainers", i);
  }
  return paths;
}

class NoPrivileged final : public Plugin {
 public:
  std::string_view name() const override { return "NoPrivileged"; }

  Status validate(const Attributes& attributes) override {
    if (attributes.object == nullptr) return {};
    const TemplateView pod = pod_or_template(*attributes.object);
    if (pod.spec == nullptr) return {};
    const std::vector<std::string> paths = privileged_fields(pod);
    if (paths.empty()) return {};
    // An object from before the flag can still report its status and lose its finalizers, but its pods cannot change.
    const TemplateView old =
        attributes.old_object != nullptr ? pod_or_template(*attributes.old_object) : TemplateView();
    if (old.spec != nullptr && api::validation::semantic_equal(*old.spec, *pod.spec)) return {};
    api::validation::ErrorList errors;
    for (const std::string& path : paths) errors.forbidden(api::validation::Path(path), "disallowed by cluster policy");
    return api::invalid(attributes.resource->group, attributes.resource->kind, shown_name(attributes), errors.take());
  }
};

}  // namespace

std::shared_ptr<Plugin> no_privileged_plugin() { return std::make_shared<NoPrivileged>(); }

}  // namespace trireme::apiserver::admission
