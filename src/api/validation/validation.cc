#include "api/validation/validation.h"

#include <unordered_map>

#include "api/conversion.h"
#include "api/scheme.h"
#include "api/types/certificatesv1.h"
#include "api/types/corev1.h"
#include "api/types/eventsv1.h"
#include "api/validation/meta.h"
#include "api/validation/pod.h"
#include "api/validation/rules.h"
#include "api/validation/signing_request.h"

namespace trireme::api::validation {
namespace {

const KindRules* find_rules(const TypeInfo& type) {
  static const std::unordered_map<const TypeInfo*, const KindRules*> kByType = [] {
    std::unordered_map<const TypeInfo*, const KindRules*> by_type;
    for (auto group : {core_rules(), node_rules(), storage_rules(), apps_rules(), batch_rules(), rbac_rules(),
                       networking_rules(), policy_rules(), registration_rules(), definition_rules(),
                       flow_control_rules(), api_service_rules(), device_rules(), service_range_rules()}) {
      for (const KindRules& rules : group) by_type.emplace(rules.type, &rules);
    }
    return by_type;
  }();
  const auto found = kByType.find(&type);
  return found == kByType.end() ? nullptr : found->second;
}

bool has_own_rules(const TypeInfo* requested, const Object& object) {
  return requested == &type_info<eventsv1::Event>() && &object.type() != requested;
}

void check_meta_update(const Object& updated, const Object& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata(), old.metadata(), Path("metadata"), errors, ShortFinalizers::kAny);
}

/// What holds for every kind, then what `check` finds beyond that.
template <typename Check>
std::vector<StatusCause> checked_update(const Object& updated, const Object& old, Level level, const Check& check) {
  ErrorList errors;
  const ResourceInfo* info = find_type(updated.type());
  check_any_update(updated.metadata(), old.metadata(), info != nullptr && info->namespaced, errors);
  const auto problems = [&](const Object& object, Level rules) {
    ErrorList found(rules);
    check(object, found);
    return found;
  };
  ErrorList of_kind = problems(updated, level);
  if (!of_kind.empty() && !problems(old, level).empty()) {
    for (int minor = Level::kNewest; minor >= Level::kOldest; --minor) {
      if (!problems(old, {minor}).empty()) continue;
      of_kind = problems(updated, {minor});
      break;
    }
  }
  errors.append_new(std::move(of_kind));
  return errors.take();
}

}  // namespace

std::vector<StatusCause> validate_create(const Object& object, const TypeInfo* requested, Level level) {
  if (has_own_rules(requested, object)) {
    if (const auto converted = convert(object, *requested); converted.ok()) return validate_create(*converted);
  }
  ErrorList errors(level);
  if (const KindRules* rules = find_rules(object.type())) {
    rules->create(object.data(), errors);
  } else if (const auto* binding = object.as<corev1::Binding>()) {
    check_binding(*binding, errors);
  } else if (const ResourceInfo* info = find_type(object.type()); info != nullptr && info->list_type != nullptr) {
    // A kind without rules of its own is stored all the same, so its metadata must be sound.
    check_object_meta(object.metadata(), info->namespaced, NameRule::kSubdomain, Path("metadata"), errors);
  }
  return errors.take();
}

std::vector<StatusCause> validate_update(const Object& updated, const Object& old, const TypeInfo* requested,
                                         Level level) {
  if (has_own_rules(requested, updated)) {
    const auto now = convert(updated, *requested);
    const auto before = convert(old, *requested);
    if (now.ok() && before.ok()) return validate_update(*now, *before);
  }
  return checked_update(updated, old, level, [&](const Object& object, ErrorList& errors) {
    if (const KindRules* rules = find_rules(object.type())) {
      rules->update(object.data(), old.data(), errors);
    } else {
      check_meta_update(object, old, errors);
    }
  });
}

static void check_subresource(const Object& updated, const Object& old, std::string_view subresource,
                              ErrorList& errors) {
  const auto* pod = updated.as<corev1::Pod>();
  const auto* old_pod = old.as<corev1::Pod>();
  if (pod != nullptr && subresource == "ephemeralcontainers") {
    check_ephemeral_containers_update(*pod, *old_pod, errors);
  } else if (pod != nullptr && subresource == "resize") {
    check_pod_resize(*pod, *old_pod, errors);
  } else if (const auto* ns = updated.as<corev1::Namespace>(); ns != nullptr && subresource == "finalize") {
    check_meta_update(updated, old, errors);
    for (size_t i = 0; i < ns->spec.finalizers.size(); ++i) {
      check_finalizer_name(ns->spec.finalizers[i], Path("spec.finalizers").index(i), errors);
    }
  } else if (subresource == "status" || updated.as<certificatesv1::CertificateSigningRequest>() != nullptr) {
    const KindRules* rules = find_rules(updated.type());
    if (rules != nullptr && rules->status != nullptr) {
      rules->status(updated.data(), old.data(), errors);
    } else {
      check_meta_update(updated, old, errors);
    }
    if (const auto* request = updated.as<certificatesv1::CertificateSigningRequest>()) {
      const auto& before = *old.as<certificatesv1::CertificateSigningRequest>();
      check_signing_request_part(*request, before, subresource, errors);
    }
  } else {
    errors.append(validate_update(updated, old, nullptr, errors.level()));
  }
}

std::vector<StatusCause> validate_subresource_update(const Object& updated, const Object& old,
                                                     std::string_view subresource, Level level) {
  return checked_update(updated, old, level, [&](const Object& object, ErrorList& errors) {
    check_subresource(object, old, subresource, errors);
  });
}

}  // namespace trireme::api::validation
