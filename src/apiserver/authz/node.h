#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/level.h"
#include "api/types/corev1.h"
#include "api/types/rbacv1.h"
#include "apiserver/authz/authz.h"
#include "apiserver/watch/object_index.h"

namespace trireme::apiserver::authz {

/// Whether a user is a kubelet: "system:node:NAME" in the group system:nodes.
bool is_kubelet(const authn::UserInfo& user);
/// The node a user is the kubelet of, or empty.
std::string node_of_user(const authn::UserInfo& user);

/// What kubelets may do: a fixed list, of which secrets, config maps, claims, volumes, attachments and tokens only as
/// far as a pod bound to the node uses them, so that a stolen node gives away no more than its own pods. Nodes and pods
/// are read by name, or pods with the selector spec.nodeName=NODE.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/node/
class NodeAuthorizer final : public Authorizer {
 public:
  explicit NodeAuthorizer(std::shared_ptr<Caches> caches, api::Level level = {});
  Decision authorize(const Attributes& attributes) override;
  UserRules rules_for(const authn::UserInfo& user, std::string_view ns) override;

 private:
  /// Whether one of the node's pods in `ns` is such that `uses(pod)`. Without `ns`: one of its pods with claims.
  template <typename Uses>
  bool any_pod(const std::string& node, std::optional<std::string_view> ns, Uses uses);
  bool uses_claim(const std::string& node, std::string_view ns, std::string_view name);
  bool uses_secret(const std::string& node, std::string_view ns, std::string_view name);
  bool uses_volume(const std::string& node, std::string_view name);
  /// Whether the object of a request for one of the resources above has to do with the node.
  bool related(const std::string& node, const Attributes& attributes);
  Decision allow_related(const std::string& node, const Attributes& attributes);
  Decision authorize_slice(const std::string& node, const Attributes& attributes);
  Decision authorize_pod(const std::string& node, const Attributes& attributes);

  const api::Level level_;
  std::shared_ptr<Caches> caches_;
  ObjectIndex pods_;     ///< By namespace and node.
  ObjectIndex volumes_;  ///< By claim.
  const std::vector<api::rbacv1::PolicyRule> rules_;
};

}  // namespace trireme::apiserver::authz
