#include "apiserver/authz/rbac.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "apiserver/authn/service_account.h"
#include "apiserver/authz/rule_words.h"
#include "apiserver/watch/resource_cache.h"

namespace trireme::apiserver::authz {
namespace {

using api::rbacv1::ClusterRole;
using api::rbacv1::ClusterRoleBinding;
using api::rbacv1::PolicyRule;
using api::rbacv1::Role;
using api::rbacv1::RoleBinding;
using api::rbacv1::RoleRef;
using api::rbacv1::Subject;
using authn::kServiceAccountPrefix;

bool resource_matches(const PolicyRule& rule, const Attributes& attributes) {
  if (attributes.subresource.empty()) return has_or_all(rule.resources, attributes.resource);
  return has(rule.resources, "*") || has(rule.resources, attributes.resource + "/" + attributes.subresource) ||
         has(rule.resources, "*/" + attributes.subresource);
}

/// The term by which the bindings of a user or group in `ns` are found. A namespace has no slash.
std::string subject_term(std::string_view ns, bool is_group, std::string_view name) {
  std::string term(ns);
  return term.append(is_group ? "/g" : "/u").append(name);
}

template <typename Binding>
std::vector<std::string> subject_terms(const api::Object& object) {
  const Binding& binding = *object.as<Binding>();
  const std::string& ns = binding.metadata.namespace_;
  std::vector<std::string> terms;
  for (const Subject& subject : binding.subjects) {
    if (subject.kind == "ServiceAccount") {
      const std::string& account_ns = subject.namespace_.empty() ? ns : subject.namespace_;
      terms.push_back(subject_term(ns, false, fmt::format("{}{}:{}", kServiceAccountPrefix, account_ns, subject.name)));
    } else if (subject.kind == "User" || subject.kind == "Group") {
      terms.push_back(subject_term(ns, subject.kind == "Group", subject.name));
    }
  }
  return terms;
}

/// The rules of a role; null if there is no such role. Unlike `Caches::get` it never asks the store.
template <typename RoleKind>
Result<std::shared_ptr<const std::vector<PolicyRule>>> rules_of_role(Caches& caches, std::string_view ns,
                                                                     std::string_view name) {
  TRY_ASSIGN(const CachedPointer role, caches.find(api::resource_of<RoleKind>(), ns, name));
  using Rules = std::shared_ptr<const std::vector<PolicyRule>>;
  return role ? Rules(role, &role->object().template as<RoleKind>()->rules) : Rules();
}

class MastersAuthorizer final : public Authorizer {
 public:
  Decision authorize(const Attributes& attributes) override {
    return attributes.user.in_group(authn::kMastersGroup) ? Decision::allow() : Decision::no_opinion();
  }
  /// None: the group's rules are those of its ClusterRoleBinding, cluster-admin.
  UserRules rules_for(const authn::UserInfo&, std::string_view) override { return {}; }
};

}  // namespace

bool rule_allows(const PolicyRule& rule, const Attributes& attributes) {
  if (!has_or_all(rule.verbs, attributes.verb)) return false;
  if (!attributes.is_resource) return has_path(rule.non_resource_urls, attributes.path);
  return has_or_all(rule.api_groups, attributes.group) && resource_matches(rule, attributes) &&
         (rule.resource_names.empty() || has(rule.resource_names, attributes.name));
}

/// One binding as one of its subjects sees it.
struct RbacAuthorizer::Grant {
  const api::metav1::ObjectMeta& binding;
  const RoleRef& role;
  const std::vector<Subject>& subjects;
  bool to_group = false;
  std::string_view name;  ///< Of the user or group.
  std::shared_ptr<const std::vector<PolicyRule>> rules = {};

  template <typename Binding>
  static Grant of(const CachedObject& object, bool to_group, std::string_view name) {
    const Binding& typed = *object.object().as<Binding>();
    return {typed.metadata, typed.role_ref, typed.subjects, to_group, name};
  }

  std::string subject() const {
    const auto is_user = [this](const Subject& each) { return each.kind == "User" && each.name == name; };
    if (to_group || std::ranges::any_of(subjects, is_user))
      return fmt::format("{} \"{}\"", to_group ? "Group" : "User", name);
    const std::string_view account = name.substr(kServiceAccountPrefix.size());
    const size_t colon = account.rfind(':');
    return fmt::format("ServiceAccount \"{}/{}\"", account.substr(colon + 1), account.substr(0, colon));
  }

