#include "kubelet/images/image_folder.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <condition_variable>
#include <cstdlib>
#include <fstream>

#include "kubelet/cri/hollow_runtime.h"
#include "linux/file.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

/// A folder whose archives contain the name of one image each.
class ImageFolderTest : public testing::Test {
 protected:
  void TearDown() override { (void)linux::remove_tree(path_); }

  void add(const std::string& file, const std::string& image) {
    ASSERT_TRUE(linux::write_file(path_ + "/" + file, image).ok());
  }
  std::unique_ptr<ImageFolder> started() {
    auto folder = std::make_unique<ImageFolder>(
        path_, runtime_,
        [this](const std::string& archive) -> Result<std::vector<std::string>> {
          TRY_ASSIGN(const std::string image, linux::read_file(archive));
          const std::lock_guard lock(mutex_);
          imported_.push_back(image);
          changed_.notify_all();
          if (image == "broken") return Status::bad_request("no archive");
          runtime_->add_image(image);
          return std::vector<std::string>{image};
        },
        [this](const std::string& image) {
          const std::lock_guard lock(mutex_);
          unpinned_.push_back(image);
          return Status();
        });
    folder->start();
    return folder;
  }
  /// Since the last call.
  std::vector<std::string> imported() {
    const std::lock_guard lock(mutex_);
    return std::exchange(imported_, {});
  }

  static std::string new_folder() {
    char name[] = "/tmp/trireme-archives-XXXXXX";
    return ::mkdtemp(name);
  }
  const std::string path_ = new_folder();
  std::shared_ptr<cri::HollowRuntime> runtime_ =
      std::make_shared<cri::HollowRuntime>(std::make_shared<test::VirtualClock>());
  std::mutex mutex_;
  std::condition_variable changed_;
  std::vector<std::string> imported_;
  std::vector<std::string> unpinned_;
};

TEST_F(ImageFolderTest, ImportsEachArchiveOnce) {
  add("a.tar", "example.com/a:1");
  add("b c.tar.gz", "example.com/b:1");
  add("notes.txt", "no archive");
  add(".half.tar", "hidden");
  EXPECT_TRUE(started()->provides("example.com/b:1"));
  EXPECT_THAT(imported(), ElementsAre("example.com/a:1", "example.com/b:1"));
  EXPECT_FALSE(started()->provides("example.com/c:1"));
  EXPECT_THAT(imported(), IsEmpty());
}

TEST_F(ImageFolderTest, ImportsWhatHasChangedAndWhatTheRuntimeHasLost) {
  add("a.tar", "example.com/a:1");
  auto folder = started();
  EXPECT_THAT(imported(), ElementsAre("example.com/a:1"));
  ASSERT_TRUE(runtime_->remove_image("example.com/a:1").ok());
  EXPECT_TRUE(folder->provides("example.com/a:1"));
  EXPECT_THAT(imported(), ElementsAre("example.com/a:1"));
  folder.reset();
  add("a.tar", "example.com/a:2.0");
  EXPECT_TRUE(started()->provides("example.com/a:2.0"));
  EXPECT_THAT(imported(), ElementsAre("example.com/a:2.0"));
}

TEST_F(ImageFolderTest, ImportsWhatIsAddedLater) {
  add("a.tar", "broken");
  const auto folder = started();
  EXPECT_THAT(imported(), ElementsAre("broken"));
  add("b.tar", "example.com/b:1");
  std::unique_lock lock(mutex_);
  EXPECT_TRUE(changed_.wait_for(lock, std::chrono::seconds(20), [&] { return !imported_.empty(); }));
  EXPECT_THAT(imported_, ElementsAre("example.com/b:1"));
}

TEST_F(ImageFolderTest, WaitsForACompleteArchiveButNotForOneThatIsBeingWritten) {
  const auto folder = started();
  std::ofstream unfinished(path_ + "/b.tar");
  unfinished << "example.com/b:1" << std::flush;
  // A link raises no event, so only `provides` can find this archive.
  add(".a", "example.com/a:1");
  ASSERT_EQ(::link((path_ + "/.a").c_str(), (path_ + "/a.tar").c_str()), 0);
  EXPECT_TRUE(folder->provides("example.com/a:1"));
  EXPECT_FALSE(folder->provides("example.com/b:1"));
}

TEST_F(ImageFolderTest, ProvidesAnImageWhoseEarlierArchiveWasRemoved) {
  add("a.tar", "example.com/a:1");
  add("b.tar", "example.com/a:1");
  const auto folder = started();
  ASSERT_TRUE(linux::remove_tree(path_ + "/a.tar").ok());
  EXPECT_TRUE(folder->provides("example.com/a:1"));
}

TEST_F(ImageFolderTest, UnpinsImagesThatNoArchiveHas) {
  add("a.tar", "example.com/a:1");
  add("b.tar", "example.com/b:1");
  add("c.tar", "example.com/b:1");
  add("d.tar", "example.com/d:1");
  started();
  ASSERT_TRUE(linux::remove_tree(path_ + "/a.tar").ok());
  ASSERT_TRUE(linux::remove_tree(path_ + "/b.tar").ok());
  add("d.tar", "example.com/d:2.0");
  started();
  EXPECT_THAT(unpinned_, ElementsAre("example.com/a:1", "example.com/d:1"));
}

TEST_F(ImageFolderTest, RecordsOutcomesAndDoesNotRepeatAFailureForEachPod) {
  add("a.tar", "example.com/a:1");
  add("b.tar", "broken");
  EXPECT_FALSE(started()->provides("example.com/b:1"));
  EXPECT_THAT(imported(), ElementsAre("example.com/a:1", "broken"));
  EXPECT_THAT(ImageFolder::outcome(path_, "a.tar").value_or({}), ElementsAre("example.com/a:1"));
  EXPECT_EQ(ImageFolder::outcome(path_, "b.tar").status().message(), "no archive");
  EXPECT_TRUE(ImageFolder::outcome(path_, "c.tar").status().is(Reason::kNotFound));
}

}  // namespace
}  // namespace trireme::kubelet
