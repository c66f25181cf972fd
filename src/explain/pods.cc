#include "explain/pods.h"

#include <fmt/format.h>

#include "api/conditions.h"
#include "api/containers.h"
#include "api/pod_phase.h"
#include "api/volumes.h"
#include "base/text.h"
#include "explain/claims.h"
#include "explain/history.h"
#include "explain/next_steps.h"
#include "explain/nodes.h"
#include "explain/pod_explanation.h"
#include "explain/pod_failures.h"
#include "explain/stale_values.h"
#include "explain/suspects.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;

/// Of one workload. Each costs several requests.
constexpr int kMostPodsExamined = 3;
/// The ConfigMap that admission mounts into every pod.
constexpr std::string_view kAuthorityOfTokens = "kube-root-ca.crt";

/// Looks up the Secrets and ConfigMaps that a pod needs, and keeps the first that is missing or lacks a key.
class ReferenceCheck {
 public:
  ReferenceCheck(Reader& reader, std::string ns) : reader_(reader), ns_(std::move(ns)) {}

  std::optional<MissingReference> run(const corev1::PodSpec& spec) {
    for (const corev1::Volume& volume : spec.volumes) {
      referrer_ = "volumes." + volume.name;
      check_volume(volume.volume_source);
    }
    api::each_container(spec, [&](const auto& container) {
      referrer_ = fmt::format("containers.{0}.envFrom initContainers.{0}.envFrom", container.name);
      for (const corev1::EnvFromSource& source : container.env_from) {
        check_reference<corev1::Secret>(source.secret_ref);
        check_reference<corev1::ConfigMap>(source.config_map_ref);
      }
      for (const corev1::EnvVar& variable : container.env) {
        if (!variable.value_from) continue;
        referrer_ = fmt::format("containers.{0}.env.{1} initContainers.{0}.env.{1}", container.name, variable.name);
        check_reference<corev1::Secret>(variable.value_from->secret_key_ref);
        check_reference<corev1::ConfigMap>(variable.value_from->config_map_key_ref);
      }
    });
    return missing_;
  }

  const std::vector<Suspect>& checked() const { return checked_; }

 private:
  void check_volume(const corev1::VolumeSource& source) {
    check_reference<corev1::Secret>(source.secret);
    check_reference<corev1::ConfigMap>(source.config_map);
    if (!source.projected) return;
    for (const corev1::VolumeProjection& projection : source.projected->sources) {
      check_reference<corev1::Secret>(projection.secret);
      check_reference<corev1::ConfigMap>(projection.config_map);
    }
  }

  template <typename T, typename Reference>
  void check_reference(const Box<Reference>& reference) {
    if (missing_ || !reference || reference->optional.value_or(false)) return;
    std::vector<std::string> keys;
    if constexpr (requires { reference->key; }) keys.push_back(reference->key);
    if constexpr (requires { reference->items; }) {
      for (const corev1::KeyToPath& item : reference->items) keys.push_back(item.key);
    }
    if constexpr (requires { reference->secret_name; }) {
      check_object<T>(reference->secret_name, keys);
    } else {
      check_object<T>(reference->local_object_reference.name, keys);
    }
  }

  template <typename T>
  void check_object(const std::string& name, const std::vector<std::string>& keys) {
    const std::string& kind = api::resource_of<T>().kind;
    const auto object = reader_.get<T>(ns_, name);
    const auto fields_of = [](const std::string& names) {
      return fields_below("data", names) + fields_below("binaryData", names);
    };
    checked_.push_back({{api::resource_of<T>().resource, kind, ns_, name},
                        keys.empty() ? "data binaryData" : fields_of(join_texts(keys, " "))});
    if (object.status().is(Reason::kNotFound)) missing_ = {kind, name, {}, referrer_};
    if (!object.ok()) return;
    for (const std::string& key : keys) {
      bool has_key = object->data.contains(key);
      if constexpr (requires { object->binary_data; }) has_key = has_key || object->binary_data.contains(key);
      if (has_key) continue;
      missing_ = {kind, name, key, referrer_};
      checked_.back().fields = fields_of(key);
    }
  }

  Reader& reader_;
  const std::string ns_;
  std::optional<MissingReference> missing_;
  std::vector<Suspect> checked_;
  std::string referrer_;
};

std::optional<Explanation> claim_trouble(Reader& reader, const corev1::Pod& pod) {
  const std::string lead = fmt::format("Pod {} waits for a volume.", pod.metadata.name);
  for (const corev1::Volume& volume : pod.spec.volumes) {
    const std::string name = api::claim_name(pod, volume);
    if (name.empty()) continue;
    const auto claim = reader.get<corev1::PersistentVolumeClaim>(pod.metadata.namespace_, name);
    if (claim.status().is(Reason::kNotFound) && !volume.volume_source.ephemeral) {
      return trouble(fmt::format("{} Claim {} does not exist.", lead, name),
                     "Create the claim, or correct its name in the pod's volumes.");
    }
    if (!claim.ok()) continue;
    Explanation explanation = explain_object(reader, *claim);
    if (explanation.is_trouble()) return caused_by(name_of(*claim), std::move(explanation), lead);
  }
  return std::nullopt;
}

