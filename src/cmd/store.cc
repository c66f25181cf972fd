#include <fmt/format.h>

#include "base/text.h"
#include "cmd/commands.h"
#include "cmd/data_commands.h"
#include "cmd/help.h"
#include "controlplane/open_store.h"
#include "operations/migrate/migrate.h"
#include "process/table.h"
#include "recovery/cluster_state.h"
#include "recovery/damage.h"

namespace trireme::cmd {
namespace {

constexpr VerbHelp kStoreVerbs[] = {
    {"check", "trireme store check [flags]\n\nReads the whole store, and reports damage.", "output"},
    {"salvage",
     "trireme store salvage FILE [flags]\n\nWrites a backup of what a damaged store still has, for `trireme restore`.",
     ""},
    {"migrate",
     "trireme store migrate --to etcd|embedded [flags]\n\nMoves the state to another store. All control planes of the "
     "cluster must be stopped.",
     "to dry-run encryption-provider-config drop-undecryptable etcd-servers etcd-cafile etcd-certfile etcd-keyfile "
     "etcd-prefix"},
};

Status move_to_etcd(const operations::Runner& runner, const operations::MoveRequest& request) {
  TRY_ASSIGN(const operations::Moved moved, operations::migrate_to_etcd(runner, request));
  if (runner.dry_run) return {};
  fmt::print("The state is in etcd, at revision {}. The old store is in {}\n", moved.revision, moved.old_store);
  if (request.etcd.servers.empty()) {
    fmt::print("Start the control plane as before: it finds the etcd that belongs to it now\n");
  } else {
    fmt::print("Start the control plane with --etcd-servers={}\n", join_texts(request.etcd.servers, ","));
  }
  return {};
}

Status move_to_file(const operations::Runner& runner, const operations::MoveRequest& request) {
  TRY_ASSIGN(const operations::Moved moved, operations::migrate_to_file(runner, request));
  if (runner.dry_run) return {};
  fmt::print("The state is in {}, at revision {}\n", runner.host.data.store_folder(), moved.revision);
  if (moved.dropped > 0) fmt::print("{} objects that no key decrypts were left out\n", moved.dropped);
  if (!moved.old_store.empty()) fmt::print("The old etcd is in {}\n", moved.old_store);
  fmt::print("Start the control plane without --etcd or --etcd-servers\n");
  return {};
}

Status run_store_command(const config::DataFolder& options, const std::vector<std::string>& arguments,
                         const std::string& target, const store::EtcdOptions& etcd, const recovery::KeyOptions& keys,
                         bool dry_run) {
  const std::string verb = arguments.empty() ? "" : arguments.front();
  if (verb == "salvage" && dry_run)
    return Status::bad_request("flag --dry-run: `store check` shows what a salvage would lose");
  if (verb == "salvage" && arguments.size() == 2) return recovery::salvage_store(options, arguments.back());
  if (verb != "migrate" || arguments.size() != 1) {
    return Status::bad_request("store: check, salvage FILE or migrate; --help tells more");
  }
  if (target == "etcd") return move_to_etcd({{options}, dry_run}, {etcd, keys});
  if (target == "embedded") return move_to_file({{options}, dry_run}, {etcd, keys});
  return Status::bad_request("migrate where? --to=etcd, or --to=embedded");
}

}  // namespace

int store_command(const std::vector<std::string>& words) {
  FlagSet flags(
      "trireme store check|salvage FILE|migrate [--data-dir DIR]\n\n"
      "`check` reads the whole file of the store, and names the damage and what it costs.\n"
      "`salvage FILE` writes a backup of what a damaged store still has, for `trireme restore`.\n"
      "`migrate` moves the state to an empty etcd (--to=etcd --etcd-servers=URL), or from etcd into the embedded store "
      "(--to=embedded). All control planes of the cluster must be stopped.");
  std::string output;
  process::add_output_flag(flags, output);
  std::string target;
  store::EtcdOptions etcd = recovery::no_etcd();
  flags.add("to", &target, "where `migrate` moves the state: etcd or embedded");
  bool dry_run = false;
  add_dry_run_flag(flags, dry_run);
  recovery::KeyOptions keys;
  recovery::add_key_flags(flags, keys);
  controlplane::add_etcd_flags(flags, etcd);
  const auto run = [&](const config::DataFolder& data, const auto& arguments) {
    if (arguments == std::vector<std::string>{"check"}) return recovery::check_store(data, output == "json");
    if (output == "json") return Status::bad_request("flag --output: only `store check` has JSON");
    return run_store_command(data, arguments, target, etcd, keys, dry_run);
  };
  return run_data_command(flags, words, run, kStoreVerbs);
}

}  // namespace trireme::cmd
