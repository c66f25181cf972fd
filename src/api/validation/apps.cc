// Deployments, replica sets, stateful sets, daemon sets and controller revisions.

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "api/names.h"
#include "api/selectors.h"
#include "api/types/appsv1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/pod.h"
#include "api/validation/pod_parts.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"
#include "api/validation/workload.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

const Path kMeta("metadata");
const Path kSpec("spec");
const Path kStatus("status");

void check_optional(const std::optional<int32_t>& value, const Path& at, ErrorList& errors) {
  if (value) check_not_negative(*value, at, errors);
}

/// A text that is neither a percentage nor a number counts as zero; it is refused anyway.
bool is_zero(const std::optional<IntOrString>& value) {
  if (!value) return true;
  if (value->is_int()) return value->int_value() == 0;
  std::string_view digits = value->string_value();
  if (digits.ends_with('%')) digits.remove_suffix(1);
  return !std::ranges::all_of(digits, is_digit) || digits.find_first_not_of('0') == std::string_view::npos;
}

struct Counter {
  std::string_view field;
  int32_t value = 0;
  bool of_replicas = true;  ///< counts some of the replicas, so that there cannot be more
};

void check_counters(std::span<const Counter> counters, ErrorList& errors) {
  for (const Counter& counter : counters) check_not_negative(counter.value, kStatus.child(counter.field), errors);
}

/// What the counters of a set's status can never be beside each other.
template <typename Status>
void check_replica_counts(const Status& status, std::span<const Counter> counters, std::string_view ready,
                          ErrorList& errors) {
  for (const Counter& counter : counters) {
    if (!counter.of_replicas || counter.value <= status.replicas) continue;
    errors.invalid(kStatus.child(counter.field), counter.value, "cannot be greater than status.replicas");
  }
  if (status.available_replicas > status.ready_replicas) {
    errors.invalid(kStatus.child("availableReplicas"), status.available_replicas,
                   fmt::format("cannot be greater than {}", ready));
  }
}

/// Names that once were taken are never tried again, so that the count of collisions only grows.
void check_collisions(const std::optional<int32_t>& updated, const std::optional<int32_t>& old, ErrorList& errors) {
  if (!old || (updated && *updated >= *old)) return;
  errors.invalid(kStatus.child("collisionCount"), updated.value_or(0), "cannot be decremented");
}

/// As upstream's, a template is not looked at beside a selector that cannot be parsed.
void check_replica_template(const Box<metav1::LabelSelector>& selector, const corev1::PodTemplateSpec& pod_template,
                            ErrorList& errors) {
  constexpr std::string_view kEmpty = "empty selector is invalid for deployment";
  if (!check_template_selector(selector, pod_template, kEmpty, kSpec, errors)) return;
  check_service_template(pod_template, "ReplicaSet", kSpec.child("template"), errors);
}

// Replica sets

void replica_set_spec(const appsv1::ReplicaSetSpec& spec, ErrorList& errors) {
  check_optional(spec.replicas, kSpec.child("replicas"), errors);
  check_not_negative(spec.min_ready_seconds, kSpec.child("minReadySeconds"), errors);
  check_replica_template(spec.selector, spec.template_, errors);
}

void replica_set_create(const appsv1::ReplicaSet& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, kMeta, errors);
  replica_set_spec(object.spec, errors);
}

void replica_set_update(const appsv1::ReplicaSet& updated, const appsv1::ReplicaSet& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  replica_set_spec(updated.spec, errors);
  check_same_selector(updated.spec.selector, old.spec.selector, kSpec.child("selector"), errors);
}

void replica_set_status(const appsv1::ReplicaSet& updated, const appsv1::ReplicaSet& old, ErrorList& errors) {
  const auto& status = updated.status;
  const Counter counters[] = {{"replicas", status.replicas},
                              {"fullyLabeledReplicas", status.fully_labeled_replicas},
                              {"readyReplicas", status.ready_replicas},
                              {"availableReplicas", status.available_replicas}};
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  check_counters(counters, errors);
  check_not_negative(status.observed_generation, kStatus.child("observedGeneration"), errors);
  check_optional(status.terminating_replicas, kStatus.child("terminatingReplicas"), errors);
  check_replica_counts(status, counters, "readyReplicas", errors);
}

// Deployments

