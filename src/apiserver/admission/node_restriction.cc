#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/node_labels.h"
#include "api/pod_references.h"
#include "api/status_convert.h"
#include "api/types/authenticationv1.h"
#include "api/types/certificatesv1.h"
#include "api/types/coordinationv1.h"
#include "api/types/corev1.h"
#include "api/types/resourcev1.h"
#include "api/types/storagev1.h"
#include "api/validation/equal.h"
#include "api/volumes.h"
#include "apiserver/admission/plugins.h"
#include "apiserver/authz/node.h"
#include "base/text.h"
#include "net/x509.h"

namespace trireme::apiserver::admission {
namespace {

using api::authenticationv1::TokenRequest;
using api::certificatesv1::CertificateSigningRequest;
using api::coordinationv1::Lease;
using api::corev1::Node;
using api::corev1::PersistentVolumeClaim;
using api::corev1::Pod;
using api::corev1::ServiceAccount;
using api::storagev1::CSINode;
using api::validation::semantic_equal;

/// The labels that differ and that a kubelet may not change, joined with ", ".
std::string forbidden_labels(const api::Map<std::string>& before, const api::Map<std::string>& after) {
  std::set<std::string_view> changed;
  for (const auto& [label, value] : after) {
    const auto old = before.find(label);
    if (old == before.end() || old->second != value) changed.insert(label);
  }
  for (const auto& [label, value] : before) {
    if (!after.contains(label)) changed.insert(label);
  }
  std::erase_if(changed, api::kubelet_may_set_label);
  return join_texts(changed, ", ");
}

/// The CSI driver of a pod's volume; empty if the volume has none, or is not bound.
std::string csi_driver_of(const Pod& pod, const api::corev1::Volume& volume, Caches& caches) {
  if (volume.volume_source.csi) return volume.volume_source.csi->driver;
  const std::string claim_name = api::claim_name(pod, volume);
  if (claim_name.empty()) return {};
  const auto claim = caches.get<PersistentVolumeClaim>(pod.metadata.namespace_, claim_name);
  if (!claim.ok() || (*claim)->spec.volume_name.empty()) return {};
  const auto bound = caches.get<api::corev1::PersistentVolume>("", (*claim)->spec.volume_name);
  if (!bound.ok() || !(*bound)->spec.persistent_volume_source.csi) return {};
  return (*bound)->spec.persistent_volume_source.csi->driver;
}

/// Whether a projected volume of the pod, or the CSI driver of one of its volumes, asks for tokens of this audience.
bool pod_needs_audience(const Pod& pod, const std::string& audience, Caches& caches) {
  const auto projects = [&](const api::corev1::VolumeProjection& source) {
    return source.service_account_token && source.service_account_token->audience == audience;
  };
  return std::ranges::any_of(pod.spec.volumes, [&](const api::corev1::Volume& volume) {
    if (const auto& projected = volume.volume_source.projected)
      return std::ranges::any_of(projected->sources, projects);
    const std::string name = csi_driver_of(pod, volume, caches);
    if (name.empty()) return false;
    const auto driver = caches.get<api::storagev1::CSIDriver>("", name);
    return driver.ok() &&
           std::ranges::count((*driver)->spec.token_requests, audience, &api::storagev1::TokenRequest::audience) > 0;
  });
}

class NodeRestrictionPlugin final : public Plugin {
 public:
  NodeRestrictionPlugin(std::shared_ptr<Caches> caches, std::shared_ptr<authz::Authorizer> authorizer, api::Level level)
      : caches_(std::move(caches)), authorizer_(std::move(authorizer)), level_(level) {}
  std::string_view name() const override { return "NodeRestriction"; }

