#include <initializer_list>
#include <utility>

#include "apiserver/admission/plugins.h"

namespace trireme::apiserver::admission {

Chain default_chain(std::shared_ptr<Caches> caches, std::shared_ptr<authz::Authorizer> authorizer,
                    api::RandomSource random, const Configuration& configuration, api::Level level) {
  Chain chain;
  const auto add = [&](std::initializer_list<std::shared_ptr<Plugin>> plugins) {
    for (const auto& plugin : plugins) {
      if (!configuration.disabled.contains(plugin->name())) chain.add(plugin);
    }
  };
  add({limit_ranger_plugin(caches), service_account_plugin(caches, std::move(random)),
       node_restriction_plugin(caches, authorizer, level), taint_nodes_by_condition_plugin(),
       default_toleration_seconds_plugin(), pod_security_plugin(caches, configuration.pod_security, level),
       priority_plugin(caches), default_storage_class_plugin(caches), storage_object_in_use_protection_plugin(),
       persistent_volume_claim_resize_plugin(caches), runtime_class_plugin(caches),
       certificate_approval_plugin(authorizer), certificate_signing_plugin(authorizer),
       certificate_subject_restriction_plugin(), default_ingress_class_plugin(caches)});
  for (auto& plugin : optional_plugins(caches, authorizer, configuration)) {
    if (configuration.enabled.contains(plugin->name())) chain.add(std::move(plugin));
  }
  if (!configuration.allow_privileged) chain.add(no_privileged_plugin());
  chain.provisions_namespaces = configuration.enabled.contains("NamespaceAutoProvision");
  if (level.has(api::Feature::kPodTopologyLabels)) add({pod_topology_labels_plugin(caches)});
  if (level.has(api::Feature::kNodeDeclaredFeatures)) add({declared_features_plugin(caches)});
  if (level.has(api::Feature::kResizeValidator)) add({resize_validator_plugin(caches)});
  if (level.has(api::Feature::kGranularClaimStatus)) chain.add(claim_status_plugin(authorizer));
  if (level.has(api::Feature::kMutatingAdmissionPolicy)) add({mutating_policy_plugin(caches, authorizer)});
  const WebhookPlugins webhooks = webhook_plugins(caches, authorizer, configuration);
  // The quota comes last, so that nothing is charged for what another plugin refuses.
  add({webhooks.mutating, validating_policy_plugin(caches, authorizer), webhooks.validating,
       resource_quota_plugin(caches, configuration.limited_resources, level)});
  chain.add(rbac_escalation_plugin(std::move(caches), std::move(authorizer)));
  return chain;
}

}  // namespace trireme::apiserver::admission
