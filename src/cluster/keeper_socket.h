#pragma once

#include <string_view>

#include "cluster/folder.h"
#include "linux/unix_socket.h"

namespace trireme::cluster {

inline constexpr std::string_view kKeeperSuccess = "ok";

using linux::SocketRole;

/// A connection to this socket makes the keeper apply the spec.
inline Result<Descriptor> keeper_socket(const Folder& folder, SocketRole role) {
  return linux::open_unix_socket(folder.run_folder() + "/keeper.sock", role);
}

}  // namespace trireme::cluster
