#include "host/data_disk.h"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <string>
#include <vector>

#include "api/local_path.h"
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

std::string volumes_path_file(const config::DataFolder& folder) { return folder.data_dir + "/volumes-path"; }

std::string volumes_note_in(const std::string& parent) { return fmt::format("{}/{}", parent, api::kLocalPathDiskNote); }

void visit_volumes_note(const config::DataFolder& folder, const std::function<Status(const std::string& note)>& visit) {
  const std::string volumes = linux::without_links(folder.local_path_folder());
  if (!linux::is_mount_point(volumes)) return;
  static_cast<void>(
      linux::visit_beneath_mount(volumes, [&](const std::string& hidden) { return visit(volumes_note_in(hidden)); }));
}

bool has_volumes(const config::DataFolder& folder) {
  return std::ranges::any_of(linux::list_dir(folder.local_path_folder()),
                             [](const std::string& name) { return name.starts_with("pvc-"); });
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

void remove_disk_note(const config::DataFolder& folder) {
  visit_note(folder, linux::remove_tree);
  visit_volumes_note(folder, linux::remove_tree);
}

void leave_volume_notes(const config::DataFolder& folder) {
  if (!linux::exists(volumes_path_file(folder)) || !has_volumes(folder))
    static_cast<void>(linux::update_file(volumes_path_file(folder), folder.local_path_folder()));
  visit_volumes_note(folder, [](const std::string& note) {
    return linux::update_file(note, "The disk with Trireme's local volumes belongs here.\n", 0644);
  });
}

Status check_volumes_are_in_place(const config::DataFolder& folder) {
  const std::string volumes = folder.local_path_folder();
  if (const std::string note = volumes_note_in(volumes); linux::exists(note)) {
    return {Reason::kConflict, fmt::format("the disk with the local volumes is not mounted at {}. Mount it; to do "
                                           "without it, delete {}",
                                           volumes, note)};
  }
  const std::string named = linux::read_file(volumes_path_file(folder)).value_or(volumes);
  if (std::error_code error; std::filesystem::equivalent(named, volumes, error) || !has_volumes(folder)) return {};
  return {Reason::kConflict,
          fmt::format("the PersistentVolumes name {0}, so pods do not use their copies in {1}. End the pods with "
                      "`trireme reset --keep-data`, move any newer data from there, remove that folder, and run "
                      "`ln -sT {1} {0}`",
                      named, volumes)};
}

}  // namespace trireme::host
