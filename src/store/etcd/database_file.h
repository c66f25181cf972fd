#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "base/result.h"
#include "store/snapshot.h"

/// Reads etcd's database (member/snap/db, or a snapshot) without etcd: a member without a quorum serves nothing, k3s
/// has no separate program, and an older etcd refuses a newer one's file. It is a bbolt file:
/// https://github.com/etcd-io/bbolt#reading-the-source
namespace trireme::store {

/// All keys of a store as of one revision, with the bytes that the API server wrote.
struct StoredState {
  std::map<std::string, SnapshotEntry, std::less<>> entries;
  Revision revision = 0;
};

/// An entry with a lease gets the time that Kubernetes gives to events.
inline constexpr int64_t kLeaseSeconds = 3600;

/// BadRequest if the bytes are not a whole database of etcd.
Result<StoredState> parse_etcd_database(std::string_view bytes);

Result<StoredState> read_etcd_file(const std::string& file);

/// Of the keys below /registry.
std::unique_ptr<Snapshot> snapshot_of(StoredState state);

}  // namespace trireme::store
