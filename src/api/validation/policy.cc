// Disruption budgets, autoscalers and certificate signing requests.

#include <fmt/format.h>

#include <algorithm>
#include <cctype>
#include <set>
#include <tuple>

#include "api/codec.h"
#include "api/conditions.h"
#include "api/names.h"
#include "api/types/autoscalingv2.h"
#include "api/types/certificatesv1.h"
#include "api/types/policyv1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/resources.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"
#include "api/validation/signing_request.h"
#include "api/validation/workload.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

// Disruption budgets

void budget_create(const policyv1::PodDisruptionBudget& object, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  const size_t before = errors.size();
  if (spec.min_available && spec.max_unavailable) {
    errors.invalid(at, shown_json(spec), "minAvailable and maxUnavailable cannot be both set");
  }
  auto check_amount = [&](const std::optional<IntOrString>& amount, std::string_view field) {
    if (!amount) return;
    check_int_or_percent(*amount, at.child(field), errors);
    check_at_most_all(*amount, at.child(field), errors);
  };
  check_amount(spec.min_available, "minAvailable");
  check_amount(spec.max_unavailable, "maxUnavailable");
  if (spec.selector) check_selector(*spec.selector, at.child("selector"), errors);
  if (const auto& policy = spec.unhealthy_pod_eviction_policy;
      policy && *policy != "AlwaysAllow" && *policy != "IfHealthyBudget") {
    errors.not_supported(at.child("unhealthyPodEvictionPolicy"), *policy, {"AlwaysAllow", "IfHealthyBudget"});
  }
  // Budgets have no rule for their names; every kind's metadata is looked at once the kind's own rules are kept.
  if (errors.size() == before) {
    check_object_meta(object.metadata, true, NameRule::kPathSegment, Path("metadata"), errors, ShortFinalizers::kAny);
  }
}

void budget_update(const policyv1::PodDisruptionBudget& updated, const policyv1::PodDisruptionBudget& old,
                   ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  budget_create(updated, errors);
}

void budget_status(const policyv1::PodDisruptionBudget& updated, const policyv1::PodDisruptionBudget& old,
                   ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors, ShortFinalizers::kAny);
  const Path at("status");
  check_condition_list(updated.status.conditions, at.child("conditions"), errors);
  check_not_negative(updated.status.disruptions_allowed, at.child("disruptionsAllowed"), errors);
  check_not_negative(updated.status.current_healthy, at.child("currentHealthy"), errors);
  check_not_negative(updated.status.desired_healthy, at.child("desiredHealthy"), errors);
  check_not_negative(updated.status.expected_pods, at.child("expectedPods"), errors);
}

// Autoscalers

void check_reference(const autoscalingv2::CrossVersionObjectReference& reference, const Path& at, ErrorList& errors) {
  auto check_part = [&](const std::string& text, std::string_view field) {
    if (text.empty()) {
      errors.required(at.child(field));
    } else {
      check_name(NameRule::kPathSegment, text, at.child(field), errors);
    }
  };
  check_part(reference.kind, "kind");
  check_part(reference.name, "name");
  if (errors.level().has(Feature::kScaleTargetVersion) && std::ranges::count(reference.api_version, '/') > 1) {
    errors.invalid(at.child("apiVersion"), reference.api_version,
                   "unexpected GroupVersion string: " + reference.api_version);
  }
}

void check_target(const autoscalingv2::MetricTarget& target, const Path& at, ErrorList& errors) {
  if (target.type.empty()) {
    errors.required(at.child("type"), "must specify a metric target type");
  }
  if (target.type != "Utilization" && target.type != "Value" && target.type != "AverageValue") {
    errors.invalid(at.child("type"), target.type, "must be either Utilization, Value, or AverageValue");
  }
  if (target.value && target.value->sign() != 1) {
    errors.invalid(at.child("value"), target.value->to_string(), "must be positive");
  }
  if (target.average_value && target.average_value->sign() != 1) {
    errors.invalid(at.child("averageValue"), target.average_value->to_string(), "must be positive");
  }
  if (target.average_utilization && *target.average_utilization < 1) {
    errors.invalid(at.child("averageUtilization"), *target.average_utilization, "must be greater than 0");
  }
}

