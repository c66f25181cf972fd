#include "kubelet/volumes/ownership.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>

#include "base/descriptor.h"
#include "base/log.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

constexpr mode_t kGroupDirectoryMode = 02770;
constexpr mode_t kGroupFileMode = 0660;
constexpr int kMostNestedDirectories = 500;  // Each level holds a descriptor.

/// The entries that could not be changed.
struct OwnershipFailures {
  void add(std::string_view action, const std::string& name, int error) {
    if (count++ == 0) first = linux::errno_status(action, name, error);
  }
  size_t count = 0;
  Status first;
};

void give_to_group(int parent, const std::string& name, gid_t group, int depth, OwnershipFailures& failures) {
  const Descriptor entry(::openat(parent, name.c_str(), O_PATH | O_NOFOLLOW | O_CLOEXEC));
  struct stat info {};
  if (!entry.valid() || ::fstat(entry.get(), &info) != 0) {
    if (errno != ENOENT) failures.add("open", name, errno);
    return;
  }
  if (S_ISLNK(info.st_mode)) return;
  const std::string path = fmt::format("/proc/self/fd/{}", entry.get());
  const mode_t mode = (info.st_mode & 07777) | (S_ISDIR(info.st_mode) ? kGroupDirectoryMode : kGroupFileMode);
  if (S_ISDIR(info.st_mode)) {
    if (depth == kMostNestedDirectories) return failures.add("enter", name, ELOOP);
    for (const std::string& child : linux::list_dir(path))
      give_to_group(entry.get(), child, group, depth + 1, failures);
  }
  // A directory comes last, so that OnRootMismatch does not skip work that was interrupted.
  if (::chown(path.c_str(), static_cast<uid_t>(-1), group) != 0 || ::chmod(path.c_str(), mode) != 0)
    failures.add("give to the pod's group", name, errno);
}

}  // namespace

std::optional<gid_t> fs_group(const api::corev1::Pod& pod) {
  if (!pod.spec.security_context || !pod.spec.security_context->fs_group) return std::nullopt;
  return static_cast<gid_t>(*pod.spec.security_context->fs_group);
}

void give_to_fs_group(const api::corev1::Pod& pod, const std::string& directory) {
  const auto group = fs_group(pod);
  if (!group) return;
  struct stat info {};
  const bool shows_done = ::stat(directory.c_str(), &info) == 0 && info.st_gid == *group &&
                          (info.st_mode & kGroupDirectoryMode) == kGroupDirectoryMode;
  if (shows_done && pod.spec.security_context->fs_group_change_policy == api::corev1::kFSGroupChangeOnRootMismatch)
    return;
  OwnershipFailures failures;
  give_to_group(AT_FDCWD, directory, *group, 0, failures);
  if (failures.count == 0) return;
  log::warning("Could not give all files of a volume to the pod's fsGroup",
               {{"volume", directory}, {"files", failures.count}, {"error", failures.first}});
}

}  // namespace trireme::kubelet