std::optional<Explanation> node_trouble(Reader& reader, const corev1::Pod& pod) {
  const std::string& name = pod.spec.node_name;
  if (name.empty()) return std::nullopt;
  const auto node = reader.get<corev1::Node>("", name);
  if (node.status().is(Reason::kNotFound)) {
    return trouble(fmt::format("Pod {} is bound to node {}, which does not exist.", pod.metadata.name, name),
                   "Correct spec.nodeName, or leave it to the scheduler.");
  }
  if (!node.ok() || api::is_condition_true(node->status.conditions, corev1::kNodeReady)) return std::nullopt;
  return caused_by(name_of(*node), explain_object(reader, *node),
                   fmt::format("Pod {} is on a node that is not ready.", pod.metadata.name));
}

/// The facts that explain how a container has ended. They refer to both arguments.
PodFacts facts_of(Reader& reader, const corev1::Pod& pod) {
  PodFacts facts{pod, reader.now()};
  // The events of a static pod name the uid that it has on its node.
  facts.events = reader.events(pod.metadata.namespace_,
                               pod.metadata.annotations.get(corev1::kMirrorPodAnnotationKey, pod.metadata.uid));
  facts.last_output = [&](const std::string& container, bool previous) {
    return reader.last_output(pod, container, previous);
  };
  facts.known_cause = [&](const Symptom& symptom) { return known_cause(reader, pod, symptom); };
  return facts;
}

void add_references(Reader& reader, PodFacts& facts) {
  ReferenceCheck references(reader, facts.pod.metadata.namespace_);
  const auto missing = references.run(facts.pod.spec);
  if (!api::is_finished(facts.pod)) facts.missing = missing;
  facts.references = references.checked();
}

/// Whether a container keeps the values that it has read. One that keeps restarting reads them again by itself.
bool keeps_its_values(const corev1::Pod& pod) {
  return api::is_finished(pod) || std::ranges::any_of(pod.status.container_statuses, [](const auto& each) {
           return each.state.running && !each.ready && each.restart_count == 0;
         });
}

/// Tells the suspects which of their changes have run well, and adds the steps by which a remedy reaches the pods.
void add_history_and_steps(Reader& reader, const corev1::Pod& pod, Explanation& explanation) {
  if (explanation.suspects.empty()) return;
  const Owner owner = owner_of(reader, pod);
  // An earlier pod of the workload may have run on any node.
  if (owner.updates != Owner::Updates::kNever) fetch_all_evidence(reader);
  const History history = history_of(reader, owner.pods, api::workload_key(pod), owner.created);
  const Cleared cleared = cleared_changes(history, pod, reader.evidence().recorded_since(pod.spec.node_name));
  const std::string rollout = rollout_step(owner, pod, reader.now()), restart = restart_step(owner, pod, reader.now());
  const bool has_run = std::ranges::count(history, pod.metadata.uid, &api::Run::pod_uid) > 0;
  const bool needs_restart = keeps_its_values(pod) || (has_run && owner.updates != Owner::Updates::kNever);
  bool reads_template = false, reads_values = false;
  for (Suspect& suspect : explanation.suspects) {
    if (suspect.object == source_of(pod, "").object) {
      reads_template = true;
      suspect.cleared = cleared.of_template;
      suspect.next_step = rollout.empty() ? "" : "Then " + rollout;
    } else if (suspect.object.kind == "ConfigMap" || suspect.object.kind == "Secret") {
      reads_values |= has_run && suspect.object.name != kAuthorityOfTokens;
      // An object that is missing has not run well, however long ago it was deleted.
      suspect.cleared = has_run ? cleared.of_values : api::Time();
      suspect.next_step = needs_restart ? "Then " + restart : "";
    }
  }
  if (!explanation.is_trouble()) return;
  const bool names_rollout = reads_template && !rollout.empty(),
             names_restart = reads_values && keeps_its_values(pod) && !explanation.remedy.contains(restart);
  if (names_rollout && names_restart && rollout == restart)
    return append(explanation.remedy, "After any change, " + restart);
  if (names_rollout) append(explanation.remedy, "After a change of the template, " + rollout);
  if (names_restart) append(explanation.remedy, "After a change of its ConfigMaps or Secrets, " + restart);
}

/// The cause of the last death, after a sentence about all of them.
Explanation explain_deaths(Reader& reader, const std::string& subject, const Deaths& deaths,
                           const Objects<corev1::Pod>& pods) {
  const auto own =
      std::ranges::find_if(pods, [&](const auto& pod) { return pod->metadata.uid == deaths.last.pod_uid; });
  const corev1::Pod nobody, &pod = own != pods.end() ? **own : pods.empty() ? nobody : *pods.front();
  PodFacts facts = own != pods.end() ? facts_of(reader, pod) : PodFacts{pod, reader.now()};
  if (deaths.last.end == api::Run::End::kExited) add_references(reader, facts);
  Explanation found = explain_death(facts, deaths.last);
  found.cause = fmt::format("{} {} {}. {}", subject, deaths.is_trouble ? "keeps dying:" : "has died",
                            occurrences(deaths.times), found.cause);
  found.since = api::Time::from_unix(deaths.times.first);
  if (own != pods.end() && !subject.starts_with("Pod ")) found.culprit = name_of(pod);
  if (!deaths.is_trouble) return as_note(std::move(found));
  if (!pods.empty()) add_history_and_steps(reader, pod, found);
  return found;
}