/// A resource's target is an average: of the use or of its part of the request.
void check_resource_target(const autoscalingv2::MetricTarget& target, const Path& at, ErrorList& errors) {
  check_target(target, at.child("target"), errors);
  if (!target.average_utilization && !target.average_value) {
    errors.required(at.child("target", "averageUtilization"),
                    "must set either a target raw value or a target utilization");
  }
  if (target.average_utilization && target.average_value) {
    errors.forbidden(at.child("target", "averageValue"),
                     "may not set both a target raw value and a target utilization");
  }
}

void check_identifier(const autoscalingv2::MetricIdentifier& identifier, const Path& at, ErrorList& errors) {
  if (identifier.name.empty()) {
    errors.required(at.child("name"), "must specify a metric name");
  } else {
    check_name(NameRule::kPathSegment, identifier.name, at.child("name"), errors);
  }
}

void check_source(const autoscalingv2::ObjectMetricSource& source, const Path& at, ErrorList& errors) {
  check_reference(source.described_object, at.child("describedObject"), errors);
  check_identifier(source.metric, at.child("metric"), errors);
  check_target(source.target, at.child("target"), errors);
  if (!source.target.value && !source.target.average_value) {
    errors.required(at.child("target", "averageValue"), "must set either a target value or averageValue");
  }
}

void check_source(const autoscalingv2::ExternalMetricSource& source, const Path& at, ErrorList& errors) {
  check_identifier(source.metric, at.child("metric"), errors);
  check_target(source.target, at.child("target"), errors);
  if (!source.target.value && !source.target.average_value) {
    errors.required(at.child("target", "averageValue"),
                    "must set either a target value for metric or a per-pod target");
  }
  if (source.target.value && source.target.average_value) {
    errors.forbidden(at.child("target", "value"), "may not set both a target value for metric and a per-pod target");
  }
}

void check_source(const autoscalingv2::PodsMetricSource& source, const Path& at, ErrorList& errors) {
  check_identifier(source.metric, at.child("metric"), errors);
  check_target(source.target, at.child("target"), errors);
  if (!source.target.average_value) {
    errors.required(at.child("target", "averageValue"), "must specify a positive target averageValue");
  }
}

void check_source(const autoscalingv2::ResourceMetricSource& source, const Path& at, ErrorList& errors) {
  if (source.name.empty()) errors.required(at.child("name"), "must specify a resource name");
  check_resource_target(source.target, at, errors);
}

void check_source(const autoscalingv2::ContainerResourceMetricSource& source, const Path& at, ErrorList& errors) {
  if (source.name.empty()) {
    errors.required(at.child("name"), "must specify a resource name");
  } else {
    check_container_resource_name(source.name, at.child("name"), errors);
  }
  if (source.container.empty()) {
    errors.required(at.child("container"), "must specify a container");
  } else {
    check_dns_label(source.container, at.child("container"), errors);
  }
  check_resource_target(source.target, at, errors);
}

void check_metric(const autoscalingv2::MetricSpec& metric, const Path& at, ErrorList& errors) {
  static constexpr std::string_view kTypes[] = {"ContainerResource", "External", "Object", "Pods", "Resource"};
  const bool known = Supported(kTypes).contains(metric.type);
  if (metric.type.empty()) errors.required(at.child("type"), "must specify a metric source type");
  if (!known) errors.not_supported(at.child("type"), metric.type, kTypes);
  std::vector<std::string_view> unexpected;
  bool expected = false;
  // Of several sources only the first is looked at.
  auto visit = [&](const auto& source, std::string_view type, std::string_view field) {
    if (!source) return;
    if (unexpected.empty() && !expected) check_source(*source, at.child(field), errors);
    if (type == metric.type) {
      expected = true;
    } else {
      unexpected.push_back(field);
    }
  };
  visit(metric.object, "Object", "object");
  visit(metric.external, "External", "external");
  visit(metric.pods, "Pods", "pods");
  visit(metric.resource, "Resource", "resource");
  visit(metric.container_resource, "ContainerResource", "containerResource");
  if (!known) {
    errors.not_supported(at.child("type"), metric.type, kTypes);
  } else if (!expected) {
    std::string field = metric.type;
    field[0] = static_cast<char>(std::tolower(static_cast<unsigned char>(field[0])));
    errors.required(at.child(field), "must populate information for the given metric source");
  }
  if (unexpected.size() + (expected ? 1 : 0) == 1) return;
  for (const std::string_view field : unexpected) {
    errors.forbidden(at.child(field), "must populate the given metric source only");
  }
}

