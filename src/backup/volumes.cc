#include "backup/volumes.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <future>
#include <optional>
#include <utility>

#include "api/local_path.h"
#include "api/value.h"
#include "base/descriptor.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/process.h"
#include "linux/write_all.h"

namespace trireme::backup {
namespace {

constexpr std::string_view kVolumeList = "volumes/list.json";
constexpr size_t kPieceBytes = 4 << 20;

/// Runs tar on one end of a pipe, and `transfer` on the other. tar's exit code 1 means only that a file has changed.
Status with_tar(bool creates, const std::string& folder, const std::vector<std::string>& names,
                const std::function<Status(int pipe)>& transfer) {
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) return linux::errno_status("make a pipe for", "tar", errno);
  std::optional<Descriptor> own(ends[creates ? 0 : 1]);
  Descriptor of_tar(ends[creates ? 1 : 0]);
  linux::RunOptions options{.folder = folder, .quote_arguments = false};
  std::vector<std::string> words = {"sh",
                                    "-c",
                                    R"(tar "$@" || [ $? = 1 ])",
                                    "tar",
                                    creates ? "--create" : "--extract",
                                    fmt::format("--file=/proc/{}/fd/{}", ::getpid(), of_tar.get()),
                                    "--numeric-owner",
                                    "--xattrs",
                                    "--xattrs-include=*",
                                    "--acls"};
  if (creates) {
    words.insert(words.end(), {"--format=pax", "--sparse", "--null", "--files-from=-"});
    for (const std::string& name : names) options.input += name + '\0';
  } else {
    words.insert(words.end(), {"--preserve-permissions", "--ignore-zeros"});
  }
  auto ended = std::async(std::launch::async, [&] {
    const Descriptor closed_at_end = std::move(of_tar);
    return linux::run_program(words, options).status().with_context("tar");
  });
  const Status transferred = transfer(own->get());
  own.reset();
  const Status tar = ended.get();
  // The end that fails first breaks the pipe of the other.
  return (creates ? transferred.ok() : !tar.ok()) ? tar : transferred;
}

Status add_pieces(int pipe, ArchiveWriter& archive) {
  std::string piece(kPieceBytes, '\0');
  size_t filled = 0;
  for (int number = 1;;) {
    const ssize_t count = ::read(pipe, piece.data() + filled, piece.size() - filled);
    if (count < 0 && errno != EINTR) return linux::errno_status("read from", "tar", errno);
    filled += static_cast<size_t>(std::max<ssize_t>(count, 0));
    if (filled == piece.size() || count == 0)
      TRY(archive.add(fmt::format("{}{:08}", kVolumeParts, number++),
                      std::string_view(piece).substr(0, std::exchange(filled, 0))));
    if (count == 0) return {};
  }
}

Status each_volume_part(const std::string& path, const std::function<Status(const ArchiveMember&)>& visit) {
  TRY_ASSIGN(const auto archive, ArchiveReader::open(path));
  for (;;) {
    TRY_ASSIGN(const std::optional<ArchiveMember> member, archive->next());
    if (!member) return {};
    if (member->name.starts_with(kVolumeParts)) TRY(visit(*member));
  }
}

/// By the time of the last change of any inode, which also a deletion or a rename sets on its folder.
bool has_changed_since(const std::string& folder, const timespec& time) {
  const auto is_newer = [&](const std::string& path) {
    struct stat info {};
    return ::lstat(path.c_str(), &info) != 0 ||
           std::pair(info.st_ctim.tv_sec, info.st_ctim.tv_nsec) >= std::pair(time.tv_sec, time.tv_nsec);
  };
  std::error_code error;
  for (std::filesystem::recursive_directory_iterator each(folder, error), end; !error && each != end;
       each.increment(error)) {
    if (is_newer(each->path())) return true;
  }
  return error || is_newer(folder);
}

Status check_not_mounted(const std::vector<SavedVolume>& volumes, const config::DataFolder& folder) {
  for (const pid_t pid : linux::all_processes()) {
    const std::string mounts = linux::read_file(fmt::format("/proc/{}/mountinfo", pid)).value_or("");
    for (const SavedVolume& volume : volumes) {
      if (mounts.find("/" + volume.name) == std::string::npos) continue;
      return {Reason::kConflict, fmt::format("nothing was changed, because the volume {} is mounted. `trireme reset "
                                             "--keep-data --data-dir {}` ends this machine's containers",
                                             volume.name, folder.data_dir)};
    }
  }
  return {};
}

}  // namespace

