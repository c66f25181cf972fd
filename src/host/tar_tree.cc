#include "host/tar_tree.h"

#include <archive_entry.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include <cerrno>
#include <filesystem>
#include <map>
#include <utility>

#include "base/descriptor.h"
#include "base/log.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/write_all.h"
#include "net/http.h"

namespace trireme::host {
namespace {

/// Each level holds a descriptor, and a process may have as few as 1,024.
constexpr int kMaxTreeDepth = 900;
constexpr size_t kMaxAttributeBytes = 64 << 10;
constexpr size_t kFilePieceBytes = 256 << 10;

using EntryPointer = std::unique_ptr<archive_entry, void (*)(archive_entry*)>;

/// A path that leads through the open folder, whatever has been renamed since.
std::string path_in(const Descriptor& folder, std::string_view name) {
  return fmt::format("/proc/self/fd/{}/{}", folder.get(), name);
}

class TreePacker {
 public:
  explicit TreePacker(ByteSink sink) : tar_(TarWriter::Format::kPax, std::move(sink)) {}

  Status add(const Descriptor& folder, const std::string& name, const std::string& member, int depth) {
    const std::string path = path_in(folder, name);
    const auto failure = [&] { return errno == ENOENT ? Status() : linux::errno_status("read", member, errno); };
    struct stat info {};
    if (::lstat(path.c_str(), &info) != 0) return failure();
    const bool has_content = S_ISREG(info.st_mode) || S_ISDIR(info.st_mode);
    const Descriptor opened(has_content ? ::open(path.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC) : -1);
    if (has_content && (!opened.valid() || ::fstat(opened.get(), &info) != 0)) return failure();
    if (S_ISSOCK(info.st_mode)) return {};

    const EntryPointer entry(archive_entry_new(), archive_entry_free);
    archive_entry_copy_stat(entry.get(), &info);
    archive_entry_unset_atime(entry.get());
    archive_entry_unset_ctime(entry.get());
    archive_entry_copy_pathname(entry.get(), member.c_str());
    if (!S_ISDIR(info.st_mode) && info.st_nlink > 1) {
      if (const auto [first, is_new] = first_names_.emplace(std::pair(info.st_dev, info.st_ino), member); !is_new) {
        archive_entry_copy_hardlink(entry.get(), first->second.c_str());
        archive_entry_set_size(entry.get(), 0);
        return tar_.begin(entry.get());
      }
    }
    if (std::error_code error; S_ISLNK(info.st_mode)) {
      archive_entry_copy_symlink(entry.get(), std::filesystem::read_symlink(path, error).c_str());
      if (error) return {};
    }
    add_attributes(path, entry.get());
    if (S_ISREG(info.st_mode)) return add_content(opened, info, member, entry.get());
    TRY(tar_.begin(entry.get()));
    return S_ISDIR(info.st_mode) ? add_entries(opened, member, depth + 1) : Status();
  }

  Status finish() { return tar_.finish(); }

 private:
  Status add_entries(const Descriptor& folder, const std::string& member, int depth) {
    if (depth > kMaxTreeDepth)
      return Status::bad_request(fmt::format("{:.200} has more than {} levels of folders", member, kMaxTreeDepth));
    std::vector<std::string> names;
    std::error_code error;
    for (std::filesystem::directory_iterator each(path_in(folder, "."), error), end; !error && each != end;
         each.increment(error))
      names.push_back(each->path().filename());
    if (error && error.value() != ENOENT) return linux::errno_status("list", member, error.value());
    for (const std::string& name : names) TRY(add(folder, name, fmt::format("{}/{}", member, name), depth));
    return {};
  }

