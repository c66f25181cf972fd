#include "operations/runner.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "config/folder_marker.h"
#include "host/journal.h"
#include "support/temp_folder.h"

namespace trireme::operations {
namespace {

using testing::ElementsAre;

class RunnerTest : public testing::Test {
 protected:
  void SetUp() override { ASSERT_TRUE(config::claim_data_folder(folder_.path()).ok()); }

  std::function<Status()> action(std::string name) {
    return [this, name] {
      taken_.push_back(name);
      return name == failing_ ? Status::internal(name + " failed") : Status();
    };
  }
  Plan plan() {
    return {.command = "trireme test",
            .steps = {{"a", action("a"), action("-a")}, {"b", action("b"), action("-b")}},
            .verify = action("verify")};
  }

  const test::TempFolder folder_;
  Runner runner_{{{folder_.path()}}};
  std::vector<std::string> taken_;
  std::string failing_;
};

TEST_F(RunnerTest, AResultThatDoesNotVerifyIsUndoneInReverseOrder) {
  failing_ = "verify";
  Plan resumed = plan();
  resumed.steps.front().is_done = true;
  EXPECT_EQ(runner_.run(resumed).message(), "nothing was changed: verify failed");
  EXPECT_THAT(taken_, ElementsAre("b", "verify", "-b", "-a"));
  EXPECT_FALSE(host::Journal::abandoned(runner_.host.data));
}

TEST_F(RunnerTest, AfterAStepWithoutUndoTheJournalNamesWhatIsLeft) {
  failing_ = "b";
  Plan final = plan();
  final.steps.back().undo = nullptr;
  EXPECT_EQ(runner_.run(final).message(), "b failed");
  EXPECT_THAT(taken_, ElementsAre("a", "b"));
  EXPECT_EQ(host::Journal::abandoned(runner_.host.data).value_or(host::Journal::Entry()).text(),
            "`trireme test` did not finish the step \"b\"");
}

TEST_F(RunnerTest, ADryRunOnlyPrintsTheSteps) {
  runner_.dry_run = true;
  testing::internal::CaptureStdout();
  EXPECT_TRUE(runner_.run(plan()).ok());
  EXPECT_EQ(testing::internal::GetCapturedStdout(), "Would a\nWould b\n");
  EXPECT_THAT(taken_, ElementsAre());
}

TEST_F(RunnerTest, OperationsExcludeEachOther) {
  Plan outer = plan();
  outer.verify = [&] {
    EXPECT_FALSE(host::Journal::abandoned(runner_.host.data));
    EXPECT_THAT(runner_.run(plan()).message(), testing::StartsWith("`trireme test` is changing"));
    return Status();
  };
  EXPECT_TRUE(runner_.run(outer).ok());
  EXPECT_THAT(taken_, ElementsAre("a", "b"));
}

}  // namespace
}  // namespace trireme::operations
