#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "api/types/rbacv1.h"
#include "apiserver/authz/authz.h"
#include "apiserver/watch/object_index.h"

namespace trireme::apiserver::authz {

/// True when `rule` covers the request, by RBAC's rules for wildcards, subresources and names.
bool rule_allows(const api::rbacv1::PolicyRule& rule, const Attributes& attributes);

/// Role-based access control on the roles and bindings in the watch caches. Bindings are indexed by their subjects.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/rbac/
class RbacAuthorizer final : public Authorizer {
 public:
  explicit RbacAuthorizer(std::shared_ptr<Caches> caches);

  Decision authorize(const Attributes& attributes) override;
  UserRules rules_for(const authn::UserInfo& user, std::string_view ns) override;

 private:
  struct Grant;
  /// Calls `visit` with every grant of the user that holds in `ns`, until it returns true; true when it did.
  template <typename Visit>
  Result<bool> visit_grants(const authn::UserInfo& user, const std::string& ns, Visit visit);

  const std::shared_ptr<Caches> caches_;
  ObjectIndex cluster_bindings_;
  ObjectIndex bindings_;
};

/// Members of system:masters may do everything, whatever the roles say: the way back in.
std::shared_ptr<Authorizer> masters_authorizer();

}  // namespace trireme::apiserver::authz
