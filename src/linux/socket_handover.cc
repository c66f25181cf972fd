#include "linux/socket_handover.h"

#include <fmt/format.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>

#include "linux/file.h"

namespace trireme::linux {

Result<std::vector<Descriptor>> copy_listeners(pid_t pid) {
  const Descriptor process(pidfd_open(pid));
  const std::string folder = fmt::format("/proc/{}/fd", pid);
  std::vector<Descriptor> listeners;
  for (const std::string& number : list_dir(folder)) {
    Descriptor copy(static_cast<int>(::syscall(SYS_pidfd_getfd, process.get(), std::stoi(number), 0)));
    if (!copy.valid() && errno != EBADF) return errno_status("copy from", folder, errno);
    const auto option = [&](int name) {
      int value = 0;
      socklen_t size = sizeof value;
      return ::getsockopt(copy.get(), SOL_SOCKET, name, &value, &size) == 0 ? value : 0;
    };
    if (option(SO_ACCEPTCONN) != 0 || option(SO_PROTOCOL) == IPPROTO_UDP) listeners.push_back(std::move(copy));
  }
  if (listeners.empty()) return Status::not_found(folder + " has no listening socket");
  return listeners;
}

}  // namespace trireme::linux