void check_scaling(const Box<autoscalingv2::HPAScalingRules>& rules, const Path& at, ErrorList& errors) {
  if (!rules) return;
  if (const auto& window = rules->stabilization_window_seconds) {
    const Path path = at.child("stabilizationWindowSeconds");
    if (*window < 0) errors.invalid(path, *window, "must be greater than or equal to zero");
    if (*window > 3600) errors.invalid(path, *window, "must be less than or equal to 3600");
  }
  if (rules->select_policy) {
    check_listed(*rules->select_policy, {"Disabled", "Max", "Min"}, at.child("selectPolicy"), errors);
  }
  if (rules->tolerance) check_not_negative(*rules->tolerance, at.child("tolerance"), errors);
  if (rules->policies.empty()) errors.required(at.child("policies"), "must specify at least one Policy");
  for (size_t i = 0; i < rules->policies.size(); ++i) {
    const auto& policy = rules->policies[i];
    const Path path = at.child("policies").index(i);
    if (policy.type != "Pods" && policy.type != "Percent") {
      errors.not_supported(path.child("type"), policy.type, {"Percent", "Pods"});
    }
    if (policy.value <= 0) errors.invalid(path.child("value"), policy.value, "must be greater than zero");
    if (policy.period_seconds <= 0) {
      errors.invalid(path.child("periodSeconds"), policy.period_seconds, "must be greater than zero");
    }
    if (policy.period_seconds > 1800) {
      errors.invalid(path.child("periodSeconds"), policy.period_seconds, "must be less than or equal to 1800");
    }
  }
}

void autoscaler_spec(const autoscalingv2::HorizontalPodAutoscalerSpec& spec, ErrorList& errors) {
  const Path at("spec");
  if (spec.min_replicas && *spec.min_replicas < 1) {
    errors.invalid(at.child("minReplicas"), *spec.min_replicas, "must be greater than or equal to 1");
  }
  if (spec.max_replicas == 0 && errors.level().has(Feature::kRewordedErrors)) {
    errors.required(at.child("maxReplicas"), "must be set and greater than 0");
  } else if (spec.max_replicas < 1) {
    errors.invalid(
        at.child("maxReplicas"), spec.max_replicas,
        errors.level().has(Feature::kRewordedErrors) ? "must be greater than or equal to 1" : "must be greater than 0");
  }
  if (spec.min_replicas && spec.max_replicas < *spec.min_replicas) {
    errors.invalid(at.child("maxReplicas"), spec.max_replicas, "must be greater than or equal to `minReplicas`");
  }
  check_reference(spec.scale_target_ref, at.child("scaleTargetRef"), errors);
  const auto& target = spec.scale_target_ref;
  const bool has_group = target.api_version.contains('/') && !target.api_version.starts_with('/');
  if (errors.level().has(Feature::kScaleTargetVersion) && !has_group && target.kind != "ReplicationController") {
    errors.invalid(at.child("scaleTargetRef", "apiVersion"), target.api_version, "apiVersion must specify API group");
  }
  for (size_t i = 0; i < spec.metrics.size(); ++i) check_metric(spec.metrics[i], at.child("metrics").index(i), errors);
  const bool measures_outside = std::ranges::any_of(
      spec.metrics, [](const auto& metric) { return metric.type == "Object" || metric.type == "External"; });
  if (spec.min_replicas == 0 && !measures_outside) {
    errors.forbidden(at.child("metrics"),
                     "must specify at least one Object or External metric to support scaling to zero replicas");
  }
  if (spec.behavior) {
    check_scaling(spec.behavior->scale_up, at.child("behavior", "scaleUp"), errors);
    check_scaling(spec.behavior->scale_down, at.child("behavior", "scaleDown"), errors);
  }
}

