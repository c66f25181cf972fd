#pragma once

#include <functional>
#include <string>

#include "operations/runner.h"
#include "recovery/cluster_state.h"

/// Moves the state of a stopped control plane to the other kind of store, and keeps the old store. The copy is read
/// back before it counts. A move that fails before that changes nothing.
namespace trireme::operations {

struct MoveRequest {
  /// Without servers: the cluster's own etcd, or the one that the control plane used last.
  store::EtcdOptions etcd = recovery::no_etcd();
  /// Needed to leave an etcd with a prefix of its own, to which encrypted values are bound.
  recovery::KeyOptions keys;
  /// A test replaces this.
  std::function<Result<recovery::EtcdState>(const config::DataFolder&, const store::EtcdOptions&, bool stopped)>
      open_etcd = recovery::state_in_etcd;
};

/// Empty after a dry run.
struct Moved {
  store::Revision revision = 0;
  std::string old_store;  ///< Its folder; empty for an etcd that is not the cluster's own.
  int64_t dropped = 0;    ///< Objects that no key decrypts.
};

/// The etcd must be empty.
Result<Moved> migrate_to_etcd(const Runner& runner, const MoveRequest& request);
Result<Moved> migrate_to_file(const Runner& runner, const MoveRequest& request);

}  // namespace trireme::operations