void deployment_spec(const appsv1::DeploymentSpec& spec, ErrorList& errors) {
  check_optional(spec.replicas, kSpec.child("replicas"), errors);
  check_replica_template(spec.selector, spec.template_, errors);
  const Path strategy = kSpec.child("strategy");
  const Path rolling = strategy.child("rollingUpdate");
  const auto& update = spec.strategy.rolling_update;
  if (spec.strategy.type == "Recreate") {
    if (update) errors.forbidden(rolling, "may not be specified when strategy `type` is 'Recreate'");
  } else if (spec.strategy.type != "RollingUpdate") {
    errors.not_supported(strategy, spec.strategy.type, {"Recreate", "RollingUpdate"});
  } else if (!update) {
    errors.required(rolling, "this should be defaulted and never be nil");
  } else {
    const Path unavailable = rolling.child("maxUnavailable");
    if (update->max_unavailable) check_int_or_percent(*update->max_unavailable, unavailable, errors);
    if (update->max_surge) check_int_or_percent(*update->max_surge, rolling.child("maxSurge"), errors);
    if (is_zero(update->max_unavailable) && is_zero(update->max_surge)) {
      errors.invalid(unavailable, shown(update->max_unavailable.value_or(IntOrString())),
                     "may not be 0 when `maxSurge` is 0");
    }
    if (update->max_unavailable) check_at_most_all(*update->max_unavailable, unavailable, errors);
  }
  check_not_negative(spec.min_ready_seconds, kSpec.child("minReadySeconds"), errors);
  check_optional(spec.revision_history_limit, kSpec.child("revisionHistoryLimit"), errors);
  if (const auto& deadline = spec.progress_deadline_seconds) {
    const Path path = kSpec.child("progressDeadlineSeconds");
    check_not_negative(*deadline, path, errors);
    if (*deadline <= spec.min_ready_seconds) errors.invalid(path, *deadline, "must be greater than minReadySeconds");
  }
}

void deployment_create(const appsv1::Deployment& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, kMeta, errors);
  deployment_spec(object.spec, errors);
}

void deployment_update(const appsv1::Deployment& updated, const appsv1::Deployment& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  deployment_spec(updated.spec, errors);
  check_same_selector(updated.spec.selector, old.spec.selector, kSpec.child("selector"), errors);
}

void deployment_status(const appsv1::Deployment& updated, const appsv1::Deployment& old, ErrorList& errors) {
  const auto& status = updated.status;
  const Counter counters[] = {{"replicas", status.replicas},
                              {"updatedReplicas", status.updated_replicas},
                              {"readyReplicas", status.ready_replicas},
                              {"availableReplicas", status.available_replicas},
                              {"unavailableReplicas", status.unavailable_replicas, false}};
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  check_not_negative(status.observed_generation, kStatus.child("observedGeneration"), errors);
  check_counters(counters, errors);
  check_optional(status.terminating_replicas, kStatus.child("terminatingReplicas"), errors);
  check_optional(status.collision_count, kStatus.child("collisionCount"), errors);
  check_replica_counts(status, counters, "readyReplicas", errors);
  check_collisions(status.collision_count, old.status.collision_count, errors);
}

// Stateful sets

/// The template with the volumes that the controller adds for the claims' templates.
corev1::PodTemplateSpec with_claim_volumes(const appsv1::StatefulSetSpec& spec) {
  corev1::PodTemplateSpec whole = spec.template_;
  whole.spec.hostname.clear();  // The controller replaces both.
  whole.spec.subdomain.clear();
  auto& volumes = whole.spec.volumes;
  volumes.clear();
  const auto is_new = [&](const std::string& name) {
    return std::ranges::count(volumes, name, &corev1::Volume::name) == 0;
  };
  for (const auto& claim : spec.volume_claim_templates) {
    if (!is_new(claim.metadata.name)) continue;
    corev1::Volume& volume = volumes.emplace_back();
    volume.name = claim.metadata.name;
    volume.volume_source.persistent_volume_claim.emplace().claim_name = claim.metadata.name;
  }
  for (const auto& volume : spec.template_.spec.volumes) {
    const auto& claims = spec.volume_claim_templates;
    if (std::ranges::none_of(claims, [&](const auto& claim) { return claim.metadata.name == volume.name; }))
      volumes.push_back(volume);
  }
  return whole;
}

