#include "kubelet/volumes/mount_points.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <linux/openat2.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <climits>
#include <filesystem>
#include <utility>

#include "kubelet/volumes/atomic_writer.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

/// Invalid, with errno set, on failure.
Descriptor open_beneath(const Descriptor& root, const std::string& path, uint64_t flags) {
  open_how how{};
  how.flags = flags | O_CLOEXEC;
  // A link inside a volume must not lead a mount out of it.
  how.resolve = RESOLVE_BENEATH | RESOLVE_NO_MAGICLINKS;
  return Descriptor(static_cast<int>(::syscall(SYS_openat2, root.get(), path.c_str(), &how, sizeof(how))));
}

/// Creates the directories of `path` below `root` that are missing, never leaving `root`. They may be used as the
/// volume itself may.
Status make_dirs_beneath(const Descriptor& root, const std::string& path) {
  struct stat volume {};
  if (::fstat(root.get(), &volume) != 0) return linux::errno_status("stat the volume of", path, errno);
  const mode_t mode = volume.st_mode & 03777;
  std::filesystem::path prefix = ".";
  for (const std::filesystem::path& name : std::filesystem::path(path)) {
    const Descriptor parent = open_beneath(root, prefix, O_PATH);
    if (!parent.valid()) return linux::errno_status("open subPath", path, errno);
    prefix /= name;
    if (open_beneath(root, prefix, O_PATH).valid()) continue;
    if (::mkdirat(parent.get(), name.c_str(), mode) != 0) {
      if (errno == EEXIST) continue;
      return linux::errno_status("create subPath", path, errno);
    }
    // The umask must not take away what the volume grants. By descriptor: a container may put a link in its place.
    const Descriptor directory = open_beneath(root, prefix, O_RDONLY | O_DIRECTORY | O_NOFOLLOW);
    if (directory.valid()) (void)::fchmod(directory.get(), mode);
  }
  return {};
}

/// `sub_path` with its links resolved, as a path relative to the volume.
Result<std::string> resolve_inside(const std::string& volume_path, const std::string& sub_path) {
  std::error_code error;
  const std::filesystem::path inside = std::filesystem::relative(volume_path + "/" + sub_path, volume_path, error);
  if (error || inside.empty() || *inside.begin() == "..")
    return Status::bad_request(fmt::format("subPath \"{}\" has a link that leads out of its volume", sub_path));
  return inside.string();
}

/// Without a slash at the end, so the root is empty.
std::string normal_mount_path(const std::string& path) {
  std::string normal = std::filesystem::path("/" + path).lexically_normal();
  if (normal.ends_with('/')) normal.pop_back();
  return normal;
}

}  // namespace

Result<Descriptor> open_sub_path(const std::string& volume_path, const std::string& sub_path) {
  const Descriptor root(::open(volume_path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  if (!root.valid()) return linux::errno_status("open", volume_path, errno);
  std::string path = sub_path;
  // The kernel refuses every absolute link, wherever it leads.
  if (!open_beneath(root, path, O_PATH).valid() && errno == EXDEV) {
    TRY_ASSIGN(path, resolve_inside(volume_path, sub_path));
  }
  if (!open_beneath(root, path, O_PATH).valid() && errno == ENOENT) TRY(make_dirs_beneath(root, path));
  Descriptor target = open_beneath(root, path, O_PATH);
  if (!target.valid()) return linux::errno_status("open subPath", sub_path, errno);
  return target;
}

Result<std::string> read_volume_file(const std::string& volume_path, const std::string& path, uint64_t limit) {
  const Descriptor root(::open(volume_path.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC));
  // O_PATH opens neither a pipe, which would block, nor a device.
  const Descriptor file = open_beneath(root, std::filesystem::path(path).relative_path(), O_PATH);
  if (file.get() < 0 && errno == ENOENT) return Status::not_found("the file does not exist");
  struct stat info {};
  if (file.get() < 0 || ::fstat(file.get(), &info) != 0 || !S_ISREG(info.st_mode)) {
    return Status::bad_request("the path does not name a regular file inside the volume");
  }
  if (std::cmp_greater(info.st_size, limit)) {
    return Status(Reason::kRequestEntityTooLarge, fmt::format("the file has more than {} bytes", limit));
  }
  return linux::read_file(fmt::format("/proc/self/fd/{}", file.get()), limit);
}

Status make_nested_mount_points(const std::vector<cri::Mount>& mounts, const std::map<size_t, OuterVolume>& projected) {
  std::map<std::string, size_t, std::less<>> by_path;
  for (size_t i = 0; i < mounts.size(); ++i) by_path[normal_mount_path(mounts[i].container_path)] = i;
  for (const auto& [path, index] : by_path) {
    if (path.size() >= PATH_MAX) continue;
    auto outer = by_path.end();
    for (std::string_view above = path; outer == by_path.end() && !above.empty();) {
      above = above.substr(0, above.rfind('/'));
      outer = by_path.find(above);
    }
    if (outer == by_path.end() || !projected.contains(outer->second)) continue;
    const std::string& directory = mounts[outer->second].host_path;
    const std::string relative = path.substr(outer->first.size() + 1);
    const bool is_directory = !mounts[index].image.empty() || linux::is_directory(mounts[index].host_path) ||
                              !linux::exists(mounts[index].host_path);
    if (projected.at(outer->second) == OuterVolume::kWhole) {
      TRY(make_mount_point(directory, relative, is_directory));
    } else if (is_directory) {
      // A new file among the projected ones would look like a change of their source.
      TRY(linux::make_dirs(fmt::format("{}/{}", directory, relative), 0755));
    }
  }
  return {};
}

}  // namespace trireme::kubelet
