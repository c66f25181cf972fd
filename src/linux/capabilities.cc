#include "linux/capabilities.h"

#include <fmt/format.h>
#include <linux/capability.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <utility>

#include "base/descriptor.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

/// The kernel checks SO_MARK against the user namespace that owns the network, which may be an outer one.
bool may_configure_network() {
  const Descriptor socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  const int mark = 0;
  return ::setsockopt(socket.get(), SOL_SOCKET, SO_MARK, &mark, sizeof mark) == 0 || errno != EPERM;
}

}  // namespace

bool has_capability(int capability) {
  __user_cap_header_struct header{.version = _LINUX_CAPABILITY_VERSION_3};
  std::array<__user_cap_data_struct, _LINUX_CAPABILITY_U32S_3> sets{};
  return ::syscall(SYS_capget, &header, sets.data()) == 0 &&
         (sets.at(CAP_TO_INDEX(capability)).effective & CAP_TO_MASK(capability)) != 0;
}

Status check_may_run_containers() {
  if (::geteuid() != 0) return {Reason::kForbidden, "a node needs root to start containers; run as root"};
  for (const auto& [capability, name] : {std::pair(CAP_NET_ADMIN, "CAP_NET_ADMIN"), {CAP_SYS_ADMIN, "CAP_SYS_ADMIN"}}) {
    if (!has_capability(capability))
      return {Reason::kForbidden,
              fmt::format("a node needs {}, which root lacks here; run in a privileged container", name)};
  }
  if (!may_configure_network()) {
    return {Reason::kForbidden,
            "a node must configure the network, which this user namespace does not own; run as the machine's root"};
  }
  // With version 1 only the controllers' folders are writable.
  const char* groups = exists("/sys/fs/cgroup/memory") ? "/sys/fs/cgroup/memory" : "/sys/fs/cgroup";
  if (::access(groups, W_OK) == 0 || errno != EROFS) return {};
  return {Reason::kForbidden,
          fmt::format("a node must write to {}, which is read-only; run in a privileged container", groups)};
}

}  // namespace trireme::linux
