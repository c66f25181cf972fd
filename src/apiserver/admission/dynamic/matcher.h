#pragma once

#include <vector>

#include "api/selectors.h"
#include "api/types/admissionregistrationv1.h"
#include "apiserver/admission/admission.h"
#include "apiserver/watch/caches.h"

namespace trireme::apiserver::admission {

namespace registration = api::admissionregistrationv1;

/// Which requests a webhook, a policy or a binding is for. Immutable.
class Matcher {
 public:
  /// `all_without_rules`: for a binding, which only narrows its policy.
  explicit Matcher(const registration::MatchResources& resources, bool all_without_rules = false);

  template <typename Webhook>
  static Matcher of_webhook(const Webhook& webhook) {
    registration::MatchResources resources;
    resources.namespace_selector = webhook.namespace_selector;
    resources.object_selector = webhook.object_selector;
    resources.match_policy = webhook.match_policy;
    for (const auto& rule : webhook.rules) resources.resource_rules.emplace_back().rule_with_operations = rule;
    return Matcher(resources);
  }

  /// The version of the resource that a rule names, preferably the request's; null when the request is not matched.
  Result<const api::ResourceInfo*> match(const Attributes& attributes, Caches& caches) const;
  /// False if `match` refuses every request for a resource of this name, and for its subresources.
  bool may_match(std::string_view resource) const;

 private:
  using Rules = std::vector<registration::NamedRuleWithOperations>;
  const api::ResourceInfo* find_version(const Rules& rules, const Attributes& attributes) const;
  Result<bool> selects(const Attributes& attributes, Caches& caches) const;

  Rules rules_;
  Rules excluded_;
  Result<api::LabelSelector> namespaces_;
  Result<api::LabelSelector> objects_;
  bool equivalent_;
  bool all_without_rules_;
};

/// Requests that no webhook and no policy sees: those for their own configuration, so that a broken one can be removed,
/// and the API server's own writes, so that it starts while they are unreachable.
bool is_exempt(const Attributes& attributes);

/// "CREATE", "UPDATE", "DELETE" or "CONNECT".
std::string_view operation_name(Operation operation);
/// The name that webhooks and policies see. As in upstream, it is empty in the deletion of a collection.
std::string_view request_name(const Attributes& attributes);
bool is_about_namespace(const Attributes& attributes);

}  // namespace trireme::apiserver::admission
