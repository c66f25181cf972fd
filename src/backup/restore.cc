#include "backup/restore.h"

#include <fmt/format.h>

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <utility>

#include "backup/key_files.h"
#include "base/log.h"
#include "config/api_level.h"
#include "config/cluster_record.h"
#include "config/last_start.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/reserve_file.h"
#include "store/sqlite_snapshot.h"

namespace trireme::backup {
namespace {

constexpr int64_t kMebibyte = 1 << 20;

Status move(const std::string& from, const std::string& to) {
  if (!linux::exists(from)) return {};
  TRY(linux::make_dirs(std::filesystem::path(to).parent_path().string(), 0700));
  return linux::move_durably(from, to);
}

Status check_space(const std::string& folder, const BackupSummary& summary) {
  // Pages are not quite full, and every key is in an index.
  const int64_t needed = summary.state_bytes + summary.state_bytes / 3 + kMebibyte;
  const int64_t free = linux::free_bytes(folder).value_or(needed);
  if (free >= needed) return {};
  return Status::unavailable(fmt::format("{} needs {} MiB for the restored state and has {} MiB free", folder,
                                         needed / kMebibyte + 1, free / kMebibyte));
}

bool is_public(std::string_view name) { return name.ends_with(".crt") || name.ends_with(".pub"); }

constexpr std::string_view kCopies = "files-from-backup";

/// Moves what `parts` names (paths in `folder`) to `old_state`, and puts the new parts in its place.
Status exchange(const config::DataFolder& folder, const config::DataFolder& fresh, const std::string& old_state,
                std::vector<std::string> parts) {
  parts.push_back(folder.last_start_file());
  parts.push_back(config::cluster_record_file(folder.data_dir));
  parts.push_back(config::api_version_file(folder.data_dir));
  parts.push_back(fmt::format("{}/{}", folder.data_dir, kCopies));
  for (const std::string& each : parts) {
    const std::string relative = each.substr(folder.data_dir.size());
    if (linux::exists(each) && linux::exists(fresh.data_dir + relative)) {
      // A repeated restore finds its store by these files, so none is ever missing. The old part must not pass through
      // `fresh`, which that restore deletes.
      TRY(move(fresh.data_dir + relative, old_state + relative));
      TRY(linux::swap_durably(old_state + relative, each));
    } else {
      TRY(move(each, old_state + relative));
      TRY(move(fresh.data_dir + relative, each));
    }
  }
  // A rename, because its sync keeps the mark from returning after a power cut.
  TRY(move(folder.restore_mark(), fresh.data_dir + "/finished"));
  return linux::remove_tree(fresh.data_dir);
}

/// A mount point cannot be renamed, so the old store is copied out and the new one in. Sets the mark of the restore of
/// `backup`.
Status copy_store_into_mount(const config::DataFolder& folder, const config::DataFolder& fresh,
                             const std::string& old_state, const std::string& backup) {
  const config::DataFolder old{old_state};
  std::vector<std::string> names = linux::list_dir(folder.store_folder());
  std::erase(names, "lost+found");
  TRY(linux::make_dirs(old.store_folder(), 0700));
  for (const std::string& name : names)
    TRY(linux::copy_durably(folder.store_folder() + "/" + name, old.store_folder() + "/" + name));
  TRY(linux::replace_file(folder.restore_mark(), backup + "\n"));
  for (const std::string& name : names) TRY(linux::remove_tree(folder.store_folder() + "/" + name));
  return linux::copy_durably(fresh.store_folder(), folder.store_folder());
}

/// An encryption configuration among the old certificates is in no backup, so it is copied to the new ones.
Status keep_key_files(const std::string& old_pki, const std::string& new_pki) {
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator each(old_pki, error), end; !error && each != end;
       each.increment(error)) {
    const std::string text = linux::read_file(each->path().string()).value_or("");
    const std::filesystem::path target = new_pki / each->path().lexically_relative(old_pki);
    if (!is_encryption_config(text) || linux::exists(target.string())) continue;
    TRY(linux::make_dirs(target.parent_path().string(), 0700));
    TRY(linux::replace_file(target.string(), text));
  }
  return {};
}

}  // namespace

store::Revision revision_after_restore(const BackupInfo& info, store::Revision existing, WallTime now) {
  const auto age = std::chrono::duration_cast<std::chrono::seconds>(now - info.created.wall()).count();
  const store::Revision raised =
      info.revision + kRevisionsSkipped + kRevisionsASecond * std::max<store::Revision>(age, 0);
  return std::max(raised, existing);
}

