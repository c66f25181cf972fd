#include "linux/selinux.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <sys/xattr.h>

#include <array>
#include <cerrno>

#include "linux/file.h"

namespace trireme::linux {
namespace {

constexpr const char* kLabelAttribute = "security.selinux";

std::string file_context(std::string_view type) { return fmt::format("system_u:object_r:{}:s0", type); }

/// A folder is labelled after its entries, so that the next call repeats an interrupted one.
Status set_labels(const std::string& path, const std::string& context, dev_t device) {
  struct stat info {};
  if (::lstat(path.c_str(), &info) != 0 || info.st_dev != device) return {};
  if (S_ISDIR(info.st_mode)) {
    for (const std::string& name : list_dir(path)) TRY(set_labels(fmt::format("{}/{}", path, name), context, device));
  }
  const bool is_set = ::lsetxattr(path.c_str(), kLabelAttribute, context.c_str(), context.size() + 1, 0) == 0;
  if (is_set || errno == ENOENT || errno == EROFS || errno == ENOTSUP) return {};
  return errno_status("set the SELinux label of", path, errno);
}

}  // namespace

bool selinux_enabled() { return exists("/sys/fs/selinux/enforce"); }

bool has_selinux_type(std::string_view type) {
  return write_existing("/sys/fs/selinux/context", file_context(type)).ok();
}

Status label_tree(const std::string& path, std::string_view type) {
  struct stat info {};
  if (::lstat(path.c_str(), &info) != 0) return {};
  std::array<char, 256> label{};
  ::lgetxattr(path.c_str(), kLabelAttribute, label.data(), label.size() - 1);
  if (std::string_view(label.data()).contains(fmt::format(":{}:", type))) return {};
  return set_labels(path, file_context(type), info.st_dev);
}

Status label_as_service_program(const std::string& path) {
  return selinux_enabled() ? label_tree(path, kProgramType) : Status();
}

}  // namespace trireme::linux
