#pragma once

#include <string>
#include <utility>
#include <vector>

#include "backup/backup.h"
#include "backup/checked_import.h"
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

enum class Keys : uint8_t { kOfBackup, kOfThisMachine };

struct RestoreTarget {
  store::Store* etcd = nullptr;         ///< No API server may use it meanwhile. Null: the embedded store.
  std::vector<std::string> etcd_flags;  ///< As in config::LastStart.
  Keys keys = Keys::kOfBackup;          ///< Certificates for etcd itself (pki/etcd) always stay those of this machine.
};

/// Makes a data folder the state, the certificates and the settings of a backup. Nothing may run there. What the folder
/// had moves to a folder beside it; what an etcd had is saved there as "state.backup".
///
///   Restoration restoration(file, folder, clock);
///   TRY(restoration.prepare());
///   TRY(restoration.commit());
///   TRY_ASSIGN(const Restored restored, restoration.verify());
class Restoration {
 public:
  Restoration(std::string path, config::DataFolder folder, const Clock& clock, EntryFilter filter = nullptr)
      : path_(std::move(path)), folder_(std::move(folder)), clock_(clock), filter_(std::move(filter)) {}

  /// Checks the backup to its end, and does what leaves the present state in force. The etcd must outlive this object.
  Status prepare(RestoreTarget target = {});
  /// Deletes what `prepare` has written.
  Status discard();
  /// Replaces the state. After an interruption, `prepare_start` refuses a start until a restore has finished.
  Status commit();
  Result<Restored> verify() const;

 private:
  Status unpack(store::Import& import);

  const std::string path_;
  const config::DataFolder folder_;
  const Clock& clock_;
  const EntryFilter filter_;
  /// Where the new state is written before it takes the place of the old one.
  const config::DataFolder fresh_{folder_.data_dir + "/restored.unfinished"};
  RestoreTarget target_;
  std::string old_state_;
  Restored restored_;
  StateDigest digest_;
};

/// Clients must find that their revisions are gone, so the new ones lie far above the old. No cluster writes ten
/// thousand times a second for long, so two restores of one backup don't meet either.
inline constexpr store::Revision kRevisionsSkipped = 1'000'000'000;
inline constexpr store::Revision kRevisionsASecond = 10'000;

/// The revision from which a restored store goes on: above every revision that a client can have seen. Clients may know
/// the cluster as it was at any time since the backup, and as an earlier restore of the same backup has made it.
/// `existing` is the revision of the store that is replaced, 0 without one.
store::Revision revision_after_restore(const BackupInfo& info, store::Revision existing, WallTime now);

}  // namespace trireme::backup
