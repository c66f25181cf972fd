#pragma once

#include "base/status.h"
#include "config/data_folder.h"

/// Keeps a new cluster from beginning where the disk of an old one is not mounted. A note lies beneath the disk's mount
/// point, so it can be seen only while the mount is missing.
namespace trireme::host {

/// Conflict if the data folder is new, and a note says that it was on a disk.
Status check_disk_is_mounted(const config::DataFolder& folder);

/// Both do nothing for a folder on the root file system, or without the right to look beneath a mount.
void leave_disk_note(const config::DataFolder& folder);
void remove_disk_note(const config::DataFolder& folder);

/// Notes the path and the disk of the local volumes.
void leave_volume_notes(const config::DataFolder& folder);
/// Conflict if the folder of the local volumes is not the one that their PersistentVolumes name: its disk is not
/// mounted, or the data folder was moved or copied.
Status check_volumes_are_in_place(const config::DataFolder& folder);

}  // namespace trireme::host
