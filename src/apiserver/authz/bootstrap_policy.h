#pragma once

#include <stop_token>
#include <vector>

#include "api/level.h"
#include "api/types/rbacv1.h"
#include "base/result.h"

namespace trireme::apiserver {
class ApiServer;
}

namespace trireme::apiserver::authz {

/// The roles and bindings every cluster starts with.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/rbac/#default-roles-and-role-bindings
std::vector<api::rbacv1::ClusterRole> bootstrap_cluster_roles(api::Level level = {});
std::vector<api::rbacv1::ClusterRoleBinding> bootstrap_cluster_role_bindings(api::Level level = {});
std::vector<api::rbacv1::Role> bootstrap_roles(api::Level level = {});
std::vector<api::rbacv1::RoleBinding> bootstrap_role_bindings();
/// The rules of the role system:node, whose binding has no subjects: the node authorizer grants them, most of them for
/// a node's own objects only.
std::vector<api::rbacv1::PolicyRule> node_rules(api::Level level = {});

/// Creates what is missing and adds what existing roles and bindings lack (rights, subjects, labels), except where the
/// annotation rbac.authorization.kubernetes.io/autoupdate is "false". Nothing is ever taken away.
/// With `nodes_run_network`, nodes get the rights that the overlay, proxy, DNS and network policies need.
Status reconcile_bootstrap_policy(ApiServer& server, std::stop_token stop, bool nodes_run_network = true);

}  // namespace trireme::apiserver::authz
