#pragma once

#include <sys/types.h>

#include <optional>
#include <string>

#include "cluster/folder.h"
#include "cluster/request.h"
#include "host/account.h"

/// The owner of a cluster or snapshot is the user who created the cluster. Between users who have sudo, these checks
/// prevent accidents and are no security boundary. File modes keep all other users out (access.h).
namespace trireme::cluster {

inline std::string user_name(uid_t user) { return host::Account::of(user).name; }

/// Whether the caller is this user, or is root without sudo.
inline bool caller_acts_for(uid_t owner) {
  const uid_t caller = host::Account::of_caller().uid;
  return caller == 0 || caller == owner;
}

/// The owner of the cluster, or of the logs of its failed `create`. Empty if this process cannot tell.
std::optional<uid_t> owner_of(const Folder& folder);
/// Records the owner in the folder of a failed cluster's logs.
Status record_owner_of_logs(const Folder& folder, uid_t owner);

/// Forbidden for another user's cluster if the user has not named it, or if the request is kind's "delete".
Status check_owner(const Request& request);
/// Prints a warning unless the caller acts for `owner`. `kind` is "cluster" or "snapshot".
void warn_of_other_owner(std::string_view kind, const std::string& name, uid_t owner);
/// NotFound if the request demands another context than the cluster has.
Status check_context(const Request& request, const Spec& spec);

}  // namespace trireme::cluster
