#include "apiserver/authz/node.h"

#include <fmt/format.h>

#include <algorithm>
#include <initializer_list>

#include "api/local_path.h"
#include "api/pod_references.h"
#include "api/resource_claims.h"
#include "api/selectors.h"
#include "api/types/storagev1.h"
#include "apiserver/authz/bootstrap_policy.h"
#include "apiserver/authz/rbac.h"

namespace trireme::apiserver::authz {
namespace {

using api::corev1::PersistentVolume;
using api::corev1::Pod;
using api::rbacv1::PolicyRule;

constexpr std::string_view kUserPrefix = "system:node:";
constexpr std::string_view kNodesGroup = "system:nodes";

bool is_one_of(std::string_view value, std::initializer_list<std::string_view> values) {
  return std::ranges::find(values, value) != values.end();
}

bool reads(const Attributes& attributes) { return is_one_of(attributes.verb, {"get", "list", "watch"}); }

std::string namespaced_term(std::string_view ns, std::string_view name) { return fmt::format("{}/{}", ns, name); }

/// "namespace/node", and for a pod with claims the node alone, whose name has no slash.
std::vector<std::string> placement_terms(const api::Object& object) {
  const Pod& pod = *object.as<Pod>();
  if (pod.spec.node_name.empty()) return {};
  std::vector<std::string> terms = {namespaced_term(pod.metadata.namespace_, pod.spec.node_name)};
  if (!api::claims_used_by(pod).empty()) terms.push_back(pod.spec.node_name);
  return terms;
}

std::vector<std::string> claim_terms(const api::Object& object) {
  const auto& claim = object.as<PersistentVolume>()->spec.claim_ref;
  if (!claim) return {};
  return {namespaced_term(claim->namespace_, claim->name)};
}

bool selects_node(const Attributes& attributes, const std::string& node) {
  const auto selector = api::FieldSelector::parse(attributes.field_selector);
  const std::string* selected = selector.ok() ? selector->exact("spec.nodeName") : nullptr;
  return selected != nullptr && *selected == node;
}

/// Leases and CSINodes: objects that are called like their node.
Decision authorize_own(const std::string& node, const Attributes& attributes, std::string_view what) {
  if (!is_one_of(attributes.verb, {"get", "create", "update", "patch", "delete"})) {
    return Decision::no_opinion(fmt::format("can only get, create, update, patch, or delete a {}", what));
  }
  const bool lease = attributes.resource == "leases";
  if (lease && attributes.namespace_ != "kube-node-lease") {
    return Decision::no_opinion("can only access leases in the \"kube-node-lease\" system namespace");
  }
  if (!lease && !attributes.subresource.empty()) {
    return Decision::no_opinion("cannot authorize CSINode subresources");
  }
  // A create's name is in the body, where the admission plugin NodeRestriction checks it.
  if (attributes.verb == "create" || attributes.name == node) return Decision::allow();
  return Decision::no_opinion(fmt::format("can only access {} with the same name as the requesting node", what));
}

Decision authorize_node(const std::string& node, const Attributes& attributes) {
  const std::string& verb = attributes.verb;
  if (attributes.subresource == "status" && is_one_of(verb, {"update", "patch"})) return Decision::allow();
  if (!attributes.subresource.empty()) return Decision::no_opinion();
  // NodeRestriction holds these to the node's own object.
  if (is_one_of(verb, {"create", "update", "patch"})) return Decision::allow();
  if (!reads(attributes)) return Decision::no_opinion();
  if (attributes.name == node) return Decision::allow();
  if (attributes.name.empty()) {
    return Decision::no_opinion(fmt::format("node '{}' cannot read all nodes, only its own Node object", node));
  }
  return Decision::no_opinion(
      fmt::format("node '{}' cannot read '{}', only its own Node object", node, attributes.name));
}

/// What must hold for requests that concern one related object only; empty when it does.
std::string_view objection(const Attributes& attributes, api::Level level) {
  const bool core = attributes.group.empty();
  if (core && is_one_of(attributes.resource, {"secrets", "configmaps"})) {
    if (!reads(attributes)) return "can only read resources of this type";
    if (!attributes.subresource.empty()) return "cannot read subresource";
    return attributes.namespace_.empty() ? "can only read namespaced object of this type" : "";
  }
  if (core && attributes.resource == "serviceaccounts") {
    if (level.has(api::Feature::kNodeReadsServiceAccounts) && attributes.verb == "get" &&
        attributes.subresource.empty())
      return "";
    if (attributes.verb != "create" || attributes.name.empty()) {
      return "can only create tokens for individual service accounts";
    }
    return attributes.subresource == "token" ? "" : "can only create token subresource of serviceaccount";
  }
  if (core && attributes.resource == "persistentvolumeclaims" && attributes.subresource == "status") {
    return is_one_of(attributes.verb, {"update", "patch"}) ? "" : "can only get/update/patch this type";
  }
  if (attributes.verb != "get") return "can only get individual resources of this type";
  return attributes.subresource.empty() ? "" : "cannot get subresource";
}

}  // namespace

bool is_kubelet(const authn::UserInfo& user) {
  return user.name.starts_with(kUserPrefix) && user.in_group(kNodesGroup);
}

std::string node_of_user(const authn::UserInfo& user) {
  return is_kubelet(user) ? user.name.substr(kUserPrefix.size()) : "";
}

NodeAuthorizer::NodeAuthorizer(std::shared_ptr<Caches> caches, api::Level level)
    : level_(level),
      caches_(std::move(caches)),
      pods_(caches_, api::resource_of<Pod>(), placement_terms),
      volumes_(caches_, api::resource_of<PersistentVolume>(), claim_terms),
      rules_(node_rules(level)) {}

template <typename Uses>
bool NodeAuthorizer::any_pod(const std::string& node, std::optional<std::string_view> ns, Uses uses) {
  const auto pods = pods_.find(ns ? namespaced_term(*ns, node) : node);
  return pods.ok() && std::ranges::any_of(*pods, [&](const CachedPointer& each) {
           const Pod& pod = *each->object().as<Pod>();
           // Mirror pods are a node's own work: they must not open anything to it.
           return pod.spec.node_name == node &&
                  !pod.metadata.annotations.contains(api::corev1::kMirrorPodAnnotationKey) && uses(pod);
         });
}

bool NodeAuthorizer::uses_claim(const std::string& node, std::string_view ns, std::string_view name) {
  return any_pod(node, ns, [&](const Pod& pod) { return api::pod_uses_claim(pod, name); });
}

bool NodeAuthorizer::uses_volume(const std::string& node, std::string_view name) {
  const auto volume = caches_->get<PersistentVolume>("", name);
  if (!volume.ok()) return false;
  // The kubelet removes the directory of a local volume after the last pod that used it was deleted.
  if ((*volume)->metadata.annotations.get(api::kLocalPathNode) == node) return true;
  if (!(*volume)->spec.claim_ref) return false;
  return uses_claim(node, (*volume)->spec.claim_ref->namespace_, (*volume)->spec.claim_ref->name);
}

bool NodeAuthorizer::uses_secret(const std::string& node, std::string_view ns, std::string_view name) {
  if (any_pod(node, ns, [&](const Pod& pod) { return api::pod_uses_secret(pod, name); })) return true;
  return any_pod(node, std::nullopt, [&](const Pod& pod) {
    return std::ranges::any_of(api::claims_used_by(pod), [&](const std::string& claim) {
      const auto volumes = volumes_.find(namespaced_term(pod.metadata.namespace_, claim));
      return volumes.ok() && std::ranges::any_of(*volumes, [&](const CachedPointer& volume) {
               return api::volume_uses_secret(*volume->object().as<PersistentVolume>(), ns, name);
             });
    });
  });
}

bool NodeAuthorizer::related(const std::string& node, const Attributes& attributes) {
  const std::string& ns = attributes.namespace_;
  const std::string& name = attributes.name;
  if (attributes.resource == "volumeattachments") {
    const auto attachment = caches_->get<api::storagev1::VolumeAttachment>("", name);
    return attachment.ok() && (*attachment)->spec.node_name == node;
  }
  if (attributes.resource == "resourceslices") {
    const auto slice = caches_->get<api::resourcev1::ResourceSlice>("", name);
    return slice.ok() && (*slice)->spec.node_name == node;
  }
  if (attributes.resource == "persistentvolumes") return uses_volume(node, name);
  if (ns.empty()) return false;
  if (attributes.resource == "pods") {
    const auto pod = caches_->get<Pod>(ns, name);
    return pod.ok() && (*pod)->spec.node_name == node;
  }
  if (attributes.resource == "secrets") return uses_secret(node, ns, name);
  if (attributes.resource == "persistentvolumeclaims") return uses_claim(node, ns, name);
  return any_pod(node, ns, [&](const Pod& pod) {
    if (attributes.resource == "resourceclaims") return api::uses_resource_claim(pod, name);
    return attributes.resource == "configmaps" ? api::pod_uses_config_map(pod, name)
                                               : pod.spec.service_account_name == name;
  });
}

Decision NodeAuthorizer::allow_related(const std::string& node, const Attributes& attributes) {
  if (attributes.name.empty()) return Decision::no_opinion("No Object name found");
  if (related(node, attributes)) return Decision::allow();
  return Decision::no_opinion(fmt::format("no relationship found between node '{}' and this object", node));
}

Decision NodeAuthorizer::authorize_pod(const std::string& node, const Attributes& attributes) {
  const std::string& verb = attributes.verb;
  // NodeRestriction holds all writes to the node's own pods.
  const bool writes = attributes.subresource.empty()         ? is_one_of(verb, {"create", "delete"})
                      : attributes.subresource == "status"   ? is_one_of(verb, {"update", "patch"})
                      : attributes.subresource == "eviction" ? verb == "create"
                                                             : false;
  if (writes) return Decision::allow();
  if (!attributes.subresource.empty() || !reads(attributes)) return Decision::no_opinion();
  if (verb != "get" && selects_node(attributes, node)) return Decision::allow();
  if (verb == "get" || !attributes.name.empty()) return allow_related(node, attributes);
  return Decision::no_opinion("can only list/watch pods with spec.nodeName field selector");
}

Decision NodeAuthorizer::authorize_slice(const std::string& node, const Attributes& attributes) {
  const std::string& verb = attributes.verb;
  if (!attributes.subresource.empty()) return Decision::no_opinion("cannot authorize ResourceSlice subresources");
  if (verb == "create") return Decision::allow();  // NodeRestriction checks the body.
  if (is_one_of(verb, {"get", "update", "patch", "delete"})) return allow_related(node, attributes);
  if (is_one_of(verb, {"list", "watch", "deletecollection"}) && selects_node(attributes, node))
    return Decision::allow();
  return Decision::no_opinion("can only list/watch/deletecollection resourceslices with nodeName field selector");
}

Decision NodeAuthorizer::authorize(const Attributes& attributes) {
  if (!is_kubelet(attributes.user)) return Decision::no_opinion();
  const std::string node = node_of_user(attributes.user);
  if (node.empty()) return Decision::no_opinion(fmt::format("unknown node for user \"{}\"", attributes.user.name));
  if (attributes.is_resource) {
    const std::string& resource = attributes.resource;
    const bool core = attributes.group.empty();
    if (core && resource == "pods") return authorize_pod(node, attributes);
    if (core && resource == "nodes") return authorize_node(node, attributes);
    if (attributes.group == "coordination.k8s.io" && resource == "leases") {
      return authorize_own(node, attributes, "node lease");
    }
    const bool storage = attributes.group == "storage.k8s.io";
    if (storage && resource == "csinodes") return authorize_own(node, attributes, "CSINode");
    const bool devices = attributes.group == api::resourcev1::kGroupName;
    if (devices && resource == "resourceslices") return authorize_slice(node, attributes);
    const bool by_relation = (devices && resource == "resourceclaims") ||
                             (core && is_one_of(resource, {"secrets", "configmaps", "persistentvolumeclaims",
                                                           "persistentvolumes", "serviceaccounts"})) ||
                             (storage && resource == "volumeattachments");
    if (by_relation) {
      const std::string_view wrong = objection(attributes, level_);
      return wrong.empty() ? allow_related(node, attributes) : Decision::no_opinion(std::string(wrong));
    }
  }
  const bool listed =
      std::ranges::any_of(rules_, [&](const PolicyRule& candidate) { return rule_allows(candidate, attributes); });
  return listed ? Decision::allow() : Decision::no_opinion();
}

UserRules NodeAuthorizer::rules_for(const authn::UserInfo& user, std::string_view) {
  UserRules result;
  if (node_of_user(user).empty()) return result;
  // Some rules hold for the node's own objects only, which a list of rules cannot say.
  result.incomplete = true;
  result.evaluation_error = "node authorizer does not support user rule resolution";
  return result;
}

}  // namespace trireme::apiserver::authz