void autoscaler_create(const autoscalingv2::HorizontalPodAutoscaler& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  autoscaler_spec(object.spec, errors);
}

void autoscaler_update(const autoscalingv2::HorizontalPodAutoscaler& updated,
                       const autoscalingv2::HorizontalPodAutoscaler& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  autoscaler_spec(updated.spec, errors);
}

void autoscaler_status(const autoscalingv2::HorizontalPodAutoscaler& updated,
                       const autoscalingv2::HorizontalPodAutoscaler& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  check_not_negative(updated.status.current_replicas, Path("status.currentReplicas"), errors);
  check_not_negative(updated.status.desired_replicas, Path("status.desiredReplicas"), errors);
}

// Certificate signing requests

constexpr std::string_view kLegacyUnknownSigner = "kubernetes.io/legacy-unknown";

/// Problems of the first bad label between dots; one is enough to show what is wrong.
template <typename Check>
void check_name_labels(const std::string& text, const Check& check, const Path& at, ErrorList& errors) {
  for (const std::string_view label : split(text, '.')) {
    const std::vector<std::string> problems = check(label);
    for (const std::string& problem : problems) {
      errors.invalid(at, text, fmt::format("validating label {}: {}", go_quote(label), problem));
    }
    if (!problems.empty()) return;
  }
}

void check_signer_name(const std::string& name, const Path& at, ErrorList& errors) {
  if (name.empty()) return errors.required(at);
  const size_t slash = name.find('/');
  if (slash == std::string::npos || name.find('/', slash + 1) != std::string::npos) {
    return errors.invalid(at, name, "must be a fully qualified domain and path of the form 'example.com/signer-name'");
  }
  const std::string domain = name.substr(0, slash);
  if (domain.size() > 253) errors.too_long(at, 253);
  check_name_labels(domain, check_dns1123_label, at, errors);
  if (!domain.contains('.')) {
    errors.invalid(at, domain, "should be a domain with at least two segments separated by dots");
  }
  check_name_labels(name.substr(slash + 1), check_dns1123_subdomain, at, errors);
  if (name.size() > 571) errors.too_long(at, 571);
}

void request_create(const certificatesv1::CertificateSigningRequest& object, ErrorList& errors) {
  const Path at("spec");
  const auto& spec = object.spec;
  check_object_meta(object.metadata, false, NameRule::kPathSegment, Path("metadata"), errors);
  if (spec.usages.empty()) errors.required(at.child("usages"));
  static constexpr std::string_view kUsages[] = {"any",
                                                 "cert sign",
                                                 "client auth",
                                                 "code signing",
                                                 "content commitment",
                                                 "crl sign",
                                                 "data encipherment",
                                                 "decipher only",
                                                 "digital signature",
                                                 "email protection",
                                                 "encipher only",
                                                 "ipsec end system",
                                                 "ipsec tunnel",
                                                 "ipsec user",
                                                 "key agreement",
                                                 "key encipherment",
                                                 "microsoft sgc",
                                                 "netscape sgc",
                                                 "ocsp signing",
                                                 "s/mime",
                                                 "server auth",
                                                 "signing",
                                                 "timestamping"};
  std::set<std::string_view> seen;
  for (size_t i = 0; i < spec.usages.size(); ++i) {
    const Path path = at.child("usages").index(i);
    if (!Supported(kUsages).contains(spec.usages[i])) errors.not_supported(path, spec.usages[i], kUsages);
    if (!seen.insert(spec.usages[i]).second) errors.duplicate(path, spec.usages[i]);
  }
  if (spec.signer_name == kLegacyUnknownSigner) {
    errors.invalid(at.child("signerName"), spec.signer_name,
                   "the legacy signerName is not allowed via this API version");
  } else {
    check_signer_name(spec.signer_name, at.child("signerName"), errors);
  }
  if (spec.expiration_seconds && *spec.expiration_seconds < 600) {
    errors.invalid(at.child("expirationSeconds"), *spec.expiration_seconds,
                   "may not specify a duration less than 600 seconds (10 minutes)");
  }
}

