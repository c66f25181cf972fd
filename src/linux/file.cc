#include "linux/file.h"

#include <dirent.h>
#include <fcntl.h>
#include <fts.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <memory>

#include "base/descriptor.h"
#include "linux/read_folder.h"
#include "linux/write_all.h"

namespace trireme::linux {
namespace {

struct FtsCloser {
  void operator()(FTS* tree) const { ::fts_close(tree); }
};

std::unique_ptr<FTS, FtsCloser> open_tree(const std::string& path) {
  std::string copy = path;
  char* roots[] = {copy.data(), nullptr};
  return std::unique_ptr<FTS, FtsCloser>(::fts_open(roots, FTS_PHYSICAL | FTS_NOCHDIR | FTS_XDEV, nullptr));
}

}  // namespace

Status errno_status(std::string_view action, std::string_view path, int error) {
  std::string message = std::string(action) + " " + std::string(path) + ": " + std::strerror(error);
  switch (error) {
    case ENOENT:
      return Status::not_found(std::move(message));
    case EEXIST:
      return {Reason::kAlreadyExists, std::move(message)};
    case EACCES:
    case EPERM:
      return {Reason::kForbidden, std::move(message)};
    default:
      return Status::internal(std::move(message));
  }
}

Result<std::string> read_file(const std::string& path, size_t limit) {
  Descriptor file(::open(path.c_str(), O_RDONLY | O_CLOEXEC));
  if (file.get() < 0) return errno_status("open", path, errno);
  std::string data;
  char buffer[16384];
  while (true) {
    ssize_t count = ::read(file.get(), buffer, sizeof(buffer));
    if (count < 0) {
      if (errno == EINTR) continue;
      return errno_status("read", path, errno);
    }
    if (count == 0) return data;
    if (data.size() + static_cast<size_t>(count) > limit) return Status::internal("read " + path + ": file too large");
    data.append(buffer, static_cast<size_t>(count));
  }
}

Status write_file(const std::string& path, std::string_view data, mode_t mode) {
  Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, mode));
  if (file.get() < 0) return errno_status("create", path, errno);
  if (::fchmod(file.get(), mode) != 0) return errno_status("chmod", path, errno);
  return write_all(file.get(), path, data);
}

Status write_existing(const std::string& path, std::string_view data) {
  Descriptor file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
  if (file.get() < 0) return errno_status("open", path, errno);
  return write_all(file.get(), path, data);
}

Status sync_parent(const std::string& path) {
  const size_t slash = path.find_last_of('/');
  const std::string parent = slash == std::string::npos ? "." : path.substr(0, slash + 1);
  const Descriptor folder(::open(parent.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!folder.valid()) return errno_status("open", parent, errno);
  return ::fsync(folder.get()) == 0 || errno == EINVAL ? Status() : errno_status("sync", parent, errno);
}

Status replace_file(const std::string& path, std::string_view data, mode_t mode) {
  // The name is none that a user would choose. It is fixed, so that the next write reuses what a crash has left.
  const std::string temporary = path + ".trireme-new";
  while (true) {
    Descriptor file(::open(temporary.c_str(), O_WRONLY | O_CREAT | O_NOFOLLOW | O_CLOEXEC, mode));
    if (file.get() < 0) return errno_status("create", temporary, errno);
    // Writers of one path take turns. The writer before may have renamed the file that this one has opened.
    if (::flock(file.get(), LOCK_EX) != 0 && errno == EINTR) continue;
    struct stat opened {};
    struct stat named {};
    if (::fstat(file.get(), &opened) != 0) return errno_status("look at", temporary, errno);
    if (::stat(temporary.c_str(), &named) != 0 || named.st_ino != opened.st_ino) continue;
    if (::ftruncate(file.get(), 0) != 0) return errno_status("truncate", temporary, errno);
    if (::fchmod(file.get(), mode) != 0) return errno_status("chmod", temporary, errno);
    TRY(write_all(file.get(), temporary, data));
    if (::fsync(file.get()) != 0) return errno_status("sync", temporary, errno);
    if (::rename(temporary.c_str(), path.c_str()) != 0) return errno_status("rename to", path, errno);
    return sync_parent(path);
  }
}

Status update_file(const std::string& path, std::string_view data, mode_t mode) {
  const auto present = read_file(path);
  return present.ok() && *present == data ? Status() : replace_file(path, data, mode);
}

Status move_durably(const std::string& from, const std::string& to) {
  if (::rename(from.c_str(), to.c_str()) != 0) return errno_status("move", from + " to " + to, errno);
  TRY(sync_parent(to));
  return sync_parent(from);
}

Status swap_durably(const std::string& one, const std::string& other) {
  if (::renameat2(AT_FDCWD, one.c_str(), AT_FDCWD, other.c_str(), RENAME_EXCHANGE) == 0) {
    TRY(sync_parent(one));
    return sync_parent(other);
  }
  if (errno != EINVAL && errno != ENOSYS) return errno_status("exchange", one + " and " + other, errno);
  const std::string between = one + ".swapped";
  TRY(move_durably(one, between));
  TRY(move_durably(other, one));
  return move_durably(between, other);
}

Status make_dirs(const std::string& path, mode_t mode) {
  if (is_directory(path)) return {};
  size_t slash = path.find_last_of('/');
  if (slash != std::string::npos && slash > 0) TRY(make_dirs(path.substr(0, slash), mode));
  if (::mkdir(path.c_str(), mode) != 0) {
    if (errno == EEXIST && is_directory(path)) return {};
    return errno_status("create directory", path, errno);
  }
  if (::chmod(path.c_str(), mode) != 0) return errno_status("chmod", path, errno);
  return {};
}

bool exists(const std::string& path) {
  struct stat info {};
  return ::lstat(path.c_str(), &info) == 0;
}

bool is_directory(const std::string& path) {
  struct stat info {};
  return ::stat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode);
}

