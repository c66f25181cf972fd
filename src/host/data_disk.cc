#include "host/data_disk.h"

#include <fmt/format.h>

#include <filesystem>
#include <string>
#include <vector>

#include "base/hash.h"
#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::host {
namespace {

std::string note_in(const std::string& parent, const config::DataFolder& folder) {
  return fmt::format("{}/.trireme-disk-is-missing-{:08x}", parent, fnv1a_32(folder.data_dir));
}

/// The data folder and the folders above it, innermost first, without the root.
std::vector<std::string> enclosing_folders(const config::DataFolder& folder) {
  std::vector<std::string> all;
  for (std::filesystem::path path = linux::without_links(folder.data_dir); path.has_filename();
       path = path.parent_path())
    all.push_back(path);
  return all;
}

void visit_note(const config::DataFolder& folder, const std::function<Status(const std::string& note)>& visit) {
  for (const std::string& each : enclosing_folders(folder)) {
    if (!linux::is_mount_point(each)) continue;
    static_cast<void>(
        linux::visit_beneath_mount(each, [&](const std::string& hidden) { return visit(note_in(hidden, folder)); }));
    return;
  }
}

}  // namespace

Status check_disk_is_mounted(const config::DataFolder& folder) {
  if (linux::exists(folder.pki_folder())) return {};
  for (const std::string& each : enclosing_folders(folder)) {
    const std::string note = note_in(each, folder);
    if (!linux::exists(note)) continue;
    return {Reason::kConflict,
            fmt::format("the data folder {} is on a disk that is not mounted at {}. Mount it; if the disk "
                        "is lost, restore a backup, or delete {} to begin again",
                        folder.data_dir, each, note)};
  }
  return {};
}

void leave_disk_note(const config::DataFolder& folder) {
  // Temporary folders come and go with /tmp.
  if (linux::is_in_memory(folder.data_dir) && !linux::is_mount_point(folder.data_dir)) return;
  visit_note(folder, [&](const std::string& note) {
    return linux::update_file(
        note, fmt::format("The disk with Trireme's data folder {} belongs here.\n", folder.data_dir), 0644);
  });
}

void remove_disk_note(const config::DataFolder& folder) { visit_note(folder, linux::remove_tree); }

}  // namespace trireme::host
