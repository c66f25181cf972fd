#include "controllers/statefulset/plan.h"

#include <algorithm>
#include <map>

namespace trireme::controllers::statefulset {

namespace {

bool is_terminating(const Pod& pod) { return pod.metadata.deletion_timestamp.has_value(); }

bool runs_ready(const Pod& pod) { return pod.status.phase == api::corev1::kPodRunning && is_ready(pod); }

bool is_parallel(const StatefulSet& set) {
  return set.spec.pod_management_policy == api::appsv1::kParallelPodManagement;
}

bool rolls(const StatefulSet& set) {
  return set.spec.update_strategy.type == api::appsv1::kRollingUpdateStatefulSetStrategyType;
}

int32_t partition_of(const StatefulSet& set) {
  const auto& rolling = set.spec.update_strategy.rolling_update;
  return rolling ? std::max(rolling->partition.value_or(0), 0) : 0;
}

/// The first ordinal that an update reaches.
int64_t first_updated(const StatefulSet& set) { return int64_t{first_ordinal(set)} + partition_of(set); }

class Planner {
 public:
  Planner(const StatefulSet& set, const Members& members, const std::string& update_revision, WallTime now)
      : set_(set), members_(members), update_revision_(update_revision), now_(now), ordered_(!is_parallel(set)) {}

  Plan run() {
    for (const PodPointer& pod : members_.pods()) note_due(*pod);
    if (fill()) {
      plan_.settled = plan_.steps.size();
      if (shrink()) update();
    }
    return std::move(plan_);
  }

 private:
  void add(Step::Kind kind, int32_t ordinal, PodPointer pod) { plan_.steps.push_back({kind, ordinal, std::move(pod)}); }

  /// Ready for as long as the set asks.
  bool available(const Pod& pod, Duration* due = nullptr) const {
    return is_available(pod, Seconds(set_.spec.min_ready_seconds), now_, due);
  }

  bool is_healthy(const PodPointer& pod) const {
    return pod && runs_ready(*pod) && available(*pod) && !is_terminating(*pod);
  }

  /// The status counts it from then on, whatever the plan waits for.
  void note_due(const Pod& pod) {
    Duration due{};
    if (!runs_ready(pod) || available(pod, &due)) return;
    plan_.look_again = std::min(plan_.look_again.value_or(due), due);
  }

  /// False: whatever comes after must wait.
  bool fill() {
    for (const Slot& slot : members_.slots) {
      if (!fill_one(slot) && ordered_) return false;
    }
    // Otherwise more are missing than one pass makes.
    return members_.slots.size() == static_cast<size_t>(replicas_of(set_));
  }

  bool fill_one(const Slot& slot) {
    if (!slot.pod) {
      add(Step::Kind::kCreate, slot.ordinal, nullptr);
      return false;
    }
    const Pod& pod = *slot.pod;
    if (is_finished(pod)) {
      if (!is_terminating(pod)) add(Step::Kind::kRecreate, slot.ordinal, slot.pod);
      return false;
    }
    if (is_terminating(pod)) return false;
    add(Step::Kind::kTend, slot.ordinal, slot.pod);
    return runs_ready(pod) && available(pod);
  }

  bool shrink() {
    const Pod* first = first_unhealthy();
    for (const PodPointer& pod : members_.condemned) {
      if (is_terminating(*pod)) {
        if (ordered_) return false;
        continue;
      }
      // The first that is unwell may go before the others: waiting for it could take for ever.
      if (ordered_ && pod.get() != first && !(runs_ready(*pod) && available(*pod))) return false;
      add(Step::Kind::kDelete, *ordinal_of(set_, pod->metadata.name), pod);
      if (ordered_) return false;
    }
    return true;
  }

  const Pod* first_unhealthy() const {
    for (const Slot& slot : members_.slots) {
      if (slot.pod && !is_healthy(slot.pod)) return slot.pod.get();
    }
    for (auto pod = members_.condemned.rbegin(); pod != members_.condemned.rend(); ++pod) {
      if (!is_healthy(*pod)) return pod->get();
    }
    return nullptr;
  }

