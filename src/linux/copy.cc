#include "linux/copy.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>

#include "base/descriptor.h"
#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::linux {

Status sync_file_system(const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  return file.valid() && ::syncfs(file.get()) == 0 ? Status() : errno_status("sync", path, errno);
}

Status copy_durably(const std::string& from, const std::string& to) {
  using Option = std::filesystem::copy_options;
  std::error_code error;
  std::filesystem::copy(from, to, Option::recursive | Option::overwrite_existing, error);
  if (error) return errno_status("copy", from + " to " + to, error.value());
  return sync_file_system(to);
}

Status move_folder(const std::string& from, const std::string& to) {
  const bool leaves_disk = is_mount_point(from);
  if (!leaves_disk && !is_mount_point(to)) return move_durably(from, to);
  TRY(copy_durably(from, to));
  if (!leaves_disk) {
    TRY(remove_tree(from + ".copied"));
    TRY(move_durably(from, from + ".copied"));
    return remove_tree(from + ".copied");
  }
  for (const std::string& name : list_dir(from)) {
    if (name != "lost+found") TRY(remove_tree((std::filesystem::path(from) / name).string()));
  }
  return sync_parent(from + "/.");
}

}  // namespace trireme::linux
