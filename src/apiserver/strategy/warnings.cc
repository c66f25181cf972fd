// Warning headers for objects that are accepted though part of them is deprecated or does nothing.

#include <fmt/format.h>

#include <set>
#include <string_view>
#include <tuple>
#include <utility>

#include "api/custom_resource.h"
#include "api/structural/check_schema.h"
#include "api/structural/validate.h"
#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "api/types/corev1.h"
#include "api/types/discoveryv1.h"
#include "api/types/networkingv1.h"
#include "api/types/nodev1.h"
#include "api/types/resourcev1.h"
#include "api/types/storagev1.h"
#include "api/validation/equal.h"
#include "api/validation/field.h"
#include "api/validation/meta.h"
#include "api/volumes.h"
#include "apiserver/strategy/address_warnings.h"
#include "apiserver/strategy/app_armor.h"
#include "apiserver/strategy/certificate_texts.h"
#include "apiserver/strategy/pod_warnings.h"
#include "apiserver/strategy/strategy.h"
#include "base/text.h"

namespace trireme::apiserver::strategy {
namespace {

using namespace api;  // NOLINT: kinds of several groups
using api::go_quote;
using validation::Path;

void warn_template(const corev1::PodTemplateSpec& pod_template, const Path& at, WarningList& out) {
  warn_pod(pod_template.metadata, pod_template.spec, at, out);
  out.add_all(app_armor_warnings(pod_template.metadata, pod_template.spec, at));
}

void warn_job(const batchv1::JobSpec& spec, const Path& at, WarningList& out) {
  constexpr int32_t kManyCompletions = 100'000;
  constexpr int32_t kManyAtOnce = 10'000;
  if (spec.completion_mode && *spec.completion_mode == batchv1::kIndexedCompletion &&
      spec.completions.value_or(0) > kManyCompletions && spec.parallelism.value_or(0) > kManyAtOnce) {
    warn(out, at,
         "In Indexed Jobs with a number of completions higher than 10^5 and a parallelism higher than 10^4, Kubernetes "
         "might not be able to track completedIndexes when a big number of indexes fail");
  }
  warn_template(spec.template_, at.child("template"), out);
}

void warn_service(const corev1::Service& service, Level level, WarningList& out) {
  const corev1::ServiceSpec& spec = service.spec;
  if (service.metadata.annotations.contains("service.kubernetes.io/topology-aware-hints")) {
    out.add(
        "annotation service.kubernetes.io/topology-aware-hints is deprecated, please use "
        "service.kubernetes.io/topology-mode instead");
  }
  if (spec.cluster_ip == api::corev1::kClusterIPNone) {
    if (!spec.load_balancer_ip.empty()) out.add("spec.loadBalancerIP is ignored for headless services");
    if (!spec.external_ips.empty()) out.add("spec.externalIPs is ignored for headless services");
    if (spec.session_affinity != corev1::kServiceAffinityNone)
      out.add("spec.SessionAffinity is ignored for headless services");
  }
  const bool external_name = spec.type == corev1::kServiceTypeExternalName;
  if (level.has(Feature::kExternalIpsDeprecation) && !spec.external_ips.empty() && !external_name &&
      spec.cluster_ip != corev1::kClusterIPNone) {
    out.add("spec.externalIPs is deprecated and may no longer be implemented in some clusters");
  }
  if (external_name && !spec.external_ips.empty()) {
    out.add("spec.externalIPs is ignored when spec.type is \"ExternalName\"");
  }
  if (!external_name && !spec.external_name.empty()) {
    out.add("spec.externalName is ignored when spec.type is not \"ExternalName\"");
  }
  if (level.has(Feature::kPreferCloseDeprecation) &&
      spec.traffic_distribution == corev1::kServiceTrafficDistributionPreferClose) {
    out.add(R"(spec.trafficDistribution: "PreferClose" is deprecated; use "PreferSameZone")");
  }
}

void warn_quota(const Object& object, Level level, WarningList& out) {
  const auto* quota = object.as<corev1::ResourceQuota>();
  if (quota == nullptr || !level.has(Feature::kQuotaWarnings)) return;
  const auto& hard = quota->spec.hard;
  for (const std::string_view name : {"cpu", "memory", "storage", "ephemeral-storage"}) {
    auto request = hard.find(fmt::format("requests.{}", name));
    if (request == hard.end() && (name == "cpu" || name == "memory")) request = hard.find(name);
    const auto limit = hard.find(fmt::format("limits.{}", name));
    if (request == hard.end() || limit == hard.end() || request->second <= limit->second) continue;
    out.add(fmt::format("ResourceQuota {} ({}) should be less than {} ({})", request->first,
                        request->second.to_string(), limit->first, limit->second.to_string()));
  }
}

void warn_csi_driver(const Object& object, const Object* old, Level level, WarningList& out) {
  const auto* driver = object.as<storagev1::CSIDriver>();
  if (driver == nullptr || !level.has(Feature::kCsiTokensInSecrets)) return;
  const auto& requests = driver->spec.token_requests;
  if (requests.empty() || driver->spec.service_account_token_in_secrets) return;
  const auto same = [](const auto& a, const auto& b) { return validation::semantic_equal(a, b); };
  if (old != nullptr && std::ranges::equal(requests, old->as<storagev1::CSIDriver>()->spec.token_requests, same))
    return;
  out.add(
      "spec.serviceAccountTokenInSecrets is unset; if supported by this CSI driver, set to true to prevent possible "
      "logging of tokens in volume attributes");
}

void warn_selinux_mount(const Object& object, const Object* old, WarningList& out) {
  const auto* driver = object.as<storagev1::CSIDriver>();
  if (driver == nullptr || driver->spec.se_linux_mount != true) return;
  if (old != nullptr && old->as<storagev1::CSIDriver>()->spec.se_linux_mount == true) return;
  out.add(
      "spec.seLinuxMount: Trireme's kubelet mounts no volume with an SELinux context; this matters only on nodes with "
      "SELinux");
}

void warn_resource_slice(const Object& object, Level level, WarningList& out) {
  const auto* slice = object.as<resourcev1::ResourceSlice>();
  if (slice == nullptr || !level.has(Feature::kDeviceExtensions) || slice->spec.driver == lowered(slice->spec.driver))
    return;
  out.add(fmt::format("spec.driver: driver names should be lowercase; {} contains uppercase characters",
                      go_quote(slice->spec.driver)));
}

void warn_secret(const corev1::Secret& secret, WarningList& out) {
  if (secret.type != corev1::kSecretTypeTLS) return;
  std::string problem =
      key_pair_problem(secret.data.get(corev1::kTLSCertKey), secret.data.get(corev1::kTLSPrivateKeyKey));
  if (!problem.empty()) out.add(std::move(problem));
}

void warn_node(const corev1::Node& node, WarningList& out) {
  if (!node.spec.external_id.empty()) {
    out.add("spec.externalID: this field is deprecated, and is unused by Kubernetes");
  }
}

void warn_ingress(const networkingv1::Ingress& ingress, WarningList& out) {
  constexpr std::string_view kClass = "kubernetes.io/ingress.class";
  if (ingress.metadata.annotations.contains(kClass) && !ingress.spec.ingress_class_name) {
    out.add(fmt::format("annotation {} is deprecated, please use 'spec.ingressClassName' instead", go_quote(kClass)));
  }
}

constexpr std::string_view kClassAnnotation = "volume.beta.kubernetes.io/storage-class";
constexpr std::string_view kUseClassField = "deprecated since v1.8; use \"storageClassName\" attribute instead";

void warn_claim(const corev1::PersistentVolumeClaim& claim, WarningList& out) {
  if (claim.metadata.annotations.contains(kClassAnnotation)) {
    warn(out, Path("metadata.annotations").key(kClassAnnotation), kUseClassField);
  }
  warn_claim_size(claim.spec, Path("spec"), out);
}

void warn_volume(const corev1::PersistentVolume& volume, WarningList& out) {
  const auto& annotations = volume.metadata.annotations;
  const Path at("metadata.annotations");
  if (annotations.contains(kClassAnnotation)) warn(out, at.key(kClassAnnotation), kUseClassField);
  if (annotations.contains(api::kBetaMountOptions)) {
    warn(out, at.key(api::kBetaMountOptions), "deprecated since v1.31; use \"mountOptions\" attribute instead");
  }
  if (volume.spec.persistent_volume_reclaim_policy == corev1::kPersistentVolumeReclaimRecycle) {
    warn(out, Path("spec.persistentVolumeReclaimPolicy"),
         "The Recycle reclaim policy is deprecated. Instead, the recommended approach is to use dynamic provisioning.");
  }
  if (volume.spec.node_affinity && volume.spec.node_affinity->required) {
    const auto& terms = volume.spec.node_affinity->required->node_selector_terms;
    for (size_t i = 0; i < terms.size(); ++i) {
      warn_node_term(terms[i], Path("spec.nodeAffinity.required.nodeSelectorTerms").index(i), out);
    }
  }
  const auto& source = volume.spec.persistent_volume_source;
  const std::tuple<bool, std::string_view, std::string_view> kinds[] = {
      {source.cephfs.has_value(), "cephfs", "deprecated in v1.28, non-functional in v1.31+"},
      {source.photon_persistent_disk.has_value(), "photonPersistentDisk",
       "deprecated in v1.11, non-functional in v1.16+"},
      {source.rbd.has_value(), "rbd", "deprecated in v1.28, non-functional in v1.31+"},
      {source.scale_io.has_value(), "scaleIO", "deprecated in v1.16, non-functional in v1.22+"},
      {source.storageos.has_value(), "storageOS", "deprecated in v1.22, non-functional in v1.25+"},
      {source.glusterfs.has_value(), "glusterfs", "deprecated in v1.25, non-functional in v1.26+"}};
  for (const auto& [set, name, message] : kinds) {
    if (set) warn(out, Path("spec").child(name), message);
  }
}

void warn_storage_class(const storagev1::StorageClass& storage_class, WarningList& out) {
  for (size_t i = 0; i < storage_class.allowed_topologies.size(); ++i) {
    const auto& expressions = storage_class.allowed_topologies[i].match_label_expressions;
    for (size_t j = 0; j < expressions.size(); ++j) {
      const std::string_view message = deprecated_node_label(expressions[j].key);
      if (message.empty()) continue;
      warn(out, Path("allowedTopologies").index(i).child("matchLabelExpressions").index(j).child("key"), message);
    }
  }
}

void warn_storage_capacity(const storagev1::CSIStorageCapacity& capacity, WarningList& out) {
  if (!capacity.node_topology) return;
  const Path at("nodeTopology");
  const auto& expressions = capacity.node_topology->match_expressions;
  for (size_t i = 0; i < expressions.size(); ++i) {
    const std::string& key = expressions[i].key;
    if (const std::string_view message = deprecated_node_label(key); !message.empty()) {
      warn(out, at.child("matchExpressions").index(i).child("key"), fmt::format("{} is {}", key, message));
    }
  }
  for (const auto& [label, value] : capacity.node_topology->match_labels) {
    const std::string_view message = deprecated_node_label(label);
    if (!message.empty()) warn(out, at.child("matchLabels", label), message);
  }
}

void warn_runtime_class(const nodev1::RuntimeClass& runtime_class, WarningList& out) {
  if (!runtime_class.scheduling) return;
  for (const auto& [label, value] : runtime_class.scheduling->node_selector) {
    const std::string_view message = deprecated_node_label(label);
    if (!message.empty()) warn(out, Path("scheduling.nodeSelector"), message);
  }
}

/// What the object's name becomes a part of that a host name is made of; empty when nothing.
std::string_view use_of_name(const Object& object) {
  if (object.as<corev1::Pod>() != nullptr) return "the Pod's hostname";
  const bool names_pods = object.as<corev1::ReplicationController>() != nullptr ||
                          object.as<appsv1::Deployment>() != nullptr || object.as<appsv1::ReplicaSet>() != nullptr ||
                          object.as<batchv1::Job>() != nullptr || object.as<batchv1::CronJob>() != nullptr;
  return names_pods ? "Pod names and hostnames" : "";
}

void warn_name(const Object& object, WarningList& out) {
  const std::string& name = object.metadata().name;
  const std::string_view use = use_of_name(object);
  if (use.empty() || name.empty()) return;
  const auto problems = validation::name_problems(validation::NameRule::kLabel, name);
  if (problems.empty()) return;
  warn(out, Path("metadata.name"),
       fmt::format("this is used in {}, which can result in surprising behavior; a DNS label is recommended: [{}]", use,
                   join_texts(problems, " ")));
}

void warn_contents(const Object& object, Level level, WarningList& out) {
  warn_addresses(object, out);
  const Path at("spec.template");
  if (const auto* pod = object.as<corev1::Pod>()) {
    warn_pod(pod->metadata, pod->spec, Path(), out);
  } else if (const auto* pod_template = object.as<corev1::PodTemplate>()) {
    warn_template(pod_template->template_, Path("template"), out);
  } else if (const auto* controller = object.as<corev1::ReplicationController>()) {
    if (controller->spec.template_) warn_template(*controller->spec.template_, at, out);
  } else if (const auto* deployment = object.as<appsv1::Deployment>()) {
    warn_template(deployment->spec.template_, at, out);
  } else if (const auto* replica_set = object.as<appsv1::ReplicaSet>()) {
    warn_template(replica_set->spec.template_, at, out);
  } else if (const auto* daemon_set = object.as<appsv1::DaemonSet>()) {
    warn_template(daemon_set->spec.template_, at, out);
  } else if (const auto* stateful_set = object.as<appsv1::StatefulSet>()) {
    warn_template(stateful_set->spec.template_, at, out);
  } else if (const auto* job = object.as<batchv1::Job>()) {
    warn_job(job->spec, Path("spec"), out);
  } else if (const auto* cron_job = object.as<batchv1::CronJob>()) {
    warn_job(cron_job->spec.job_template.spec, Path("spec.jobTemplate.spec"), out);
  } else if (const auto* service = object.as<corev1::Service>()) {
    warn_service(*service, level, out);
  } else if (const auto* secret = object.as<corev1::Secret>()) {
    warn_secret(*secret, out);
  } else if (const auto* node = object.as<corev1::Node>()) {
    warn_node(*node, out);
  } else if (const auto* ingress = object.as<networkingv1::Ingress>()) {
    warn_ingress(*ingress, out);
  } else if (const auto* claim = object.as<corev1::PersistentVolumeClaim>()) {
    warn_claim(*claim, out);
  } else if (const auto* volume = object.as<corev1::PersistentVolume>()) {
    warn_volume(*volume, out);
  } else if (const auto* storage_class = object.as<storagev1::StorageClass>()) {
    warn_storage_class(*storage_class, out);
  } else if (const auto* capacity = object.as<storagev1::CSIStorageCapacity>()) {
    warn_storage_capacity(*capacity, out);
  } else if (const auto* runtime_class = object.as<nodev1::RuntimeClass>()) {
    warn_runtime_class(*runtime_class, out);
  }
}

/// Of custom objects: other kinds refuse such finalizers. Those that `old` has were warned of before.
void warn_finalizers(const Object& object, const Object* old, WarningList& out) {
  if (!is_custom(object.type())) return;
  std::set<std::string> added(object.metadata().finalizers.begin(), object.metadata().finalizers.end());
  if (old != nullptr) {
    for (const std::string& finalizer : old->metadata().finalizers) added.erase(finalizer);
  }
  for (const std::string& finalizer : added) {
    if (finalizer.contains('/') || finalizer == corev1::kFinalizerKubernetes ||
        finalizer == metav1::kFinalizerOrphanDependents || finalizer == metav1::kFinalizerDeleteDependents) {
      continue;
    }
    const bool has_domain = finalizer.contains('.');
    warn(
        out, Path("metadata.finalizers"),
        fmt::format("{}: prefer a domain-qualified finalizer name{} to avoid accidental conflicts with other finalizer "
                    "writers",
                    go_quote(finalizer), has_domain ? " including a path (/)" : ""));
  }
}

/// `field` is "Spec" in updates and empty before, which are the paths that upstream gives.
void warn_stateful_set(const Object& object, std::string_view field, WarningList& out) {
  const auto* stateful_set = object.as<appsv1::StatefulSet>();
  if (stateful_set == nullptr) return;
  for (size_t i = 0; i < stateful_set->spec.volume_claim_templates.size(); ++i) {
    const Path at = Path("spec.volumeClaimTemplates").index(i);
    warn_claim_size(stateful_set->spec.volume_claim_templates[i].spec, field.empty() ? at : at.child(field), out);
  }
  if (stateful_set->spec.revision_history_limit.value_or(0) < 0) {
    warn(out, Path("spec.revisionHistoryLimit"),
         "a negative value retains all historical revisions; a value >= 0 is recommended");
  }
}

void warn_service_account(const Object& account, const Object* old, WarningList& out) {
  constexpr std::string_view kMountable = "kubernetes.io/enforce-mountable-secrets";
  if (account.as<corev1::ServiceAccount>() == nullptr || !account.metadata().annotations.contains(kMountable)) return;
  if (old != nullptr && old->metadata().annotations.contains(kMountable)) return;
  warn(out, Path("metadata.annotations").key(kMountable),
       "deprecated in v1.32+; prefer separate namespaces to isolate access to mounted secrets");
}

/// Whether an update is one of those that cannot help their object's warnings: users do not write pods' and ingresses'
/// updates, or nothing has changed that is warned of.
bool is_silent_update(const Object& updated, const Object& old) {
  if (updated.as<corev1::Pod>() != nullptr || updated.as<networkingv1::Ingress>() != nullptr) return true;
  if (const auto* daemon_set = updated.as<appsv1::DaemonSet>()) {
    return validation::semantic_equal(daemon_set->spec.template_, old.as<appsv1::DaemonSet>()->spec.template_);
  }
  const bool has_template = !use_of_name(updated).empty() || updated.as<appsv1::StatefulSet>() != nullptr ||
                            updated.as<corev1::PodTemplate>() != nullptr;
  return has_template && updated.metadata().generation == old.metadata().generation;
}

bool has_unknown_format(const apiextensionsv1::JSONSchemaProps& schema, api::Level level) {
  const std::string& format = schema.format;
  if (format.empty() || (schema.type != "string" && !level.has(api::Feature::kNumberFormats))) return false;
  if (schema.type == "integer") return format != "int32" && format != "int64";
  if (schema.type == "number") return format != "float" && format != "double";
  return (schema.type != "string" && !schema.type.empty()) || !structural::is_known_format(format);
}

void collect_unknown_formats(const apiextensionsv1::JSONSchemaProps& schema, api::Level level,
                             std::set<std::string>& formats) {
  if (has_unknown_format(schema, level)) formats.insert(schema.format);
  for (const auto& [name, property] : schema.properties) collect_unknown_formats(property, level, formats);
  for (const auto* list : {&schema.all_of, &schema.any_of, &schema.one_of}) {
    for (const auto& branch : *list) collect_unknown_formats(branch, level, formats);
  }
  if (schema.items && schema.items->schema) collect_unknown_formats(*schema.items->schema, level, formats);
  if (schema.additional_properties && schema.additional_properties->schema)
    collect_unknown_formats(*schema.additional_properties->schema, level, formats);
}

std::set<std::string> unknown_formats(const Object* object, api::Level level) {
  std::set<std::string> formats;
  const auto* definition = object != nullptr ? object->as<apiextensionsv1::CustomResourceDefinition>() : nullptr;
  if (definition == nullptr) return formats;
  for (const auto& version : definition->spec.versions) {
    if (version.schema && version.schema->open_apiv_3_schema)
      collect_unknown_formats(*version.schema->open_apiv_3_schema, level, formats);
  }
  return formats;
}

/// Formats that are new in a definition, and that nothing will check.
void warn_formats(const Object& object, const Object* old, api::Level level, WarningList& out) {
  const std::set<std::string> before = unknown_formats(old, level);
  for (const std::string& format : unknown_formats(&object, level)) {
    if (!before.contains(format)) out.add("unrecognized format " + go_quote(format));
  }
}

/// k3s's CoreDNS imports this config map.
void warn_coredns_custom(const Object& object, WarningList& out) {
  const auto* map = object.as<corev1::ConfigMap>();
  if (map == nullptr || map->metadata.name != "coredns-custom" || map->metadata.namespace_ != "kube-system") return;
  out.add("the built-in DNS server does not read coredns-custom; use the settings dns-host and dns-stub-domain");
}

}  // namespace

WarningList warnings_before_create(const Object& object) {
  const auto* pod = object.as<corev1::Pod>();
  return pod != nullptr ? app_armor_warnings(pod->metadata, pod->spec) : WarningList();
}

WarningList warnings_on_create(const Object& object, Level level) {
  WarningList out;
  warn_finalizers(object, nullptr, out);
  warn_name(object, out);
  warn_formats(object, nullptr, level, out);
  warn_contents(object, level, out);
  warn_quota(object, level, out);
  warn_csi_driver(object, nullptr, level, out);
  warn_selinux_mount(object, nullptr, out);
  warn_resource_slice(object, level, out);
  warn_stateful_set(object, "", out);
  warn_coredns_custom(object, out);
  warn_service_account(object, nullptr, out);
  if (const auto* slice = object.as<api::discoveryv1::EndpointSlice>();
      slice != nullptr && slice->address_type == "FQDN")
    warn(out, Path("spec.addressType"), "FQDN endpoints are deprecated");
  return out;
}

WarningList warnings_on_update(const Object& updated, const Object& old, Level level) {
  WarningList out;
  warn_finalizers(updated, &old, out);
  warn_formats(updated, &old, level, out);
  if (!is_silent_update(updated, old)) warn_contents(updated, level, out);
  warn_csi_driver(updated, &old, level, out);
  warn_selinux_mount(updated, &old, out);
  warn_resource_slice(updated, level, out);
  if (const auto* cron_job = updated.as<batchv1::CronJob>();
      cron_job != nullptr && cron_job->spec.schedule.contains("TZ")) {
    out.add(
        "cannot use TZ or CRON_TZ in spec.spec.schedule, use timeZone instead, see "
        "https://kubernetes.io/docs/concepts/workloads/controllers/cron-jobs/ for more details");
  }
  warn_stateful_set(updated, "Spec", out);
  warn_coredns_custom(updated, out);
  warn_service_account(updated, &old, out);
  return out;
}

WarningList warnings_on_status(const Object& updated) {
  WarningList out;
  warn_status_addresses(updated, out);
  return out;
}

}  // namespace trireme::apiserver::strategy
