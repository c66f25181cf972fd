#include "backup/snapshots.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "backup/prepare_start.h"
#include "backup/restore.h"
#include "config/last_start.h"
#include "linux/file.h"
#include "store/sqlite_snapshot.h"
#include "store/sqlite_store.h"
#include "store/store_test_support.h"
#include "support/eventually.h"
#include "support/virtual_clock.h"

namespace trireme::backup {
namespace {

using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;

class SnapshotsTest : public ::testing::Test {
 protected:
  void SetUp() override {
    ASSERT_TRUE(linux::make_dirs(folder_.pki_folder()).ok());
    store_ = *store::sqlite_store({.path = folder_.database_file(), .clock = clock_});
    change("/registry/a");
  }

  void change(const std::string& key) {
    const auto existing = store_->get(key);
    ASSERT_TRUE(store_->put(key, share("v"), existing.ok() ? existing->mod_revision : 0).ok());
  }

  std::unique_ptr<SnapshotSchedule> schedule(std::string text = "TZ=UTC 0 * * * *", int retention = 3,
                                             std::string command = "") {
    auto created = SnapshotSchedule::create(
        {folder_.snapshot_folder(), std::move(text), retention, std::move(command)}, folder_,
        [this] { return store::sqlite_snapshot(folder_.database_file()); }, clock_);
    EXPECT_TRUE(created.ok()) << created.status().to_string();
    return created.ok() ? *std::move(created) : nullptr;
  }
  std::vector<SnapshotFile> files() { return list_snapshots(folder_.snapshot_folder(), kScheduled); }

