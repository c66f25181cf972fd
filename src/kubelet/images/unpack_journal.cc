#include "kubelet/images/unpack_journal.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <utility>

#include "base/cut_off.h"
#include "base/descriptor.h"
#include "base/log.h"
#include "linux/file.h"

namespace trireme::kubelet {
namespace {

constexpr size_t kLargestJournalEntry = size_t{16} << 20;

void warn_of_unsafe_images(const Status& status) {
  if (!status.ok()) log::warning("A power cut may leave new images damaged", {{"error", status}});
}

Status remove_journal_entry(const std::string& file) {
  TRY(linux::remove_tree(file));
  return linux::sync_parent(file);
}

}  // namespace

UnpackJournal::UnpackJournal(std::string folder, std::string boot_id, std::shared_ptr<cri::Runtime> runtime,
                             std::function<Status()> release_layers)
    : folder_(std::move(folder)),
      boot_id_(std::move(boot_id)),
      runtime_(std::move(runtime)),
      release_layers_(std::move(release_layers)) {}

void UnpackJournal::protect(const std::function<bool()>& unpack) {
  const std::string file = fmt::format("{}/{}", folder_, ++entries_);
  warn_of_unsafe_images(write_entry(file));
  if (unpack()) warn_of_unsafe_images(sync_images());
  if (is_cut_off()) return;  // The images may not be synced, so the entry stays for the next start.
  warn_of_unsafe_images(remove_journal_entry(file));
}

Status UnpackJournal::recover() {
  for (const std::string& name : linux::list_dir(folder_)) {
    const std::string file = fmt::format("{}/{}", folder_, name);
    // Another name is that of an entry that was still being written, so nothing was unpacked.
    if (name.find_first_not_of("0123456789") == std::string::npos) {
      TRY_ASSIGN(const std::string entry, linux::read_file(file, kLargestJournalEntry));
      if (entry.starts_with(boot_id_ + "\n")) {
        warn_of_unsafe_images(sync_images());  // Only the process has ended.
      } else {
        TRY(remove_images_except(entry));
      }
    }
    if (is_cut_off()) return Status::unavailable(kCutOffMessage);
    warn_of_unsafe_images(remove_journal_entry(file));
  }
  return {};
}

// A line with the boot's id, then one with each image's.
Status UnpackJournal::write_entry(const std::string& file) const {
  TRY_ASSIGN(const auto images, runtime_->list_images());
  std::string entry = boot_id_ + "\n";
  for (const cri::Image& image : images) entry.append(image.id).append("\n");
  if (!linux::exists(folder_)) {
    TRY(linux::make_dirs(folder_, 0700));
    TRY(linux::sync_parent(folder_));
  }
  return linux::replace_file(file, entry);
}

Status UnpackJournal::remove_images_except(const std::string& entry) const {
  TRY_ASSIGN(const auto images, runtime_->list_images());
  TRY_ASSIGN(const auto containers, runtime_->list_containers({}));
  const auto warn = [](const Status& status) {
    if (!status.ok()) log::warning("Layers that a power cut may have damaged were not removed", {{"error", status}});
  };
  warn(release_layers_());
  for (const cri::Image& image : images) {
    if (entry.contains(fmt::format("\n{}\n", image.id))) continue;
    log::warning("Removing an image that was being unpacked when the machine stopped",
                 {{"image", image.repo_tags.empty() ? image.id : image.repo_tags.front()}});
    // A container keeps its image's layers, and the next pull would use them again.
    for (const cri::Container& container : containers) {
      const bool uses =
          container.image_ref == image.id || std::ranges::count(image.repo_digests, container.image_ref) > 0;
      if (uses && container.state != cri::ContainerState::kRunning) warn(runtime_->remove_container(container.id));
    }
    warn(runtime_->remove_image(image.id));
  }
  return {};
}

Status UnpackJournal::sync_images() const {
  TRY_ASSIGN(const auto filesystems, runtime_->image_filesystems());
  for (const cri::FilesystemUsage& each : filesystems) {
    const Descriptor folder(::open(each.mountpoint.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
    if (!folder.valid() || ::syncfs(folder.get()) != 0) return linux::errno_status("sync", each.mountpoint, errno);
  }
  return {};
}

}  // namespace trireme::kubelet