Explanation explain_present(Reader& reader, const corev1::Pod& pod, const Objects<corev1::Pod>& alone) {
  const std::string& ns = pod.metadata.namespace_;
  PodFacts facts = facts_of(reader, pod);
  facts.node_trouble = node_trouble(reader, pod);
  if (is_well(pod, reader.now())) {
    facts.policies = reader.policies(ns).value_or({});
  } else {
    if (pod.status.phase == corev1::kPodPending) facts.claim_trouble = claim_trouble(reader, pod);
    add_references(reader, facts);
    for (const auto& secret : pod.spec.image_pull_secrets) {
      if (reader.is_missing<corev1::Secret>(ns, secret.name)) facts.missing_pull_secret = secret.name;
    }
  }
  Explanation explanation = explain_pod(facts);
  if (explanation.health == Health::kHealthy) return unless_contradicted(reader, alone, std::move(explanation));
  fetch_evidence(reader, alone);
  explanation.since =
      trouble_start(history_of(reader, alone, api::workload_key(pod), pod.metadata.creation_timestamp), pod);
  for (const auto& finding : {stale_values(reader, pod), recorded_failure(reader, pod)}) {
    if (!finding) continue;
    append(explanation.cause, finding->cause);
    explanation.remedy = std::string(trimmed(finding->remedy + " " + explanation.remedy));
    for (Suspect suspect : finding->suspects) {
      suspect.until = finding->since;
      explanation.suspects.push_back(std::move(suspect));
    }
  }
  add_history_and_steps(reader, pod, explanation);
  return explanation;
}

}  // namespace

Explanation explain_object(Reader& reader, const corev1::Pod& pod) {
  const Objects<corev1::Pod> alone{std::make_shared<const corev1::Pod>(pod)};
  Explanation present = explain_present(reader, pod, alone);
  History history = history_of(reader, alone, api::workload_key(pod), pod.metadata.creation_timestamp);
  std::erase_if(history, [&](const api::Run& run) { return run.pod_uid != pod.metadata.uid; });
  if (!api::is_finished(pod))
    return with_history(reader, "Pod " + pod.metadata.name, history, alone, std::move(present));
  present.runs = runs_as_value(history);
  return present;
}

Explanation with_history(Reader& reader, const std::string& subject, const History& history,
                         const Objects<corev1::Pod>& pods, Explanation present) {
  // The explanation of a pod that is not well has the cause of that pod's last death already.
  const bool is_explained =
      (present.is_trouble() || present.is_note) && std::ranges::any_of(pods, [&](const auto& pod) {
        return !is_well(*pod, reader.now()) && (present.culprit == name_of(*pod) || pods.size() == 1);
      });
  std::optional<Explanation> worst;
  if (const auto deaths = is_explained ? std::nullopt : recent_deaths(history, pods, reader.now()))
    worst = explain_deaths(reader, subject, *deaths, pods);
  combine(worst, std::move(present));
  worst->runs = runs_as_value(history);
  return *std::move(worst);
}

Explanation unless_contradicted(Reader& reader, const Objects<corev1::Pod>& pods, Explanation well) {
  std::optional<Explanation> worst;
  int examined = 0, judged = 0;
  fetch_evidence(reader, pods);
  for (const auto& pod : pods) {
    if (api::is_finished(*pod) || pod->metadata.deletion_timestamp) continue;
    if (has_recorded_failures(reader, *pod) && ++judged <= kMostPodsExamined)
      keep_worse(worst, recorded_failure(reader, *pod));
    if (++examined <= kMostPodsExamined) keep_worse(worst, stale_values(reader, *pod));
  }
  return worst.value_or(std::move(well));
}

std::optional<Explanation> explain_unwell_pod(Reader& reader, const Objects<corev1::Pod>& pods,
                                              const std::string& lead) {
  Objects<corev1::Pod> unwell;
  for (const auto& pod : pods) {
    if (!api::is_finished(*pod) && !pod->metadata.deletion_timestamp && !is_well(*pod, reader.now()))
      unwell.push_back(pod);
  }
  // The oldest pods first, because new ones are not ready for ordinary reasons.
  std::stable_sort(unwell.begin(), unwell.end(), [](const auto& a, const auto& b) {
    return a->metadata.creation_timestamp < b->metadata.creation_timestamp;
  });
  unwell.resize(std::min<size_t>(unwell.size(), kMostPodsExamined));
  std::optional<Explanation> found;
  for (const auto& pod : unwell) {
    Explanation explanation = caused_by(name_of(*pod), explain_object(reader, *pod), lead);
    if (explanation.is_trouble()) return explanation;
    if (explanation.health != Health::kHealthy) keep_worse(found, std::move(explanation));
  }
  return found;
}

}  // namespace trireme::explain
