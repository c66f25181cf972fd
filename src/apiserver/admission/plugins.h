#pragma once

#include <memory>
#include <vector>

#include "api/level.h"
#include "api/names.h"
#include "apiserver/admission/admission.h"
#include "apiserver/admission/configuration.h"
#include "apiserver/authz/authz.h"
#include "apiserver/watch/caches.h"

/// The built-in admission plugins, under upstream's names.
namespace trireme::apiserver::admission {

/// ServiceAccount: pods run as "default" where they name no account, the account must exist, its image pull secrets are
/// taken over, and a projected volume with a bound token is mounted into every container.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/service-accounts-admin/
std::shared_ptr<Plugin> service_account_plugin(std::shared_ptr<Caches> caches,
                                               api::RandomSource random = api::system_random);

/// Priority: resolves a pod's priorityClassName to its value, and guards the one global default.
std::shared_ptr<Plugin> priority_plugin(std::shared_ptr<Caches> caches);

/// DefaultTolerationSeconds: pods stay five minutes on a node that is not ready or not reachable.
std::shared_ptr<Plugin> default_toleration_seconds_plugin();

/// TaintNodesByCondition: a node that registers is not ready, whatever it says, until the node controller has seen it.
std::shared_ptr<Plugin> taint_nodes_by_condition_plugin();

/// NodeRestriction: a kubelet changes its own Node and Lease, and pods bound to it, only. It gets tokens for
/// the audiences that these pods name, and certificates for its own name.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#noderestriction
std::shared_ptr<Plugin> node_restriction_plugin(std::shared_ptr<Caches> caches,
                                                std::shared_ptr<authz::Authorizer> authorizer, api::Level level);

/// StorageObjectInUseProtection: claims and volumes get the finalizer that keeps them while they are used.
std::shared_ptr<Plugin> storage_object_in_use_protection_plugin();

/// DefaultStorageClass: claims that name no class get the default one.
std::shared_ptr<Plugin> default_storage_class_plugin(std::shared_ptr<Caches> caches);

/// DefaultIngressClass: ingresses that name no class, by the field or by the old annotation, get the default one.
std::shared_ptr<Plugin> default_ingress_class_plugin(std::shared_ptr<Caches> caches);

/// PersistentVolumeClaimResize: only bound claims grow, and only where their class allows it.
std::shared_ptr<Plugin> persistent_volume_claim_resize_plugin(std::shared_ptr<Caches> caches);

/// RuntimeClass: pods get the overhead, the node selector and the tolerations of the class that they name.
/// Source: https://kubernetes.io/docs/concepts/containers/runtime-class/
std::shared_ptr<Plugin> runtime_class_plugin(std::shared_ptr<Caches> caches);

/// CertificateApproval and CertificateSigning: who approves a certificate request or issues its certificate must have
/// the verb approve or sign on the signer. CertificateSubjectRestriction: nobody becomes system:masters by a request.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/admission-controllers/#certificateapproval
std::shared_ptr<Plugin> certificate_approval_plugin(std::shared_ptr<authz::Authorizer> authorizer);
std::shared_ptr<Plugin> certificate_signing_plugin(std::shared_ptr<authz::Authorizer> authorizer);
std::shared_ptr<Plugin> certificate_subject_restriction_plugin();

/// Nobody grants rights that they do not hold: RBAC's rule for writing roles and bindings. No plugin upstream, but a
/// part of the resources' storage; it cannot be disabled. Source:
/// https://kubernetes.io/docs/reference/access-authn-authz/rbac/#privilege-escalation-prevention-and-bootstrapping
std::shared_ptr<Plugin> rbac_escalation_plugin(std::shared_ptr<Caches> caches,
                                               std::shared_ptr<authz::Authorizer> authorizer);

/// --allow-privileged=false: refuses privileged containers in pods and templates, as upstream's validation does.
std::shared_ptr<Plugin> no_privileged_plugin();

/// PodSecurity: holds pods to the Pod Security Standards that their namespace's labels name, and warns of workloads
/// whose pods would be refused, and of running pods when a namespace becomes stricter.
/// Source: https://kubernetes.io/docs/concepts/security/pod-security-admission/
std::shared_ptr<Plugin> pod_security_plugin(std::shared_ptr<Caches> caches, pod_security::Settings settings = {},
                                            api::Level level = {});

/// LimitRanger: fills in the requests and limits that a namespace's LimitRanges give to containers that name none, and
/// refuses pods and claims outside their bounds.
/// Source: https://kubernetes.io/docs/concepts/policy/limit-range/
std::shared_ptr<Plugin> limit_ranger_plugin(std::shared_ptr<Caches> caches);

/// ResourceQuota: charges what an object costs to every quota it counts against, before it is written, and refuses what
/// would exceed one. Requests of one namespace that arrive together are charged with one write.
/// Source: https://kubernetes.io/docs/concepts/policy/resource-quotas/
/// What is `limited` may be consumed only where a quota covers it.
std::shared_ptr<Plugin> resource_quota_plugin(std::shared_ptr<Caches> caches, std::vector<LimitedResource> limited = {},
                                              api::Level level = {});

struct WebhookPlugins {
  std::shared_ptr<Plugin> mutating;
  std::shared_ptr<Plugin> validating;
};
/// MutatingAdmissionWebhook and ValidatingAdmissionWebhook: the former one after the other, the latter all at once.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/extensible-admission-controllers/
WebhookPlugins webhook_plugins(const std::shared_ptr<Caches>& caches,
                               const std::shared_ptr<authz::Authorizer>& authorizer,
                               const Configuration& configuration);

/// ValidatingAdmissionPolicy: expressions in CEL that requests must meet.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/validating-admission-policy/
std::shared_ptr<Plugin> validating_policy_plugin(std::shared_ptr<Caches> caches,
                                                 std::shared_ptr<authz::Authorizer> authorizer);

/// MutatingAdmissionPolicy: expressions in CEL that change objects.
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/mutating-admission-policy/
std::shared_ptr<Plugin> mutating_policy_plugin(std::shared_ptr<Caches> caches,
                                               std::shared_ptr<authz::Authorizer> authorizer);

/// PodTopologyLabels: a pod gets the zone and region labels of its node when it is bound.
std::shared_ptr<Plugin> pod_topology_labels_plugin(std::shared_ptr<Caches> caches);
/// NodeDeclaredFeatureValidator: refuses an update of a pod that its node would not carry out.
std::shared_ptr<Plugin> declared_features_plugin(std::shared_ptr<Caches> caches);
/// PodResizeValidator: refuses a resize that can never fit the pod's node.
std::shared_ptr<Plugin> resize_validator_plugin(std::shared_ptr<Caches> caches);

/// Allocating or reserving a resource claim needs the right to `resourceclaims/binding`, and reporting on a driver's
/// devices the right to `resourceclaims/driver`. Upstream checks this in the resource's storage; it cannot be disabled.
std::shared_ptr<Plugin> claim_status_plugin(std::shared_ptr<authz::Authorizer> authorizer);

/// The plugins that run only when --enable-admission-plugins names them, in upstream's order.
std::vector<std::shared_ptr<Plugin>> optional_plugins(const std::shared_ptr<Caches>& caches,
                                                      std::shared_ptr<authz::Authorizer> authorizer,
                                                      const Configuration& configuration);

/// Three of those. EventRateLimit refuses events beyond a rate. ImagePolicyWebhook asks a backend about the images of
/// pods. PodTolerationRestriction adds a namespace's default tolerations and refuses those outside its whitelist.
std::shared_ptr<Plugin> event_rate_limit_plugin(std::vector<EventLimit> limits, std::shared_ptr<Clock> clock);
std::shared_ptr<Plugin> image_policy_plugin(ImagePolicy policy, std::shared_ptr<Clock> clock);
std::shared_ptr<Plugin> toleration_restriction_plugin(TolerationPolicy policy, std::shared_ptr<Caches> caches);

/// All of them in upstream's order, without those that the configuration disables. `authorizer` answers what a plugin
/// must know of the caller's other rights; `random` names volumes.
Chain default_chain(std::shared_ptr<Caches> caches, std::shared_ptr<authz::Authorizer> authorizer,
                    api::RandomSource random = api::system_random, const Configuration& configuration = {},
                    api::Level level = {});

}  // namespace trireme::apiserver::admission
