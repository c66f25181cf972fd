#pragma once

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>

#include "cluster/folder.h"
#include "linux/file.h"

namespace trireme::cluster {

inline constexpr std::string_view kKeeperSuccess = "ok";

enum class SocketRole : uint8_t { kListen, kConnect };

/// A connection to this socket makes the keeper apply the spec.
inline Result<Descriptor> keeper_socket(const Folder& folder, SocketRole role) {
  // The folder's own path may be too long for a socket's address.
  const Descriptor run(::open(folder.run_folder().c_str(), O_PATH | O_CLOEXEC));
  sockaddr_un address{.sun_family = AF_UNIX};
  fmt::format_to(address.sun_path, "/proc/self/fd/{}/keeper.sock", run.get());
  const auto* name = reinterpret_cast<const sockaddr*>(&address);
  Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const bool is_open = role == SocketRole::kConnect
                           ? ::connect(socket.get(), name, sizeof address) == 0
                           : ::bind(socket.get(), name, sizeof address) == 0 && ::listen(socket.get(), 8) == 0;
  if (!is_open) return linux::errno_status("open the socket in", folder.run_folder(), errno);
  return socket;
}

}  // namespace trireme::cluster
