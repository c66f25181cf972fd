#pragma once

#include <map>
#include <mutex>
#include <string>
#include <vector>

#include "api/runs.h"

namespace trireme::api {

/// The ended runs that a kubelet keeps for `trireme why`, because a pod's status shows only the last one, and nothing
/// of a deleted pod. It keeps deaths, and runs that went well. A workload displaces only its own runs. If there are too
/// many workloads, the namespace with the most loses one. Thread-safe.
class RunLog {
 public:
  static constexpr size_t kMaxWorkloads = 256;
  static constexpr size_t kMaxOfWorkload = 8;
  /// As long as `why` blames a change.
  static constexpr int64_t kKeptSeconds = 6 * 3600;

  /// Takes a change of a pod as informers report it.
  void observe(const corev1::Pod* before, const corev1::Pod* after, int64_t now) {
    if (before == nullptr) return;
    const std::vector<Run> earlier = runs_of(*before, now);
    if (after == nullptr || after->metadata.uid != before->metadata.uid) {
      for (Run run : earlier) {
        if (run.end != Run::End::kNone || !run.ran_well()) continue;
        run.end = Run::End::kStopped;
        run.reason = "Deleted";
        run.ended = now;
        add(workload_key(*before), std::move(run));
      }
      return;
    }
    for (Run& run : runs_of(*after, now)) {
      const auto same = std::ranges::find_if(earlier, [&](const Run& each) { return each.is_same(run); });
      if (run.end == Run::End::kNone || run.end == Run::End::kCompleted) continue;
      if (same != earlier.end() && same->end == run.end) continue;
      if (same != earlier.end() && same->end == Run::End::kNone) {
        run.ready_from = std::min(same->ready_from, run.ended);
        run.ready_until = std::min(same->ready_until, run.ended);
      }
      if (run.is_death() || run.ran_well()) add(workload_key(*after), std::move(run));
    }
  }

  /// Each run has the member "workload".
  Value list(int64_t now) const {
    Value all = Value::array();
    const std::scoped_lock lock(mutex_);
    for (const auto& [workload, runs] : workloads_) {
      for (const Run& run : runs) {
        if (now - run.ended >= kKeptSeconds) continue;
        Value entry = run.to_value();
        entry["workload"] = workload;
        all.push_back(std::move(entry));
      }
    }
    return all;
  }

 private:
  void add(const std::string& workload, Run run) {
    const std::scoped_lock lock(mutex_);
    if (workloads_.size() == kMaxWorkloads && !workloads_.contains(workload)) forget_one_workload();
    std::vector<Run>& runs = workloads_[workload];
    const auto same = std::ranges::find_if(runs, [&](const Run& each) { return each.is_same(run); });
    if (same != runs.end()) {
      // Only the failure of the pod corrects the end of its container. A later deletion does not.
      if (run.end != Run::End::kPodFailed || same->end == run.end) return;
      runs.erase(same);
    }
    if (runs.size() == kMaxOfWorkload) {
      // The last run that went well stays, however many crashes follow it.
      const bool keeps_oldest = runs.front().ran_well() && std::ranges::count_if(runs, &Run::ran_well) == 1;
      runs.erase(runs.begin() + (keeps_oldest ? 1 : 0));
    }
    runs.push_back(std::move(run));
  }

  void forget_one_workload() {
    const auto namespace_of = [](std::string_view key) { return key.substr(0, key.find('/')); };
    std::map<std::string_view, int> counts;
    for (const auto& [key, runs] : workloads_) ++counts[namespace_of(key)];
    workloads_.erase(std::ranges::min_element(workloads_, {}, [&](const auto& each) {
      return std::pair(-counts[namespace_of(each.first)], each.second.back().ended);
    }));
  }

  mutable std::mutex mutex_;
  std::map<std::string, std::vector<Run>> workloads_;  ///< No list is empty, and each has its newest last.
};

}  // namespace trireme::api
