#include "linux/abilities.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <string_view>

#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::linux {

bool can_lower_oom_score() {
  const pid_t child = ::fork();
  if (child == 0) {
    constexpr std::string_view kLowest = "-1000";
    const int file = ::open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
    ::_exit(::write(file, kLowest.data(), kLowest.size()) > 0 ? 0 : 1);
  }
  int status = 1;
  while (child > 0 && ::waitpid(child, &status, 0) < 0 && errno == EINTR) continue;
  return status == 0;
}

Status try_overlay(const std::string& folder) {
  const std::string base = folder + "/overlay-trial";
  const std::string merged = base + "/merged";
  TRY(unmount_under(base));  // An earlier process may have been killed here.
  TRY(remove_tree(base));
  for (const char* name : {"/lower", "/upper", "/work", "/merged"}) TRY(make_dirs(base + name, 0700));
  const std::string options = fmt::format("lowerdir={0}/lower,upperdir={0}/upper,workdir={0}/work", base);
  // The kernel mounts read-only if it cannot use the work folder.
  const bool works = ::mount("overlay", merged.c_str(), "overlay", 0, options.c_str()) == 0 &&
                     ::mkdir((merged + "/written").c_str(), 0700) == 0;
  const int error = errno;
  TRY(unmount_under(base));
  TRY(remove_tree(base));
  if (works) return {};
  if (error == ENOSPC || error == EDQUOT || error == ENOMEM) return errno_status("mount an overlay in", folder, error);
  return Status::bad_request(fmt::format("cannot mount an overlay in {}: {}", folder, std::strerror(error)));
}

}  // namespace trireme::linux
