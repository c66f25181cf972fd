#include "recovery/damage.h"

#include <fmt/format.h>

#include <vector>

#include "api/value.h"
#include "backup/backup.h"
#include "backup/stored_object.h"
#include "recovery/cluster_state.h"
#include "store/sqlite_salvage.h"
#include "store/sqlite_snapshot.h"

namespace trireme::recovery {
namespace {

constexpr int kMostLines = 20;

/// Leaves out values that the disk returns without an error and that are no objects.
class WholeObjects final : public store::Snapshot {
 public:
  WholeObjects(store::Snapshot& state, std::vector<std::string>& lost) : state_(state), lost_(lost) {}

  store::Revision revision() const override { return state_.revision(); }

  Result<std::vector<store::SnapshotEntry>> next() override {
    while (true) {
      TRY_ASSIGN(std::vector<store::SnapshotEntry> entries, state_.next());
      if (entries.empty()) return entries;
      std::erase_if(entries, [&](const store::SnapshotEntry& entry) {
        if (!entry.key.starts_with("/registry/") || backup::is_whole_object(*entry.value)) return false;
        lost_.push_back(entry.key);
        return true;
      });
      if (!entries.empty()) return entries;  // none would say that this is the end
    }
  }

 private:
  store::Snapshot& state_;
  std::vector<std::string>& lost_;
};

void print_lines(std::string_view title, const std::vector<std::string>& lines) {
  if (lines.empty()) return;
  fmt::print("{}\n", title);
  for (std::size_t i = 0; i < lines.size() && i < kMostLines; ++i) fmt::print("  {}\n", lines[i]);
  if (lines.size() > kMostLines) fmt::print("  and {} more\n", lines.size() - kMostLines);
}

void print_salvage(const store::Salvage& salvage) {
  print_lines("Lost:", salvage.lost);
  print_lines("Readable only as they were before their last change:", salvage.older);
  if (!salvage.complete) {
    fmt::print("The list of keys is damaged, too: more may be lost, and deleted objects may be back.\n");
  }
}

}  // namespace

Status check_store(const config::DataFolder& options, bool as_json) {
  TRY(check_control_plane(options));
  const std::string& path = options.database_file();
  TRY_ASSIGN(const std::vector<std::string> damage, store::sqlite_damage(path, kMostLines));
  api::Value report = api::Value::Map{{"file", path}, {"damage", api::Value::Array(damage.begin(), damage.end())}};
  if (damage.empty()) {
    TRY_ASSIGN(const auto state, store::sqlite_snapshot(path));
    report["revision"] = state->revision();
    fmt::print("{}\n",
               as_json ? api::to_json(report) : fmt::format("{} is whole, at revision {}", path, state->revision()));
    return {};
  }
  if (!as_json) print_lines("Damage:", damage);
  TRY_ASSIGN(store::Salvage salvage, store::sqlite_salvage(path));
  int64_t readable = 0;
  WholeObjects objects(*salvage.state, salvage.lost);
  while (true) {
    TRY_ASSIGN(const auto entries, objects.next());
    if (entries.empty()) break;
    readable += static_cast<int64_t>(entries.size());
  }
  report["readableObjects"] = readable;
  report["lost"] = api::Value::Array(salvage.lost.begin(), salvage.lost.end());
  fmt::print("{}\n", as_json ? api::to_json(report) : fmt::format("{} objects can be read.", readable));
  if (!as_json) print_salvage(salvage);
  return Status::internal(fmt::format(
      "{} is damaged. Restore a backup or a snapshot from {}, or save what can be read: `trireme store salvage FILE` "
      "writes a backup of it, and `trireme restore FILE` makes a new store",
      path, options.snapshot_folder()));
}

Status salvage_store(const config::DataFolder& options, const std::string& file) {
  TRY(check_control_plane(options));
  TRY_ASSIGN(store::Salvage salvage, store::sqlite_salvage(options.database_file()));
  WholeObjects objects(*salvage.state, salvage.lost);
  TRY_ASSIGN(const backup::BackupSummary summary, backup::write_backup(file, objects, options, *real_clock()));
  fmt::print("Saved {} objects to {}\n", summary.entries, file);
  print_salvage(salvage);
  return {};
}

}  // namespace trireme::recovery