Result<std::vector<SavedVolume>> add_volumes(ArchiveWriter& archive, const config::DataFolder& folder) {
  const std::string root = folder.local_path_folder();
  std::vector<std::string> names = linux::list_dir(root);
  std::erase_if(names, [](const std::string& name) { return name.starts_with('.') || name == "lost+found"; });
  timespec began{};
  ::clock_gettime(CLOCK_REALTIME_COARSE, &began);  // The clock by which the kernel stamps files.
  if (!names.empty()) TRY(with_tar(/*creates=*/true, root, names, [&](int pipe) { return add_pieces(pipe, archive); }));
  std::vector<SavedVolume> volumes;
  api::Value list = api::Value::array();
  for (const std::string& name : names) {
    volumes.push_back({name, has_changed_since(fmt::format("{}/{}", root, name), began)});
    list.push_back(api::Value::Map{{"name", name}, {"changed", volumes.back().has_changed}});
  }
  TRY(archive.add(kVolumeList, api::to_json(list) + "\n"));
  return volumes;
}

Result<std::vector<SavedVolume>> check_volumes(const std::string& path, const config::DataFolder& folder) {
  api::Value list;
  TRY(each_volume_part(path, [&](const ArchiveMember& part) {
    if (part.name == kVolumeList) list = api::parse_value(part.data).value_or({});
    return Status();
  }));
  if (!list.is_array()) return Status::not_found(path + " has no volumes: `trireme backup --volumes` includes them");
  std::vector<SavedVolume> volumes;
  for (const api::Value& each : list.as_array()) {
    const std::string name(each.text_at({"name"}));
    if (!api::is_plain_name(name)) return Status::bad_request(fmt::format("{} has a volume named \"{}\"", path, name));
    const api::Value* changed = each.find("changed");
    volumes.push_back({name, changed == nullptr || *changed != false});
  }
  TRY(check_not_mounted(volumes, folder));
  return volumes;
}

Result<std::string> restore_volumes(const std::string& path, const std::vector<SavedVolume>& volumes,
                                    const config::DataFolder& folder, const Clock& clock) {
  if (volumes.empty()) return std::string();
  // Both folders are among the volumes, which may have a disk of their own.
  const config::DataFolder root{folder.local_path_folder()};
  const std::string fresh = root.data_dir + "/.restored.unfinished";
  const std::string old = root.stamped_folder(".before-restore", clock.now());
  TRY(linux::remove_tree(fresh));
  TRY(linux::make_dirs(fresh, 0700));
  const Status unpacked = with_tar(/*creates=*/false, fresh, {}, [&](int pipe) {
    return each_volume_part(path, [&](const ArchiveMember& part) {
      return part.name == kVolumeList ? Status() : linux::write_all(pipe, "to tar", part.data);
    });
  });
  if (!unpacked.ok()) {
    static_cast<void>(linux::remove_tree(fresh));
    return unpacked.with_context("no volume was replaced");
  }
  TRY(linux::sync_file_system(fresh));
  for (const SavedVolume& volume : volumes) {
    const std::string place = fmt::format("{}/{}", root.data_dir, volume.name);
    const std::string restored = fmt::format("{}/{}", fresh, volume.name);
    if (!linux::exists(restored)) continue;  // It was deleted during the backup.
    if (linux::exists(place)) {
      TRY(linux::make_dirs(old, 0700));
      TRY(linux::move_durably(place, fmt::format("{}/{}", old, volume.name)));
    }
    TRY(linux::move_durably(restored, place));
  }
  TRY(linux::remove_tree(fresh));
  return linux::exists(old) ? old : std::string();
}

}  // namespace trireme::backup
