#include "controllers/statefulset/stateful_set_controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <span>

#include "api/codec.h"
#include "base/first_failure.h"
#include "controllers/history/revisions.h"
#include "controllers/runtime/batches.h"
#include "controllers/statefulset/plan.h"
#include "controllers/support/end_of_pass.h"
#include "controllers/support/ownership.h"
#include "controllers/support/status_writes.h"
#include "controllers/support/statuses.h"

namespace trireme::controllers {

using namespace statefulset;  // NOLINT: what this file is about
using api::appsv1::ControllerRevision;
using history::RevisionPointer;

namespace {

api::LabelSelector selector_of(const StatefulSet& set) {
  return owner_selector(set.spec.selector ? &*set.spec.selector : nullptr);
}

constexpr int32_t kDefaultHistory = 10;

}  // namespace

/// One pass over one set.
class StatefulSetController::Pass {
 public:
  Pass(StatefulSetController& controller, const StatefulSet& set)
      : controller_(controller), client_(controller.client()), set_(set), now_(controller.clock().now()) {}

  Result<Outcome> run();

 private:
  Status claim();
  Status find_revisions();
  Status take(const Step& step);
  Status create(int32_t ordinal);
  Status tend(int32_t ordinal, const Pod& pod);
  Status remove(const Pod& pod);
  enum class Claims : uint8_t {
    kReady,
    kCorrected,  ///< Some had other owners than the set's retention policy asks for.
    kStale,      ///< The pod must wait for a claim of its predecessor to go.
  };
  /// Makes claims that are missing and keeps the owners of the others. `pod` is null before the pod is made.
  Result<Claims> see_to_claims(int32_t ordinal, const Pod* pod);
  /// Takes the new pods out of a parallel set's plan that the backlog has no room for.
  void fit_to_backlog(Plan& next);
  Status follow(const Plan& next);
  Status take_all(std::span<const Step> steps);
  /// Gives the claims of all pods that are one too many to whom the retention policy says: one that terminates already
  /// may be gone before anything else is done about it.
  Status leave_claims();
  Status write_status(const std::string& current, const std::string& update);
  Status clean_up();

  /// Records the outcome of a call; a pod's, or a claim's of that pod.
  void tell(std::string_view verb, const std::string& pod, const Status& status, const std::string& claim = {});