Result<std::vector<std::string>> read_folder(const std::string& path) {
  const std::unique_ptr<DIR, int (*)(DIR*)> directory(::opendir(path.c_str()), &::closedir);
  if (!directory) return errno_status("list", path, errno);
  std::vector<std::string> names;
  while (true) {
    errno = 0;  // Only errno tells a failure from the end of the folder.
    const dirent* entry = ::readdir(directory.get());
    if (entry == nullptr) break;
    const std::string_view name = entry->d_name;
    if (name != "." && name != "..") names.emplace_back(name);
  }
  if (errno != 0) return errno_status("list", path, errno);
  std::sort(names.begin(), names.end());
  return names;
}

std::vector<std::string> list_dir(const std::string& path) { return read_folder(path).value_or({}); }

Status remove_tree(const std::string& path) {
  if (!exists(path)) return {};
  auto tree = open_tree(path);
  if (!tree) return errno_status("open", path, errno);
  Status first_failure;
  auto note = [&](const char* name, int error) {
    if (first_failure.ok() && error != ENOENT) first_failure = errno_status("remove", name, error);
  };
  while (FTSENT* entry = ::fts_read(tree.get())) {
    switch (entry->fts_info) {
      case FTS_D:
        break;
      case FTS_DP:
        if (::rmdir(entry->fts_accpath) != 0) note(entry->fts_path, errno);
        break;
      case FTS_DNR:
      case FTS_ERR:
      case FTS_NS:
        note(entry->fts_path, entry->fts_errno);
        break;
      default:
        if (::unlink(entry->fts_accpath) != 0) note(entry->fts_path, errno);
    }
  }
  return first_failure;
}

TreeUsage tree_usage(const std::string& path) {
  TreeUsage usage;
  auto tree = open_tree(path);
  if (!tree) return usage;
  while (FTSENT* entry = ::fts_read(tree.get())) {
    if (entry->fts_info == FTS_DP || entry->fts_statp == nullptr || entry->fts_info == FTS_NS) continue;
    // A file with several names counts once per name: good enough for limits, and needs no memory.
    usage.bytes += static_cast<uint64_t>(entry->fts_statp->st_blocks) * 512;
    usage.inodes += 1;
  }
  return usage;
}

Status read_pieces(int descriptor, const std::function<Status(std::string_view piece)>& take) {
  std::string buffer(256 << 10, '\0');
  while (true) {
    const ssize_t size = ::read(descriptor, buffer.data(), buffer.size());
    if (size == 0) return {};
    if (size < 0 && errno != EINTR) return errno_status("read", "the input", errno);
    if (size > 0) TRY(take({buffer.data(), static_cast<size_t>(size)}));
  }
}

}  // namespace trireme::linux
