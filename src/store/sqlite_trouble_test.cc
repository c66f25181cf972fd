// What users meet when the machine beneath the store fails: each case has a clear message and a way out.

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sqlite3.h>
#include <sys/mount.h>

#include <fstream>
#include <map>
#include <random>

#include "base/log.h"
#include "store/sqlite_salvage.h"
#include "store/sqlite_store.h"
#include "store/store_test_support.h"
#include "support/forwarding_clock.h"
#include "support/virtual_clock.h"

namespace trireme::store {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class SqliteTroubleTest : public ::testing::Test {
 protected:
  Result<std::unique_ptr<Store>> open() { return sqlite_store({.path = path_, .clock = clock_}); }

  std::string read_file() const {
    std::ifstream in(path_, std::ios::binary);
    return {std::istreambuf_iterator<char>(in), {}};
  }
  void write_file(const std::string& bytes) const { std::ofstream(path_, std::ios::binary) << bytes; }

  std::map<std::string, std::string> read_all(Snapshot& state) {
    std::map<std::string, std::string> all;
    while (true) {
      const auto entries = state.next();
      EXPECT_TRUE(entries.ok()) << entries.status().to_string();
      if (!entries.ok() || entries->empty()) return all;
      for (const SnapshotEntry& each : *entries) all[each.key] = *each.value;
    }
  }

  TempDirectory directory_;
  std::string path_ = directory_.file("state.db");
  std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
};

/// Makes every sync of a database by this process take time, or fail.
class SlowDisk {
 public:
  SlowDisk(test::VirtualClock& clock, Duration time) {
    clock_ = &clock;
    sync_ = time;
    result_ = SQLITE_OK;
    real_ = sqlite3_vfs_find(nullptr);
    vfs_ = *real_;
    vfs_.zName = "slow";
    vfs_.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out) {
      const int code = real_->xOpen(real_, name, file, flags, out);
      if (code != SQLITE_OK || file->pMethods == nullptr) return code;
      // The database has other methods than its log, which nobody locks.
      sqlite3_io_methods& methods = (flags & SQLITE_OPEN_MAIN_DB) != 0 ? database_ : log_;
      methods = *file->pMethods;
      if (methods.xSync != sync) real_sync_ = methods.xSync;
      methods.xSync = sync;
      file->pMethods = &methods;
      return code;
    };
    sqlite3_vfs_register(&vfs_, 1);
  }
  ~SlowDisk() {
    sqlite3_vfs_unregister(&vfs_);
    sqlite3_vfs_register(real_, 1);
  }
  static void become(int result) { result_ = result; }

 private:
  static int sync(sqlite3_file* file, int how) {
    clock_->advance(sync_);
    const int result = result_;
    return result == SQLITE_OK ? real_sync_(file, how) : result;
  }

  static inline test::VirtualClock* clock_ = nullptr;
  static inline Duration sync_{};
  static inline std::atomic<int> result_ = SQLITE_OK;
  static inline sqlite3_vfs* real_ = nullptr;
  static inline int (*real_sync_)(sqlite3_file*, int) = nullptr;
  static inline sqlite3_io_methods database_{};
  static inline sqlite3_io_methods log_{};
  sqlite3_vfs vfs_{};
};

/// The lines that were logged while it lived.
class LogLines {
 public:
  LogLines() {
    lines().clear();
    log::set_sink([](log::Level, std::string_view line) { lines().emplace_back(line); });
  }
  ~LogLines() { log::set_sink(nullptr); }
  static std::vector<std::string>& lines() {
    static std::vector<std::string> all;
    return all;
  }
};

TEST_F(SqliteTroubleTest, ASlowDiskIsNamedInTheLogOnceAMinute) {
  const LogLines log;
  {
    const SlowDisk disk(*clock_, std::chrono::seconds(2));
    const auto store = open();
    ASSERT_TRUE(store.ok()) << store.status().to_string();
    for (int i = 0; i < 40; ++i) ASSERT_TRUE((*store)->put("/" + std::to_string(i), share("v"), 0).ok());
  }
  const auto slow =
      std::ranges::count_if(LogLines::lines(), [](const std::string& line) { return line.contains("disk is slow"); });
  EXPECT_EQ(slow, 2) << "80 seconds of syncs";
}

TEST_F(SqliteTroubleTest, AFailedSyncLeavesTheOutcomeOpenAndSaysSo) {
  const SlowDisk disk(*clock_, {});
  const auto store = open();
  ASSERT_TRUE(store.ok());
  ASSERT_TRUE((*store)->put("/before", share("v"), 0).ok());
  SlowDisk::become(SQLITE_IOERR_FSYNC);
  const Status failed = (*store)->put("/during", share("v"), 0).status();
  EXPECT_TRUE(failed.is(Reason::kTimeout)) << failed.to_string();
  EXPECT_THAT(failed.message(), HasSubstr("the outcome is unknown"));
  EXPECT_TRUE((*store)->get("/before").ok()) << "reading goes on";
  SlowDisk::become(SQLITE_OK);
  EXPECT_TRUE((*store)->put("/after", share("v"), 0).ok());
}

