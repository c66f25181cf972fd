#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/status_convert.h"
#include "api/types/resourcev1.h"
#include "api/validation/equal.h"
#include "api/validation/field.h"
#include "apiserver/admission/plugins.h"
#include "base/text.h"

namespace trireme::apiserver::admission {
namespace {

using api::resourcev1::ResourceClaim;
using api::resourcev1::ResourceClaimStatus;

bool same_binding(ResourceClaimStatus a, ResourceClaimStatus b) {
  a.devices.clear();
  b.devices.clear();
  return api::validation::semantic_equal(a, b);
}

/// The drivers whose entries of `status.devices` are in only one of the two.
std::set<std::string> changed_drivers(const ResourceClaimStatus& a, const ResourceClaimStatus& b) {
  std::set<std::string> drivers;
  for (const auto& [own, other] : {std::pair(&a, &b), std::pair(&b, &a)}) {
    for (const auto& device : own->devices) {
      const auto is_same = [&](const auto& each) { return api::validation::semantic_equal(each, device); };
      if (std::ranges::none_of(other->devices, is_same)) drivers.insert(device.driver);
    }
  }
  return drivers;
}

/// Empty unless the allocation is for exactly one node, by name.
std::string_view allocated_node(const api::resourcev1::AllocationResult& allocation) {
  if (!allocation.node_selector || allocation.node_selector->node_selector_terms.size() != 1) return {};
  const auto& term = allocation.node_selector->node_selector_terms[0];
  if (!term.match_expressions.empty() || term.match_fields.size() != 1) return {};
  const auto& field = term.match_fields[0];
  const bool by_name = field.key == "metadata.name" && field.operator_ == "In" && field.values.size() == 1;
  return by_name ? std::string_view(field.values[0]) : std::string_view();
}

class ClaimStatusPermissions final : public Plugin {
 public:
  explicit ClaimStatusPermissions(std::shared_ptr<authz::Authorizer> authorizer) : authorizer_(std::move(authorizer)) {}
  std::string_view name() const override { return "ResourceClaimStatusPermissions"; }

  Status validate(const Attributes& attributes) override {
    const auto* claim = attributes.subresource == "status" ? attributes.object->as<ResourceClaim>() : nullptr;
    if (claim == nullptr) return {};
    const ResourceClaimStatus& old = attributes.old_object->as<ResourceClaim>()->status;
    authz::Attributes request{.user = *attributes.user,
                              .verb = attributes.patch ? "patch" : "update",
                              .group = attributes.resource->group,
                              .version = attributes.resource->version,
                              .resource = attributes.resource->resource,
                              .subresource = "binding",
                              .is_resource = true};
    api::validation::ErrorList errors;
    if (const Status allowed = same_binding(claim->status, old) ? Status() : authz::require(*authorizer_, request);
        !allowed.ok()) {
      errors.forbidden(
          api::validation::Path("status.allocation"),
          fmt::format(
              R"(changing status.allocation or status.reservedFor requires resource="resourceclaims/binding", verb="{}" permission: {})",
              request.verb, allowed.message()));
    }
    request.subresource = "driver";
    request.namespace_ = attributes.ns;
    if (claim->status.allocation) check_drivers(request, claim->status, old, errors);
    return errors.empty() ? Status() : api::invalid(request.group, "ResourceClaim", attributes.name, errors.take());
  }

 private:
  void check_drivers(authz::Attributes request, const ResourceClaimStatus& status, const ResourceClaimStatus& old,
                     api::validation::ErrorList& errors) const {
    std::vector<std::string> verbs = {"arbitrary-node:" + request.verb};
    const std::string_view node = authn::associated_node(request.user);
    if (!node.empty() && node == allocated_node(*status.allocation))
      verbs.insert(verbs.begin(), "associated-node:" + request.verb);
    for (const std::string& driver : changed_drivers(status, old)) {
      request.name = driver;
      Status first;
      const bool allowed = std::ranges::any_of(verbs, [&](const std::string& verb) {
        request.verb = verb;
        const Status answer = authz::require(*authorizer_, request);
        if (first.ok()) first = answer;
        return answer.ok();
      });
      if (allowed) continue;
      errors.forbidden(
          api::validation::Path("status.devices"),
          fmt::format(
              R"(changing status.devices requires resource="resourceclaims/driver", verb="[{}]" permission: {})",
              join_texts(verbs, " "), first.message()));
    }
  }

  const std::shared_ptr<authz::Authorizer> authorizer_;
};

}  // namespace

std::shared_ptr<Plugin> claim_status_plugin(std::shared_ptr<authz::Authorizer> authorizer) {
  return std::make_shared<ClaimStatusPermissions>(std::move(authorizer));
}

}  // namespace trireme::apiserver::admission
