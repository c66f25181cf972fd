#include "backup/restore.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mount.h>

#include <filesystem>
#include <map>

#include "backup/archive.h"
#include "backup/prepare_start.h"
#include "config/last_start.h"
#include "linux/file.h"
#include "store/memory_store.h"
#include "store/sqlite_snapshot.h"
#include "store/sqlite_store.h"
#include "store/store_test_support.h"
#include "support/virtual_clock.h"

namespace trireme::backup {
namespace {

using store::Recorder;
using store::Revision;
using store::Store;
using store::TempDirectory;
using ::testing::HasSubstr;

using Contents = std::map<std::string, std::string>;

Result<Restored> restore(const std::string& file, const config::DataFolder& folder, const Clock& clock,
                         RestoreTarget target = {}) {
  Restoration restoration(file, folder, clock);
  TRY(restoration.prepare(std::move(target)));
  TRY(restoration.commit());
  return restoration.verify();
}

class RestoreTest : public ::testing::Test {
 protected:
  static config::DataFolder data(const std::string& root) { return {root}; }

  std::unique_ptr<Store> open(const config::DataFolder& folder) {
    auto opened = store::sqlite_store({.path = folder.database_file(), .clock = clock_});
    EXPECT_TRUE(opened.ok()) << opened.status().to_string();
    return opened.ok() ? *std::move(opened) : nullptr;
  }

  static Contents contents(Store& store) {
    Contents found;
    const auto all = store.range("", "", {});
    EXPECT_TRUE(all.ok());
    for (const store::KeyValue& each : all->entries) found[each.key] = *each.value;
    return found;
  }

  Result<BackupSummary> back_up(const config::DataFolder& folder) {
    TRY_ASSIGN(auto state, store::sqlite_snapshot(folder.database_file()));
    return write_backup(file_, *state, folder, *clock_);
  }

  /// A control plane with two objects, one of which has a lease, and an authority.
  void make_cluster() {
    ASSERT_TRUE(linux::make_dirs(folder_.pki_folder() + "/etcd").ok());
    ASSERT_TRUE(linux::write_file(folder_.pki_folder() + "/ca.key", "the key").ok());
    ASSERT_TRUE(linux::write_file(folder_.pki_folder() + "/etcd/ca.crt", "etcd's").ok());
    ASSERT_TRUE(linux::write_file(directory_.file("tokens.csv"), "a,b,c").ok());
    ASSERT_TRUE(config::write_last_start(
                    folder_.last_start_file(),
                    {"v1", {"trireme", "up", "--token-auth-file=tokens.csv"}, {directory_.file("tokens.csv")}, {}})
                    .ok());
    const auto store = open(folder_);
    ASSERT_TRUE(store->put("/registry/a", share("1"), 0).ok());
    ASSERT_TRUE(store->put("/registry/gone", share("x"), 0).ok());
    ASSERT_TRUE(store->put("/registry/event", share("2"), 0, *store->grant_lease(100)).ok());
    ASSERT_TRUE(store->remove("/registry/gone", 3).ok());
  }

  TempDirectory directory_;
  std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  config::DataFolder folder_ = data(directory_.file("data"));
  std::string file_ = directory_.file("one.backup");
  const OpenState open_ = [this] { return store::sqlite_snapshot(folder_.database_file()); };
  const Contents expected_ = {{"/registry/a", "1"}, {"/registry/event", "2"}};
};

TEST_F(RestoreTest, ABlankMachineGetsEverything) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  const auto summary = back_up(folder_);
  ASSERT_TRUE(summary.ok()) << summary.status().to_string();
  EXPECT_EQ(summary->entries, 2);

  const config::DataFolder blank = data(directory_.file("blank"));
  const auto restored = restore(file_, blank, *clock_);
  ASSERT_TRUE(restored.ok()) << restored.status().to_string();
  EXPECT_EQ(restored->old_state, "");
  EXPECT_EQ(*linux::read_file(blank.pki_folder() + "/ca.key"), "the key");
  EXPECT_EQ(*linux::read_file(blank.pki_folder() + "/etcd/ca.crt"), "etcd's");
  EXPECT_EQ(config::read_last_start(blank.last_start_file())->command.back(), "--token-auth-file=tokens.csv");
  ASSERT_EQ(restored->files.size(), 1u);
  EXPECT_EQ(restored->files[0].first, directory_.file("tokens.csv"));
  EXPECT_EQ(*linux::read_file(restored->files[0].second), "a,b,c");
  const auto store = open(blank);
  EXPECT_EQ(contents(*store), expected_);
  EXPECT_EQ(*store->current_revision(), restored->revision);