void request_update(const certificatesv1::CertificateSigningRequest& updated,
                    const certificatesv1::CertificateSigningRequest& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  if (!semantic_equal(updated.spec, old.spec)) {
    errors.invalid(Path("spec"), shown_json(updated.spec), kImmutable);
  }
}

void request_status(const certificatesv1::CertificateSigningRequest& updated,
                    const certificatesv1::CertificateSigningRequest& old, ErrorList& errors) {
  request_update(updated, old, errors);
  const Path at("status.conditions");
  bool approved = false;
  bool denied = false;
  std::set<std::string_view> seen;
  for (size_t i = 0; i < updated.status.conditions.size(); ++i) {
    const auto& condition = updated.status.conditions[i];
    const Path path = at.index(i);
    if (condition.type.empty()) errors.required(path.child("type"));
    approved |= condition.type == certificatesv1::kCertificateApproved;
    denied |= condition.type == certificatesv1::kCertificateDenied;
    if ((denied && condition.type == certificatesv1::kCertificateApproved) ||
        (approved && condition.type == certificatesv1::kCertificateDenied))
      errors.invalid(at, condition.type, "Approved and Denied conditions are mutually exclusive");
    const bool decision = condition.type == certificatesv1::kCertificateApproved ||
                          condition.type == certificatesv1::kCertificateDenied ||
                          condition.type == certificatesv1::kCertificateFailed;
    if (condition.status.empty()) {
      errors.required(path.child("status"));
    } else if (decision && condition.status != "True") {
      errors.not_supported(path.child("status"), condition.status, {"True"});
    } else {
      check_listed(condition.status, {"False", "True", "Unknown"}, path.child("status"), errors);
    }
    if (!seen.insert(condition.type).second) errors.duplicate(path.child("type"), condition.type);
  }
  for (const auto& before : old.status.conditions) {
    const bool decision = before.type == certificatesv1::kCertificateApproved ||
                          before.type == certificatesv1::kCertificateDenied ||
                          before.type == certificatesv1::kCertificateFailed;
    if (decision && seen.count(before.type) == 0) {
      errors.forbidden(at, fmt::format("updates may not remove a condition of type {}", go_quote(before.type)));
    }
  }
}

}  // namespace

void check_signing_request_part(const certificatesv1::CertificateSigningRequest& updated,
                                const certificatesv1::CertificateSigningRequest& old, std::string_view subresource,
                                ErrorList& errors) {
  const bool approval = subresource == "approval";
  for (std::string_view type : {certificatesv1::kCertificateApproved, certificatesv1::kCertificateDenied}) {
    const auto count = [&](const auto& request) {
      return std::ranges::count(request.status.conditions, type,
                                &certificatesv1::CertificateSigningRequestCondition::type);
    };
    if (count(updated) > count(old) && !approval) {
      errors.forbidden(Path("status.conditions"),
                       fmt::format("updates may not add a condition of type {}", go_quote(type)));
    }
  }
  if (updated.status.certificate == old.status.certificate) return;
  if (approval) {
    errors.forbidden(Path("status.certificate"), "updates may not set certificate content");
  } else if (!old.status.certificate.empty()) {
    errors.forbidden(Path("status.certificate"), "updates may not modify existing certificate content");
  }
}

std::span<const KindRules> policy_rules() {
  static const KindRules kRules[] = {
      kind_rules<policyv1::PodDisruptionBudget, budget_create, budget_update, budget_status>(),
      kind_rules<autoscalingv2::HorizontalPodAutoscaler, autoscaler_create, autoscaler_update, autoscaler_status>(),
      kind_rules<certificatesv1::CertificateSigningRequest, request_create, request_update, request_status>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
