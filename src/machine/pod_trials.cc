#include "machine/pod_trials.h"

#include <utility>

namespace trireme::machine {
namespace {

using Verdict = node::TrialResult::Verdict;

constexpr Duration kPauseAfterFailure = std::chrono::seconds(20);
/// A pod that fails for a reason of its own must not cause a trial at each check.
constexpr Duration kPauseAfterSuccess = std::chrono::minutes(5);

}  // namespace

PodTrials::PodTrials(health::Supervisor& parts, Node node, Clock& clock)
    : parts_(parts), node_(std::move(node)), clock_(clock) {
  parts.add({.name = health::PartName::kPods,
             .needs = {health::PartName::kNode},
             .patience = std::chrono::minutes(3),
             .reconcile = [this](const std::stop_token& stop) { return reconcile(stop); },
             .check =
                 [this](const std::stop_token&) {
                   check();
                   return Status();
                 }});
}

node::TrialResult PodTrials::run(node::TrialDepth depth, const std::stop_token& stop) {
  const std::lock_guard one_at_a_time(running_);
  node::TrialResult result = node_.try_pod(depth, stop);
  {
    const std::lock_guard lock(mutex_);
    // A trial that stops short of the step that has failed does not show that it works again.
    const bool is_weaker = last_.verdict == Verdict::kFailed && depth < last_depth_;
    if (!is_weaker) {
      last_ = result;
      last_depth_ = depth;
      last_time_ = clock_.monotonic();
    }
  }
  parts_.wake(health::PartName::kPods);
  return result;
}

health::Outcome PodTrials::reconcile(const std::stop_token& stop) {
  std::unique_lock lock(mutex_);
  const bool repeats =
      last_.verdict == Verdict::kFailed && clock_.monotonic() - last_time_.value_or(Duration()) >= kPauseAfterFailure;
  const node::TrialDepth depth = repeats ? last_depth_ : node::TrialDepth::kStart;
  if (std::exchange(is_due_, false) || repeats) {
    lock.unlock();
    if (node_.is_up()) run(depth, stop);
    lock.lock();
  }
  if (last_.verdict != Verdict::kFailed) return {};
  return {Status::unavailable(last_.text), kPauseAfterFailure, last_.remedy};
}

void PodTrials::check() {
  const std::optional<Duration> last_time = [this] {
    const std::lock_guard lock(mutex_);
    return last_time_;
  }();
  if (last_time && clock_.monotonic() - *last_time < kPauseAfterSuccess) return;
  if (node_.shows_that_pods_start() || !node_.is_up()) return;
  {
    const std::lock_guard lock(mutex_);
    is_due_ = true;
  }
  parts_.wake(health::PartName::kPods);
}

}  // namespace trireme::machine
