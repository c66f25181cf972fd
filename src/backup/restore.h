#pragma once

#include <functional>
#include <string>
#include <utility>
#include <vector>

#include "backup/backup.h"
#include "base/clock.h"
#include "base/result.h"
#include "config/data_folder.h"

namespace trireme::backup {

struct Restored {
  BackupSummary summary;
  store::Revision revision = 0;  ///< Of the new store.
  std::string old_state;         ///< The folder that holds what was there before; empty when nothing was.
  /// Files that the flags of the backup's control plane named, and where the backup's copies are now.
  std::vector<std::pair<std::string, std::string>> files;
};

/// Sees each entry on its way into the restored store. It may change the value, and returns false to leave it out.
using EntryFilter = std::function<Result<bool>(store::SnapshotEntry& entry)>;

/// Makes `folder` the embedded store, the certificates and the settings of the backup at `path`. Nothing may run there.
///
/// The backup is read and checked to its end before anything changes. What was in the folder moves to a folder beside
/// it. A restore that was interrupted is repeated; until then `prepare_start` refuses to start a control plane on it.
Result<Restored> restore(const std::string& path, const config::DataFolder& folder, const Clock& clock,
                         const EntryFilter& filter = nullptr);

enum class Keys : uint8_t { kOfBackup, kOfThisMachine };

/// The same where the state is in `store`, an etcd, which no API server may use meanwhile. What it had is backed up
/// into the folder of the old state first, as "state.backup". Objects that are the same stay as they are; all revisions
/// rise as with any write. Certificates for etcd itself (pki/etcd) stay those of this machine. `etcd` as in LastStart.
Result<Restored> restore_into(store::Store& store, const std::vector<std::string>& etcd, const std::string& path,
                              const config::DataFolder& folder, const Clock& clock, const EntryFilter& filter = nullptr,
                              Keys keys = Keys::kOfBackup);

/// The revision from which a restored store goes on: above every revision that a client can have seen. Clients may know
/// the cluster as it was at any time since the backup, and as an earlier restore of the same backup has made it.
/// `existing` is the revision of the store that is replaced, 0 without one.
store::Revision revision_after_restore(const BackupInfo& info, store::Revision existing, WallTime now);

}  // namespace trireme::backup