  // What had a lease still has one, with its whole time.
  const auto sink = std::make_shared<Recorder>();
  const auto watch = *store->watch("", "", 0, sink);
  clock_->advance(std::chrono::seconds(99));
  EXPECT_EQ(contents(*store), expected_);
  clock_->advance(std::chrono::seconds(2));
  EXPECT_EQ(sink->wait_for_events(1).size(), 1u);
  EXPECT_EQ(contents(*store), (Contents{{"/registry/a", "1"}}));
}

TEST_F(RestoreTest, NoFileWithTheEncryptionKeyIsBackedUp) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  const std::string secret = "MDEyMzQ1Njc4OWFiY2RlZg==";
  const std::string config = "kind: EncryptionConfiguration\nresources: [{providers: [{secret: " + secret + "}]}]\n";
  // An earlier release wrote these notes: they do not say which file has the keys.
  config::LastStart start{"v1", {"trireme", "up"}, {}, {}};
  for (const auto& [name, text] :
       Contents{{"a-keys", config},
                {"broken-copy", R"({"kind":"EncryptionConfiguration", "secret": "older)"},
                {"environment", "KEY=" + secret},
                {"options.yaml", "# an EncryptionConfiguration: resources that are encrypted\n"}}) {
    ASSERT_TRUE(linux::write_file(start.files.emplace_back(directory_.file(name)), text).ok());
  }
  ASSERT_TRUE(config::write_last_start(folder_.last_start_file(), start).ok());
  ASSERT_TRUE(linux::write_file(folder_.pki_folder() + "/keys.yaml", config).ok());
  ASSERT_TRUE(back_up(folder_).ok());

  std::vector<std::string> names;
  const auto note = [&](const std::string& name, std::string_view) {
    names.push_back(name);
    return Status();
  };
  EXPECT_EQ(read_backup(file_, {note, note})->info.encryption_config, directory_.file("a-keys"));
  EXPECT_THAT(names, testing::ElementsAre("ca.key", "etcd/ca.crt", directory_.file("options.yaml")));

  // A restore replaces the folder of certificates, but does not take the key from its place.
  ASSERT_TRUE(restore(file_, folder_, *clock_).ok());
  EXPECT_EQ(linux::read_file(folder_.pki_folder() + "/keys.yaml").value_or(""), config);
}

TEST_F(RestoreTest, OldStateIsKeptAndRevisionsOnlyRise) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  ASSERT_TRUE(back_up(folder_).ok());
  Revision seen = 0;
  for (int round = 0; round < 3; ++round) {
    {
      const auto store = open(folder_);
      for (int i = 0; i < 50; ++i) seen = *store->put("/registry/new/" + std::to_string(i), share("n"), 0);
    }
    const auto restored = restore(file_, folder_, *clock_);
    ASSERT_TRUE(restored.ok()) << restored.status().to_string();
    EXPECT_GT(restored->revision, seen);
    EXPECT_EQ(contents(*open(data(restored->old_state))).size(), expected_.size() + 50);
    EXPECT_EQ(*linux::read_file(restored->old_state + "/pki/ca.key"), "the key");

    const auto store = open(folder_);
    EXPECT_EQ(contents(*store), expected_);
    // A client that goes on from what it saw last hears that this is gone, and reads everything again.
    const auto sink = std::make_shared<Recorder>();
    const auto watch = *store->watch("", "", seen, sink);
    const auto end = sink->wait_for_end();
    ASSERT_TRUE(end.has_value());
    EXPECT_TRUE(end->is(Reason::kExpired));
    EXPECT_TRUE(store->watch("", "", restored->revision, std::make_shared<Recorder>()).ok());
    const auto all = *store->range("", "", {});
    for (const store::KeyValue& each : all.entries) EXPECT_GT(each.mod_revision, seen);
  }
}

TEST_F(RestoreTest, AnotherBackendBecomesWhatTheBackupWas) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  ASSERT_TRUE(back_up(folder_).ok());
  const auto other = store::memory_store(clock_);
  const config::DataFolder target = data(directory_.file("other"));
  for (int round = 0; round < 2; ++round) {
    Revision seen = 0;
    for (int i = 0; i < 50; ++i) seen = *other->put("/registry/new/" + std::to_string(i), share("n"), 0);
    ASSERT_TRUE(linux::make_dirs(target.pki_folder() + "/etcd").ok());
    ASSERT_TRUE(linux::write_file(target.pki_folder() + "/etcd/ca.crt", "this machine's").ok());
    const auto restored = restore(file_, target, *clock_, {other.get(), {"--etcd-servers=x"}});
    ASSERT_TRUE(restored.ok()) << restored.status().to_string();
    EXPECT_EQ(contents(*other), expected_);
    EXPECT_GT(restored->revision, seen);
    EXPECT_EQ(*linux::read_file(target.pki_folder() + "/ca.key"), "the key");
    EXPECT_EQ(*linux::read_file(target.pki_folder() + "/etcd/ca.crt"), "this machine's");
    EXPECT_TRUE(prepare_start(target, {}, open_, *clock_).ok());
    const auto old = read_backup(restored->old_state + "/state.backup");
    ASSERT_TRUE(old.ok()) << old.status().to_string();
    EXPECT_EQ(old->entries, round == 0 ? 50 : 52);
  }
}

