#include "apiserver/admission/dynamic/bound_policy.h"

#include <fmt/format.h>

#include "api/conversion.h"
#include "api/types/corev1.h"
#include "apiserver/extensions/conversion.h"

namespace trireme::apiserver::admission {

bool is_exempt_from_policies(const Attributes& attributes) {
  const bool of_webhooks = attributes.resource->group == registration::kGroupName &&
                           attributes.resource->kind.ends_with("WebhookConfiguration");
  return is_exempt(attributes) && !of_webhooks;
}

Result<PolicyInputs> PolicyInputs::find(const Box<registration::ParamKind>& kind, const Attributes& attributes,
                                        Caches& caches) {
  PolicyInputs inputs(attributes, caches);
  if (kind) TRY(inputs.find_kind(*kind));
  const auto ns = std::make_shared<std::pair<CachedPointer, LazyValue>>(nullptr, LazyValue());
  if (!attributes.ns.empty()) {
    TRY_ASSIGN(ns->first, caches.get(api::resource_of<api::corev1::Namespace>(), "", attributes.ns));
    ns->second = LazyValue(&ns->first->object());
  }
  inputs.namespace_ = {ns, &ns->second};
  return inputs;
}

Status PolicyInputs::find_kind(const registration::ParamKind& kind) {
  resource_ = api::find_kind(kind.api_version, kind.kind);
  if (resource_ != nullptr && resource_->list_type != nullptr) return {};
  TRY_ASSIGN(const auto served, attributes_->definitions->served());
  custom_ = served->find_kind(kind.api_version, kind.kind);
  if (custom_) {
    resource_ = custom_->resource;
    return {};
  }
  const char* core = kind.api_version.contains('/') ? "" : "/";
  return Status::bad_request(fmt::format("failed to find resource referenced by paramKind: '{}{}, Kind={}'", core,
                                         kind.api_version, kind.kind));
}

Result<std::vector<CachedPointer>> PolicyInputs::find_objects(const registration::ParamRef& reference) const {
  const api::ResourceInfo& resource = *resource_;
  if (!resource.namespaced && !reference.namespace_.empty()) {
    return Status::bad_request("paramRef.namespace must not be provided for a cluster-scoped `paramKind`");
  }
  const std::string ns = resource.namespaced && reference.namespace_.empty() ? attributes_->ns : reference.namespace_;
  if (resource.namespaced && ns.empty()) {
    return Status::bad_request(
        "cannot use namespaced paramRef in policy binding that matches cluster-scoped resources");
  }
  if (!reference.selector) {
    const auto one = caches_->get(resource, ns, reference.name);
    if (one.status().is(Reason::kNotFound)) return std::vector<CachedPointer>();
    TRY(one.status());
    return std::vector{*one};
  }
  TRY_ASSIGN(const auto selector, api::LabelSelector::from(*reference.selector));
  return caches_->list(resource, ns, selector);
}

Result<std::vector<api::Value>> PolicyInputs::parameters(const Box<registration::ParamRef>& reference) const {
  if (resource_ == nullptr || !reference) return std::vector<api::Value>(1);
  TRY_ASSIGN(auto objects, find_objects(*reference));
  if (objects.empty() && reference->parameter_not_found_action.value_or("") == registration::kDenyAction) {
    return Status::bad_request("no params found for policy binding with `Deny` parameterNotFoundAction");
  }
  if (custom_) TRY(extensions::convert_stored(*custom_, objects));
  std::vector<api::Value> values;
  for (const CachedPointer& each : objects) {
    api::Object converted;
    TRY_ASSIGN(const api::Object* object, each->as_version(*resource_->type, converted));
    TRY_ASSIGN(values.emplace_back(), api::to_value(*object));
  }
  return values;
}

}  // namespace trireme::apiserver::admission
