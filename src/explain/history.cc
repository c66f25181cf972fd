#include "explain/history.h"

#include <map>
#include <set>

#include "api/pod_phase.h"

namespace trireme::explain {
namespace {

using api::Run;

constexpr size_t kMaxRunsOfSort = 32;
constexpr size_t kMaxRunsShown = 10;
constexpr int64_t kRecentSeconds = 600;
constexpr int64_t kExitCodeOfSigkill = 137;
/// The reason of a run that only a restart count shows.
constexpr const char* kNotRecorded = "NotRecorded";

/// A status shows only the last end of a container. Its restart count shows that another end came before that run.
void add_forgotten_deaths(const api::corev1::Pod& pod, History& runs) {
  for (const api::corev1::ContainerStatus& container : pod.status.container_statuses) {
    const auto has_ended = [&](const Run& run) { return run.container == container.name && run.ended > 0; };
    if (container.restart_count < 2 || std::ranges::count_if(runs, has_ended) != 1) continue;
    Run earlier = *std::ranges::find_if(runs, has_ended);
    if (earlier.end != Run::End::kExited) continue;
    earlier.ended = earlier.started;
    earlier.started = earlier.ended - 1;
    earlier.ready_from = earlier.ready_until = 0;
    earlier.reason = kNotRecorded;
    earlier.exit_code = std::min<int64_t>(earlier.exit_code, 1);
    runs.push_back(std::move(earlier));
  }
}

/// A program that ends until its database is up has such runs, and is none the worse for them.
bool is_failed_start(const Run& run) {
  return run.end == Run::End::kExited && run.reason != "OOMKilled" && run.exit_code != kExitCodeOfSigkill &&
         (run.is_of_job || !run.ran_well());
}

bool is_harmless(const History& history, const Run& death) {
  if (death.end == Run::End::kExited && death.exit_code == 0 && death.ran_well()) return true;
  const auto overcomes_it = [&](const Run& later) {
    if (later.started < death.started || later.template_id != death.template_id || later.is_death()) return false;
    if (!death.is_of_job) return later.pod_uid == death.pod_uid && later.ran_well() && later.ready_until > death.ended;
    return later.ran_well() ||
           later.ready_until - later.ready_from >= std::max(api::kSteadySeconds, 2 * (death.ended - death.started));
  };
  return is_failed_start(death) && std::ranges::any_of(history, overcomes_it);
}

/// Replicas that die together, and the containers of one pod, are one incident.
int count_incidents(const std::vector<const Run*>& deaths, int64_t since) {
  int count = 0;
  int64_t last = 0;
  for (const Run* death : deaths) {
    if (death->ended < since || (count > 0 && death->started < last && death->ended - last < api::kSteadySeconds))
      continue;
    ++count;
    last = death->ended;
  }
  return count;
}

bool keeps_restarting(const api::corev1::Pod& pod) {
  const auto has_looped = [](const auto& container) { return container.restart_count > 1; };
  return std::ranges::any_of(pod.status.container_statuses, has_looped) ||
         std::ranges::any_of(pod.status.init_container_statuses, has_looped);
}

api::Time time_or_unset(int64_t seconds) { return seconds > 0 ? api::Time::from_unix(seconds) : api::Time(); }

}  // namespace

History merge_runs(const Objects<api::corev1::Pod>& pods, History recorded, WallTime now) {
  std::map<std::string, History> by_pod;
  for (Run& run : recorded) by_pod[run.pod_uid].push_back(std::move(run));
  for (const auto& pod : pods) {
    History& own = by_pod[pod->metadata.uid];
    for (Run& run : api::runs_of(*pod, api::Time(now).unix_seconds())) {
      // Times are whole seconds, so a run that continues may have the start of a crash just before it.
      if (run.ended == 0 || std::ranges::none_of(own, [&](const Run& each) { return each.is_same(run); }))
        own.push_back(std::move(run));
    }
    add_forgotten_deaths(*pod, own);
  }
  History all;
  for (auto& [uid, runs] : by_pod) std::ranges::move(runs, std::back_inserter(all));
  std::ranges::stable_sort(all, {}, &Run::started);
  History kept;
  size_t deaths = 0, well = 0, others = 0;
  for (auto run = all.rbegin(); run != all.rend(); ++run) {
    const bool is_kept_death = run->is_death() && ++deaths <= kMaxRunsOfSort;
    const bool is_kept_well = run->ran_well() && ++well <= kMaxRunsOfSort;
    if (is_kept_death || is_kept_well || ++others <= kMaxRunsOfSort) kept.push_back(std::move(*run));
  }
  std::ranges::reverse(kept);
  return kept;
}

History history_of(Reader& reader, const Objects<api::corev1::Pod>& pods, const std::string& key, api::Time created) {
  std::set<std::string> keys{key};
  std::map<std::string, int64_t> sandbox_starts;
  for (const auto& pod : pods) {
    keys.insert(api::workload_key(*pod));
    sandbox_starts[pod->metadata.uid] = reader.evidence().sandbox_start(*pod);
  }
  History recorded;
  for (const std::string& each : keys) {
    for (Run& run : reader.evidence().runs_of(each)) {
      if (sandbox_starts.contains(run.pod_uid) || (each == key && api::Time::from_unix(run.pod_created) >= created))
        recorded.push_back(std::move(run));
    }
  }
  History history = merge_runs(pods, std::move(recorded), reader.now());
  // A new sandbox follows the restart of a node, which ends all containers with whatever exit code.
  for (Run& run : history) {
    const auto sandbox = sandbox_starts.find(run.pod_uid);
    if (run.end == Run::End::kExited && sandbox != sandbox_starts.end() && run.started < sandbox->second - 1)
      run.end = Run::End::kStopped;
  }
  return history;
}

std::optional<Deaths> recent_deaths(const History& history, const Objects<api::corev1::Pod>& pods, WallTime now) {
  const int64_t seconds = api::Time(now).unix_seconds();
  std::set<std::string> uids, templates;
  const api::corev1::Pod* newest = nullptr;
  for (const auto& pod : pods) {
    if (pod->metadata.deletion_timestamp) continue;
    uids.insert(pod->metadata.uid);
    if (!api::is_finished(*pod)) templates.insert(api::template_id_of(*pod));
    if (newest == nullptr || pod->metadata.creation_timestamp >= newest->metadata.creation_timestamp)
      newest = pod.get();
  }
  if (templates.empty() && newest != nullptr) templates.insert(api::template_id_of(*newest));
  std::vector<const Run*> deaths, harmful;
  for (const Run& run : history) {
    if (run.is_death() && std::chrono::seconds(seconds - run.ended) < kDeathsCountFor &&
        (templates.empty() || templates.contains(run.template_id)) &&
        (run.end == Run::End::kPodFailed || uids.contains(run.pod_uid)))
      deaths.push_back(&run);
  }
  std::ranges::stable_sort(deaths, {}, &Run::ended);
  std::ranges::copy_if(deaths, std::back_inserter(harmful),
                       [&](const Run* run) { return !is_harmless(history, *run); });
  const int recent = count_incidents(harmful, seconds - kRecentSeconds), of_hour = count_incidents(harmful, 0);
  if (deaths.empty() || (deaths.back()->ended < seconds - kRecentSeconds && of_hour < 2)) return std::nullopt;
  const std::vector<const Run*>& named = recent > 0 || of_hour >= 2 ? harmful : deaths;
  return Deaths{*named.back(),
                {.subject = {},
                 .target = {},
                 .reason = {},
                 .first = named.front()->ended,
                 .last = named.back()->ended,
                 .count = std::ssize(named)},
                recent >= 2 || (recent == 1 && of_hour >= 3)};
}

Cleared cleared_changes(const History& history, const api::corev1::Pod& failing, api::Time recorded_since) {
  const std::string own_template = api::template_id_of(failing);
  std::map<std::string, int64_t> first_pods;
  for (const Run& run : history) {
    int64_t& first = first_pods.try_emplace(run.template_id, run.pod_created).first->second;
    first = std::min(first, run.pod_created);
  }
  int64_t of_template = 0, of_values = 0;
  for (const Run& run : history) {
    if (!run.ran_well()) continue;
    // A held rollout recreates pods of an earlier template, so only the first of them dates that template.
    of_template =
        std::max(of_template, run.template_id == own_template ? run.pod_created : first_pods[run.template_id]);
    of_values = std::max(of_values, run.started);
  }
  const api::Time created = failing.metadata.creation_timestamp;
  const auto oldest = std::ranges::find(history, failing.metadata.uid, &Run::pod_uid);
  if (keeps_restarting(failing) && (!recorded_since || recorded_since > created) && oldest != history.end() &&
      oldest->started - oldest->pod_created >= api::kSteadySeconds) {
    of_template = std::max(of_template, oldest->pod_created);
    of_values = std::max(of_values, oldest->pod_created);
  }
  return {time_or_unset(of_template), time_or_unset(of_values)};
}

api::Time trouble_start(const History& history, const api::corev1::Pod& pod) {
  const auto* ready = api::find_condition(pod.status.conditions, api::corev1::kPodReady);
  if (ready != nullptr && ready->last_transition_time && !keeps_restarting(pod)) return ready->last_transition_time;
  // A pod that keeps restarting is ready in between, so its condition tells nothing.
  api::Time start = pod.metadata.creation_timestamp;
  for (const Run& run : history) {
    if (run.pod_uid == pod.metadata.uid && run.ran_well()) start = std::max(start, time_or_unset(run.ready_until));
  }
  return start;
}

api::Value runs_as_value(const History& history) {
  api::Value runs = api::Value::array();
  for (auto run = history.rbegin(); run != history.rend() && runs.as_array().size() < kMaxRunsShown; ++run) {
    if (run->reason == kNotRecorded) continue;
    api::Value entry = api::Value::Map{{"pod", run->pod},
                                       {"container", run->container},
                                       {"template", run->template_id},
                                       {"started", time_or_unset(run->started).to_string()},
                                       {"readySeconds", run->ready_until - run->ready_from},
                                       {"died", run->is_death()}};
    if (run->ended > 0) {
      entry["ended"] = time_or_unset(run->ended).to_string();
      entry["reason"] = run->reason;
      entry["exitCode"] = run->exit_code;
    }
    runs.push_back(std::move(entry));
  }
  return runs;
}

}  // namespace trireme::explain