void stateful_set_spec(const appsv1::StatefulSetSpec& spec, ErrorList& errors) {
  const Path policy = kSpec.child("podManagementPolicy");
  if (spec.pod_management_policy.empty()) {
    errors.required(policy);
  } else if (spec.pod_management_policy != "OrderedReady" && spec.pod_management_policy != "Parallel") {
    errors.invalid(policy, spec.pod_management_policy, "must be 'OrderedReady' or 'Parallel'");
  }
  const Path strategy = kSpec.child("updateStrategy");
  const auto& rolling = spec.update_strategy.rolling_update;
  if (spec.update_strategy.type.empty()) {
    errors.required(strategy);
  } else if (spec.update_strategy.type == "OnDelete") {
    if (rolling) {
      errors.invalid(strategy.child("rollingUpdate"), shown_json(rolling),
                     "only allowed for updateStrategy 'RollingUpdate'");
    }
  } else if (spec.update_strategy.type != "RollingUpdate") {
    errors.invalid(strategy, spec.update_strategy.type, "must be 'RollingUpdate' or 'OnDelete'");
  } else if (rolling) {
    check_optional(rolling->partition, strategy.child("rollingUpdate", "partition"), errors);
  }
  if (const auto& retention = spec.persistent_volume_claim_retention_policy) {
    const Path path = kSpec.child("persistentVolumeClaimRetentionPolicy");
    for (const auto& [name, value] :
         {std::pair<std::string_view, const std::string&>{"whenDeleted", retention->when_deleted},
          {"whenScaled", retention->when_scaled}}) {
      if (value != "Retain" && value != "Delete") errors.not_supported(path.child(name), value, {"Retain", "Delete"});
    }
  }
  check_optional(spec.replicas, kSpec.child("replicas"), errors);
  check_not_negative(spec.min_ready_seconds, kSpec.child("minReadySeconds"), errors);
  if (spec.ordinals) check_not_negative(spec.ordinals->start, kSpec.child("ordinals.start"), errors);
  const bool parsed = check_template_selector(spec.selector, spec.template_,
                                              "empty selector is invalid for statefulset", kSpec, errors, "");
  const Path at = kSpec.child("template");
  if (parsed && errors.level().has(Feature::kStatefulSetTemplates)) {
    check_pod_template(with_claim_volumes(spec), at, errors);
  } else if (parsed) {
    check_labels(spec.template_.metadata.labels, at.child("labels"), errors);
    check_annotations(spec.template_.metadata.annotations, at.child("annotations"), errors);
  }
  check_service_restarts(spec.template_, "StatefulSet", at, errors);
}

void stateful_set_create(const appsv1::StatefulSet& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kLabel, kMeta, errors);
  stateful_set_spec(object.spec, errors);
  // These fields are immutable, so an update could not correct them.
  if (errors.level().has(Feature::kStatefulSetServiceName) && !object.spec.service_name.empty()) {
    check_dns_label(object.spec.service_name, kSpec.child("serviceName"), errors);
  }
  if (!errors.level().has(Feature::kStatefulSetTemplates)) return;
  for (size_t i = 0; i < object.spec.volume_claim_templates.size(); ++i) {
    check_claim_spec(object.spec.volume_claim_templates[i].spec,
                     kSpec.child("volumeClaimTemplates").index(i).child("spec"), errors);
  }
}

void stateful_set_update(const appsv1::StatefulSet& updated, const appsv1::StatefulSet& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  stateful_set_spec(updated.spec, errors);
  appsv1::StatefulSetSpec munged = updated.spec;
  munged.replicas = old.spec.replicas;
  munged.template_ = old.spec.template_;
  munged.update_strategy = old.spec.update_strategy;
  munged.min_ready_seconds = old.spec.min_ready_seconds;
  munged.ordinals = old.spec.ordinals;
  munged.revision_history_limit = old.spec.revision_history_limit;
  munged.persistent_volume_claim_retention_policy = old.spec.persistent_volume_claim_retention_policy;
  if (!semantic_equal(munged, old.spec)) {
    errors.forbidden(kSpec,
                     "updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', "
                     "'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and "
                     "'minReadySeconds' are forbidden");
  }
}

void stateful_set_status(const appsv1::StatefulSet& updated, const appsv1::StatefulSet& old, ErrorList& errors) {
  const auto& status = updated.status;
  const Counter counters[] = {{"replicas", status.replicas},
                              {"readyReplicas", status.ready_replicas},
                              {"currentReplicas", status.current_replicas},
                              {"updatedReplicas", status.updated_replicas},
                              {"availableReplicas", status.available_replicas}};
  check_counters(counters, errors);
  check_not_negative(status.observed_generation, kStatus.child("observedGeneration"), errors);
  check_optional(status.collision_count, kStatus.child("collisionCount"), errors);
  check_replica_counts(status, counters, "status.readyReplicas", errors);
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  check_collisions(status.collision_count, old.status.collision_count, errors);
}

