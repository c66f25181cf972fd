#include "kubelet/images/sync_images.h"

#include <fcntl.h>
#include <unistd.h>

#include <cerrno>

#include "base/descriptor.h"
#include "base/log.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

Status sync_image_filesystems(cri::Runtime& runtime) {
  TRY_ASSIGN(const auto filesystems, runtime.image_filesystems());
  for (const cri::FilesystemUsage& each : filesystems) {
    const Descriptor folder(::open(each.mountpoint.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!folder.valid() || ::syncfs(folder.get()) != 0) return linux::errno_status("sync", each.mountpoint, errno);
  }
  return {};
}

}  // namespace

void sync_images(cri::Runtime& runtime) {
  if (const Status synced = sync_image_filesystems(runtime); !synced.ok()) {
    log::warning("Could not write new images to the disk; a power cut may damage them", {{"error", synced}});
  }
}

}  // namespace trireme::kubelet