  Status admit(Attributes& attributes) override {
    if (!authz::is_kubelet(*attributes.user)) return {};
    const std::string node = authz::node_of_user(*attributes.user);
    if (node.empty()) {
      return forbidden(attributes, fmt::format("could not determine node from user \"{}\"", attributes.user->name));
    }
    const api::TypeInfo* type = attributes.resource->type;
    if (type == &api::type_info<Node>()) return admit_node(node, attributes);
    if (type == &api::type_info<Pod>()) return admit_pod(node, attributes);
    if (type == &api::type_info<PersistentVolumeClaim>()) return admit_claim(node, attributes);
    if (type == &api::type_info<ServiceAccount>()) return admit_token(node, attributes);
    if (type == &api::type_info<CertificateSigningRequest>()) return admit_signing_request(node, attributes);
    if (type == &api::type_info<Lease>()) return admit_lease(node, attributes);
    if (type == &api::type_info<api::resourcev1::ResourceSlice>()) return admit_slice(node, attributes);
    if (type == &api::type_info<CSINode>() && name_of(attributes) != node) {
      return forbidden(attributes, "can only access CSINode with the same name as the requesting node");
    }
    return {};
  }

 private:
  static Status refuse(const Attributes& attributes, const std::string& node, std::string_view what) {
    return forbidden(attributes, fmt::format("node \"{}\" {}", node, what));
  }

  static std::string_view name_of(const Attributes& attributes) {
    if (!attributes.name.empty() || attributes.object == nullptr) return attributes.name;
    return attributes.object->metadata().name;
  }

  static Status admit_node(const std::string& node, const Attributes& attributes) {
    const std::string_view name = name_of(attributes);
    if (name != node) return refuse(attributes, node, fmt::format("is not allowed to modify node \"{}\"", name));
    const Node* updated = attributes.object != nullptr ? attributes.object->as<Node>() : nullptr;
    if (updated == nullptr) return {};
    if (attributes.old_object == nullptr) {
      if (updated->spec.config_source) {
        return refuse(attributes, node, "is not allowed to create pods with a non-nil configSource");
      }
      const std::string labels = forbidden_labels({}, updated->metadata.labels);
      if (labels.empty()) return {};
      return refuse(attributes, node, "is not allowed to set the following labels: " + labels);
    }
    const Node& before = *attributes.old_object->as<Node>();
    if (updated->spec.config_source &&
        !(before.spec.config_source && semantic_equal(*updated->spec.config_source, *before.spec.config_source))) {
      return refuse(attributes, node, "is not allowed to update configSource to a new non-nil configSource");
    }
    const bool same_taints = std::ranges::equal(updated->spec.taints, before.spec.taints,
                                                [](const auto& a, const auto& b) { return semantic_equal(a, b); });
    if (!same_taints) return refuse(attributes, node, "is not allowed to modify taints");
    // With another owner, the node could have the garbage collector delete it, and register again without its taints.
    const bool same_owners = std::ranges::equal(updated->metadata.owner_references, before.metadata.owner_references,
                                                [](const auto& a, const auto& b) { return semantic_equal(a, b); });
    if (!same_owners) return refuse(attributes, node, "is not allowed to modify ownerReferences");
    const std::string labels = forbidden_labels(before.metadata.labels, updated->metadata.labels);
    return labels.empty() ? Status() : forbidden(attributes, "is not allowed to modify labels: " + labels);
  }

  Status admit_pod(const std::string& node, const Attributes& attributes) {
    const std::string& subresource = attributes.subresource;
    if (!subresource.empty() && subresource != "status" && subresource != "eviction") {
      return forbidden(
          attributes,
          fmt::format("unexpected pod subresource \"{}\", only 'status' and 'eviction' are allowed", subresource));
    }
    if (subresource.empty() && attributes.operation == Operation::kCreate) return admit_mirror_pod(node, attributes);
    if (subresource.empty() && attributes.operation == Operation::kUpdate) {
      return forbidden(attributes, fmt::format("unexpected operation \"UPDATE\", node \"{}\" can only create and "
                                               "delete mirror pods",
                                               node));
    }
    const auto pod = caches_->get<Pod>(attributes.ns, attributes.name);
    if (!pod.ok()) return {};  // the registry answers what is not there
    if ((*pod)->spec.node_name != node) {
      if (subresource == "eviction") {
        return forbidden(attributes, fmt::format("node {} can only evict pods with spec.nodeName set to itself", node));
      }
      return refuse(attributes, node,
                    subresource.empty() ? "can only delete pods with spec.nodeName set to itself"
                                        : "can only update pod status for pods with spec.nodeName set to itself");
    }
    if (subresource != "status" || attributes.object == nullptr || attributes.old_object == nullptr) return {};
    const Pod& updated = *attributes.object->as<Pod>();
    const Pod& before = *attributes.old_object->as<Pod>();
    // By its labels a pod belongs to services, controllers and policies.
    if (updated.metadata.labels != before.metadata.labels) {
      return refuse(attributes, node, "cannot update labels through pod status");
    }
    const bool same_claims =
        std::ranges::equal(updated.status.resource_claim_statuses, before.status.resource_claim_statuses,
                           [](const auto& a, const auto& b) { return semantic_equal(a, b); });
    if (!same_claims) return refuse(attributes, node, "cannot update resource claim statues");
    const auto& extended = updated.status.extended_resource_claim_status;
    const auto& extended_before = before.status.extended_resource_claim_status;
    const bool same_extended =
        extended && extended_before ? semantic_equal(*extended, *extended_before) : !extended && !extended_before;
    return same_extended ? Status() : refuse(attributes, node, "cannot update extended resource claim status");
  }

