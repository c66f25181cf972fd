#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "cluster/folder.h"
#include "cluster/request.h"

/// What the owner of one of root's clusters reaches without sudo (docs/adr/0019-cluster-commands-run-as-the-user.md).
namespace trireme::cluster {

/// The access folder, beside the cluster's own. Only root can change its entries. Each entry belongs to the cluster's
/// owner and has mode 0600, so other users learn only who the owner is.
struct Access {
  std::string path;

  /// `name` must be a valid name.
  static Access of(const std::string& name);

  /// A hard link to the cluster's marker, by which the owner waits for other commands.
  std::string lock_file() const { return path + "/lock"; }
  /// The keeper answers the owner's requests here (owner_service.h).
  std::string socket_file() const { return path + "/socket"; }
  /// The answers to the reading requests while the cluster is stopped: a JSON object with a list for each action.
  std::string answers_file() const { return path + "/answers.json"; }

  /// Empty if an earlier release has made the cluster, or has deleted it.
  std::optional<uid_t> owner() const;
};

/// The functions below are root's half. The caller holds the lock of the cluster or of its keeper.

/// Creates the access folder unless it exists, and returns a new listener on its socket.
Result<Descriptor> listen_for_owner(const Folder& folder, uid_t owner);
/// Creates the access folder, and stores the present answers. After a failure it prints a warning, and the owner needs
/// sudo. Does nothing for another user than root.
void update_access(const Folder& folder);
Status remove_access(const Folder& folder);

}  // namespace trireme::cluster