// Daemon sets

void daemon_set_spec(const appsv1::DaemonSetSpec& spec, ErrorList& errors) {
  if (spec.selector) check_selector(*spec.selector, kSpec.child("selector"), errors);
  check_selects_template(spec.selector, spec.template_, kSpec, errors);
  if (spec.selector && spec.selector->match_labels.empty() && spec.selector->match_expressions.empty()) {
    errors.invalid(kSpec.child("selector"), shown_json(*spec.selector), "empty selector is invalid for daemonset");
  }
  check_service_template(spec.template_, "DaemonSet", kSpec.child("template"), errors);
  check_not_negative(spec.min_ready_seconds, kSpec.child("minReadySeconds"), errors);
  const Path strategy = kSpec.child("updateStrategy");
  const Path rolling = strategy.child("rollingUpdate");
  const auto& update = spec.update_strategy.rolling_update;
  if (spec.update_strategy.type == "RollingUpdate") {
    if (!update) return errors.required(rolling);
    if (update->max_unavailable) {
      check_int_or_percent(*update->max_unavailable, rolling.child("maxUnavailable"), errors);
      check_at_most_all(*update->max_unavailable, rolling.child("maxUnavailable"), errors);
    }
    if (update->max_surge) {
      check_int_or_percent(*update->max_surge, rolling.child("maxSurge"), errors);
      check_at_most_all(*update->max_surge, rolling.child("maxSurge"), errors);
    }
    const bool unavailable = !is_zero(update->max_unavailable);
    const bool surge = !is_zero(update->max_surge);
    if (unavailable && surge) {
      errors.invalid(rolling.child("maxSurge"), shown(*update->max_surge),
                     "may not be set when maxUnavailable is non-zero");
    } else if (!unavailable && !surge) {
      errors.required(rolling.child("maxUnavailable"), "cannot be 0 when maxSurge is 0");
    }
  } else if (spec.update_strategy.type != "OnDelete") {
    errors.not_supported(strategy, spec.update_strategy.type, {"RollingUpdate", "OnDelete"});
  }
  check_optional(spec.revision_history_limit, kSpec.child("revisionHistoryLimit"), errors);
}

void daemon_set_create(const appsv1::DaemonSet& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, kMeta, errors);
  daemon_set_spec(object.spec, errors);
}

void daemon_set_update(const appsv1::DaemonSet& updated, const appsv1::DaemonSet& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  daemon_set_spec(updated.spec, errors);
  check_same_selector(updated.spec.selector, old.spec.selector, kSpec.child("selector"), errors);
}

void daemon_set_status(const appsv1::DaemonSet& updated, const appsv1::DaemonSet& old, ErrorList& errors) {
  const auto& status = updated.status;
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  check_not_negative(status.current_number_scheduled, kStatus.child("currentNumberScheduled"), errors);
  check_not_negative(status.number_misscheduled, kStatus.child("numberMisscheduled"), errors);
  check_not_negative(status.desired_number_scheduled, kStatus.child("desiredNumberScheduled"), errors);
  check_not_negative(status.number_ready, kStatus.child("numberReady"), errors);
  check_not_negative(status.observed_generation, kStatus.child("observedGeneration"), errors);
  check_not_negative(status.updated_number_scheduled, kStatus.child("updatedNumberScheduled"), errors);
  check_not_negative(status.number_available, kStatus.child("numberAvailable"), errors);
  check_not_negative(status.number_unavailable, kStatus.child("numberUnavailable"), errors);
  check_optional(status.collision_count, kStatus.child("collisionCount"), errors);
  check_collisions(status.collision_count, old.status.collision_count, errors);
}

// Controller revisions

void revision_create(const appsv1::ControllerRevision& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, kMeta, errors);
  if (object.data.empty()) {
    errors.required(Path("data"), "data is mandatory");
  } else if (!object.data.text.starts_with('{')) {
    errors.required(Path("data"), "data must be a valid JSON object");
  }
  check_not_negative(object.revision, Path("revision"), errors);
}

