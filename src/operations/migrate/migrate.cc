#include "operations/migrate/migrate.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <optional>
#include <utility>

#include "backup/checked_import.h"
#include "base/text.h"
#include "config/folder_marker.h"
#include "config/last_start.h"
#include "linux/file.h"
#include "linux/process.h"
#include "recovery/store_move.h"
#include "store/sqlite_snapshot.h"

namespace trireme::operations {
namespace {

using recovery::EtcdState;

Status check_no_own_etcd(const config::DataFolder& options) {
  if (!linux::exists(options.etcd_folder() + "/data") || recovery::last_etcd(options).empty()) return {};
  return {Reason::kAlreadyExists,
          fmt::format("the control plane ran on the etcd in {} last, so the store in {} is out of date",
                      options.etcd_folder(), options.store_folder())};
}

/// Whether the etcd has the namespace kube-system of another cluster than the embedded store's.
Result<bool> has_another_cluster(store::Store& etcd, const config::DataFolder& options) {
  constexpr std::string_view kKey = "/registry/namespaces/kube-system";
  const auto theirs = etcd.get(kKey);
  if (theirs.status().is(Reason::kNotFound)) return false;
  TRY(theirs.status());
  TRY_ASSIGN(const auto state, store::sqlite_snapshot(options.database_file()));
  while (true) {
    TRY_ASSIGN(const std::vector<store::SnapshotEntry> entries, state->next());
    if (entries.empty()) return true;
    const auto ours = std::ranges::find(entries, kKey, &store::SnapshotEntry::key);
    if (ours != entries.end()) return *ours->value != *theirs->value;
  }
}

/// The etcd must be empty, or hold what an interrupted move of this cluster has written.
Status check_target(const EtcdState& etcd, const config::DataFolder& options) {
  const Status empty = store::check_empty(*etcd.store);
  if (empty.is(Reason::kAlreadyExists) && recovery::is_target_of_unfinished_move(options, etcd.flags)) {
    TRY_ASSIGN(const bool foreign, has_another_cluster(*etcd.store, options));
    if (!foreign) return {};
  }
  return empty.with_context("the state can only move to an empty etcd");
}

Status check_in_file(const config::DataFolder& options) {
  const std::vector<std::string> etcd = recovery::last_etcd(options);
  if (etcd.empty() || linux::exists(options.database_file())) return recovery::check_control_plane(options);
  return {Reason::kAlreadyExists, fmt::format("the state is in etcd already ({})", etcd.front())};
}

Status check_not_in_file(const config::DataFolder& options) {
  if (!linux::exists(options.database_file())) return {};
  return {Reason::kAlreadyExists,
          fmt::format("there is a store in {} already: move it away if it is not needed", options.store_folder())};
}

/// Checks that the etcd has a state, and that the keys for it are at hand where they are needed.
Result<recovery::CheckedKeys> check_source(const EtcdState& etcd, const config::DataFolder& options,
                                           const recovery::KeyOptions& keys) {
  if (!etcd.store) return Status::bad_request("which etcd? --etcd-servers names it");
  const Status empty = store::check_empty(*etcd.store);
  if (empty.ok()) return Status::not_found("that etcd has no objects: check --etcd-servers and --etcd-prefix");
  if (!empty.is(Reason::kAlreadyExists)) return empty;
  const std::string prefix = config::etcd_prefix_of(etcd.flags);
  return prefix.empty() ? recovery::CheckedKeys() : recovery::check_etcd_keys(*etcd.store, prefix, options, keys);
}

/// The steps of both directions. Its plans refer to it.
class Move {
 public:
  Move(const Runner& runner, const MoveRequest& request) : runner_(runner), request_(request) {}

  Result<Moved> to_etcd() {
    if (!linux::exists(data_.last_start_file())) TRY(recovery::check_control_plane(data_));
    TRY(lock());
    TRY(check_in_file(data_));
    std::string target = "a new etcd in " + data_.etcd_folder();
    std::vector<Step> steps;
    if (request_.etcd.servers.empty()) {
      TRY(check_no_own_etcd(data_));
      if (!linux::find_program("etcd"))
        return Status::not_found("etcd is not installed; on Debian: apt-get install etcd-server");
      steps.push_back(own_etcd_step());
    } else {
      target = fmt::format("the etcd at {}", join_texts(request_.etcd.servers, ","));
      TRY_ASSIGN(etcd_, request_.open_etcd(data_, request_.etcd, /*stopped=*/false));
      TRY(check_target(etcd_, data_));
    }
    const auto delete_copy = [this] {
      // An import of nothing deletes what was written. If that fails, too, the next try overwrites it.
      static_cast<void>(store::import_into(*etcd_.store)->finish());
      return Status();
    };
    steps.push_back({"copy the state into etcd, and read it back", [this] { return copy_to_etcd(); }, delete_copy});
    return run(
        fmt::format("Would copy the state from {} to {}, and keep the old store\n", data_.store_folder(), target),
        std::move(steps));
  }