/// Writes the backup's contents below `fresh_`, laid out as the data folder is, and its state into `import`.
Status Restoration::unpack(store::Import& import) {
  TRY(linux::make_dirs(fresh_.pki_folder(), 0700));
  BackupVisitor visitor;
  visitor.certificate = [&](const std::string& name, std::string_view data) -> Status {
    if (target_.etcd != nullptr && name.starts_with("etcd/")) return {};
    const std::string file = fresh_.pki_folder() + "/" + name;
    TRY(linux::make_dirs(std::filesystem::path(file).parent_path().string(), 0700));
    return linux::replace_file(file, data, is_public(name) ? 0644 : 0600);
  };
  visitor.file = [&](const std::string& original, std::string_view data) -> Status {
    const std::string name =
        fmt::format("{}-{}", restored_.files.size(), std::filesystem::path(original).filename().string());
    TRY(linux::make_dirs(fmt::format("{}/{}", fresh_.data_dir, kCopies), 0700));
    TRY(linux::replace_file(fmt::format("{}/{}/{}", fresh_.data_dir, kCopies, name), data));
    restored_.files.emplace_back(original, name);
    return {};
  };
  CheckedImport checked(import, filter_, digest_);
  visitor.entries = [&](const std::vector<store::SnapshotEntry>& entries) -> Status {
    for (const store::SnapshotEntry& entry : entries) TRY(checked.add(entry));
    return {};
  };
  TRY_ASSIGN(restored_.summary, read_backup(path_, visitor));
  restored_.summary.entries -= checked.left_out();
  TRY_ASSIGN(restored_.revision, import.finish());
  const BackupInfo& info = restored_.summary.info;
  TRY(config::write_last_start(fresh_.last_start_file(), {info.state_version, info.command, info.files,
                                                          target_.etcd_flags, info.encryption_config}));
  TRY(config::record_api_version(fresh_.data_dir,
                                 info.api_version.empty() ? config::kUnrecordedApiVersion : info.api_version));
  if (!info.cluster_record.empty()) {
    TRY(linux::replace_file(config::cluster_record_file(fresh_.data_dir), info.cluster_record));
  }
  return {};
}

Status Restoration::prepare(RestoreTarget target) {
  target_ = std::move(target);
  TRY_ASSIGN(const BackupSummary checked, read_backup(path_));
  TRY(linux::make_dirs(folder_.data_dir, 0700));
  TRY(linux::remove_tree(fresh_.data_dir));
  old_state_ = folder_.stamped_folder("before-restore", clock_.now());
  if (target_.etcd != nullptr) {
    if (Status empty = store::check_empty(*target_.etcd); !empty.is(Reason::kAlreadyExists)) return empty;
    TRY(linux::make_dirs(old_state_, 0700));
    TRY_ASSIGN(const auto old, store::snapshot_of(*target_.etcd));
    return write_backup(old_state_ + "/state.backup", *old, folder_, clock_, config::etcd_prefix_of(target_.etcd_flags))
        .status();
  }
  TRY(check_space(folder_.data_dir, checked));
  if (linux::is_mount_point(folder_.store_folder())) TRY(check_space(folder_.store_folder(), checked));
  store::Revision existing = 0;
  if (auto old = store::sqlite_snapshot(folder_.database_file()); old.ok()) {
    existing = (*old)->revision();
  } else if (!old.status().is(Reason::kNotFound)) {
    log::warning("The old store can't be read", {{"error", old.status()}});
  }
  TRY_ASSIGN(const auto import, store::sqlite_import(fresh_.database_file(),
                                                     revision_after_restore(checked.info, existing, clock_.now())));
  TRY(unpack(*import));
  return keep_key_files(folder_.pki_folder(), fresh_.pki_folder());
}

Status Restoration::discard() {
  TRY(linux::remove_tree(fresh_.data_dir));
  return old_state_.empty() ? Status() : linux::remove_tree(old_state_);
}

Status Restoration::commit() {
  const bool takes_keys = target_.keys == Keys::kOfBackup;
  std::vector<std::string> parts;
  if (target_.etcd == nullptr && linux::is_mount_point(folder_.store_folder())) {
    TRY(copy_store_into_mount(folder_, fresh_, old_state_, path_));
  } else {
    TRY(linux::replace_file(folder_.restore_mark(), path_ + "\n"));
    if (target_.etcd == nullptr) parts.push_back(folder_.store_folder());
  }
  if (target_.etcd != nullptr) {
    TRY(unpack(*store::import_into(*target_.etcd)));
    // pki/etcd stays: the parts of pki are exchanged one by one.
    for (const std::string& name : linux::list_dir(fresh_.pki_folder())) {
      if (takes_keys) parts.push_back(folder_.pki_folder() + "/" + name);
    }
  } else if (takes_keys) {
    parts.push_back(folder_.pki_folder());
  }
  return exchange(folder_, fresh_, old_state_, std::move(parts));
}

Result<Restored> Restoration::verify() const {
  TRY(digest_.check(target_.etcd != nullptr ? store::snapshot_of(*target_.etcd)
                                            : store::sqlite_snapshot(folder_.database_file())));
  Restored restored = restored_;
  if (linux::exists(old_state_)) restored.old_state = old_state_;
  for (auto& [original, copy] : restored.files) copy = fmt::format("{}/{}/{}", folder_.data_dir, kCopies, copy);
  return restored;
}

}  // namespace trireme::backup
