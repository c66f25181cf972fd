#include "recovery/migrate.h"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "join/control_plane.h"
#include "linux/file.h"
#include "recovery/cluster_state.h"
#include "recovery/folder_marker.h"
#include "store/sqlite_snapshot.h"

namespace trireme::recovery {
namespace {

class FilteredImport final : public store::Import {
 public:
  FilteredImport(store::Import& next, backup::EntryFilter filter) : next_(next), filter_(std::move(filter)) {}

  Status add(const store::SnapshotEntry& entry) override {
    if (!filter_) return next_.add(entry);
    store::SnapshotEntry changed = entry;
    TRY_ASSIGN(const bool wanted, filter_(changed));
    return wanted ? next_.add(changed) : Status();
  }
  Result<store::Revision> finish() override { return next_.finish(); }

 private:
  store::Import& next_;
  const backup::EntryFilter filter_;
};

std::string store_folder(const cluster::ClusterOptions& options) {
  return std::filesystem::path(options.database_file()).parent_path().string();
}

/// "DATA-DIR/NAME-20261225T181500Z", which does not exist.
std::string kept_folder(const cluster::ClusterOptions& options, std::string_view name) {
  const std::string stamped = fmt::format("{}/{}-{}", options.data_dir, name, backup::name_stamp(real_clock()->now()));
  std::string folder = stamped;
  for (int i = 2; linux::exists(folder); ++i) folder = fmt::format("{}-{}", stamped, i);
  return folder;
}

/// Tells `backup`, `restore` and the like where the state is, before the control plane has started again.
Status note_store(const cluster::ClusterOptions& options, std::vector<std::string> etcd) {
  const std::string file = data_folder(options).last_start_file();
  backup::LastStart start = backup::read_last_start(file).value_or({});
  start.etcd = std::move(etcd);
  return backup::write_last_start(file, start);
}

/// A server that has joined others would connect to their etcd again.
Status forget_joined_etcd(const cluster::ClusterOptions& options) {
  if (!linux::exists(options.control_plane_file())) return {};
  TRY_ASSIGN(const std::string json, linux::read_file(options.control_plane_file()));
  TRY_ASSIGN(join::Handover settings, join::read_settings(json));
  settings.etcd_servers.clear();
  return linux::replace_file(options.control_plane_file(), join::handover_json(settings) + "\n");
}

/// Copies the state, and then renames the old store to `kept`, so that no control plane starts on it by mistake.
Result<store::Revision> move_into(const EtcdState& etcd, const cluster::ClusterOptions& options,
                                  const std::string& kept) {
  TRY_ASSIGN(auto state, store::sqlite_snapshot(options.database_file()));
  TRY_ASSIGN(const store::Revision revision, store::copy_entries(*state, *store::import_into(*etcd.store)));
  state.reset();
  TRY(backup::move_durably(store_folder(options), kept));
  const Status noted = note_store(options, etcd.flags);
  if (noted.ok()) return revision;
  TRY(backup::move_durably(kept, store_folder(options)));
  return noted;
}

Result<store::Revision> move_into_own_etcd(const cluster::ClusterOptions& options, const std::string& kept) {
  if (linux::exists(options.etcd_folder() + "/data")) {
    return Status(Reason::kAlreadyExists,
                  fmt::format("the control plane ran on the etcd in {} last, so the store in {} is out of date",
                              options.etcd_folder(), store_folder(options)));
  }
  const std::string certificates = options.pki_folder() + "/etcd";
  const bool had_certificates = linux::exists(certificates);
  auto moved = [&]() -> Result<store::Revision> {
    TRY_ASSIGN(const EtcdState etcd, start_own_etcd(options));
    TRY(store::check_empty(*etcd.store).with_context("the state can only move to an empty etcd"));
    return move_into(etcd, options, kept);
  }();
  if (moved.ok() || !linux::exists(options.database_file())) return moved;
  TRY(linux::remove_tree(options.etcd_folder() + "/data"));  // Its log stays: the failure may refer to it.
  if (!had_certificates) TRY(linux::remove_tree(certificates));
  return moved.status().with_context("the state has not moved");
}

Result<store::Revision> move_into_other_etcd(const cluster::ClusterOptions& options, store::EtcdOptions given,
                                             const std::string& kept) {
  const std::string prefix = given.prefix;
  TRY_ASSIGN(const EtcdState etcd, state_in_etcd(options, std::move(given), /*stopped=*/true));
  TRY(store::check_empty(*etcd.store).with_context("the state can only move to an empty etcd"));
  auto moved = move_into(etcd, options, kept);
  if (moved.ok() || !linux::exists(options.database_file())) return moved;
  // An import of nothing deletes what was written.
  if (store::import_into(*etcd.store)->finish().ok()) return moved.status().with_context("the state has not moved");
  return moved.status().with_context(fmt::format(
      "the state has not moved; before the next try, delete the keys below {} that were written to etcd", prefix));
}

/// Writes the new store beside its place, and renames it when it is complete.
Result<store::Revision> write_embedded(store::Store& etcd, const cluster::ClusterOptions& options,
                                       const std::string& unfinished, backup::EntryFilter filter) {
  TRY(linux::remove_tree(unfinished));
  TRY_ASSIGN(const auto state, store::snapshot_of(etcd));
  const std::string file = std::filesystem::path(options.database_file()).filename().string();
  TRY_ASSIGN(const auto import, store::sqlite_import(unfinished + "/" + file, state->revision()));
  FilteredImport filtered(*import, std::move(filter));
  TRY_ASSIGN(const store::Revision revision, store::copy_entries(*state, filtered));
  TRY(linux::remove_tree(store_folder(options)));
  TRY(backup::move_durably(unfinished, store_folder(options)));
  TRY(note_store(options, {}));
  return revision;
}

}  // namespace

Status migrate_to_etcd(const cluster::ClusterOptions& options, store::EtcdOptions given) {
  TRY(check_control_plane(options));
  TRY_ASSIGN(const auto lock, lock_stopped(options));
  TRY(set_aside_unfinished_move(options));
  const std::string servers = fmt::format("{}", fmt::join(given.servers, ","));
  const std::string kept = kept_folder(options, "store-before-etcd");
  TRY_ASSIGN(const store::Revision revision, servers.empty() ? move_into_own_etcd(options, kept)
                                                             : move_into_other_etcd(options, std::move(given), kept));
  fmt::print("The state is in etcd, at revision {}. The old store is in {}\n", revision, kept);
  if (servers.empty()) {
    fmt::print("Start the control plane as before: it finds the etcd that belongs to it now\n");
  } else {
    fmt::print("Start the control plane with --etcd-servers={}\n", servers);
  }
  return {};
}

Status migrate_to_file(const cluster::ClusterOptions& options, store::EtcdOptions given, const KeyOptions& keys) {
  const std::string folder = store_folder(options);
  if (!given.servers.empty()) TRY(claim_data_folder(options.data_dir));
  TRY_ASSIGN(const auto lock, lock_stopped(options));
  if (linux::exists(options.database_file())) {
    return Status(Reason::kAlreadyExists,
                  fmt::format("there is a store in {} already: move it away if it is not needed", folder));
  }
  TRY_ASSIGN(EtcdState etcd, state_in_etcd(options, std::move(given), /*stopped=*/true));
  if (!etcd.store) return Status::bad_request("which etcd? --etcd-servers names it");
  const Status empty = store::check_empty(*etcd.store);
  if (empty.ok()) return Status::not_found("that etcd has no objects: check --etcd-servers and --etcd-prefix");
  if (!empty.is(Reason::kAlreadyExists)) return empty;
  CheckedKeys checked;
  if (const std::string prefix = backup::etcd_prefix_of(etcd.flags); !prefix.empty()) {
    TRY_ASSIGN(checked, check_etcd_keys(*etcd.store, prefix, options, keys));
  }
  const std::string unfinished = folder + ".unfinished";
  const auto revision = write_embedded(*etcd.store, options, unfinished, std::move(checked.filter));
  if (!revision.ok()) {
    TRY(linux::remove_tree(unfinished));
    TRY(linux::remove_tree(folder));
    return revision.status().with_context("the state has not moved");
  }
  fmt::print("The state is in {}, at revision {}\n", folder, *revision);
  if (checked.dropped > 0) fmt::print("{} objects that no key decrypts were left out\n", checked.dropped);
  TRY(forget_joined_etcd(options));
  if (etcd.member) {
    etcd.store.reset();  // It would miss its etcd.
    etcd.member->stop();
    const std::string kept = kept_folder(options, "etcd-before-migration");
    TRY(backup::move_durably(options.etcd_folder(), kept));
    fmt::print("The old etcd is in {}\n", kept);
  }
  fmt::print("Start the control plane without --etcd or --etcd-servers\n");
  return {};
}

}  // namespace trireme::recovery