  Status admit_mirror_pod(const std::string& node, const Attributes& attributes) {
    const Pod& pod = *attributes.object->as<Pod>();
    if (!pod.metadata.annotations.contains(api::corev1::kMirrorPodAnnotationKey)) {
      return forbidden(attributes,
                       fmt::format("pod does not have \"{}\" annotation, node \"{}\" can only create mirror pods",
                                   api::corev1::kMirrorPodAnnotationKey, node));
    }
    if (pod.spec.node_name != node) {
      return refuse(attributes, node, "can only create pods with spec.nodeName set to itself");
    }
    TRY(check_owner(node, attributes, pod.metadata.owner_references));
    // Or a node could read whatever object it names, by way of the node authorizer.
    if (const std::string_view used = api::object_used_by(pod); !used.empty()) {
      return refuse(attributes, node, fmt::format("can not create pods that reference {}", used));
    }
    return {};
  }

  /// A mirror pod belongs to its node, so that it is collected with it.
  Status check_owner(const std::string& node, const Attributes& attributes,
                     const std::vector<api::metav1::OwnerReference>& owners) {
    if (owners.size() > 1) {
      return refuse(attributes, node, "can only create pods with a single owner reference set to itself");
    }
    if (owners.empty() || owners[0].api_version != "v1" || owners[0].kind != "Node" || owners[0].name != node) {
      return refuse(attributes, node, "can only create pods with an owner reference set to itself");
    }
    const auto& owner = owners[0];
    if (!owner.controller.value_or(false)) {
      return refuse(attributes, node, "can only create pods with a controller owner reference set to itself");
    }
    if (owner.block_owner_deletion.value_or(false)) {
      return refuse(attributes, node, "must not set blockOwnerDeletion on an owner reference");
    }
    TRY_ASSIGN(const auto stored, caches_->get<Node>("", node));
    if (owner.uid == stored->metadata.uid) return {};
    return forbidden(attributes,
                     fmt::format("node {} UID mismatch: expected {} got {}", node, owner.uid, stored->metadata.uid));
  }

  /// A kubelet tells how large a volume has become, and nothing else about its claim.
  static Status admit_claim(const std::string& node, const Attributes& attributes) {
    if (attributes.subresource != "status" || attributes.object == nullptr || attributes.old_object == nullptr) {
      return forbidden(attributes, "may only update PVC status");
    }
    const auto& before = *attributes.old_object->as<PersistentVolumeClaim>();
    PersistentVolumeClaim rest = *attributes.object->as<PersistentVolumeClaim>();
    rest.metadata.resource_version = before.metadata.resource_version;  // Empty: whatever is stored.
    rest.metadata.managed_fields = before.metadata.managed_fields;
    rest.status.capacity = before.status.capacity;
    rest.status.conditions = before.status.conditions;
    rest.status.allocated_resources = before.status.allocated_resources;
    rest.status.allocated_resource_statuses = before.status.allocated_resource_statuses;
    if (semantic_equal(rest, before)) return {};
    return refuse(attributes, node, "is not allowed to update fields other than status.quantity and status.conditions");
  }

