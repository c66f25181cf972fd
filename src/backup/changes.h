#pragma once

#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "store/snapshot.h"

/// What has changed in a state since a backup of it, for a standby. A change set is a series of entries as in a backup
/// (entries_codec.h); an entry with revision 0 is a deletion.
namespace trireme::backup {

/// The revision of each key.
using StateIndex = std::map<std::string, store::Revision, std::less<>>;

/// Passes a snapshot on, and notes in `index` what was read of it.
class IndexingSnapshot final : public store::Snapshot {
 public:
  IndexingSnapshot(store::Snapshot& inner, StateIndex& index) : inner_(inner), index_(index) {}
  store::Revision revision() const override { return inner_.revision(); }
  Result<std::vector<store::SnapshotEntry>> next() override;

 private:
  store::Snapshot& inner_;
  StateIndex& index_;
};

/// The change set that leads from the state of `index` to `state`, whose index that becomes. RequestEntityTooLarge
/// beyond 16 MiB. After a failure the index is of no use.
Result<std::string> changes_since(StateIndex& index, store::Snapshot& state);

/// Adds a change set and its checksum to a file, durably. No other may follow after a failure.
Status append_changes(const std::string& file, std::string_view changes);

/// Writes the backup `to`, which has the state of the backup `from` after the change sets in `changes_file`. A damaged
/// set, as a power cut leaves at the end, and all later ones are left out.
Status merge_changes(const std::string& from, const std::string& changes_file, const std::string& to);

}  // namespace trireme::backup
