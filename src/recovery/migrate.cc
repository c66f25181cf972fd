#include "recovery/migrate.h"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "linux/file.h"
#include "recovery/cluster_state.h"
#include "store/sqlite_snapshot.h"

namespace trireme::recovery {
namespace {

Status move_folder(const std::string& from, const std::string& to) {
  std::error_code error;
  std::filesystem::rename(from, to, error);
  return error ? Status::unavailable(fmt::format("can't move {} to {}: {}", from, to, error.message())) : Status();
}

}  // namespace

Status migrate_to_etcd(const cluster::ClusterOptions& options, store::EtcdOptions given) {
  TRY_ASSIGN(const auto lock, lock_stopped(options));
  TRY(check_control_plane(options));
  const bool own = given.servers.empty();
  const std::string servers = fmt::format("{}", fmt::join(given.servers, ","));
  TRY_ASSIGN(const EtcdState etcd,
             own ? start_own_etcd(options) : state_in_etcd(options, std::move(given), /*stopped=*/true));
  TRY(store::check_empty(*etcd.store).with_context("the state can only move to an empty etcd"));
  TRY_ASSIGN(const auto state, store::sqlite_snapshot(options.database_file()));
  TRY_ASSIGN(const store::Revision revision, store::copy_entries(*state, *store::import_into(*etcd.store)));
  // The old store is renamed, so that no control plane starts on it by mistake.
  const std::string folder = std::filesystem::path(options.database_file()).parent_path().string();
  const std::string kept = options.data_dir + "/store-before-etcd-" + backup::name_stamp(real_clock()->now());
  TRY(move_folder(folder, kept));
  fmt::print("The state is in etcd, at revision {}. The old store is in {}\n", revision, kept);
  if (own) {
    fmt::print("Start the control plane as before: it finds the etcd that belongs to it now\n");
  } else {
    fmt::print("Start the control plane with --etcd-servers={}\n", servers);
  }
  return {};
}

Status migrate_to_file(const cluster::ClusterOptions& options, store::EtcdOptions given) {
  TRY_ASSIGN(const auto lock, lock_stopped(options));
  const std::string folder = std::filesystem::path(options.database_file()).parent_path().string();
  if (linux::exists(options.database_file())) {
    return Status(Reason::kAlreadyExists,
                  fmt::format("there is a store in {} already: move it away if it is not needed", folder));
  }
  TRY_ASSIGN(EtcdState etcd, state_in_etcd(options, std::move(given), /*stopped=*/true));
  if (!etcd.store) return Status::bad_request("which etcd? --etcd-servers names it");
  TRY_ASSIGN(const auto state, store::snapshot_of(*etcd.store));
  const std::string unfinished = folder + ".unfinished";
  TRY(linux::remove_tree(unfinished));
  const std::string file = std::filesystem::path(options.database_file()).filename().string();
  TRY_ASSIGN(const auto import, store::sqlite_import(unfinished + "/" + file, state->revision()));
  TRY_ASSIGN(const store::Revision revision, store::copy_entries(*state, *import));
  TRY(linux::remove_tree(folder));
  TRY(move_folder(unfinished, folder));
  fmt::print("The state is in {}, at revision {}\n", folder, revision);
  if (etcd.member) {
    // The control plane would go on with it.
    etcd.store.reset();  // it would miss its etcd
    etcd.member->stop();
    const std::string kept = options.data_dir + "/etcd-before-migration-" + backup::name_stamp(real_clock()->now());
    TRY(move_folder(options.etcd_folder(), kept));
    fmt::print("The old etcd is in {}\n", kept);
  }
  fmt::print("Start the control plane without --etcd or --etcd-servers\n");
  return {};
}

}  // namespace trireme::recovery
