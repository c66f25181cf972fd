#include "backup/changes.h"

#include <gtest/gtest.h>

#include <random>

#include "backup/backup.h"
#include "linux/file.h"
#include "store/memory_store.h"
#include "support/temp_folder.h"

namespace trireme::backup {
namespace {

TEST(ChangesTest, ABackupWithItsChangesIsTheStateOfTheLastWholeChangeSet) {
  using Objects = std::map<std::string, std::string>;
  const test::TempFolder folder;
  const std::string base = folder.path() + "/base", changes = folder.path() + "/changes";
  const auto store = store::memory_store(real_clock());
  Objects objects;
  std::mt19937 random(1);  // NOLINT: the test must be repeatable
  const auto change_some = [&] {
    for (int i = 0; i < 8; ++i) {
      const std::string key = "/registry/" + std::to_string(random() % 20);
      const store::Revision present = store->get(key).value_or({}).mod_revision;
      if (present != 0 && random() % 2 == 0) {
        ASSERT_TRUE(store->remove(key, present).ok() && objects.erase(key) == 1);
      } else {
        ASSERT_TRUE(store->put(key, share(std::string(objects[key] = " " + std::to_string(random()))), present).ok());
      }
    }
  };
  const auto merged = [&] {
    Objects found;
    const auto note = [&](const std::vector<store::SnapshotEntry>& entries) {
      for (const store::SnapshotEntry& entry : entries) {
        EXPECT_TRUE(found.empty() || found.rbegin()->first < entry.key) << "an import needs the keys in order";
        found[entry.key] = *entry.value;
      }
      return Status();
    };
    EXPECT_EQ(merge_changes(base, changes, base + "-merged").message(), "");
    EXPECT_EQ(read_backup(base + "-merged", {.entries = note}).status().message(), "");
    return found;
  };

  change_some();
  StateIndex index;
  const auto first = store::snapshot_of(*store).value();
  IndexingSnapshot indexing(*first, index);
  ASSERT_TRUE(write_backup(base, indexing, {folder.path()}, *real_clock()).ok());
  EXPECT_EQ(changes_since(index, *store::snapshot_of(*store).value()).value(), "");
  Objects before_last;
  for (int round = 0; round < 20; ++round) {
    before_last = objects;
    change_some();
    ASSERT_TRUE(append_changes(changes, changes_since(index, *store::snapshot_of(*store).value()).value()).ok());
    ASSERT_EQ(merged(), objects) << round;
  }
  const std::string whole = linux::read_file(changes).value();
  ASSERT_TRUE(linux::write_file(changes, whole.substr(0, whole.size() - 1)).ok());
  EXPECT_EQ(merged(), before_last);
}

}  // namespace
}  // namespace trireme::backup