  void update() {
    if (!rolls(set_)) return;
    // From the last to the first, each when all after it are well; one that is old goes even if it is not.
    // `rollingUpdate.maxUnavailable` has no effect: its feature gate, MaxUnavailableStatefulSet, is off by default.
    for (auto slot = members_.slots.rbegin(); slot != members_.slots.rend(); ++slot) {
      if (slot->ordinal < first_updated(set_)) return;
      const PodPointer& pod = slot->pod;
      if (pod && revision_of(*pod) != update_revision_ && !is_terminating(*pod)) return replace(*slot);
      if (!is_healthy(pod)) return;
    }
  }

  /// One that has finished is on its way out already.
  void replace(const Slot& slot) {
    if (!is_finished(*slot.pod)) add(Step::Kind::kReplace, slot.ordinal, slot.pod);
  }

  const StatefulSet& set_;
  const Members& members_;
  const std::string& update_revision_;
  const WallTime now_;
  const bool ordered_;
  Plan plan_;
};

/// The places of `pods`, by ordinal, and of what is missing before, between and after them.
std::vector<Slot> line_up(const StatefulSet& set, const std::map<int32_t, PodPointer>& pods) {
  std::vector<Slot> slots;
  int32_t next = first_ordinal(set);
  size_t missing = 0;
  const auto leave_out_until = [&](int32_t end) {
    for (; next < end && missing < kMostMissing; ++next, ++missing) slots.push_back({next, nullptr});
  };
  for (const auto& [ordinal, pod] : pods) {
    leave_out_until(ordinal);
    slots.push_back({ordinal, pod});
    next = ordinal + 1;
  }
  leave_out_until(first_ordinal(set) + replicas_of(set));
  return slots;
}

}  // namespace

std::vector<PodPointer> Members::pods() const {
  std::vector<PodPointer> out;
  for (const Slot& slot : slots) {
    if (slot.pod) out.push_back(slot.pod);
  }
  out.insert(out.end(), condemned.begin(), condemned.end());
  return out;
}

Members sort_out(const StatefulSet& set, const std::vector<PodPointer>& pods) {
  Members members;
  std::map<int32_t, PodPointer> wanted;
  for (const PodPointer& pod : pods) {
    const auto ordinal = ordinal_of(set, pod->metadata.name);
    if (!ordinal) continue;
    if (in_range(set, *ordinal)) {
      wanted[*ordinal] = pod;
    } else {
      members.condemned.push_back(pod);
    }
  }
  members.slots = line_up(set, wanted);
  std::ranges::sort(members.condemned, [&](const PodPointer& a, const PodPointer& b) {
    return *ordinal_of(set, a->metadata.name) > *ordinal_of(set, b->metadata.name);
  });
  return members;
}

Plan plan(const StatefulSet& set, const Members& members, const std::string& update_revision, WallTime now) {
  return Planner(set, members, update_revision, now).run();
}

bool starts_from_current(const StatefulSet& set, int32_t ordinal) {
  if (!rolls(set)) return false;
  const bool told = set.spec.update_strategy.rolling_update.has_value();
  return ordinal < (told ? first_updated(set) : int64_t{first_ordinal(set)} + set.status.current_replicas);
}

api::appsv1::StatefulSetStatus count_status(const StatefulSet& set, const Members& members,
                                            const std::string& current_revision, const std::string& update_revision,
                                            WallTime now) {
  api::appsv1::StatefulSetStatus status;
  status.observed_generation = set.metadata.generation;
  status.current_revision = current_revision;
  status.update_revision = update_revision;
  status.collision_count = set.status.collision_count;
  status.conditions = set.status.conditions;
  for (const PodPointer& pod : members.pods()) {
    ++status.replicas;
    if (runs_ready(*pod)) {
      ++status.ready_replicas;
      if (is_available(*pod, Seconds(set.spec.min_ready_seconds), now)) ++status.available_replicas;
    }
    if (is_terminating(*pod)) continue;
    if (revision_of(*pod) == current_revision) ++status.current_replicas;
    if (revision_of(*pod) == update_revision) ++status.updated_replicas;
  }
  const int32_t wanted = replicas_of(set);
  if (status.updated_replicas == wanted && status.ready_replicas == wanted && status.replicas == wanted) {
    status.current_replicas = status.updated_replicas;
    status.current_revision = update_revision;
  }
  return status;
}

}  // namespace trireme::controllers::statefulset
