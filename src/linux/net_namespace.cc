#include "linux/net_namespace.h"

#include <fcntl.h>
#include <sched.h>

#include <cerrno>
#include <cstdlib>

#include "linux/file.h"

namespace trireme::linux {

Result<Descriptor> own_net_namespace() {
  constexpr const char* kPath = "/proc/thread-self/ns/net";
  Descriptor own(::open(kPath, O_RDONLY | O_CLOEXEC));
  if (!own.valid()) return errno_status("open", kPath, errno);
  return own;
}

Result<Descriptor> new_net_namespace() {
  TRY_ASSIGN(const Descriptor own, own_net_namespace());
  Descriptor made;
  TRY(in_net_namespace(own.get(), [&]() -> Status {
    if (::unshare(CLONE_NEWNET) != 0) return errno_status("create", "a network namespace", errno);
    TRY_ASSIGN(made, own_net_namespace());
    return {};
  }));
  return made;
}

Status in_net_namespace(int descriptor, const std::function<Status()>& work) {
  TRY_ASSIGN(const Descriptor former, own_net_namespace());
  if (::setns(descriptor, CLONE_NEWNET) != 0) return errno_status("enter", "a network namespace", errno);
  Status status = work();
  if (::setns(former.get(), CLONE_NEWNET) != 0) std::abort();  // The caller would change the wrong network.
  return status;
}

}  // namespace trireme::linux
