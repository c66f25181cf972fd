#pragma once

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"
#include "controlplane/etcd_member.h"
#include "controlplane/settings.h"
#include "process/instance_lock.h"
#include "recovery/state_keys.h"
#include "store/etcd_store.h"
#include "store/snapshot.h"

/// Where a control plane keeps the cluster's state: in the embedded store's file, or in etcd. For the commands that
/// work on the state itself.
namespace trireme::recovery {

/// NotFound, with the remedy, when the folder has no embedded store.
Status check_control_plane(const config::DataFolder& options);

/// Keeps a control plane or node from starting in the folder, and settles an interrupted move between the stores.
/// ServiceUnavailable while one runs there.
Result<process::InstanceLock> lock_stopped(const config::DataFolder& data);

/// EtcdOptions of a command whose user has not named an etcd.
inline store::EtcdOptions no_etcd() {
  store::EtcdOptions options;
  options.servers.clear();
  return options;
}

/// A cluster's state in etcd.
struct EtcdState {
  /// The cluster's own member on this machine, where the control plane that minds it does not run; else null.
  std::unique_ptr<controlplane::EtcdMember> member;
  std::shared_ptr<store::Store> store;  ///< Null where the state is in the embedded store.
  std::vector<std::string> flags;       ///< As in config::LastStart.
};

/// The etcd that `given` names, else the one that the control plane in `data` uses. `stopped`: the control plane does
/// not run, and the caller holds its lock; then the cluster's own etcd is started for as long as the result lives.
Result<EtcdState> state_in_etcd(const config::DataFolder& data, const store::EtcdOptions& given, bool stopped);

/// Starts the cluster's own etcd on this machine, a new one where there is none. The control plane must not run.
/// With `after`, its revisions are raised above that one.
Result<EtcdState> start_own_etcd(const config::DataFolder& data, std::optional<store::Revision> after = {});

/// `store::raise_etcd_revisions` for the cluster's own etcd, whose member on this machine must run.
Status raise_revisions(const controlplane::EtcdMemberOptions& member, store::Revision at_least, store::Revision gap);

/// If this server's member of etcd has no quorum, and could not get one by starting: the state in its database, which
/// lacks what the other members have committed without it. Null otherwise.
Result<std::unique_ptr<store::Snapshot>> survivors_snapshot(const config::DataFolder& data);

/// All of the state: of `etcd`, which must outlive the snapshot, or of the embedded store when it is null.
Result<std::unique_ptr<store::Snapshot>> state_snapshot(const config::DataFolder& data, store::Store* etcd);

/// The settings with which the control plane was started last, as far as they are those of `trireme server`.
Result<controlplane::ServerSettings> last_settings(const config::DataFolder& data);

/// The flags about etcd with which the control plane was started last; none when its store is a file.
std::vector<std::string> last_etcd(const config::DataFolder& folder);

/// For commands that read old versions, which only the embedded store keeps: fails, with the remedy, where there is
/// none.
Status check_embedded(const config::DataFolder& data);

}  // namespace trireme::recovery