  StatefulSetController& controller_;
  client::Client& client_;
  StatefulSet set_;
  const WallTime now_;
  Members members_;
  std::vector<RevisionPointer> revisions_;
  RevisionPointer current_;
  RevisionPointer update_;
};

Result<Outcome> StatefulSetController::Pass::run() {
  TRY(claim());
  if (set_.metadata.deletion_timestamp) {
    // The garbage collector takes the revisions away: none may be made now.
    TRY(write_status(set_.status.current_revision, set_.status.update_revision));
    return Outcome::done();
  }
  TRY(find_revisions());
  Plan next = plan(set_, members_, update_->metadata.name, now_);
  fit_to_backlog(next);
  FirstFailure failure;
  failure.note(follow(next));
  if (namespace_is_ending(failure.status())) return Outcome::done();
  const Status written = write_status(current_->metadata.name, update_->metadata.name);
  if (written.is(Reason::kConflict)) return written;  // The newer set may need other revisions.
  failure.note(written);
  failure.note(clean_up());
  return end_of_pass(controller_, client::key_of(set_.metadata), failure.status(),
                     next.look_again.value_or(Duration::zero()));
}

void StatefulSetController::Pass::fit_to_backlog(Plan& next) {
  const auto wanted = static_cast<size_t>(std::ranges::count(next.steps, Step::Kind::kCreate, &Step::kind));
  if (wanted == 0 || set_.spec.pod_management_policy != api::appsv1::kParallelPodManagement) return;
  // Condemned pods do not count, because they are deleted only after the missing ones have been created.
  std::vector<PodPointer> pods;
  for (const Slot& slot : members_.slots) {
    if (slot.pod) pods.push_back(slot.pod);
  }
  size_t cost = pod_cost(set_.spec.template_);
  for (const auto& claim : set_.spec.volume_claim_templates) cost += kClaimCost + api::encode_json(claim).size();
  const size_t allowed = controller_.backlog_.allowed(client::reference_to(set_), wanted, pods, cost);
  if (allowed == wanted) return;
  size_t seen = 0;
  std::erase_if(next.steps, [&](const Step& step) { return step.kind == Step::Kind::kCreate && ++seen > allowed; });
  if (next.settled) *next.settled -= wanted - allowed;
  if (!next.look_again) next.look_again = PodBacklog::kRepeatEvent;
}

Status StatefulSetController::Pass::follow(const Plan& next) {
  const std::span<const Step> steps = next.steps;
  if (!next.settled) return take_all(steps);
  TRY(take_all(steps.first(*next.settled)));
  // Not before: as long as a pod may be wanted again, its claims must not go with it.
  TRY(leave_claims());
  return take_all(steps.subspan(*next.settled));
}

Status StatefulSetController::Pass::take_all(std::span<const Step> steps) {
  if (set_.spec.pod_management_policy == api::appsv1::kParallelPodManagement) {
    TaskPool* const pool = controller_.context().batch_pool();
    return slow_start(
               steps.size(), pool, [&](size_t i) { return take(steps[i]); }, kToleratedRefusals)
        .failure;
  }
  // What follows must not happen before this has.
  for (const Step& step : steps) TRY(take(step));
  return {};
}

Status StatefulSetController::Pass::leave_claims() {
  FirstFailure failure;
  for (const PodPointer& pod : members_.condemned) {
    failure.note(see_to_claims(*ordinal_of(set_, pod->metadata.name), pod.get()).status());
  }
  return failure.status();
}

Status StatefulSetController::Pass::claim() {
  const auto& metadata = set_.metadata;
  std::vector<PodPointer> candidates;
  for (PodPointer& pod : owned_or_orphaned(controller_.pods_, metadata, selector_of(set_))) {
    // A pod that only has the labels is not a member; a member's name says so.
    if (ordinal_of(set_, pod->metadata.name)) candidates.push_back(std::move(pod));
  }
  TRY_ASSIGN(const auto mine, claim_objects<Pod>(client_, client::reference_to(set_),
                                                 metadata.deletion_timestamp.has_value(), selector_of(set_),
                                                 std::move(candidates), [&] { return confirm_alive(client_, set_); }));
  controller_.batch_changes(client::key_of(metadata), mine.size());
  members_ = sort_out(set_, mine);
  return {};
}

Status StatefulSetController::Pass::find_revisions() {
  const auto& metadata = set_.metadata;
  TRY_ASSIGN(revisions_, claim_objects<ControllerRevision>(
                             client_, client::reference_to(set_), metadata.deletion_timestamp.has_value(),
                             selector_of(set_), owned_or_orphaned(controller_.revisions_, metadata, selector_of(set_)),
                             [&] { return confirm_alive(client_, set_); }));
  history::sort_revisions(revisions_);
  const std::string data = history::template_patch(set_.spec.template_);
  // It is part of the names, and of every status.
  if (!set_.status.collision_count) set_.status.collision_count = 0;
  const history::Owner owner{client::reference_to(set_), set_.spec.template_.metadata.labels, metadata.annotations,
                             "controller.kubernetes.io/hash"};
  TRY_ASSIGN(update_, history::find_or_make(client_, owner, data, revisions_, set_.status.collision_count,
                                            [&](const ControllerRevision& written) {
                                              controller_.fences_.revisions.wrote(metadata.uid,
                                                                                  written.metadata.resource_version);
                                            }));
  const auto current = std::ranges::find_if(
      revisions_, [&](const auto& each) { return each->metadata.name == set_.status.current_revision; });
  current_ = current == revisions_.end() ? update_ : *current;
  return {};
}

Status StatefulSetController::Pass::take(const Step& step) {
  switch (step.kind) {
    case Step::Kind::kCreate:
      return create(step.ordinal);
    case Step::Kind::kTend:
      return tend(step.ordinal, *step.pod);
    case Step::Kind::kDelete:
    case Step::Kind::kRecreate:
    case Step::Kind::kReplace:
      return remove(*step.pod);
  }
  return {};
}

void StatefulSetController::Pass::tell(std::string_view verb, const std::string& pod, const Status& status,
                                       const std::string& claim) {
  if (namespace_is_ending(status)) return;
  const std::string_view done = verb == "create" ? "Create" : verb == "delete" ? "Delete" : "Update";
  const std::string what = claim.empty() ? "Pod " + pod
                           : status.ok() ? "Claim " + claim + " Pod " + pod
                                         : "Claim " + claim + " for Pod " + pod;
  const bool capitalized = controller_.context().options.level.has(api::Feature::kRewordedErrors);
  const std::string text = fmt::format("{} {} in StatefulSet {}", capitalized ? done : verb, what, set_.metadata.name);
  if (status.ok()) {
    controller_.events_.normal(set_, fmt::format("Successful{}", done),
                               text + (claim.empty() ? " successful" : " success"));
  } else {
    controller_.events_.warning(set_, fmt::format("Failed{}", done), text + " failed error: " + status.message());
  }
}

auto StatefulSetController::Pass::see_to_claims(int32_t ordinal, const Pod* pod) -> Result<Claims> {
  Claims outcome = Claims::kReady;
  FirstFailure failure;
  const std::string name = pod_name(set_, ordinal);
  const bool waiting = !pod || (in_range(set_, ordinal) && pod->status.phase == api::corev1::kPodPending);
  for (const PersistentVolumeClaim& wanted : make_claims(set_, ordinal)) {
    const auto present = controller_.claims_.get(set_.metadata.namespace_, wanted.metadata.name);
    if (!present) {
      if (!waiting) continue;
      PersistentVolumeClaim fresh = wanted;
      apply_retention(set_, pod, ordinal, fresh);
      const Status made = client_.create(fresh).status();
      if (made.is(Reason::kAlreadyExists)) continue;  // the cache is behind
      tell("create", name, made, wanted.metadata.name);
      failure.note(made);
      continue;
    }
    if (present->metadata.deletion_timestamp) {
      if (!pod) return Status::internal("pvc " + wanted.metadata.name + " is being deleted");
      continue;
    }
    if (!pod && is_stale(*present, name, pod)) return Claims::kStale;
    PersistentVolumeClaim changed = *present;
    if (!apply_retention(set_, pod, ordinal, changed)) continue;
    failure.note(client_.update(changed).status());
    outcome = Claims::kCorrected;
  }
  TRY(failure.status());
  return outcome;
}

Status StatefulSetController::Pass::create(int32_t ordinal) {
  TRY_ASSIGN(const Claims claims, see_to_claims(ordinal, nullptr));
  if (claims == Claims::kStale) return {};
  const bool old = starts_from_current(set_, ordinal) && current_ != update_;
  api::corev1::PodTemplateSpec pod_template = set_.spec.template_;
  if (old) {
    TRY_ASSIGN(pod_template, history::template_of(*current_));
  }
  const Result<Pod> made =
      client_.create(make_pod(set_, pod_template, (old ? current_ : update_)->metadata.name, ordinal));
  if (made.status().is(Reason::kAlreadyExists)) return made.status();
  tell("create", pod_name(set_, ordinal), made.status());
  TRY(made.status());
  controller_.fences_.pods.wrote(set_.metadata.uid, made->metadata.resource_version);
  return {};
}

Status StatefulSetController::Pass::tend(int32_t ordinal, const Pod& pod) {
  TRY_ASSIGN(const Claims claims, see_to_claims(ordinal, &pod));
  Pod changed = pod;
  if (!restore_identity(changed, ordinal)) {
    if (claims == Claims::kCorrected) tell("update", pod.metadata.name, {});  // They count as a part of the pod.
    return {};
  }
  const Result<Pod> written = client_.update(changed);
  tell("update", pod.metadata.name, written.status());
  TRY(written.status());
  controller_.fences_.pods.wrote(set_.metadata.uid, written->metadata.resource_version);
  return {};
}

Status StatefulSetController::Pass::remove(const Pod& pod) {
  client::DeleteOptions options;
  options.uid = pod.metadata.uid;
  const Status status = client_.remove<Pod>(pod.metadata.namespace_, pod.metadata.name, options);
  // A conflict: the name is another pod's by now.
  if (status.is(Reason::kNotFound) || status.is(Reason::kConflict)) return {};
  tell("delete", pod.metadata.name, status);
  TRY(status);
  controller_.fences_.pods.deleted(set_.metadata.uid, pod);
  return {};
}

Status StatefulSetController::Pass::write_status(const std::string& current, const std::string& update) {
  return write_status_unless_equal(client_, controller_.sets_.get(client::key_of(set_.metadata)), set_,
                                   count_status(set_, members_, current, update, now_));
}

Status StatefulSetController::Pass::clean_up() {
  const int32_t limit = set_.spec.revision_history_limit.value_or(kDefaultHistory);
  if (limit < 0) return {};  // A negative limit keeps all revisions.
  std::set<std::string> live{current_->metadata.name, update_->metadata.name, set_.status.current_revision};
  for (const PodPointer& pod : members_.pods()) live.insert(revision_of(*pod));
  return history::truncate(client_, revisions_, live, limit);
}

StatefulSetController::StatefulSetController(const ControllerContext& context)
    : Controller(context, "statefulset-controller", context.options.concurrent_statefulset_syncs),
      sets_(context.informers->informer<StatefulSet>()),
      pods_(context.informers->informer<Pod>()),
      claims_(context.informers->informer<PersistentVolumeClaim>()),
      revisions_(context.informers->informer<ControllerRevision>()),
      events_(context.events->recorder("statefulset-controller")),
      finder_(sets_, selector_of, [this](std::string key) { enqueue(std::move(key)); }),
      backlog_(context) {
  index_by_controller(pods_);
  index_by_controller(revisions_);
  static constexpr std::string_view kByClaimPrefix = "claim-prefix";
  sets_.add_index(std::string(kByClaimPrefix), [](const StatefulSet& set) {
    std::vector<std::string> prefixes;
    for (const auto& claim : set.spec.volume_claim_templates) {
      prefixes.push_back(set.metadata.namespace_ + "/" + claim_prefix(set, claim));
    }
    return prefixes;
  });
  sets_.add_handler([this](const auto& before, const auto& after) {
    if (!after) fences_.forget(before->metadata.uid);
    enqueue(client::key_of((after ? after : before)->metadata));
  });
  revisions_.add_handler([this](const auto& before, const auto& after) {
    // Only what was written here is waited for. Others may change several, one after the other: as upstream does, the
    // set looks at them with its own next change.
    const auto& metadata = (after ? after : before)->metadata;
    const auto* owner = controller_of(metadata);
    if (owner != nullptr && fences_.revisions.waits(owner->uid)) finder_.owner_of(metadata);
  });
  pods_.add_handler([this](const auto& before, const auto& after) { finder_.on_pod(before, after); });
  claims_.add_handler([this](const auto& before, const auto& after) {
    // A pod may wait for a claim of its predecessor to go.
    if (after) return;
    // The name of a claim is a prefix that ends with a dash, and an ordinal.
    const std::string claim = client::key_of(before->metadata);
    for (const SetPointer& set : sets_.by_index(kByClaimPrefix, claim.substr(0, claim.rfind('-') + 1))) {
      enqueue(client::key_of(set->metadata));
    }
  });
}

Result<Outcome> StatefulSetController::reconcile(const std::string& key) {
  const SetPointer set = sets_.get(key);
  if (!set) return Outcome::done();
  const std::string& uid = set->metadata.uid;
  if (!fences_.passed(uid, pods_, revisions_.version(), clock().monotonic())) {
    return Outcome::again_after(WriteFence::kLookAgain);
  }
  Result<Outcome> outcome = Pass(*this, *set).run();
  if (!is_present(sets_, *set)) fences_.forget(uid);
  return outcome;
}

}  // namespace trireme::controllers
