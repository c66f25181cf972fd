#include "kubelet/volumes/file_systems.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cctype>
#include <cerrno>

#include "api/volumes.h"
#include "base/descriptor.h"
#include "base/log.h"
#include "base/text.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"

namespace trireme::kubelet {
namespace {

Result<std::string> system_program(const std::string& name, std::string_view package) {
  if (auto path = linux::find_program(name, {"/sbin", "/usr/sbin"})) return *path;
  return Status::not_found(fmt::format("the node has no {}; on Debian: apt-get install {}", name, package));
}

Status run_mount(const std::string& type, const std::vector<std::string>& options, const std::string& source,
                 const std::string& target) {
  std::vector<std::string> command = {"mount", "-t", type};
  if (!options.empty()) command.insert(command.end(), {"-o", join_texts(options, ",")});
  command.insert(command.end(), {"--", source, target});
  return linux::run_program(command).status();
}

Status format_if_blank(const std::string& device, const std::string& type, bool read_only) {
  // Two pods may start at once. The lock is the one that udev and the disk tools respect, too.
  const Descriptor lock(::open(device.c_str(), O_RDONLY | O_CLOEXEC));
  if (lock.get() < 0 || ::flock(lock.get(), LOCK_EX) != 0) return linux::errno_status("lock", device, errno);
  // wipefs only lists without further options. Unlike blkid, it fails if it cannot read the device.
  TRY_ASSIGN(const std::string wipefs, system_program("wipefs", "util-linux"));
  TRY_ASSIGN(const std::string signatures, linux::run_program({wipefs, "--noheadings", "--", device}));
  if (!trimmed(signatures).empty()) return {};
  if (read_only) return Status::bad_request(fmt::format("{} has no file system, and the claim is read-only", device));
  const bool is_ext = type.starts_with("ext");
  TRY_ASSIGN(const std::string mkfs, system_program("mkfs." + type, is_ext ? "e2fsprogs" : type + "progs"));
  log::info("Formatting the blank device of a local volume", {{"device", device}, {"type", type}});
  std::vector<std::string> command = {mkfs};
  if (is_ext) command.emplace_back("-m0");
  command.insert(command.end(), {"--", device});
  // A device with half a file system is no longer blank, and would never be formatted.
  return linux::run_program(command, {.must_finish = true}).status();
}

}  // namespace

std::vector<std::string> mount_options(const api::corev1::PersistentVolume& volume) {
  const auto annotated = volume.metadata.annotations.find(api::kBetaMountOptions);
  if (annotated == volume.metadata.annotations.end()) return volume.spec.mount_options;
  const std::vector<std::string_view> options = split_list(annotated->second);
  return {options.begin(), options.end()};
}

Status mount_nfs(const api::corev1::NFSVolumeSource& source, std::vector<std::string> options,
                 const std::string& target) {
  TRY(system_program("mount.nfs", "nfs-common").status());
  if (source.read_only) options.emplace_back("ro");
  const bool is_ipv6 = source.server.contains(':') && !source.server.starts_with('[');
  return run_mount("nfs", options, (is_ipv6 ? "[" + source.server + "]" : source.server) + ":" + source.path, target);
}

Status mount_local(const api::corev1::LocalVolumeSource& source, const std::vector<std::string>& options,
                   bool read_only, const std::string& target) {
  struct stat found {};
  if (::stat(source.path.c_str(), &found) != 0) return linux::errno_status("stat", source.path, errno);
  if (S_ISDIR(found.st_mode)) {
    if (options.empty()) return linux::bind_mount(source.path, target);
    std::vector<std::string> bound = options;
    bound.emplace_back("rbind");
    return run_mount("none", bound, source.path, target);
  }
  if (!S_ISBLK(found.st_mode))
    return Status::bad_request(fmt::format("{} is neither a directory nor a block device", source.path));
  const std::string type = source.fs_type.value_or("").empty() ? "ext4" : *source.fs_type;
  if (!std::ranges::all_of(type, [](unsigned char c) { return std::isalnum(c) != 0; }))
    return Status::bad_request(fmt::format("fsType \"{}\" is not the name of a file system", type));
  TRY(format_if_blank(source.path, type, read_only));
  // The containers' own mounts are read-only, because Linux cannot mount one device in both ways.
  return run_mount(type, options, source.path, target);
}

}  // namespace trireme::kubelet
