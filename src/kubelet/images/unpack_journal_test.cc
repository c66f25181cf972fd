#include "kubelet/images/unpack_journal.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "kubelet/cri/hollow_runtime.h"
#include "support/temp_folder.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

class UnpackJournalTest : public testing::Test {
 protected:
  /// Unpacks the image "new" beside "old", and leaves the journal's folder "cut" as it was at that moment.
  void SetUp() override {
    runtime_->add_image("old");
    journal("finished", "boot-1").protect([&] {
      runtime_->add_image("new");
      std::filesystem::copy(folder_.path() + "/finished", folder_.path() + "/cut");
      return true;
    });
  }
  UnpackJournal journal(const std::string& name, const std::string& boot) {
    return {folder_.path() + "/" + name, boot, runtime_, [this] {
              ++releases_;
              return Status();
            }};
  }
  bool has(const std::string& image) { return runtime_->image_status(image).ok(); }

  test::TempFolder folder_;
  std::shared_ptr<cri::HollowRuntime> runtime_ =
      std::make_shared<cri::HollowRuntime>(std::make_shared<test::VirtualClock>());
  int releases_ = 0;
};

TEST_F(UnpackJournalTest, APowerCutRemovesOnlyTheUnfinishedImageAndOnlyOnce) {
  ASSERT_TRUE(journal("cut", "boot-2").recover().ok());
  EXPECT_TRUE(has("old"));
  EXPECT_FALSE(has("new"));
  runtime_->add_image("new");
  ASSERT_TRUE(journal("cut", "boot-3").recover().ok());
  EXPECT_TRUE(has("new"));
  EXPECT_EQ(releases_, 1);
}

TEST_F(UnpackJournalTest, AFinishedUnpackOrAKilledProcessRemovesNothing) {
  ASSERT_TRUE(journal("finished", "boot-2").recover().ok());
  ASSERT_TRUE(journal("cut", "boot-1").recover().ok());
  EXPECT_TRUE(has("new"));
  EXPECT_EQ(releases_, 0);
}

}  // namespace
}  // namespace trireme::kubelet