  void add_attributes(const std::string& path, archive_entry* entry) {
    const ssize_t size = ::llistxattr(path.c_str(), buffer_.data(), kMaxAttributeBytes);
    const std::string names = buffer_.substr(0, static_cast<size_t>(std::max<ssize_t>(size, 0)));
    for (size_t at = 0; at < names.size(); at = names.find('\0', at) + 1) {
      const ssize_t length = ::lgetxattr(path.c_str(), &names[at], buffer_.data(), kMaxAttributeBytes);
      if (length >= 0) archive_entry_xattr_add_entry(entry, &names[at], buffer_.data(), static_cast<size_t>(length));
    }
  }

  /// The stream has the file's size at the time of `info`, also if the file grows or shrinks.
  Status add_content(const Descriptor& file, const struct stat& info, const std::string& member, archive_entry* entry) {
    if (info.st_blocks * S_BLKSIZE < info.st_size) note_data_ranges(file, info.st_size, entry);
    TRY(tar_.begin(entry));
    for (off_t at = 0; at < info.st_size;) {
      const size_t wanted = std::min(buffer_.size(), static_cast<size_t>(info.st_size - at));
      ssize_t count = ::pread(file.get(), buffer_.data(), wanted, at);
      if (count < 0) return linux::errno_status("read", member, errno);
      if (count == 0) {
        std::fill_n(buffer_.begin(), wanted, '\0');
        count = static_cast<ssize_t>(wanted);
      }
      TRY(tar_.write({buffer_.data(), static_cast<size_t>(count)}));
      at += count;
    }
    return {};
  }

  static void note_data_ranges(const Descriptor& file, off_t size, archive_entry* entry) {
    for (off_t end = 0; end < size;) {
      const off_t begin = ::lseek(file.get(), end, SEEK_DATA);
      if (begin >= size || (begin < 0 && errno == ENXIO)) return archive_entry_sparse_add_entry(entry, size, 0);
      end = begin < 0 ? -1 : std::min(::lseek(file.get(), begin, SEEK_HOLE), size);
      if (end <= begin) return archive_entry_sparse_clear(entry);
      archive_entry_sparse_add_entry(entry, begin, end - begin);
    }
  }

