#pragma once

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "backup/after_restore.h"
#include "backup/restore.h"
#include "backup/volumes.h"
#include "operations/runner.h"
#include "recovery/cluster_state.h"

/// `trireme restore`, and the commands that are restores with more steps: `rollback` and `promote`.
namespace trireme::operations {

struct RestoreRequest {
  std::string file;
  recovery::KeyOptions keys;
  store::EtcdOptions etcd = recovery::no_etcd();  ///< Without servers: the store that the control plane used last.
  bool with_volumes = false;
  bool rehearse = false;  ///< The folder becomes a rehearsal (recovery/restored_copy.h).
  /// False if the caller has made sure that the backup's cluster has stopped, or the operator has overruled that.
  bool looks_for_original = true;
  /// True where the state is this machine's own, so that a refusal would only prolong an outage.
  bool takes_later_release = false;
  backup::AfterRestore after = {};
  std::function<Status()> before_commit = nullptr;  ///< Begins the step that replaces the state.
  /// The command's name, and what it adds to the summary and the steps of the restore.
  Plan more = {.command = "trireme restore"};
};

/// Only `volumes` is set after a dry run.
struct RestoreResult {
  std::optional<backup::Restored> state;  ///< Nothing on a joined node, which restores only volumes.
  recovery::CheckedKeys keys;
  bool in_etcd = false;
  bool has_other_servers = false;   ///< They join this one at their next start, so the keys that all share were kept.
  bool keeps_rotated_keys = false;  ///< A CA was rotated after the backup, so this machine's keys were kept.
  std::vector<backup::SavedVolume> volumes;
  std::string old_volumes;  ///< The folder of the volumes that were replaced; may be empty.
};

/// The control plane must not run, unless this is a dry run. Nothing changes unless the whole backup can be read, and
/// its encrypted objects can be decrypted.
Result<RestoreResult> restore(const Runner& runner, const RestoreRequest& request);

/// Only the volumes of `file`, in any role.
Result<RestoreResult> restore_volumes(const Runner& runner, const std::string& file);

/// Restores `snapshot`, the state before an upgrade.
Result<RestoreResult> roll_back(const Runner& runner, const std::string& snapshot, const recovery::KeyOptions& keys);

}  // namespace trireme::operations