TEST_F(RestoreTest, AWriteOfAnotherServerFailsTheVerification) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  ASSERT_TRUE(back_up(folder_).ok());
  const auto etcd = store::memory_store(clock_);
  Restoration restoration(file_, data(directory_.file("other")), *clock_);
  ASSERT_TRUE(restoration.prepare({etcd.get(), {"--etcd-servers=x"}}).ok());
  ASSERT_TRUE(restoration.commit().ok());
  ASSERT_TRUE(etcd->put("/registry/a", share("changed"), etcd->get("/registry/a")->mod_revision).ok());
  EXPECT_THAT(restoration.verify().status().message(), HasSubstr("are not the 1 that were written"));
}

TEST_F(RestoreTest, LaterRestoresOnOtherMachinesHaveHigherRevisions) {
  const BackupInfo info{
      .program = {}, .created = api::Time(clock_->now()), .host = {}, .revision = 500, .command = {}, .files = {}};
  const WallTime now = clock_->now();
  const Revision first = revision_after_restore(info, 0, now);
  EXPECT_GT(first, 1'000'000'000);
  EXPECT_GE(revision_after_restore(info, 0, now + std::chrono::minutes(1)), first + 60 * 10'000);
  EXPECT_EQ(revision_after_restore(info, 0, now - std::chrono::hours(1000)), first) << "a clock that is behind";
  EXPECT_EQ(revision_after_restore(info, first + 7, now), first + 7);
}

TEST_F(RestoreTest, DamagedBackupsChangeNothing) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  ASSERT_TRUE(back_up(folder_).ok());
  const std::string whole = *linux::read_file(file_);
  const auto listing = [&] {
    std::vector<std::string> names;
    for (const auto& each : std::filesystem::recursive_directory_iterator(folder_.data_dir))
      names.push_back(each.path());
    std::ranges::sort(names);
    return names;
  };
  const auto before = listing();
  ASSERT_TRUE(linux::write_file(file_, whole.substr(0, whole.size() - 9)).ok());
  EXPECT_THAT(restore(file_, folder_, *clock_).status().message(), HasSubstr("its end is missing"));
  EXPECT_EQ(listing(), before);
  const config::DataFolder blank = data(directory_.file("blank"));
  EXPECT_FALSE(restore(file_, blank, *clock_).ok());
  EXPECT_FALSE(linux::exists(blank.data_dir));
}

TEST_F(RestoreTest, RefusesNewerFormats) {
  {
    auto archive = ArchiveWriter::create(file_);
    ASSERT_TRUE(archive.ok());
    ASSERT_TRUE((*archive)->add("backup.json", R"({"format":2,"program":"v9"})").ok());
    ASSERT_TRUE((*archive)->finish().ok());
  }
  EXPECT_THAT(restore(file_, folder_, *clock_).status().message(), HasSubstr("was written by a newer Trireme (v9"));
}

TEST_F(RestoreTest, InterruptedRestoresAreNotStartedOn) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  ASSERT_TRUE(back_up(folder_).ok());
  ASSERT_TRUE(linux::write_file(folder_.restore_mark(), file_ + "\n").ok());
  EXPECT_THAT(prepare_start(folder_, {}, open_, *clock_).message(),
              HasSubstr("run `trireme restore " + file_ + "` again"));
  ASSERT_TRUE(restore(file_, folder_, *clock_).ok());
  EXPECT_TRUE(prepare_start(folder_, {}, open_, *clock_).ok());
  EXPECT_EQ(config::read_last_start(folder_.last_start_file())->program, config::program_version());
}

TEST_F(RestoreTest, AFullDiskIsSaidBeforeAnythingChanges) {
  ASSERT_NO_FATAL_FAILURE(make_cluster());
  {
    const auto store = open(folder_);
    for (int i = 0; i < 8; ++i) {
      ASSERT_TRUE(store->put("/large/" + std::to_string(i), share(std::string(1 << 20, 'x')), 0).ok());
    }
  }
  ASSERT_TRUE(back_up(folder_).ok());
  const std::string small = directory_.file("small");
  std::filesystem::create_directories(small);
  if (::mount("tmpfs", small.c_str(), "tmpfs", 0, "size=4m") != 0) GTEST_SKIP() << "mounting needs root";
  const config::DataFolder target = data(small + "/data");
  EXPECT_THAT(restore(file_, target, *clock_).status().message(), HasSubstr("MiB free"));
  EXPECT_FALSE(linux::exists(target.database_file()));
  EXPECT_EQ(::umount(small.c_str()), 0);
}

}  // namespace
}  // namespace trireme::backup
