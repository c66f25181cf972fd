#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "store/store.h"

namespace trireme::store {

/// As the flags of upstream's API server name them.
struct EtcdOptions {
  std::vector<std::string> servers = {"http://127.0.0.1:2379"};  ///< --etcd-servers
  std::string ca_file;                                           ///< --etcd-cafile
  std::string certificate_file;                                  ///< --etcd-certfile
  std::string key_file;                                          ///< --etcd-keyfile
  /// --etcd-prefix: what the keys begin with in etcd. The store's own begin with /registry whatever it is, and it holds
  /// no others. Empty: all keys of etcd, as they are.
  std::string prefix = "/registry";
  /// --etcd-compaction-interval: API servers agree on who deletes history that is at least so old. 0: this one never
  /// does.
  Duration compaction_interval = std::chrono::minutes(5);
  std::shared_ptr<Clock> clock = real_clock();  ///< For compaction.
};

/// The store in an etcd (3.4 to 3.6), which other API servers, upstream's among them, may use at the same time.
///
/// BadRequest when an option is wrong. Does not wait for etcd: until it can be reached, and whenever it has no quorum,
/// calls fail with ServiceUnavailable and say why. Watches go on after a lost connection without gap or repetition; one
/// ends with Expired when etcd was compacted meanwhile, also when that was to the very revision it resumes from. All
/// watches end when etcd was restored from a snapshot. A full etcd refuses puts with a status for which `is_full`
/// holds.
///
/// One watch follows all of etcd's changes, because the revisions then tell without another request how far it has
/// come. So etcd should serve this cluster alone.
Result<std::unique_ptr<Store>> etcd_store(const EtcdOptions& options);

/// Makes all revisions of the stores in this etcd, also those of unchanged keys, greater than `at_least`, and greater
/// than the newest one by more than `gap`. Earlier ones count as compacted. Only for an etcd that no other program's
/// API servers use: they would keep the earlier numbers.
Status raise_etcd_revisions(const EtcdOptions& options, Revision at_least, Revision gap);

}  // namespace trireme::store
