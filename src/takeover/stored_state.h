#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "store/etcd/database_file.h"
#include "store/etcd_store.h"
#include "store/snapshot.h"

namespace trireme::takeover {

using store::StoredState;

/// Where another distribution keeps its objects. Reading changes none of them.
struct FormerStore {
  std::string kine_file;                   ///< kine's SQLite database.
  std::optional<store::EtcdOptions> etcd;  ///< An etcd that may be running.
  std::string etcd_file;                   ///< The database of this machine's member, or a snapshot.
};

/// Asks etcd if `may_be_running`, and reads the file if that fails: a member without a quorum writes nothing.
Result<StoredState> read_former_store(const FormerStore& former, bool may_be_running);

Result<StoredState> read_snapshot(store::Snapshot& snapshot);
/// Writes a new embedded store, whose revisions follow those of `state`. An existing file is replaced.
Status write_embedded_store(const StoredState& state, const std::string& file);

/// Follows a running etcd until it stops. An etcd that ends without closing its database has acknowledged writes of its
/// last 100 ms only in its log.
class LastWrites {
 public:
  /// Follows nothing if the etcd does not answer.
  explicit LastWrites(const FormerStore& former);
  /// Adds the writes that are newer than `state`.
  void add_to(StoredState& state) const;

 private:
  class Sink;
  std::unique_ptr<store::Store> etcd_;
  std::shared_ptr<Sink> sink_;
  std::unique_ptr<store::Watch> watch_;
};

}  // namespace trireme::takeover