  std::string reason() const {
    const bool everywhere = binding.namespace_.empty();
    return fmt::format(R"(RBAC: allowed by {}RoleBinding "{}{}{}" of {} "{}" to {})", everywhere ? "Cluster" : "",
                       binding.name, everywhere ? "" : "/", binding.namespace_, role.kind, role.name, subject());
  }
};

RbacAuthorizer::RbacAuthorizer(std::shared_ptr<Caches> caches)
    : caches_(std::move(caches)),
      cluster_bindings_(caches_, api::resource_of<ClusterRoleBinding>(), subject_terms<ClusterRoleBinding>),
      bindings_(caches_, api::resource_of<RoleBinding>(), subject_terms<RoleBinding>) {}

template <typename Visit>
Result<bool> RbacAuthorizer::visit_grants(const authn::UserInfo& user, const std::string& ns, Visit visit) {
  const auto visit_scope = [&](std::string_view scope, bool is_group, const std::string& name) -> Result<bool> {
    const bool everywhere = scope.empty();
    TRY_ASSIGN(const auto found,
               (everywhere ? cluster_bindings_ : bindings_).find(subject_term(scope, is_group, name)));
    for (const CachedPointer& binding : found) {
      Grant grant = everywhere ? Grant::of<ClusterRoleBinding>(*binding, is_group, name)
                               : Grant::of<RoleBinding>(*binding, is_group, name);
      if (grant.role.kind == "ClusterRole") {
        TRY_ASSIGN(grant.rules, rules_of_role<ClusterRole>(*caches_, "", grant.role.name));
      } else if (grant.role.kind == "Role" && !everywhere) {
        TRY_ASSIGN(grant.rules, rules_of_role<Role>(*caches_, scope, grant.role.name));
      }
      if (grant.rules && visit(grant)) return true;  // A binding to a role that is not there grants nothing.
    }
    return false;
  };
  // A review may name any text as its namespace; one with a slash would read as another term.
  const bool has_namespace = !ns.empty() && !ns.contains('/');
  for (size_t i = 0; i <= user.groups.size(); ++i) {
    const std::string& name = i == 0 ? user.name : user.groups[i - 1];
    TRY_ASSIGN(bool done, visit_scope("", i > 0, name));
    if (!done && has_namespace) {
      TRY_ASSIGN(done, visit_scope(ns, i > 0, name));
    }
    if (done) return true;
  }
  return false;
}

Decision RbacAuthorizer::authorize(const Attributes& attributes) {
  std::string reason;
  const Result<bool> allowed = visit_grants(attributes.user, attributes.namespace_, [&](const Grant& grant) {
    const auto allows = [&](const PolicyRule& rule) { return rule_allows(rule, attributes); };
    if (std::ranges::none_of(*grant.rules, allows)) return false;
    reason = grant.reason();
    return true;
  });
  if (!allowed.ok()) return Decision::no_opinion("RBAC: " + allowed.status().message());
  return *allowed ? Decision::allow(std::move(reason)) : Decision::no_opinion();
}

UserRules RbacAuthorizer::rules_for(const authn::UserInfo& user, std::string_view ns) {
  UserRules result;
  std::set<std::pair<std::string, std::string>> seen;  // a user may be bound by name and by several groups
  const Result<bool> visited = visit_grants(user, std::string(ns), [&](const Grant& grant) {
    if (!seen.emplace(grant.binding.namespace_, grant.binding.name).second) return false;
    for (const PolicyRule& rule : *grant.rules) {
      if (!rule.resources.empty()) {
        result.resources.push_back({rule.verbs, rule.api_groups, rule.resources, rule.resource_names});
      }
      if (!rule.non_resource_urls.empty() && grant.binding.namespace_.empty()) {
        result.paths.push_back({rule.verbs, rule.non_resource_urls});
      }
    }
    return false;
  });
  result.incomplete = !visited.ok();
  if (!visited.ok()) result.evaluation_error = visited.status().message();
  return result;
}

std::shared_ptr<Authorizer> masters_authorizer() { return std::make_shared<MastersAuthorizer>(); }

}  // namespace trireme::apiserver::authz
