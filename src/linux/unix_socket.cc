#include "linux/unix_socket.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>

#include <cerrno>
#include <filesystem>

#include "linux/file.h"

namespace trireme::linux {

Result<Descriptor> open_unix_socket(const std::string& path, SocketRole role) {
  const std::filesystem::path file = path;
  // The folder's own path may be too long for a socket's address.
  const Descriptor folder(::open(file.parent_path().c_str(), O_PATH | O_CLOEXEC));
  if (!folder.valid()) return errno_status("open the socket", path, errno);
  sockaddr_un address{.sun_family = AF_UNIX};
  fmt::format_to_n(address.sun_path, sizeof address.sun_path - 1, "/proc/self/fd/{}/{}", folder.get(),
                   file.filename().native());
  const auto* name = reinterpret_cast<const sockaddr*>(&address);
  Descriptor socket(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const bool is_open = role == SocketRole::kConnect
                           ? ::connect(socket.get(), name, sizeof address) == 0
                           : ::bind(socket.get(), name, sizeof address) == 0 && ::listen(socket.get(), 8) == 0;
  if (!is_open) return errno_status("open the socket", path, errno);
  return socket;
}

}  // namespace trireme::linux