TEST_F(SqliteTroubleTest, AReadOnlyFileSystemIsNamed) {
  const std::string mounted = directory_.file("disk");
  std::filesystem::create_directories(mounted);
  if (::mount("tmpfs", mounted.c_str(), "tmpfs", 0, "size=8m") != 0) GTEST_SKIP() << "mounting needs root";
  path_ = mounted + "/state.db";
  ASSERT_TRUE(open().ok());
  ASSERT_EQ(::mount(nullptr, mounted.c_str(), nullptr, MS_REMOUNT | MS_RDONLY, nullptr), 0);
  EXPECT_THAT(open().status().message(), HasSubstr("Read-only file system"));
  EXPECT_EQ(::umount(mounted.c_str()), 0);
}

/// Leases count elapsed time, not the time of day.
TEST_F(SqliteTroubleTest, AJumpOfTheClockEndsNoLease) {
  const auto clock = std::make_shared<test::SettableClock>(clock_);
  const auto store = *sqlite_store({.path = path_, .clock = clock});
  const LeaseId lease = *store->grant_lease(60);
  ASSERT_TRUE(store->put("/leased", share("v"), 0, lease).ok());
  for (const int hours : {100'000, -100'000}) {
    clock->set_ahead(std::chrono::hours(hours));
    clock_->advance(std::chrono::seconds(50));
    EXPECT_TRUE(store->keep_alive(lease).ok());
    EXPECT_TRUE(store->get("/leased").ok());
    EXPECT_TRUE(store->put("/" + std::to_string(hours), share("v"), 0).ok());
    EXPECT_TRUE(store->compact(*store->current_revision()).ok());
  }
}

TEST_F(SqliteTroubleTest, WhatADamagedPageLeavesCanBeSaved) {
  std::map<std::string, std::string> expected;
  {
    const auto store = *open();
    for (int i = 0; i < 600; ++i) {
      const std::string key = "/registry/" + std::to_string(1000 + i);
      expected[key] = std::string(900, static_cast<char>('a' + i % 26));
      ASSERT_TRUE(store->put(key, share(expected[key]), 0).ok());
    }
    ASSERT_TRUE(store->put("/registry/gone", share("x"), 0).ok());
    ASSERT_TRUE(store->remove("/registry/gone", store->get("/registry/gone")->mod_revision).ok());
  }
  EXPECT_THAT(*sqlite_damage(path_, 10), IsEmpty());
  const std::string whole = read_file();
  constexpr std::size_t kPage = 4096;
  std::mt19937 random(7);
  std::size_t saved_in_all = 0;
  int rounds = 0;
  for (std::size_t page = 8; page + 1 < whole.size() / kPage; page += 11) {
    std::string damaged = whole;
    for (std::size_t i = 0; i < kPage; ++i) damaged[page * kPage + i] = static_cast<char>(random());
    write_file(damaged);
    const Status refused = open().status();
    ASSERT_FALSE(refused.ok()) << "page " << page;
    EXPECT_THAT(refused.message(), HasSubstr("`trireme store check` tells what can be saved"));
    const auto lines = sqlite_damage(path_, 10);
    ASSERT_TRUE(lines.ok() && !lines->empty()) << "page " << page;
    const auto salvage = sqlite_salvage(path_);
    ASSERT_TRUE(salvage.ok()) << "page " << page << ": " << salvage.status().to_string();
    const auto saved = read_all(*salvage->state);
    for (const auto& [key, value] : saved) ASSERT_EQ(value, expected[key]) << "page " << page << ", " << key;
    if (salvage->complete) {
      EXPECT_EQ(saved.size() + salvage->lost.size(), expected.size()) << "page " << page;
    }
    saved_in_all += saved.size();
    ++rounds;
  }
  ASSERT_GT(rounds, 10);
  EXPECT_GT(saved_in_all, expected.size() * static_cast<std::size_t>(rounds) * 9 / 10);
}

TEST_F(SqliteTroubleTest, AnOlderVersionStandsInForOneThatIsLost) {
  {
    const auto store = *open();
    ASSERT_TRUE(store->put("/a", share("old"), 0).ok());
    for (int i = 0; i < 50; ++i)
      ASSERT_TRUE(store->put("/fill/" + std::to_string(i), share(std::string(900, 'x')), 0).ok());
    ASSERT_TRUE(store->put("/a", share(std::string(3000, 'n')), 2).ok());
  }
  std::string bytes = read_file();
  const std::size_t newest = bytes.rfind(std::string(2000, 'n'));
  ASSERT_NE(newest, std::string::npos);
  constexpr std::size_t kPage = 4096;
  bytes.replace(newest / kPage * kPage, kPage, std::string(kPage, '\x5a'));
  write_file(bytes);
  const auto salvage = sqlite_salvage(path_);
  ASSERT_TRUE(salvage.ok()) << salvage.status().to_string();
  EXPECT_THAT(salvage->older, Contains("/a"));
  EXPECT_EQ(read_all(*salvage->state)["/a"], "old");
}

}  // namespace
}  // namespace trireme::store
