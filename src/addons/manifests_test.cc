#include "addons/manifests.h"

#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "support/in_process_api.h"
#include "support/temp_folder.h"

namespace trireme::addons {
namespace {

constexpr const char* kFirst = "{apiVersion: v1, kind: ConfigMap, metadata: {name: first}}\n---\n";
constexpr const char* kSecondsHead = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: second}\n";
constexpr const char* kSecondsTail = "data: {tea: green}\n";

class ManifestsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    restart();
    open("a.yaml") << kFirst << kSecondsHead << kSecondsTail;
    run_for(60);
    original_ = second();
    ASSERT_NE(original_, "deleted");
  }
  void TearDown() override { server_->begin_shutdown(); }

  void restart() {
    applier_.emplace(folder_.path(), raw_, events_.recorder("test"), [] { return Status(); });
  }
  std::string path(const std::string& name) const { return folder_.path() + "/" + name; }
  std::ofstream open(const std::string& name, std::ios::openmode mode = std::ios::trunc) const {
    return std::ofstream(path(name), mode);
  }
  /// One pass now, and one after that time.
  ManifestApplier::Remainder run_for(int seconds) {
    applier_->pass(now_, {});
    now_ += std::chrono::seconds(seconds);
    return applier_->pass(now_, {});
  }
  /// The resource version of the second object.
  std::string second() {
    const auto map = client::Client(raw_).get<api::corev1::ConfigMap>("default", "second");
    return map.ok() ? map->metadata.resource_version : "deleted";
  }

  const test::TempFolder folder_;
  const std::unique_ptr<apiserver::ApiServer> server_ = test::start_api_server();
  const std::shared_ptr<client::RawClient> raw_ =
      std::make_shared<client::RawClient>(net::in_process_transport(*server_, {}), "test", /*protobuf=*/false);
  client::EventBroadcaster events_{client::Client(raw_), real_clock()};
  std::optional<ManifestApplier> applier_;
  Duration now_{};
  std::string original_;
};

TEST_F(ManifestsTest, ALeftOutObjectIsDeletedAfterTheSettleTime) {
  open("a.yaml") << kFirst << "# as many lines as before\n\n\n\n";
  EXPECT_TRUE(run_for(9).settles_in == Duration(std::chrono::seconds(1)));
  EXPECT_EQ(second(), original_);
  const auto left = run_for(1);
  EXPECT_EQ(second(), "deleted");
  EXPECT_FALSE(left.retries || left.settles_in);
}

TEST_F(ManifestsTest, AChangedValueIsAppliedAtOnce) {
  open("a.yaml") << kFirst << kSecondsHead << "data: {tea: red}\n";
  run_for(0);
  EXPECT_NE(second(), original_);
}

TEST_F(ManifestsTest, AnOpenFileIsNotAppliedAlsoAfterARestart) {
  std::ofstream file = open("a.yaml");
  file << kFirst << std::flush;
  EXPECT_TRUE(run_for(3600).retries);
  restart();
  run_for(3600);
  EXPECT_EQ(second(), original_);
  file.close();
  run_for(10);
  EXPECT_EQ(second(), "deleted");
}

TEST_F(ManifestsTest, AFileThatIsRewrittenPieceByPieceChangesNothing) {
  std::filesystem::remove(path("a.yaml"));
  run_for(60);
  for (const char* piece : {"", kFirst, kSecondsHead, kSecondsTail}) {
    open("a.yaml", std::ios::app) << piece;
    run_for(9);
  }
  run_for(60);
  EXPECT_EQ(second(), original_);
}

TEST_F(ManifestsTest, AnObjectSurvivesASlowMoveToAnotherFile) {
  open("a.yaml") << kFirst;
  run_for(9);
  std::ofstream other = open("b.yaml");
  run_for(3600);
  other << kSecondsHead << kSecondsTail;
  other.close();
  run_for(0);
  std::filesystem::rename(path("b.yaml"), path("b.tmp"));
  run_for(9);
  std::filesystem::rename(path("b.tmp"), path("b.yaml"));
  run_for(60);
  EXPECT_EQ(second(), original_);
}

TEST_F(ManifestsTest, NothingIsDeletedWhileAFileOrTheFolderCannotBeRead) {
  open("a.yaml") << kFirst;
  std::filesystem::create_symlink("nowhere", path("b.yaml"));
  EXPECT_TRUE(run_for(3600).retries);
  std::filesystem::remove(path("b.yaml"));
  run_for(0);
  std::filesystem::remove_all(folder_.path());
  EXPECT_TRUE(run_for(3600).retries);
  EXPECT_EQ(second(), original_);
}

TEST_F(ManifestsTest, NothingIsDeletedWhileALinkedFolderIsAway) {
  const test::TempFolder disk;
  std::filesystem::create_symlink(disk.path() + "/git", path("git"));
  open("a.yaml") << kFirst;
  EXPECT_TRUE(run_for(3600).retries);
  EXPECT_EQ(second(), original_);
  std::filesystem::create_directory(disk.path() + "/git");
  run_for(60);
  EXPECT_EQ(second(), "deleted");
}

}  // namespace
}  // namespace trireme::addons