  /// A kubelet gets tokens only for pods that run on its node, and bound to them.
  Status admit_token(const std::string& node, const Attributes& attributes) {
    const TokenRequest* request = attributes.object != nullptr ? attributes.object->as<TokenRequest>() : nullptr;
    if (attributes.subresource != "token" || request == nullptr) return {};
    const auto& bound = request->spec.bound_object_ref;
    if (!bound || bound->kind != "Pod" || bound->api_version != "v1" || bound->name.empty()) {
      return forbidden(attributes, "node requested token not bound to a pod");
    }
    if (bound->uid.empty()) {
      return forbidden(attributes, "node requested token with a pod binding without a uid");
    }
    const auto pod = caches_->get<Pod>(attributes.ns, bound->name);
    if (pod.status().is(Reason::kNotFound)) return api::not_found({"", "pod"}, bound->name);
    TRY(pod.status());
    if ((*pod)->metadata.uid != bound->uid) {
      return forbidden(attributes,
                       fmt::format("the UID in the bound object reference ({}) does not match the UID in record. The "
                                   "object might have been deleted and then recreated",
                                   bound->uid));
    }
    if ((*pod)->spec.node_name != node) {
      return forbidden(attributes, "node requested token bound to a pod scheduled on a different node");
    }
    if (!level_.has(api::Feature::kNodeAudienceRestriction)) return {};
    return admit_audience(**pod, request->spec.audiences, attributes);
  }

  Status admit_audience(const Pod& pod, const std::vector<std::string>& audiences, const Attributes& attributes) const {
    if (audiences.size() > 1) return forbidden(attributes, "node may only request 0 or 1 audiences");
    const std::string audience = audiences.empty() ? "" : audiences.front();
    if (pod_needs_audience(pod, audience, *caches_)) return {};
    authz::Attributes question;
    question.user = *attributes.user;
    question.verb = "request-serviceaccounts-token-audience";
    question.namespace_ = attributes.ns;
    question.version = "v1";
    question.resource = audience;
    question.name = attributes.name;
    question.is_resource = true;
    if (authorizer_->authorize(question).allowed()) return {};
    return forbidden(
        attributes,
        fmt::format(
            "audience \"{}\" not found in pod spec volume, {} is not authorized to request tokens for this audience",
            audience, attributes.user->name));
  }

  static Status admit_signing_request(const std::string& node, const Attributes& attributes) {
    if (attributes.operation != Operation::kCreate) return {};
    const auto& spec = attributes.object->as<CertificateSigningRequest>()->spec;
    if (spec.signer_name != api::certificatesv1::kKubeletServingSignerName &&
        spec.signer_name != api::certificatesv1::kKubeAPIServerClientKubeletSignerName) {
      return {};
    }
    const auto parsed = net::parse_request(spec.request);
    if (!parsed.ok()) return forbidden(attributes, "unable to parse csr: " + parsed.status().message());
    if (parsed->common_name == attributes.user->name) return {};
    return forbidden(attributes, fmt::format("can only create a node CSR with CN=system:node:{}", node));
  }

  /// The node authorizer checks updates. It cannot know the node of a slice that is created, or deleted in a
  /// collection.
  static Status admit_slice(const std::string& node, const Attributes& attributes) {
    if (attributes.operation == Operation::kUpdate) return {};
    const bool creates = attributes.operation == Operation::kCreate;
    const api::Object& slice = creates ? *attributes.object : *attributes.old_object;
    if (slice.as<api::resourcev1::ResourceSlice>()->spec.node_name == node) return {};
    return forbidden(attributes, fmt::format("can only {} ResourceSlice with the same NodeName as the requesting node",
                                             creates ? "create" : "delete"));
  }

  static Status admit_lease(const std::string& node, const Attributes& attributes) {
    if (attributes.ns != "kube-node-lease") {
      return forbidden(attributes, "can only access leases in the \"kube-node-lease\" system namespace");
    }
    if (name_of(attributes) == node) return {};
    return forbidden(attributes, "can only access node lease with the same name as the requesting node");
  }

  std::shared_ptr<Caches> caches_;
  const std::shared_ptr<authz::Authorizer> authorizer_;
  const api::Level level_;
};

}  // namespace

std::shared_ptr<Plugin> node_restriction_plugin(std::shared_ptr<Caches> caches,
                                                std::shared_ptr<authz::Authorizer> authorizer, api::Level level) {
  return std::make_shared<NodeRestrictionPlugin>(std::move(caches), std::move(authorizer), level);
}

}  // namespace trireme::apiserver::admission
