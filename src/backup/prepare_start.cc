#include "backup/prepare_start.h"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "base/log.h"
#include "base/text.h"
#include "config/last_start.h"
#include "linux/file.h"

namespace trireme::backup {

Status prepare_start(const config::DataFolder& folder, std::vector<std::string> etcd, const OpenState& open_state,
                     const Clock& clock, const std::string& encryption_config, std::vector<std::string> files) {
  if (linux::exists(folder.restore_mark())) {
    const std::string file = linux::read_file(folder.restore_mark()).value_or("FILE");
    return Status::unavailable(
        fmt::format("a restore of {} was interrupted: run `trireme restore {}` again", folder.data_dir, trimmed(file)));
  }
  // A server that is new to an etcd is no upgrade, and a rollback to what it finds would undo the other servers' work.
  const bool new_to_etcd = !etcd.empty() && !linux::exists(folder.last_start_file());
  // A cluster that does not start would be worse than an upgrade without a way back.
  const Status saved = new_to_etcd ? Status() : snapshot_before_upgrade(folder, open_state, clock);
  if (!saved.ok()) log::error("The state before this upgrade could not be saved", {{"error", saved}});
  config::LastStart start = config::this_start(std::move(files), std::move(etcd));
  if (!encryption_config.empty()) {
    start.encryption_config = std::filesystem::absolute(encryption_config).lexically_normal().string();
  }
  return config::write_last_start(folder.last_start_file(), start);
}

}  // namespace trireme::backup
