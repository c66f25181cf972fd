#include "health/supervisor.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <semaphore>
#include <utility>

#include "support/eventually.h"
#include "support/temp_folder.h"
#include "support/virtual_clock.h"

namespace trireme::health {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

class SupervisorTest : public testing::Test {
 protected:
  static constexpr test::Eventually soon{};

  /// Fails while `is_broken_`.
  Part fragile(PartName name) {
    return {.name = name,
            .remedy = "Mend it",
            .reconcile = [this](const std::stop_token&) -> Outcome {
              ++attempts_;
              return is_broken_ ? Status::internal("broken") : Status();
            },
            .check = Check::by_reconciling()};
  }
  static Outcome succeed(const std::stop_token& /*stop*/) { return {}; }

  std::atomic<bool> is_broken_ = true;
  std::atomic<int> attempts_ = 0;
  std::atomic<int> changes_ = 0;
  std::stop_source signal_;
  const std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  Supervisor parts_{"pi", clock_, signal_.get_token(), [this] { ++changes_; }};
};

TEST_F(SupervisorTest, AFailureIsAProblemUntilARetrySucceeds) {
  parts_.add(fragile(PartName::kRuntime));
  EXPECT_EQ(parts_.first_attempt(PartName::kRuntime).message(), "broken");
  EXPECT_THAT(parts_.problems(), ElementsAre(Problem{"pi", "runtime", "broken", "Mend it"}));
  EXPECT_THAT(parts_.metrics(), HasSubstr("trireme_part_healthy{part=\"runtime\"} 0\n"));
  is_broken_ = false;
  clock_->advance(seconds(1));
  ASSERT_TRUE(parts_.wait_for_success(PartName::kRuntime));
  EXPECT_THAT(parts_.problems(), IsEmpty());
  EXPECT_THAT(parts_.metrics(), HasSubstr("trireme_part_healthy{part=\"runtime\"} 1\n"));
  EXPECT_EQ(changes_, 2);
  EXPECT_EQ(attempts_, 2);
}

TEST_F(SupervisorTest, ASuccessIsCheckedAgainAndThePartIsNotStartedTwice) {
  std::atomic<int> starts = 0;
  Part part = fragile(PartName::kNode);
  part.check = std::exchange(part.reconcile, [&](const std::stop_token&) -> Outcome {
    ++starts;
    return {};
  });
  parts_.add(std::move(part));
  ASSERT_TRUE(parts_.first_attempt(PartName::kNode).ok());
  EXPECT_EQ(attempts_, 0);
  clock_->advance(kCheckInterval);
  EXPECT_TRUE(soon([&] { return parts_.problems() == std::vector{Problem{"pi", "node", "broken", "Mend it"}}; }));
  is_broken_ = false;
  clock_->advance(seconds(1));
  EXPECT_TRUE(soon([&] { return parts_.problems().empty(); }));
  parts_.stop();
  EXPECT_EQ(starts, 1);
}

TEST_F(SupervisorTest, AFailureHoldsUpOnlyThePartsThatNeedIt) {
  parts_.add(fragile(PartName::kRuntime));
  parts_.add({.name = PartName::kNode, .needs = {PartName::kRuntime}, .reconcile = succeed, .check = succeed});
  parts_.add({.name = PartName::kAddOns, .after = {PartName::kNode}, .reconcile = succeed, .check = succeed});
  EXPECT_EQ(parts_.first_attempt(PartName::kNode).message(), "broken");
  EXPECT_TRUE(parts_.first_attempt(PartName::kAddOns).ok());
  EXPECT_THAT(parts_.metrics(), HasSubstr("{part=\"node\"} 0\n"));
  EXPECT_THAT(parts_.problems(), ElementsAre(testing::Field(&Problem::part, "runtime")));
  is_broken_ = false;
  parts_.wake(PartName::kRuntime);
  EXPECT_TRUE(parts_.wait_for_success(PartName::kNode));
}

TEST_F(SupervisorTest, APartThatHangsIsAProblemAndHoldsUpNoOther) {
  std::binary_semaphore has_begun(0);
  std::binary_semaphore mount_answers(0);
  parts_.add({.name = PartName::kSnapshots,
              .patience = seconds(10),
              .reconcile =
                  [&](const std::stop_token&) {
                    has_begun.release();
                    mount_answers.acquire();
                    return Outcome();
                  },
              .check = succeed});
  parts_.add({.name = PartName::kNode, .after = {PartName::kSnapshots}, .reconcile = succeed, .check = succeed});
  has_begun.acquire();
  clock_->advance(seconds(10));
  EXPECT_EQ(parts_.first_attempt(PartName::kSnapshots).message(), "it has not finished in 10s");
  EXPECT_TRUE(parts_.first_attempt(PartName::kNode).ok());
  mount_answers.release();
  EXPECT_TRUE(parts_.wait_for_success(PartName::kSnapshots));
  EXPECT_THAT(parts_.problems(), IsEmpty());
  parts_.stop();
}

TEST_F(SupervisorTest, AWakeDuringAnAttemptCausesAnother) {
  parts_.add({.name = PartName::kCertificates,
              .reconcile =
                  [&](const std::stop_token&) {
                    if (++attempts_ == 1) parts_.wake(PartName::kCertificates);
                    return Outcome();
                  },
              .check = succeed});
  EXPECT_TRUE(soon([&] { return attempts_ == 2; }));
}

TEST_F(SupervisorTest, ACheckThatHangsIsAProblemWithinAMinuteAndDelaysNoOther) {
  std::binary_semaphore has_begun(0);
  std::binary_semaphore disk_answers(0);
  parts_.add({.name = PartName::kDisk, .reconcile = succeed, .check = [&](const std::stop_token&) {
                has_begun.release();
                disk_answers.acquire();
                return Outcome();
              }});
  parts_.add({.name = PartName::kNode, .reconcile = succeed, .check = fragile(PartName::kNode).reconcile});
  ASSERT_TRUE(parts_.wait_for_success(PartName::kDisk) && parts_.wait_for_success(PartName::kNode));
  clock_->advance(kCheckInterval);
  has_begun.acquire();
  clock_->advance(seconds(2));
  EXPECT_TRUE(soon([&] { return parts_.problems().size() == 1; }));
  clock_->advance(seconds(18));
  EXPECT_TRUE(soon([&] { return parts_.problems().size() == 2; }));
  disk_answers.release();
  parts_.stop();
}

TEST_F(SupervisorTest, AHealthyPartRunsAgainWhenItAsks) {
  parts_.add({.name = PartName::kKernel,
              .reconcile =
                  [&](const std::stop_token&) {
                    ++attempts_;
                    return Outcome({}, seconds(5));
                  },
              .check = succeed});
  ASSERT_TRUE(parts_.first_attempt(PartName::kKernel).ok());
  clock_->advance(seconds(5));
  EXPECT_TRUE(soon([&] { return attempts_ == 2; }));
  EXPECT_EQ(changes_, 0);
}

TEST_F(SupervisorTest, ASignalEndsAttemptsAndWaits) {
  parts_.add({.name = PartName::kEtcd,
              .reconcile = [&](const std::stop_token& stop) -> Outcome {
                signal_.request_stop();
                clock_->sleep_for(seconds(1000), stop);
                return Status::timeout("stopped");
              },
              .check = succeed});
  EXPECT_TRUE(parts_.first_attempt(PartName::kEtcd).is(Reason::kTimeout));
  EXPECT_FALSE(parts_.wait_for_success(PartName::kEtcd));
  parts_.stop();
  EXPECT_THAT(parts_.problems(), IsEmpty());
}

TEST(Problems, OfAnotherMachineHoldNoControlCharactersAndAreBounded) {
  const auto read = decode_problems(R"([{"part": "a\nb", "cause": "\u001b[2J\u009b2Jü"}])", "n1");
  EXPECT_THAT(read.value(), ElementsAre(Problem{"n1", "a b", " [2J  2Jü", ""}));
  EXPECT_FALSE(decode_problems("{}", "n1").ok());
  const std::string json = encode_problems(std::vector(100, Problem{"n1", "part", std::string(5000, '"'), "remedy"}));
  EXPECT_LE(json.size(), kLongestReport);
  EXPECT_EQ(decode_problems(json, "n1").value().at(0).cause, std::string(1024, '"'));
}

TEST(Problems, ShorterOnesReplaceLongerOnesInTheFile) {
  const test::TempFolder folder;
  const std::string path = folder.path() + "/problems.json";
  ASSERT_TRUE(write_problems_file(path, {{"pi", "runtime", "a long cause", "a remedy"}}).ok());
  EXPECT_EQ(read_problems_file(path, "pi").value().at(0).text(), "runtime on pi: a long cause. a remedy");
  ASSERT_TRUE(write_problems_file(path, {}).ok());
  EXPECT_THAT(read_problems_file(path, "pi").value(), IsEmpty());
}

}  // namespace
}  // namespace trireme::health
