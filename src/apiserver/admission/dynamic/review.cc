#include "apiserver/admission/dynamic/review.h"

#include <fmt/format.h>

#include <array>

#include "api/codec.h"
#include "api/conversion.h"
#include "api/defaults/defaults.h"
#include "api/managed/managers.h"
#include "api/types/admissionv1.h"
#include "api/validation/equal.h"
#include "apiserver/admission/dynamic/matcher.h"
#include "apiserver/authn/user_info.h"
#include "apiserver/extensions/conversion.h"
#include "apiserver/extensions/custom_objects.h"

namespace trireme::apiserver::admission {
namespace {

api::metav1::GroupVersionKind kind_of_type(const api::TypeInfo& type) {
  api::metav1::GroupVersionKind kind;
  const size_t slash = type.api_version.find('/');
  if (slash != std::string_view::npos) kind.group = type.api_version.substr(0, slash);
  kind.version = type.api_version.substr(slash + 1);
  kind.kind = type.kind;
  return kind;
}

api::metav1::GroupVersionResource resource_name(const api::ResourceInfo& resource) {
  api::metav1::GroupVersionResource name;
  name.group = resource.group;
  name.version = resource.version;
  name.resource = resource.resource;
  return name;
}

/// `shown`: the type of the review's objects.
api::Object admission_request(const Attributes& attributes, const api::ResourceInfo& version,
                              const api::TypeInfo& shown) {
  api::admissionv1::AdmissionRequest request;
  request.kind = kind_of_type(shown);
  request.request_kind = kind_of_type(&shown == version.type ? *attributes.resource->type : shown);
  request.resource = resource_name(version);
  request.request_resource = resource_name(*attributes.resource);
  request.sub_resource = request.request_sub_resource = attributes.subresource;
  request.name = request_name(attributes);
  request.namespace_ = is_about_namespace(attributes) ? attributes.name : attributes.ns;
  request.operation = operation_name(attributes.operation);
  request.user_info = authn::to_api(*attributes.user);
  request.dry_run = attributes.dry_run;
  if (attributes.operation != Operation::kConnect) {
    constexpr std::array kOptions = {"CreateOptions", "UpdateOptions", "DeleteOptions"};
    api::Value options = attributes.options ? attributes.options() : api::Value();
    options["apiVersion"] = "meta.k8s.io/v1";
    options["kind"] = kOptions.at(static_cast<size_t>(attributes.operation));
    request.options.text = api::to_json(options);
  }
  return api::Object::of(std::move(request));
}

}  // namespace

std::string Review::to_json(std::string_view api_version, const std::string& uid) const {
  auto sent = *owned.back().as<api::admissionv1::AdmissionRequest>();
  sent.uid = uid;
  sent.object.text = object.json();
  sent.old_object.text = old_object.json();
  return fmt::format(R"({{"kind":"AdmissionReview","apiVersion":"{}","request":{}}})", api_version,
                     api::encode_json(sent));
}

Result<api::Object> Reviews::convert(const api::Object& object, const api::TypeInfo& type) const {
  const auto* custom = attributes_.custom != nullptr ? attributes_.custom->definition->version_of(type) : nullptr;
  return custom != nullptr ? extensions::convert(*custom, object) : api::convert(object, type);
}

Result<api::Object> Reviews::show(const api::Object& object, const api::ResourceInfo& version) const {
  if (attributes_.view != nullptr) return attributes_.view->show(object);
  return object.type().kind == version.kind ? convert(object, *version.type) : object.clone();
}

Result<const Review*> Reviews::in(const api::ResourceInfo& version) {
  if (const auto made = made_.find(&version); made != made_.end()) return &made->second;
  Review review;
  const api::TypeInfo* type = version.type;
  using Part = std::pair<const api::Object*, LazyValue*>;
  for (const auto& [object, value] :
       {Part(attributes_.object, &review.object), Part(attributes_.old_object, &review.old_object)}) {
    if (object == nullptr) continue;
    const api::Object* shown = object;
    if (attributes_.view != nullptr || attributes_.custom != nullptr || &object->type() != version.type) {
      TRY_ASSIGN(api::Object converted, show(*object, version));
      shown = &review.owned.emplace_back(std::move(converted));
    }
    *value = LazyValue(shown);
    type = &shown->type();
  }
  review.request = LazyValue(&review.owned.emplace_back(admission_request(attributes_, version, *type)));
  return &(made_[&version] = std::move(review));
}

Result<bool> Reviews::replace_object(const api::ResourceInfo& version, const api::Value& object) {
  TRY_ASSIGN(const Review* review, in(version));
  TRY_ASSIGN(const api::Value* shown, review->object.whole());
  for (const char* field : {"apiVersion", "kind"}) {
    if (const std::string_view now = object.text_at({field}); !now.empty() && now != shown->text_at({field}))
      return Status::bad_request(fmt::format("a patch may not change the object's {}", field));
  }
  const api::Object before = attributes_.object->clone();
  TRY(store(version, object));
  return !api::validation::semantic_equal(before.type(), before.data(), attributes_.object->data());
}

Status Reviews::store(const api::ResourceInfo& version, const api::Value& object) {
  api::Object& current = *attributes_.object;
  api::Object changed;
  if (attributes_.view != nullptr) {
    TRY_ASSIGN(const api::Object shown, attributes_.view->show(current));
    TRY_ASSIGN(changed, api::from_value(shown.type(), object));
    made_.clear();
    return attributes_.view->apply(changed, current);
  }
  TRY_ASSIGN(changed, api::from_value(current.type().kind == version.kind ? *version.type : current.type(), object));
  if (api::CustomResource* custom = api::as_custom(changed)) {
    TRY(extensions::refine(*attributes_.custom->definition->version_of(changed.type()), *custom,
                           api::structural::Nulls::kKeep, nullptr));
  }
  api::apply_defaults(changed);
  if (&changed.type() != &current.type()) {
    TRY_ASSIGN(changed, convert(changed, current.type()));
  }
  if (attributes_.operation != Operation::kConnect && !api::managed::are_complete(changed.metadata().managed_fields)) {
    changed.metadata().managed_fields = current.metadata().managed_fields;
    attributes_.warn(
        ".metadata.managedFields was in an invalid state after admission; this could be caused by an outdated mutating "
        "admission controller; please fix your requests: an entry lacks its apiVersion, operation or fieldsType");
  }
  // In place: the writer holds references into the object.
  current.type().copy(current.data(), changed.data());
  made_.clear();
  return {};
}

}  // namespace trireme::apiserver::admission