  Result<Moved> to_file() {
    if (!request_.etcd.servers.empty() && !runner_.dry_run) TRY(config::claim_data_folder(data_.data_dir));
    TRY(lock());
    TRY(check_not_in_file(data_));
    recovery::CheckedKeys keys;
    // A dry run does not read the cluster's own etcd, because starting it would change its files.
    if (!runner_.dry_run || !request_.etcd.servers.empty() || !controlplane::EtcdMember::exists(data_.etcd_folder())) {
      TRY_ASSIGN(etcd_, request_.open_etcd(data_, request_.etcd, /*stopped=*/!runner_.dry_run));
      TRY_ASSIGN(keys, check_source(etcd_, data_, request_.keys));
    }
    moved_.dropped = keys.dropped;
    std::string summary =
        keys.dropped > 0 ? fmt::format("Would leave out {} objects that no key decrypts\n", keys.dropped) : "";
    summary += fmt::format("Would copy the state from etcd to {}, and keep etcd's data\n", data_.store_folder());
    return run(std::move(summary),
               {{"copy the state into a new file, and read it back", [&] { return copy_to_file(keys.filter); },
                 [this] { return linux::remove_tree(recovery::unfinished_store_folder(data_)); }}});
  }

 private:
  Status lock() {
    if (runner_.dry_run) return {};
    TRY_ASSIGN(process::InstanceLock taken, recovery::lock_stopped(data_));
    lock_.emplace(std::move(taken));
    return {};
  }

  void close_etcd() {
    etcd_.store.reset();  // It would miss its etcd.
    etcd_.member.reset();
  }

  Step own_etcd_step() {
    std::vector<std::string> created = {data_.etcd_folder() + "/data", data_.pki_folder() + "/etcd"};
    std::erase_if(created, linux::exists);
    const auto start = [this]() -> Status {
      TRY_ASSIGN(const auto state, store::sqlite_snapshot(data_.database_file()));
      TRY_ASSIGN(etcd_, recovery::start_own_etcd(data_, state->revision()));
      return store::check_empty(*etcd_.store).with_context("the state can only move to an empty etcd");
    };
    return {"start a new etcd", start, [this, created]() -> Status {
              close_etcd();
              // Its log stays, because the failure may refer to it.
              for (const std::string& path : created) TRY(linux::remove_tree(path));
              return {};
            }};
  }

  Status copy_to_etcd() {
    if (!etcd_.member) TRY(recovery::begin_move(data_, etcd_.flags));
    TRY_ASSIGN(const auto state, store::sqlite_snapshot(data_.database_file()));
    TRY(copy(*state, store::import_into(*etcd_.store), nullptr));
    new_flags_ = etcd_.flags;
    return digest_.check(store::snapshot_of(*etcd_.store));
  }

  Status copy_to_file(const backup::EntryFilter& filter) {
    const std::filesystem::path unfinished = recovery::unfinished_store_folder(data_);
    const std::string file = unfinished / std::filesystem::path(data_.database_file()).filename();
    TRY(linux::remove_tree(unfinished));
    TRY_ASSIGN(const auto state, store::snapshot_of(*etcd_.store));
    TRY_ASSIGN(auto import, store::sqlite_import(file, state->revision()));
    TRY(copy(*state, std::move(import), filter));
    return digest_.check(store::sqlite_snapshot(file));
  }

  Status copy(store::Snapshot& state, std::unique_ptr<store::Import> import, const backup::EntryFilter& filter) {
    backup::CheckedImport checked(*import, filter, digest_);
    TRY_ASSIGN(moved_.revision, store::copy_entries(state, checked));
    return {};
  }

  Result<Moved> run(std::string summary, std::vector<Step> steps) {
    steps.push_back({"switch to the copy", [this]() -> Status {
                       TRY(recovery::commit_move(data_, new_flags_));
                       close_etcd();
                       TRY_ASSIGN(moved_.old_store, recovery::settle_move(data_));
                       return {};
                     }});
    const auto verify = [this] {
      if (recovery::last_etcd(data_) == new_flags_ && linux::exists(data_.database_file()) == new_flags_.empty())
        return Status();
      return Status::internal(fmt::format("{} does not record the new store", data_.data_dir));
    };
    TRY(runner_.run(
        {"trireme store migrate", std::move(summary), std::move(steps), verify, "the state has not moved"}));
    return moved_;
  }

  const Runner& runner_;
  const MoveRequest& request_;
  const config::DataFolder& data_ = runner_.host.data;
  std::optional<process::InstanceLock> lock_;
  EtcdState etcd_;
  std::vector<std::string> new_flags_;  ///< Of the etcd that has the copy; none for a file.
  backup::StateDigest digest_;
  Moved moved_;
};

}  // namespace

Result<Moved> migrate_to_etcd(const Runner& runner, const MoveRequest& request) {
  return Move(runner, request).to_etcd();
}

Result<Moved> migrate_to_file(const Runner& runner, const MoveRequest& request) {
  return Move(runner, request).to_file();
}

}  // namespace trireme::operations
