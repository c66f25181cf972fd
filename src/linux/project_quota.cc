#include "linux/project_quota.h"

#include <fcntl.h>
#include <linux/fs.h>
#include <linux/quota.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cerrno>
#include <mutex>

#include "base/descriptor.h"
#include "linux/file.h"

namespace trireme::linux {
namespace {

/// Far above the ids that administrators and upstream's kubelet give.
constexpr uint32_t kFirstProject = 1U << 28;

bool control_quota(const Descriptor& file, unsigned command, uint32_t project, if_dqblk& quota) {
  return ::syscall(SYS_quotactl_fd, file.get(), QCMD(command, PRJQUOTA), project, &quota) == 0;
}

/// The first project that owns no file.
Result<uint32_t> free_project(const Descriptor& file) {
  for (uint32_t project = kFirstProject;; ++project) {
    if_dqblk quota{};
    // XFS answers ENOENT for a project that it has never seen.
    if (!control_quota(file, Q_GETQUOTA, project, quota) && errno != ENOENT)
      return Status(Reason::kMethodNotAllowed, "the file system has no project quotas");
    if (quota.dqb_curinodes == 0) return project;
  }
}

}  // namespace

Status limit_directory(const std::string& path, uint64_t bytes) {
  const Descriptor directory(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (directory.get() < 0) return errno_status("open", path, errno);
  static std::mutex choosing;
  const std::lock_guard lock(choosing);
  TRY_ASSIGN(const uint32_t project, free_project(directory));
  if_dqblk quota{};
  quota.dqb_bhardlimit = (bytes + QIF_DQBLKSIZE - 1) / QIF_DQBLKSIZE;
  quota.dqb_valid = QIF_BLIMITS;
  if (!control_quota(directory, Q_SETQUOTA, project, quota)) return errno_status("set the quota of", path, errno);
  fsxattr attributes{};
  if (::ioctl(directory.get(), FS_IOC_FSGETXATTR, &attributes) != 0)
    return errno_status("read the project of", path, errno);
  attributes.fsx_projid = project;
  attributes.fsx_xflags |= FS_XFLAG_PROJINHERIT;
  if (::ioctl(directory.get(), FS_IOC_FSSETXATTR, &attributes) != 0)
    return errno_status("set the project of", path, errno);
  return {};
}

}  // namespace trireme::linux