  TarWriter tar_;
  std::map<std::pair<dev_t, ino_t>, std::string> first_names_;  ///< Of files with several links.
  std::string buffer_ = std::string(kFilePieceBytes, '\0');
};

/// Where a member lies: its open folder, and a path through that.
struct MemberPlace {
  Descriptor folder;
  std::string path;
};

Result<MemberPlace> find_place(const std::string& root, std::string_view member) {
  std::vector<std::string_view> names = split(member, '/');
  if (names.size() > 1 && names.back().empty()) names.pop_back();
  MemberPlace place{Descriptor(), root};
  for (const std::string_view name : names) {
    Descriptor folder(::open(place.path.c_str(), O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC));
    if (!folder.valid() || name.empty() || name == "." || name == "..")
      return Status::bad_request(fmt::format("the member \"{}\" is not in a folder of the archive", member));
    place.path = path_in(folder, name);
    place.folder = std::move(folder);
  }
  return place;
}

void set_attributes(const std::string& path, archive_entry* entry, bool of_acls) {
  const char* name = nullptr;
  const void* value = nullptr;
  size_t size = 0;
  for (int left = archive_entry_xattr_reset(entry); left > 0; --left) {
    archive_entry_xattr_next(entry, &name, &value, &size);
    if (std::string_view(name).starts_with("system.posix_acl_") != of_acls) continue;
    // libarchive and GNU tar write the name with percent escapes, and libarchive's reader leaves them in.
    if (::lsetxattr(path.c_str(), net::percent_decode(name).value_or(name).c_str(), value, size, 0) == 0) continue;
    const Status failure = linux::errno_status("set", name, errno);
    log::warning("A restored file lacks an attribute", {{"file", archive_entry_pathname(entry)}, {"error", failure}});
  }
}

/// A new owner clears capabilities and the setuid bit, and a new mode changes the ACL, so the order matters.
Status set_metadata(const std::string& path, archive_entry* entry) {
  const auto failure = [&](std::string_view action) {
    return linux::errno_status(action, archive_entry_pathname(entry), errno);
  };
  const auto owner = static_cast<uid_t>(archive_entry_uid(entry));
  if (::lchown(path.c_str(), owner, static_cast<gid_t>(archive_entry_gid(entry))) != 0 && ::geteuid() == 0)
    return failure("chown");
  set_attributes(path, entry, /*of_acls=*/false);
  if (archive_entry_filetype(entry) != AE_IFLNK && ::chmod(path.c_str(), archive_entry_perm(entry)) != 0)
    return failure("chmod");
  set_attributes(path, entry, /*of_acls=*/true);
  const timespec times[] = {{0, UTIME_OMIT}, {archive_entry_mtime(entry), archive_entry_mtime_nsec(entry)}};
  return ::utimensat(AT_FDCWD, path.c_str(), times, AT_SYMLINK_NOFOLLOW) == 0 ? Status() : failure("set the time of");
}

Status unpack_file(TarReader& tar, const TarReader::Member& member, const std::string& path) {
  const Descriptor file(::open(path.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600));
  if (!file.valid() || ::ftruncate(file.get(), member.size) != 0)
    return linux::errno_status("create", member.name, errno);
  return tar.read([&](int64_t offset, std::string_view piece) {
    if (::lseek(file.get(), offset, SEEK_SET) < 0) return linux::errno_status("write", member.name, errno);
    return linux::write_all(file.get(), member.name, piece);
  });
}

Status unpack_member(TarReader& tar, const TarReader::Member& member, const std::string& root) {
  TRY_ASSIGN(const MemberPlace place, find_place(root, member.name));
  const char* path = place.path.c_str();
  const auto created = [&](int code) {
    return code == 0 ? Status() : linux::errno_status("create", member.name, errno);
  };
  if (const char* first = archive_entry_hardlink(member.entry)) {
    TRY_ASSIGN(const MemberPlace target, find_place(root, first));
    return created(::link(target.path.c_str(), path));
  }
  const mode_t type = archive_entry_filetype(member.entry);
  if (type == AE_IFDIR) return created(::mkdir(path, 0700));
  if (member.is_file) {
    TRY(unpack_file(tar, member, place.path));
  } else if (const char* target = archive_entry_symlink(member.entry); type == AE_IFLNK) {
    TRY(created(::symlink(target != nullptr ? target : "", path)));
  } else {
    TRY(created(::mknod(path, type | 0600, archive_entry_rdev(member.entry))));
  }
  return set_metadata(place.path, member.entry);
}

}  // namespace

Status pack_trees(const std::string& folder, const std::vector<std::string>& names, ByteSink sink) {
  const Descriptor opened(::open(folder.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!opened.valid()) return linux::errno_status("open", folder, errno);
  TreePacker packer(std::move(sink));
  for (const std::string& name : names) TRY(packer.add(opened, name, name, 0));
  return packer.finish();
}

Status unpack_trees(ByteSource source, const std::string& folder) {
  TarReader tar(TarReader::Format::kTar, std::move(source));
  // A folder gets its metadata last, because new entries would change its time and inherit its default ACL.
  std::vector<EntryPointer> folders;
  for (;;) {
    TRY_ASSIGN(const std::optional<TarReader::Member> member, tar.next());
    if (!member) break;
    TRY(unpack_member(tar, *member, folder));
    if (archive_entry_filetype(member->entry) == AE_IFDIR && archive_entry_hardlink(member->entry) == nullptr)
      folders.emplace_back(archive_entry_clone(member->entry), archive_entry_free);
  }
  for (auto each = folders.rbegin(); each != folders.rend(); ++each) {
    TRY_ASSIGN(const MemberPlace place, find_place(folder, archive_entry_pathname(each->get())));
    TRY(set_metadata(place.path, each->get()));
  }
  return {};
}

}  // namespace trireme::host
