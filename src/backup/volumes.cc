#include "backup/volumes.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <optional>
#include <utility>

#include "api/local_path.h"
#include "api/value.h"
#include "base/descriptor.h"
#include "base/log.h"
#include "host/data_disk.h"
#include "host/tar_tree.h"
#include "host/tree_changes.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::backup {
namespace {

constexpr std::string_view kVolumeList = "volumes/list.json";
constexpr size_t kPieceBytes = 4 << 20;

/// Tells whether a tar stream has a member and ends with the end-of-archive marker, two blocks of zeros.
class TarStreamCheck {
 public:
  void add(std::string_view piece) {
    const size_t last = piece.find_last_not_of('\0');
    has_member_ = has_member_ || last != piece.npos;
    trailing_zeros_ = last == piece.npos ? trailing_zeros_ + piece.size() : piece.size() - last - 1;
  }
  bool is_complete() const { return has_member_ && trailing_zeros_ >= kEndMarkerBytes; }

 private:
  static constexpr size_t kEndMarkerBytes = 1024;
  bool has_member_ = false;
  size_t trailing_zeros_ = 0;
};

Status add_pieces(const std::string& root, const std::vector<std::string>& names, ArchiveWriter& archive) {
  std::string piece;
  int number = 0;
  const auto flush = [&] {
    return archive.add(fmt::format("{}{:08}", kVolumeParts, ++number), std::exchange(piece, {}));
  };
  TRY(host::pack_trees(root, names, [&](std::string_view bytes) {
    piece += bytes;
    return piece.size() >= kPieceBytes ? flush() : Status();
  }));
  return flush();
}

/// Nothing at the end of the backup.
Result<std::optional<ArchiveMember>> next_volume_part(ArchiveReader& archive) {
  for (;;) {
    TRY_ASSIGN(std::optional<ArchiveMember> member, archive.next());
    if (!member || member->name.starts_with(kVolumeParts)) return member;
  }
}

Status unpack_pieces(const std::string& path, const std::string& folder) {
  TRY_ASSIGN(const auto archive, ArchiveReader::open(path));
  const auto next_piece = [&]() -> Result<std::string> {
    TRY_ASSIGN(std::optional<ArchiveMember> part, next_volume_part(*archive));
    return part && part->name != kVolumeList ? std::move(part->data) : std::string();
  };
  return host::unpack_trees(next_piece, folder);
}

Status check_not_mounted(const std::vector<SavedVolume>& volumes, const config::DataFolder& folder) {
  for (const pid_t pid : linux::all_processes()) {
    const std::string mounts = linux::read_file(fmt::format("/proc/{}/mountinfo", pid)).value_or("");
    for (const SavedVolume& volume : volumes) {
      if (!mounts.contains("/" + volume.name)) continue;
      return {Reason::kConflict, fmt::format("nothing was changed, because the volume {} is mounted. `trireme reset "
                                             "--keep-data --data-dir {}` ends this machine's containers",
                                             volume.name, folder.data_dir)};
    }
  }
  return {};
}

/// Fails if a backup would silently lack the files of a volume.
Result<std::vector<std::string>> volume_names(const std::string& root) {
  std::error_code error;
  if (std::filesystem::symlink_status(root, error).type() == std::filesystem::file_type::not_found)
    return std::vector<std::string>();
  const Descriptor readable(::open(root.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (!readable.valid()) return linux::errno_status("list the volumes in", root, errno);
  std::vector<std::string> names = linux::list_dir(root);
  std::erase_if(names, [](const std::string& name) { return name.starts_with('.') || name == "lost+found"; });
  for (const std::string& name : names) {
    const std::string path = fmt::format("{}/{}", root, name);
    if (!name.starts_with("pvc-") || !std::filesystem::is_symlink(path, error)) continue;
    return Status::bad_request(
        fmt::format("the volume {} is a symbolic link, so its files would not be saved: move them to that path", path));
  }
  return names;
}

/// It is among the volumes, which may have a disk of their own.
std::string unpacked_folder(const config::DataFolder& folder) {
  return folder.local_path_folder() + "/.restored.unfinished";
}

/// Only a volume that has changed may be missing, because it may have been deleted during the backup.
Status check_unpacked(const std::vector<SavedVolume>& volumes, const std::string& folder) {
  const std::vector<std::string> unpacked = linux::list_dir(folder);
  for (const SavedVolume& volume : volumes) {
    if (std::ranges::count(unpacked, volume.name) > 0) continue;
    if (!volume.has_changed)
      return Status::internal(fmt::format("the backup lacks the volume {}: use another backup", volume.name));
    log::warning("The backup has no files of a volume that changed while it was read", {{"volume", volume.name}});
  }
  return {};
}

}  // namespace

Result<std::vector<SavedVolume>> add_volumes(ArchiveWriter& archive, const config::DataFolder& folder) {
  TRY(host::check_volumes_are_in_place(folder));
  const std::string root = folder.local_path_folder();
  TRY_ASSIGN(const std::vector<std::string> names, volume_names(root));
  timespec began{};
  ::clock_gettime(CLOCK_REALTIME_COARSE, &began);  // The clock by which the kernel stamps files.
  if (!names.empty()) TRY(add_pieces(root, names, archive));
  std::vector<SavedVolume> volumes;
  api::Value list = api::Value::array();
  for (const std::string& name : names) {
    volumes.push_back({name, host::has_changed_since(fmt::format("{}/{}", root, name), began)});
    list.push_back(api::Value::Map{{"name", name}, {"changed", volumes.back().has_changed}});
  }
  TRY(archive.add(kVolumeList, api::to_json(list) + "\n"));
  return volumes;
}

bool has_only_volumes(const std::string& path) {
  const auto archive = ArchiveReader::open(path);
  const auto first = archive.ok() ? (*archive)->next().value_or(std::nullopt) : std::nullopt;
  return first && first->name.starts_with(kVolumeParts);
}

Result<std::vector<SavedVolume>> check_volumes(const std::string& path, const config::DataFolder& folder) {
  api::Value list;
  TarStreamCheck stream;
  TRY_ASSIGN(const auto archive, ArchiveReader::open(path));
  for (;;) {
    TRY_ASSIGN(const std::optional<ArchiveMember> part, next_volume_part(*archive));
    if (!part) break;
    if (part->name == kVolumeList) {
      list = api::parse_value(part->data).value_or({});
    } else {
      stream.add(part->data);
    }
  }
  if (!list.is_array()) return Status::not_found(path + " has no volumes: `trireme backup --volumes` includes them");
  std::vector<SavedVolume> volumes;
  for (const api::Value& each : list.as_array()) {
    const std::string name(each.text_at({"name"}));
    if (!api::is_plain_name(name)) return Status::bad_request(fmt::format("{} has a volume named \"{}\"", path, name));
    const api::Value* changed = each.find("changed");
    volumes.push_back({name, changed == nullptr || *changed != false});
  }
  if (volumes.empty()) return volumes;
  if (!stream.is_complete())
    return Status::bad_request(path +
                               " lacks the files of its volumes, because tar failed during the backup: use another "
                               "backup, or leave out --volumes");
  TRY(host::check_volumes_are_in_place(folder));
  TRY(check_not_mounted(volumes, folder));
  return volumes;
}

Status unpack_volumes(const std::string& path, const std::vector<SavedVolume>& volumes,
                      const config::DataFolder& folder) {
  const std::string fresh = unpacked_folder(folder);
  TRY(linux::remove_tree(fresh));
  TRY(linux::make_dirs(fresh, 0700));
  TRY(unpack_pieces(path, fresh));
  TRY(check_unpacked(volumes, fresh));
  return linux::sync_file_system(fresh);
}

Status discard_unpacked_volumes(const config::DataFolder& folder) {
  return linux::remove_tree(unpacked_folder(folder));
}

Result<std::string> replace_volumes(const config::DataFolder& folder, const Clock& clock) {
  const std::string fresh = unpacked_folder(folder);
  const std::string old = config::stamped_path(folder.local_path_folder() + "/.before-restore", clock.now());
  for (const std::string& name : linux::list_dir(fresh)) {
    const std::string place = fmt::format("{}/{}", folder.local_path_folder(), name);
    if (linux::exists(place)) {
      TRY(linux::make_dirs(old, 0700));
      TRY(linux::move_durably(place, fmt::format("{}/{}", old, name)));
    }
    TRY(linux::move_durably(fmt::format("{}/{}", fresh, name), place));
  }
  TRY(linux::remove_tree(fresh));
  return linux::exists(old) ? old : std::string();
}

}  // namespace trireme::backup
