#include "machine/pod_trials.h"

#include <gtest/gtest.h>

#include <atomic>

#include "support/eventually.h"
#include "support/virtual_clock.h"

namespace trireme::machine {
namespace {

using node::TrialDepth;
using node::TrialResult;

class PodTrialsTest : public ::testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(parts_.first_attempt(health::PartName::kPods).ok()); }
  void TearDown() override { parts_.stop(); }

  TrialResult try_pod(TrialDepth depth) {
    ++trials_;
    if (starts_ && (depth == TrialDepth::kStart || resolves_)) return {TrialResult::Verdict::kPassed};
    return {TrialResult::Verdict::kFailed, "broken", "Fix it"};
  }

  /// Lets the time pass until the part has, or no longer has, a problem.
  bool becomes_healthy(bool healthy) {
    return test::Eventually{}([&] {
      clock_->advance(std::chrono::seconds(1));
      return parts_.problems().empty() == healthy;
    });
  }

  std::atomic<bool> starts_ = true;
  std::atomic<bool> resolves_ = true;
  std::atomic<bool> has_running_pods_ = false;
  std::atomic<int> trials_ = 0;
  std::atomic<int> checks_ = 0;
  const std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  health::Supervisor parts_{"pi", clock_, {}, [] {}};
  PodTrials part_{parts_,
                  {.try_pod = [this](TrialDepth depth, const std::stop_token&) { return try_pod(depth); },
                   .is_up = [] { return true; },
                   .shows_that_pods_start = [this] { return ++checks_ > 0 && has_running_pods_; }},
                  *clock_};
};

TEST_F(PodTrialsTest, ANodeWithoutPodsTriesByItselfUntilOneStarts) {
  starts_ = false;
  ASSERT_TRUE(becomes_healthy(false));
  starts_ = true;
  EXPECT_TRUE(becomes_healthy(true));
}

TEST_F(PodTrialsTest, ANodeWhosePodsStartRunsNoTrial) {
  has_running_pods_ = true;
  ASSERT_TRUE(test::Eventually{}([&] {
    clock_->advance(health::kCheckInterval);
    return checks_ > 3;
  }));
  EXPECT_EQ(trials_, 0);
}

TEST_F(PodTrialsTest, AShorterTrialDoesNotClearTheFailureOfALongerOne) {
  resolves_ = false;
  EXPECT_EQ(part_.run(TrialDepth::kCluster, {}).status().message(), "broken. Fix it");
  EXPECT_TRUE(part_.run(TrialDepth::kStart, {}).status().ok());
  ASSERT_TRUE(test::Eventually{}([&] {
    clock_->advance(std::chrono::seconds(1));
    return trials_ > 3;
  }));
  ASSERT_TRUE(becomes_healthy(false));
  resolves_ = true;
  EXPECT_TRUE(becomes_healthy(true));
}

}  // namespace
}  // namespace trireme::machine