  store::TempDirectory directory_;
  std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  config::DataFolder folder_{directory_.file("data")};
  const OpenState open_ = [this] { return store::sqlite_snapshot(folder_.database_file()); };
  std::unique_ptr<store::Store> store_;
};

TEST_F(SnapshotsTest, AreTakenWhenDueAndSomethingHasChanged) {
  const auto snapshots = schedule();
  EXPECT_TRUE(snapshots->tick().ok());
  clock_->advance(std::chrono::minutes(59));
  EXPECT_TRUE(snapshots->tick().ok());
  EXPECT_THAT(files(), IsEmpty()) << "not due";
  clock_->advance(std::chrono::minutes(2));
  EXPECT_TRUE(snapshots->tick().ok());
  ASSERT_THAT(files(), SizeIs(1));
  EXPECT_TRUE(read_backup(files()[0].path).ok());
  for (int i = 0; i < 3; ++i) {
    change("/registry/leases/kube-node-lease/n");
    clock_->advance(std::chrono::hours(1));
    EXPECT_TRUE(snapshots->tick().ok());
  }
  EXPECT_THAT(files(), SizeIs(1)) << "heartbeats are no changes";
  ASSERT_TRUE(store_->remove("/registry/a", store_->get("/registry/a")->mod_revision).ok());
  clock_->advance(std::chrono::hours(1));
  EXPECT_TRUE(snapshots->tick().ok());
  EXPECT_THAT(files(), SizeIs(2)) << "a deletion is a change";
}

TEST_F(SnapshotsTest, AFailedCommandIsRecordedAndRepeatedWithoutANewSnapshot) {
  constexpr test::Eventually eventually{.limit = std::chrono::seconds(10)};
  const std::string remote = directory_.file("remote");
  const std::string failure = folder_.snapshot_folder() + "/" + std::string(kCommandFailure);
  const auto snapshots = schedule("TZ=UTC 0 * * * *", 3, "cp \"$1\" " + remote + "/copy");
  clock_->advance(std::chrono::hours(1));
  static_cast<void>(snapshots->tick());
  ASSERT_TRUE(eventually([&] { return linux::exists(failure); }));
  ASSERT_TRUE(linux::make_dirs(remote).ok());
  clock_->advance(std::chrono::hours(1));
  static_cast<void>(snapshots->tick());
  ASSERT_TRUE(eventually([&] { return !linux::exists(failure); }));
  EXPECT_TRUE(read_backup(remote + "/copy").ok());
  EXPECT_THAT(files(), SizeIs(1));
}

TEST_F(SnapshotsTest, OneThatFailsStaysDue) {
  const auto snapshots = schedule();
  ASSERT_TRUE(linux::write_file(folder_.snapshot_folder(), "not a folder").ok());
  clock_->advance(std::chrono::hours(1));
  EXPECT_THAT(snapshots->tick().message(), HasSubstr("no snapshot could be taken"));
  ASSERT_TRUE(linux::remove_tree(folder_.snapshot_folder()).ok());
  EXPECT_TRUE(snapshots->tick().ok());
  EXPECT_THAT(files(), SizeIs(1));
  EXPECT_GT(snapshots->until_due(), Duration::zero());
}

TEST_F(SnapshotsTest, OnlyTheNewestAreKept) {
  const auto snapshots = schedule();
  for (int i = 0; i < 5; ++i) {
    change("/registry/a");
    clock_->advance(std::chrono::hours(1));
    EXPECT_TRUE(snapshots->tick().ok());
  }
  ASSERT_THAT(files(), SizeIs(3));
  EXPECT_EQ(files()[0].info.created, api::Time(clock_->now()));
}

TEST_F(SnapshotsTest, ServersThatShareAFolderKeepEachOthers) {
  const std::string shared = directory_.file("shared");
  const config::DataFolder other{directory_.file("other")};
  ASSERT_TRUE(linux::make_dirs(other.pki_folder()).ok());
  const auto first = SnapshotSchedule::create({shared, "0 * * * *", 1}, folder_, open_, clock_).value();
  const auto second = SnapshotSchedule::create({shared, "0 * * * *", 3}, other, open_, clock_).value();
  for (int round = 0; round < 4; ++round) {
    change("/registry/a");
    clock_->advance(std::chrono::hours(1));
    ASSERT_TRUE(first->tick().ok());
    ASSERT_TRUE(second->tick().ok());
  }
  EXPECT_THAT(list_snapshots(shared, kScheduled), SizeIs(4));
  EXPECT_THAT(own_scheduled_snapshots(shared, other), SizeIs(3));
}

TEST_F(SnapshotsTest, MissedOnesAreMadeUpForAfterAStart) {
  EXPECT_TRUE(schedule()->tick().ok());
  clock_->advance(std::chrono::hours(1));
  {
    const auto first = schedule();
    clock_->advance(std::chrono::hours(1));
    EXPECT_TRUE(first->tick().ok());
    ASSERT_THAT(files(), SizeIs(1));
  }
  change("/registry/a");
  clock_->advance(std::chrono::minutes(70));
  EXPECT_TRUE(schedule()->tick().ok());
  EXPECT_THAT(files(), SizeIs(2));
}

TEST_F(SnapshotsTest, UnfinishedOnesDoNotCount) {
  ASSERT_TRUE(linux::make_dirs(folder_.snapshot_folder()).ok());
  for (const char* name : {"scheduled-1.backup.unfinished", "scheduled-2.backup"}) {
    ASSERT_TRUE(linux::write_file(folder_.snapshot_folder() + "/" + name, "half").ok());
  }
  EXPECT_THAT(files(), IsEmpty());
}

TEST_F(SnapshotsTest, TheNextOneDeletesAbandonedHalvesOfSnapshots) {
  ASSERT_TRUE(linux::make_dirs(folder_.snapshot_folder()).ok());
  const auto half = [&](const std::string& name, std::chrono::hours age) {
    std::string path = folder_.snapshot_folder() + "/" + name + ".backup.unfinished";
    EXPECT_TRUE(linux::write_file(path, "half").ok());
    std::filesystem::last_write_time(path, std::filesystem::file_time_type::clock::now() - age);
    return path;
  };
  const std::string abandoned = half("scheduled-1", std::chrono::hours(2));
  const std::string recent = half("scheduled-2", std::chrono::hours(0));
  const std::string of_a_user = half("monday", std::chrono::hours(2));
  const auto hourly = schedule();
  clock_->advance(std::chrono::hours(1));
  ASSERT_TRUE(hourly->tick().ok());
  EXPECT_FALSE(linux::exists(abandoned));
  EXPECT_TRUE(linux::exists(recent));
  EXPECT_TRUE(linux::exists(of_a_user));
}

TEST_F(SnapshotsTest, RefusesSchedulesThatAreNone) {
  const auto created = SnapshotSchedule::create({"/x", "often", 3}, folder_, {}, clock_);
  EXPECT_THAT(created.status().message(), HasSubstr("flag --snapshot-schedule"));
  EXPECT_FALSE(SnapshotSchedule::create({"/x", "@daily", 0}, folder_, {}, clock_).ok());
  EXPECT_TRUE(SnapshotSchedule::create({"/x", "", 3}, folder_, {}, clock_).ok());
}

TEST_F(SnapshotsTest, TheFirstStartOnAnEtcdIsNoUpgrade) {
  ASSERT_TRUE(prepare_start(folder_, {"--etcd-servers=http://127.0.0.1:2379"}, open_, *clock_).ok());
  EXPECT_THAT(list_snapshots(folder_.snapshot_folder(), kBeforeUpgrade), SizeIs(0));
}

TEST_F(SnapshotsTest, AnotherVersionsDataIsSavedBeforeItsFirstUse) {
  const auto upgrades = [&] { return list_snapshots(folder_.snapshot_folder(), kBeforeUpgrade); };
  ASSERT_TRUE(prepare_start(folder_, {}, open_, *clock_).ok());
  ASSERT_THAT(upgrades(), SizeIs(1)) << "of a release that took no notes";
  EXPECT_EQ(upgrades()[0].info.state_version, "");
  ASSERT_TRUE(prepare_start(folder_, {}, open_, *clock_).ok());
  EXPECT_THAT(upgrades(), SizeIs(1)) << "the same version again";

  ASSERT_TRUE(config::write_last_start(folder_.last_start_file(), {"v0.9", {"trireme", "up"}, {}, {}}).ok());
  clock_->advance(std::chrono::hours(1));
  ASSERT_TRUE(prepare_start(folder_, {}, open_, *clock_).ok());
  ASSERT_THAT(upgrades(), SizeIs(2));
  EXPECT_EQ(upgrades()[0].info.state_version, "v0.9");
  EXPECT_EQ(upgrades()[0].info.program, config::program_version());

  change("/registry/by-the-new-version");
  store_.reset();
  ASSERT_TRUE(restore(upgrades()[0].path, folder_, *clock_).ok());
  EXPECT_EQ(config::read_last_start(folder_.last_start_file())->program, "v0.9");
  store_ = *store::sqlite_store({.path = folder_.database_file(), .clock = clock_});
  EXPECT_TRUE(store_->get("/registry/a").ok());
  EXPECT_FALSE(store_->get("/registry/by-the-new-version").ok());
}

class UpgradeSnapshotsTest : public SnapshotsTest {
 protected:
  void run_as(const std::string& version) {
    ASSERT_TRUE(config::write_last_start(folder_.last_start_file(), {version}).ok());
    change("/registry/a");
    clock_->advance(std::chrono::minutes(1));
  }
  /// Takes the snapshots of the command and of the new program's start, and returns the first.
  std::string upgrade_from(const std::string& version) {
    run_as(version);
    std::string snapshot = *save_upgrade_snapshot(folder_, **open_(), *clock_);
    run_as(version);
    EXPECT_TRUE(prepare_start(folder_, {}, open_, *clock_).ok());
    return snapshot;
  }
  std::string versions(std::string_view prefix) {
    std::string all;
    for (const SnapshotFile& file : list_snapshots(folder_.snapshot_folder(), prefix)) all += file.info.state_version;
    return all;
  }
};

TEST_F(UpgradeSnapshotsTest, TheLastThreeVersionsAreKept) {
  for (const char* version : {"A", "B", "C", "D", "D", "D"}) EXPECT_TRUE(linux::exists(upgrade_from(version)));
  EXPECT_EQ(versions(kBeforeUpgrade), "DDCB");
}

TEST_F(UpgradeSnapshotsTest, AStartOnALaterReleasesDataIsADowngrade) {
  run_as("99.0.0");
  ASSERT_TRUE(prepare_start(folder_, {}, open_, *clock_).ok());
  EXPECT_EQ(versions(kBeforeDowngrade), "99.0.0");
  EXPECT_EQ(versions(kBeforeUpgrade), "");
}

TEST_F(UpgradeSnapshotsTest, FailedUpgradesLeaveTheLastSuccessfulOneNewest) {
  upgrade_from("A");
  for (int attempt = 0; attempt < 4; ++attempt) {
    const std::string snapshot = upgrade_from("B");
    for (int call = 0; call < 2; ++call) EXPECT_TRUE(set_aside_failed_upgrade(folder_, snapshot).ok());
    EXPECT_EQ(versions(kBeforeUpgrade), "A");
  }
  EXPECT_EQ(versions(kFailedUpgrade), "BBB");
}

}  // namespace
}  // namespace trireme::backup
