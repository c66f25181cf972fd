#include "linux/mounts.h"

#include <fcntl.h>
#include <linux/magic.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <sstream>

#include "base/descriptor.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

/// mountinfo escapes space, tab, newline and backslash as \ooo.
std::string unescape(const std::string& text) {
  std::string result;
  for (size_t i = 0; i < text.size(); ++i) {
    if (text[i] == '\\' && i + 3 < text.size()) {
      result += static_cast<char>((text[i + 1] - '0') * 64 + (text[i + 2] - '0') * 8 + (text[i + 3] - '0'));
      i += 3;
    } else {
      result += text[i];
    }
  }
  return result;
}

struct MountEntry {
  std::string point;
  bool shared = false;
};

/// In the order in which they were mounted.
std::vector<MountEntry> mount_table() {
  std::vector<MountEntry> mounts;
  std::istringstream lines(read_file("/proc/self/mountinfo").value_or(""));
  for (std::string line; std::getline(lines, line);) {
    std::istringstream fields(line);
    std::string id, parent, device, root, point, options, first_tag;
    if (fields >> id >> parent >> device >> root >> point >> options >> first_tag)
      mounts.push_back({unescape(point), first_tag.starts_with("shared:")});
  }
  return mounts;
}

bool is_in_shared_mount(const std::string& path) {
  MountEntry innermost;
  for (const MountEntry& mount : mount_table()) {
    const bool holds_path = mount.point == "/" || (path + "/").starts_with(mount.point + "/");
    if (holds_path && mount.point.size() >= innermost.point.size()) innermost = mount;
  }
  return innermost.shared;
}

}  // namespace

std::string without_links(const std::string& path) {
  std::error_code error;
  const auto resolved = std::filesystem::weakly_canonical(path, error);
  return error ? path : resolved.string();
}

Status mount_tmpfs(const std::string& target, uint64_t size_bytes, mode_t mode) {
  char options[96];
  if (size_bytes > 0) {
    std::snprintf(options, sizeof(options), "mode=%o,size=%llu", static_cast<unsigned>(mode),
                  static_cast<unsigned long long>(size_bytes));
  } else {
    std::snprintf(options, sizeof(options), "mode=%o", static_cast<unsigned>(mode));
  }
  const auto mount_with = [&](const std::string& all) {
    return ::mount("tmpfs", target.c_str(), "tmpfs", MS_NOSUID | MS_NODEV, all.c_str()) == 0;
  };
  // Secrets must not reach a disk through swap. Linux refuses the option before 6.4, and in a user namespace.
  const std::string without_swap = std::string(options) + ",noswap";
  if (!mount_with(without_swap) && (errno != EINVAL || !mount_with(options))) {
    return errno_status("mount tmpfs on", target, errno);
  }
  return {};
}

Status mount_hugetlbfs(const std::string& target, uint64_t page_bytes) {
  const std::string options = "mode=777,pagesize=" + std::to_string(page_bytes);
  if (::mount("nodev", target.c_str(), "hugetlbfs", MS_NOSUID | MS_NODEV, options.c_str()) != 0) {
    return errno_status("mount hugetlbfs on", target, errno);
  }
  return {};
}

Status bind_mount(const std::string& source, const std::string& target) {
  if (::mount(source.c_str(), target.c_str(), nullptr, MS_BIND | MS_REC, nullptr) != 0) {
    return errno_status("bind " + source + " on", target, errno);
  }
  return {};
}

Status unmount(const std::string& target) {
  if (::umount2(target.c_str(), UMOUNT_NOFOLLOW) == 0) return {};
  if (errno == EINVAL || errno == ENOENT) return {};
  if (errno == EBUSY && ::umount2(target.c_str(), MNT_DETACH | UMOUNT_NOFOLLOW) == 0) return {};
  return errno_status("unmount", target, errno);
}

Status make_shared_mount(const std::string& path) {
  // A mount on itself below a shared one would be its peer, and every later mount would exist twice.
  if (is_in_shared_mount(without_links(path))) return {};
  if (!is_mount_point(path)) TRY(bind_mount(path, path));
  if (::mount(nullptr, path.c_str(), nullptr, MS_SHARED | MS_REC, nullptr) != 0) {
    return errno_status("make shared", path, errno);
  }
  return {};
}

std::vector<std::string> mounts_under(const std::string& path) {
  const std::string prefix = without_links(path);
  std::vector<std::string> found;
  for (auto& [point, shared] : mount_table()) {
    if (point == prefix || (point.size() > prefix.size() && point.starts_with(prefix) && point[prefix.size()] == '/')) {
      found.push_back(std::move(point));
    }
  }
  std::reverse(found.begin(), found.end());
  return found;
}

bool is_mount_point(const std::string& path) {
  return std::ranges::count(mount_table(), without_links(path), &MountEntry::point) > 0;
}

bool is_mounted_on_itself(const std::string& path) {
  struct stat own {};
  struct stat parent {};
  return is_mount_point(path) && ::stat(path.c_str(), &own) == 0 && ::stat((path + "/..").c_str(), &parent) == 0 &&
         own.st_dev == parent.st_dev;
}

Status visit_beneath_mount(const std::string& point, const std::function<Status(const std::string& hidden)>& visit) {
  constexpr unsigned kOpenTreeClone = 1;
  const std::filesystem::path path = without_links(point);
  // A copy of the parent's mount has none of the mounts below it.
  const Descriptor parent(
      static_cast<int>(::syscall(SYS_open_tree, AT_FDCWD, path.parent_path().c_str(), kOpenTreeClone | O_CLOEXEC)));
  if (!parent.valid()) return errno_status("look beneath the mount at", point, errno);
  return visit("/proc/self/fd/" + std::to_string(parent.get()) + "/" + path.filename().string());
}

bool is_in_memory(const std::string& path) {
  struct statfs info {};
  return ::statfs(path.c_str(), &info) == 0 && info.f_type == TMPFS_MAGIC;
}

Status unmount_under(const std::string& prefix) {
  Status failure;
  for (const std::string& point : mounts_under(prefix)) {
    if (Status status = unmount(point); !status.ok() && failure.ok()) failure = status;
  }
  return failure;
}

}  // namespace trireme::linux
