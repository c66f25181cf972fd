#include "apiserver/registry/device_checks.h"

#include <fmt/format.h>

#include "api/types/corev1.h"
#include "api/types/resourcev1.h"
#include "api/validation/equal.h"
#include "api/validation/field.h"
#include "cel/devices.h"

namespace trireme::apiserver {
namespace {

namespace dra = api::resourcev1;
using api::validation::ErrorList;
using api::validation::Path;

void compile_selectors(const std::vector<dra::DeviceSelector>& selectors, const Path& at, ErrorList& errors) {
  constexpr size_t kLongest = 10 * 1024;  // Validation refuses longer expressions.
  for (size_t i = 0; i < selectors.size(); ++i) {
    if (!selectors[i].cel || selectors[i].cel->expression.size() > kLongest) continue;
    const std::string& text = selectors[i].cel->expression;
    const Status checked = cel::DeviceSelector::check(text);
    const Path path = at.child("selectors").index(i).child("cel", "expression");
    if (checked.is(Reason::kForbidden)) {
      errors.forbidden(path, checked.message());
    } else if (!checked.ok()) {
      errors.invalid(path, text, checked.message());
    }
  }
}

void check_admin_access(const std::string& ns, Caches& caches, const Path& at, ErrorList& errors) {
  const auto found = caches.get<api::corev1::Namespace>("", ns);
  if (found.ok() && (*found)->metadata.labels.get(dra::kDRAAdminNamespaceLabelKey) == "true") return;
  errors.forbidden(at.child("adminAccess"),
                   fmt::format("admin access to devices requires the `{}: true` label on the containing namespace",
                               dra::kDRAAdminNamespaceLabelKey));
}

void check_requests(const dra::ResourceClaimSpec& spec, const std::string& ns, Caches& caches, const Path& at,
                    ErrorList& errors) {
  bool admin_checked = false;
  for (size_t i = 0; i < spec.devices.requests.size(); ++i) {
    const dra::DeviceRequest& request = spec.devices.requests[i];
    const Path path = at.child("devices", "requests").index(i);
    if (request.exactly && request.exactly->admin_access.value_or(false) && !std::exchange(admin_checked, true)) {
      check_admin_access(ns, caches, Path("spec.devices.requests").index(i), errors);
    }
    if (request.exactly) compile_selectors(request.exactly->selectors, path.child("exactly"), errors);
    for (size_t j = 0; j < request.first_available.size(); ++j) {
      compile_selectors(request.first_available[j].selectors, path.child("firstAvailable").index(j), errors);
    }
  }
}

void check_new_allocation(const dra::ResourceClaim& claim, const dra::ResourceClaim& old, Caches& caches,
                          ErrorList& errors) {
  if (!claim.status.allocation || old.status.allocation) return;
  const auto& results = claim.status.allocation->devices.results;
  for (size_t i = 0; i < results.size(); ++i) {
    if (!results[i].admin_access.value_or(false)) continue;
    return check_admin_access(claim.metadata.namespace_, caches, Path("status.allocation.devices.results").index(i),
                              errors);
  }
}

}  // namespace

void check_device_requests(const api::Object& object, const api::Object* old, Caches& caches, ErrorList& errors) {
  const std::string& ns = object.metadata().namespace_;
  // The specifications of claims and templates are immutable, so they are checked once.
  if (const auto* claim = object.as<dra::ResourceClaim>()) {
    if (old == nullptr) check_requests(claim->spec, ns, caches, Path("spec"), errors);
    if (old != nullptr) check_new_allocation(*claim, *old->as<dra::ResourceClaim>(), caches, errors);
  } else if (const auto* claim_template = object.as<dra::ResourceClaimTemplate>()) {
    if (old == nullptr) check_requests(claim_template->spec.spec, ns, caches, Path("spec.spec"), errors);
  } else if (const auto* device_class = object.as<dra::DeviceClass>()) {
    const bool same =
        old != nullptr && api::validation::semantic_equal(device_class->spec, old->as<dra::DeviceClass>()->spec);
    if (!same) compile_selectors(device_class->spec.selectors, Path("spec"), errors);
  }
}

}  // namespace trireme::apiserver