void revision_update(const appsv1::ControllerRevision& updated, const appsv1::ControllerRevision& old,
                     ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, kMeta, errors);
  check_object_meta(updated.metadata, true, NameRule::kSubdomain, kMeta, errors);
  check_not_negative(updated.revision, Path("revision"), errors);
  check_immutable(updated.data, old.data, Path("data"), errors,
                  updated.data.text.empty() ? BadValue::null() : BadValue::raw(updated.data.text));
}

}  // namespace

BadValue shown(const IntOrString& value) {
  return BadValue::raw(value.is_string() ? go_quote(value.string_value()) : std::to_string(value.int_value()));
}

bool check_selects_template(const Box<metav1::LabelSelector>& selector, const corev1::PodTemplateSpec& pod_template,
                            const Path& at, ErrorList& errors) {
  // A missing selector matches nothing; an empty one everything.
  bool matches = false;
  if (selector) {
    const Result<LabelSelector> parsed = LabelSelector::from(*selector);
    if (!parsed.ok()) return false;
    matches = parsed->matches(pod_template.metadata.labels);
  }
  if (!matches) {
    errors.invalid(at.child("template", "metadata", "labels"), shown_json(pod_template.metadata.labels),
                   "`selector` does not match template `labels`");
  }
  return true;
}

bool check_template_selector(const Box<metav1::LabelSelector>& selector, const corev1::PodTemplateSpec& pod_template,
                             std::string_view empty_message, const Path& at, ErrorList& errors,
                             std::string_view unusable_message) {
  const Path path = at.child("selector");
  if (!selector) {
    errors.required(path);
  } else {
    check_selector(*selector, path, errors);
    if (selector->match_labels.empty() && selector->match_expressions.empty()) {
      errors.invalid(path, shown_json(*selector), empty_message);
    }
  }
  if (check_selects_template(selector, pod_template, at, errors)) return true;
  errors.invalid(path, shown_json(*selector), unusable_message);
  return false;
}

void check_service_template(const corev1::PodTemplateSpec& pod_template, std::string_view kind, const Path& at,
                            ErrorList& errors) {
  check_pod_template(pod_template, at, errors);
  check_service_restarts(pod_template, kind, at, errors);
}

void check_service_restarts(const corev1::PodTemplateSpec& pod_template, std::string_view kind, const Path& at,
                            ErrorList& errors) {
  if (pod_template.spec.restart_policy != "Always") {
    errors.not_supported(at.child("spec", "restartPolicy"), pod_template.spec.restart_policy, {"Always"});
  }
  if (pod_template.spec.active_deadline_seconds) {
    errors.forbidden(at.child("spec", "activeDeadlineSeconds"),
                     fmt::format("activeDeadlineSeconds in {} is not Supported", kind));
  }
}

void check_int_or_percent(const IntOrString& value, const Path& at, ErrorList& errors) {
  if (value.is_int()) return check_not_negative(value.int_value(), at, errors);
  errors.invalid_each(at, shown(value), check_percent(value.string_value()));
}

void check_at_most_all(const IntOrString& value, const Path& at, ErrorList& errors) {
  const std::string& text = value.string_value();
  if (value.is_int() || !check_percent(text).empty()) return;
  // More than three digits and a sign are more than a hundred whatever they are, leading zeros aside.
  const size_t first = std::min(text.find_first_not_of('0'), text.size() - 1);
  const std::string digits = text.substr(first, text.size() - 1 - first);
  if (digits.size() > 3 || (digits.size() == 3 && digits > "100")) {
    errors.invalid(at, shown(value), "must not be greater than 100%");
  }
}

void check_same_selector(const Box<metav1::LabelSelector>& updated, const Box<metav1::LabelSelector>& old,
                         const Path& at, ErrorList& errors) {
  const bool same = updated.has_value() == old.has_value() && (!updated || semantic_equal(*updated, *old));
  if (!same) errors.invalid(at, shown_json(updated), kImmutable);
}

std::span<const KindRules> apps_rules() {
  static const KindRules kRules[] = {
      kind_rules<appsv1::ReplicaSet, replica_set_create, replica_set_update, replica_set_status>(),
      kind_rules<appsv1::Deployment, deployment_create, deployment_update, deployment_status>(),
      kind_rules<appsv1::StatefulSet, stateful_set_create, stateful_set_update, stateful_set_status>(),
      kind_rules<appsv1::DaemonSet, daemon_set_create, daemon_set_update, daemon_set_status>(),
      kind_rules<appsv1::ControllerRevision, revision_create, revision_update>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
