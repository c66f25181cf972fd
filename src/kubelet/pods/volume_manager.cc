#include "kubelet/pods/volume_manager.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <climits>

#include "api/containers.h"
#include "api/pod_resources.h"
#include "api/volumes.h"
#include "base/log.h"
#include "base/text.h"
#include "kubelet/csi/csi_volumes.h"
#include "kubelet/node/machine.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/spec/resources.h"
#include "kubelet/volumes/file_systems.h"
#include "kubelet/volumes/mount_points.h"
#include "kubelet/volumes/ownership.h"
#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Pod;
using api::corev1::Volume;
using linux::errno_status;

std::string_view plugin_directory(const Volume& volume) {
  const auto& source = volume.volume_source;
  if (source.empty_dir) return "kubernetes.io~empty-dir";
  if (source.config_map) return "kubernetes.io~configmap";
  if (source.secret) return "kubernetes.io~secret";
  if (source.downward_api) return "kubernetes.io~downward-api";
  if (source.projected) return "kubernetes.io~projected";
  if (source.nfs) return "kubernetes.io~nfs";
  return {};
}

/// Holds secrets: kept in memory, never on disk.
bool wants_tmpfs(const Volume& volume) {
  const auto& source = volume.volume_source;
  if (source.secret) return true;
  if (!source.projected) return false;
  return std::any_of(source.projected->sources.begin(), source.projected->sources.end(),
                     [](const auto& part) { return part.secret || part.service_account_token; });
}

Status set_up_nfs(const api::corev1::NFSVolumeSource& source, std::vector<std::string> options,
                  const std::string& target) {
  if (linux::is_mount_point(target)) return {};
  TRY(linux::make_dirs(target, 0750));
  return mount_nfs(source, std::move(options), target);
}

/// The size of the pages of an emptyDir whose medium is "HugePages" or "HugePages-2Mi".
Result<uint64_t> huge_page_bytes(const Pod& pod, std::string_view medium) {
  constexpr std::string_view kResource = "hugepages-";
  const std::string_view named = medium.substr(std::min(kResource.size(), medium.size()));
  const int64_t wanted = Quantity::parse(named).value_or({}).value();
  std::set<int64_t> requested;
  for (const auto& [name, amount] : api::pod_requests(pod.spec)) {
    if (name.starts_with(kResource))
      requested.insert(Quantity::parse(name.substr(kResource.size())).value_or({}).value());
  }
  if (named.empty() ? requested.size() != 1 : !requested.contains(wanted)) {
    return Status::bad_request(
        fmt::format("medium {} does not match one size of huge pages that the pod requests", medium));
  }
  return static_cast<uint64_t>(named.empty() ? *requested.begin() : wanted);
}

std::set<std::string_view> used_volumes(const Pod& pod) {
  std::set<std::string_view> names;
  api::each_container(pod.spec, [&](const auto& container) {
    for (const auto& mount : container.volume_mounts) names.insert(mount.name);
    for (const auto& device : container.volume_devices) names.insert(device.name);
  });
  return names;
}

/// The mount's subPath, or its subPathExpr with the values of `variables`, cleaned.
Result<std::string> sub_path_of(const api::corev1::VolumeMount& mount, const Variables& variables) {
  if (mount.sub_path_expr.empty()) return clean_sub_path(mount.sub_path);
  const auto expanded = expand(mount.sub_path_expr, variables, PATH_MAX);
  if (!expanded) {
    return Status(Reason::kRequestEntityTooLarge,
                  fmt::format("the subPathExpr of volume \"{}\" expands to more than {} bytes", mount.name, PATH_MAX));
  }
  if (expanded->contains("$(")) {
    return Status::bad_request(
        fmt::format("subPathExpr \"{}\" refers to an unknown or empty variable", mount.sub_path_expr));
  }
  return clean_sub_path(*expanded);
}

void add_volume_group(const api::corev1::PersistentVolume& volume, PodVolumes& result) {
  const auto group = Quantity::parse(volume.metadata.annotations.get("pv.beta.kubernetes.io/gid"));
  if (group.ok()) result.groups.push_back(group->value());
}

bool is_csi(const Volume& volume, const VolumeObject& persistent) {
  return persistent ? persistent->spec.persistent_volume_source.csi.has_value() : volume.volume_source.csi.has_value();
}

bool keeps_selinux_labels(const Volume& volume, const VolumeObject& persistent) {
  if (!persistent) return volume.volume_source.host_path || volume.volume_source.nfs;
  const auto& source = persistent->spec.persistent_volume_source;
  return source.host_path || source.nfs || is_read_only_claim(volume);
}

bool is_block(const api::corev1::PersistentVolume& volume) {
  return api::volume_mode(volume.spec.volume_mode) == api::corev1::kPersistentVolumeBlock;
}

/// `own_filesystem`: all that is used of the file system is the volume's.
VolumeUsage directory_usage(const std::string& path, bool own_filesystem) {
  const FilesystemSpace space = filesystem_space(path);
  const linux::TreeUsage used =
      own_filesystem ? linux::TreeUsage{space.used_bytes, space.inodes - space.inodes_free} : linux::tree_usage(path);
  return {{},         {},           space.capacity_bytes, space.available_bytes,
          used.bytes, space.inodes, space.inodes_free,    used.inodes};
}

cri::MountPropagation propagation(const Box<std::string>& mode) {
  if (mode == "HostToContainer") return cri::MountPropagation::kHostToContainer;
  if (mode == "Bidirectional") return cri::MountPropagation::kBidirectional;
  return cri::MountPropagation::kPrivate;
}

}  // namespace

uint64_t memory_volume_size(const Pod& pod, const api::corev1::EmptyDirVolumeSource& source,
                            int64_t allocatable_memory) {
  int64_t size = 0;
  const auto limit = [&](int64_t bytes) {
    if (bytes > 0 && (size == 0 || bytes < size)) size = bytes;
  };
  limit(allocatable_memory);
  limit(pod_limits(pod).memory_bytes.value_or(0));
  if (source.size_limit) limit(source.size_limit->value());
  return static_cast<uint64_t>(size);
}

Status prepare_host_path(const std::string& path, const std::string& type) {
  struct stat info {};
  bool present = ::stat(path.c_str(), &info) == 0;
  auto wrong = [&](std::string_view what) {
    return Status::bad_request(fmt::format("hostPath type check failed: {} is not a {}", path, what));
  };
  if (type.empty()) return {};
  if (type == "DirectoryOrCreate") {
    if (!present) return linux::make_dirs(path, 0755);
    return S_ISDIR(info.st_mode) ? Status() : wrong("directory");
  }
  if (type == "FileOrCreate") {
    if (!present) return linux::write_file(path, "", 0644);
    return S_ISREG(info.st_mode) ? Status() : wrong("file");
  }
  if (type == "Directory") return present && S_ISDIR(info.st_mode) ? Status() : wrong("directory");
  if (type == "File") return present && S_ISREG(info.st_mode) ? Status() : wrong("file");
  if (type == "Socket") return present && S_ISSOCK(info.st_mode) ? Status() : wrong("socket file");
  if (type == "CharDevice") return present && S_ISCHR(info.st_mode) ? Status() : wrong("character device");
  if (type == "BlockDevice") return present && S_ISBLK(info.st_mode) ? Status() : wrong("block device");
  return Status::bad_request("unknown hostPath type " + type);
}

Result<std::string> clean_sub_path(std::string_view path) {
  if (path.starts_with('/')) return Status::bad_request(fmt::format("subPath \"{}\" must not be absolute", path));
  std::string clean;
  for (const std::string_view part : split(path, '/')) {
    if (part == "..") return Status::bad_request(fmt::format("subPath \"{}\" must not contain \"..\"", path));
    if (part.empty() || part == ".") continue;
    if (!clean.empty()) clean += '/';
    clean += part;
  }
  return clean;
}

std::string VolumeManager::volume_path(const Pod& pod, const Volume& volume) const {
  if (volume.volume_source.host_path) return volume.volume_source.host_path->path;
  return fmt::format("{}/volumes/{}/{}", pod_dir(pod.metadata.uid), plugin_directory(volume), volume.name);
}

std::string VolumeManager::termination_log(const std::string& pod_uid, const std::string& container,
                                           uint32_t attempt) const {
  return fmt::format("{}/containers/{}/termination-{}", pod_dir(pod_uid), container, attempt);
}

Result<PodVolumes> VolumeManager::set_up(const Pod& pod, const DownwardContext& context, const std::stop_token& stop) {
  TRY(linux::make_dirs(pod_dir(pod.metadata.uid), 0750));
  PodVolumes result;
  PayloadSources sources;
  sources.downward = context;
  const std::string& uid = pod.metadata.uid;
  const std::string& ns = pod.metadata.namespace_;
  sources.objects.config_map = [&](std::string_view name) { return objects_.config_map(uid, ns, std::string(name)); };
  sources.objects.secret = [&](std::string_view name) { return objects_.secret(uid, ns, std::string(name)); };
  sources.objects = remembering(std::move(sources.objects));
  PayloadBudget budget(max_projected_size_);
  sources.budget = &budget;
  sources.token = [&](const std::string& audience, int64_t seconds) -> Result<std::string> {
    TRY_ASSIGN(auto token, tokens_.token(pod, audience, seconds));
    result.renew_at = result.renew_at ? std::min(*result.renew_at, token.renew_at) : token.renew_at;
    return token.text;
  };
  const std::set<std::string_view> used = used_volumes(pod);
  Status failure;
  for (const Volume& volume : pod.spec.volumes) {
    if (!used.contains(volume.name) || volume.volume_source.image) continue;
    Status status = set_up_any(pod, volume, sources, result, stop);
    if (failure.ok()) failure = std::move(status);
  }
  if (!failure.ok()) return failure;
  return result;
}

Status VolumeManager::set_up_any(const Pod& pod, const Volume& volume, const PayloadSources& sources,
                                 PodVolumes& result, const std::stop_token& stop) {
  VolumeObject persistent;
  if (claims_) {
    TRY_ASSIGN(persistent, claims_->find(pod, volume));
  }
  if (persistent) add_volume_group(*persistent, result);
  if (keeps_selinux_labels(volume, persistent)) result.keep_labels.insert(volume.name);
  if (csi_ && is_csi(volume, persistent)) {
    TRY_ASSIGN(const auto published, csi_->set_up(pod, volume, persistent.get(), stop));
    (persistent && is_block(*persistent) ? result.devices : result.paths)[volume.name] = published.path;
    if (published.read_only) result.read_only.insert(volume.name);
    if (published.read_only) result.keep_labels.insert(volume.name);
    result.wants_refresh |= published.wants_refresh;
    return {};
  }
  if (is_projected_volume(volume) || is_read_only_claim(volume)) result.read_only.insert(volume.name);
  if (persistent) return set_up_persistent(pod, volume, *persistent, result);
  const Status status = set_up_volume(pod, volume, sources, result);
  if (status.ok()) return status;
  return status.with_context(fmt::format("MountVolume.SetUp failed for volume \"{}\" ", volume.name));
}

Status VolumeManager::set_up_volume(const Pod& pod, const Volume& volume, const PayloadSources& sources,
                                    PodVolumes& result) {
  const auto& source = volume.volume_source;
  std::string path = volume_path(pod, volume);
  if (source.host_path) {
    TRY(prepare_host_path(path, source.host_path->type.value_or("")));
  } else if (source.empty_dir) {
    TRY(set_up_empty_dir(pod, *source.empty_dir, path, sources.downward.allocatable_memory));
  } else if (source.nfs) {
    TRY(set_up_nfs(*source.nfs, {}, path));
  } else if (is_projected_volume(volume)) {
    TRY_ASSIGN(Payload payload, make_payload(pod, volume, sources));
    TRY(linux::make_dirs(path, 0755));
    if (wants_tmpfs(volume) && !linux::is_mount_point(path)) TRY(linux::mount_tmpfs(path, 0, 0777));
    TRY_ASSIGN(bool changed, write_atomically(path, payload, fs_group(pod)));
    result.projected.insert(volume.name);
    if (changed) log::debug("Wrote volume", {{"pod", pod.metadata.name}, {"volume", volume.name}});
  } else {
    return {Reason::kMethodNotAllowed, "this node does not support the volume's type"};
  }
  result.paths[volume.name] = path;
  return {};
}

Status VolumeManager::set_up_persistent(const Pod& pod, const Volume& volume,
                                        const api::corev1::PersistentVolume& persistent, PodVolumes& result) {
  const auto& source = persistent.spec.persistent_volume_source;
  const std::string& name = persistent.metadata.name;
  const auto failed = [&](std::string_view step, const Status& why) {
    return why.with_context(fmt::format("MountVolume.{} failed for volume \"{}\" ", step, name));
  };
  if (is_block(persistent)) {
    if (!source.local)
      return failed("SetUp", {Reason::kMethodNotAllowed, "only local and CSI volumes can be block volumes"});
    if (Status status = prepare_host_path(source.local->path, "BlockDevice"); !status.ok())
      return failed("SetUp", status);
    result.devices[volume.name] = source.local->path;
    return {};
  }
  if (source.nfs) {
    api::corev1::NFSVolumeSource nfs = *source.nfs;
    nfs.read_only |= is_read_only_claim(volume);
    const std::string target = persistent_path(pod, persistent);
    if (Status status = set_up_nfs(nfs, mount_options(persistent), target); !status.ok())
      return failed("SetUp", status);
    result.paths[volume.name] = target;
    return {};
  }
  if (source.host_path) {
    if (Status status = prepare_host_path(source.host_path->path, source.host_path->type.value_or("")); !status.ok()) {
      return failed("SetUp", status);
    }
    result.paths[volume.name] = source.host_path->path;
    return {};
  }
  if (source.local) {
    if (local_paths_) {
      if (Status status = local_paths_->prepare(persistent); !status.ok()) return failed("SetUp", status);
    }
    if (!linux::exists(source.local->path)) {
      return failed("NewMounter initialization",
                    Status::not_found(fmt::format("path \"{}\" does not exist", source.local->path)));
    }
    const std::string target = persistent_path(pod, persistent);
    Status status = set_up_local(pod, persistent, is_read_only_claim(volume), target);
    if (!status.ok()) return failed("SetUp", status);
    result.paths[volume.name] = target;
    return {};
  }
  return failed("SetUp", {Reason::kMethodNotAllowed, "this node does not support the volume's type"});
}

std::string VolumeManager::persistent_path(const Pod& pod, const api::corev1::PersistentVolume& persistent) const {
  return fmt::format("{}/volumes/kubernetes.io~{}/{}", pod_dir(pod.metadata.uid),
                     persistent.spec.persistent_volume_source.nfs ? "nfs" : "local-volume", persistent.metadata.name);
}

Status VolumeManager::set_up_local(const Pod& pod, const api::corev1::PersistentVolume& persistent, bool read_only,
                                   const std::string& target) {
  if (linux::is_mount_point(target)) return {};
  TRY(linux::make_dirs(target, 0750));
  TRY(mount_local(*persistent.spec.persistent_volume_source.local, mount_options(persistent), read_only, target));
  if (!read_only) give_to_fs_group(pod, target);
  return {};
}

Status VolumeManager::set_up_empty_dir(const Pod& pod, const api::corev1::EmptyDirVolumeSource& source,
                                       const std::string& path, int64_t allocatable_memory) {
  bool fresh = !linux::is_directory(path);
  TRY(linux::make_dirs(path, 0777));
  if (source.medium == "Memory") {
    if (!linux::is_mount_point(path)) {
      TRY(linux::mount_tmpfs(path, memory_volume_size(pod, source, allocatable_memory), 0777));
      fresh = true;
    }
  } else if (source.medium.starts_with("HugePages")) {
    TRY_ASSIGN(const uint64_t page_bytes, huge_page_bytes(pod, source.medium));
    if (!linux::is_mount_point(path)) TRY(linux::mount_hugetlbfs(path, page_bytes));
  } else if (!source.medium.empty()) {
    return {Reason::kMethodNotAllowed, "emptyDir medium " + source.medium + " is not supported on this node"};
  }
  if (!fresh) return {};
  // Upstream leaves a tmpfs its default mode, which has the sticky bit.
  if (::chmod(path.c_str(), source.medium == "Memory" ? 01777 : 0777) != 0) return errno_status("chmod", path, errno);
  give_to_fs_group(pod, path);
  return {};
}

Status VolumeManager::write_hosts_file(const Pod& pod, const std::string& content) {
  std::string path = pod_dir(pod.metadata.uid) + "/etc-hosts";
  auto present = linux::read_file(path);
  if (present.ok() && *present == content) return {};
  // In place: running containers have this very file mounted.
  return linux::write_file(path, content, 0644);
}

Result<std::string> VolumeManager::bind_sub_path(const std::string& pod_uid, const std::string& container, size_t index,
                                                 const std::string& volume_name, const std::string& volume_path,
                                                 const std::string& sub_path) {
  TRY_ASSIGN(const Descriptor target, open_sub_path(volume_path, sub_path));
  std::string mount_point = fmt::format("{}/volume-subpaths/{}/{}/{}", pod_dir(pod_uid), volume_name, container, index);
  struct stat info {};
  ::fstat(target.get(), &info);
  Status status = linux::unmount(mount_point);  // from an earlier start of the container
  if (status.ok()) {
    status = S_ISDIR(info.st_mode) ? linux::make_dirs(mount_point, 0750)
                                   : linux::make_dirs(mount_point.substr(0, mount_point.find_last_of('/')), 0750);
  }
  if (status.ok() && !S_ISDIR(info.st_mode) && !linux::exists(mount_point)) {
    status = linux::write_file(mount_point, "", 0640);
  }
  if (status.ok()) status = linux::bind_mount(fmt::format("/proc/self/fd/{}", target.get()), mount_point);
  if (!status.ok()) return status;
  return mount_point;
}

Result<std::vector<cri::Mount>> VolumeManager::container_mounts(const Pod& pod, const Container& container,
                                                                uint32_t attempt, const PodVolumes& volumes,
                                                                const std::vector<cri::EnvVar>& environment,
                                                                bool recursive_read_only) {
  std::vector<cri::Mount> mounts;
  std::map<size_t, OuterVolume> projected;
  Variables variables = variables_of(environment);
  // An empty value in a subPathExpr would mount the parent folder, which may hold the data of other pods.
  std::erase_if(variables, [](const auto& variable) { return variable.second.empty(); });
  bool own_hosts = false;
  for (size_t i = 0; i < container.volume_mounts.size(); ++i) {
    const auto& mount = container.volume_mounts[i];
    auto volume = volumes.paths.find(mount.name);
    if (volumes.devices.contains(mount.name)) {
      return Status::bad_request(
          fmt::format("volume {} has volumeMode Block, but is specified in volumeMounts", mount.name));
    }
    const auto image = volumes.images.find(mount.name);
    const bool is_image = image != volumes.images.end();
    if (volume == volumes.paths.end() && !is_image) return Status::not_found("no volume " + mount.name);
    if (mount.recursive_read_only == "Enabled" && !recursive_read_only) {
      return Status::bad_request(fmt::format(
          "volume \"{}\" requested recursive read-only mode, but it is not supported by the runtime", mount.name));
    }
    TRY_ASSIGN(std::string sub_path, sub_path_of(mount, variables));
    std::string target = mount.mount_path.starts_with('/') ? mount.mount_path : "/" + mount.mount_path;
    if (is_image) {
      mounts.push_back({.container_path = target,
                        .host_path = {},
                        .read_only = true,
                        .image = image->second,
                        .image_sub_path = sub_path});
      continue;
    }
    std::string path = volume->second;
    if (volumes.projected.contains(mount.name)) {
      projected[mounts.size()] = sub_path.empty() ? OuterVolume::kWhole : OuterVolume::kSubPath;
      // The visible entry may be a directory of mount points, whose links would lead out of the bind mount.
      if (!sub_path.empty() && !sub_path.starts_with("..")) sub_path.insert(0, "..data/");
    }
    if (!sub_path.empty()) {
      TRY_ASSIGN(path, bind_sub_path(pod.metadata.uid, container.name, i, mount.name, path, sub_path));
    }
    own_hosts |= target == "/etc/hosts";
    mounts.push_back({target, path, mount.read_only || volumes.read_only.contains(mount.name),
                      propagation(mount.mount_propagation),
                      recursive_read_only && mount.recursive_read_only.value_or("Disabled") != "Disabled"});
    mounts.back().selinux_relabel = !volumes.keep_labels.contains(mount.name);
  }
  if (!own_hosts) {
    mounts.push_back({.container_path = "/etc/hosts",
                      .host_path = pod_dir(pod.metadata.uid) + "/etc-hosts",
                      .selinux_relabel = true});
  }
  if (!container.termination_message_path.empty()) {
    std::string log = termination_log(pod.metadata.uid, container.name, attempt);
    TRY(linux::make_dirs(log.substr(0, log.find_last_of('/')), 0750));
    // Any user in the container may write its last words.
    TRY(linux::write_file(log, "", 0666));
    mounts.push_back({.container_path = container.termination_message_path, .host_path = log, .selinux_relabel = true});
  }
  TRY(make_nested_mount_points(mounts, projected));
  return mounts;
}

Result<std::vector<cri::Device>> container_devices(const Container& container, const PodVolumes& volumes) {
  std::vector<cri::Device> devices;
  for (const auto& wanted : container.volume_devices) {
    const auto device = volumes.devices.find(wanted.name);
    if (device == volumes.devices.end()) {
      return Status::bad_request(
          fmt::format("volume {} has volumeMode Filesystem, but is specified in volumeDevices", wanted.name));
    }
    devices.push_back({wanted.device_path, device->second, volumes.read_only.contains(wanted.name) ? "r" : "mrw"});
  }
  return devices;
}

std::vector<VolumeUsage> VolumeManager::usage(const Pod& pod, bool persistent_only) const {
  std::vector<VolumeUsage> all;
  for (const Volume& volume : pod.spec.volumes) {
    const VolumeObject persistent = claims_ ? claims_->known(pod.metadata.uid, volume.name) : nullptr;
    if (persistent_only && !persistent) continue;
    const std::string path = persistent ? persistent_path(pod, *persistent) : volume_path(pod, volume);
    Result<VolumeUsage> usage = Status::not_found("the volume is not set up");
    if (is_csi(volume, persistent)) {
      if (csi_) usage = csi_->usage(pod.metadata.uid, persistent ? persistent->metadata.name : volume.name);
    } else if ((persistent || !plugin_directory(volume).empty()) && linux::is_directory(path)) {
      usage = directory_usage(path, persistent || volume.volume_source.nfs);
    }
    if (!usage.ok()) continue;
    usage->name = volume.name;
    usage->claim = api::claim_name(pod, volume);
    all.push_back(std::move(*usage));
  }
  return all;
}

Status VolumeManager::tear_down(const std::string& pod_uid) {
  if (csi_) {
    // A mount of a subPath would keep the driver from unmounting its volume.
    if (const std::string sub_paths = pod_dir(pod_uid) + "/volume-subpaths"; linux::exists(sub_paths))
      TRY(linux::unmount_under(sub_paths));
    TRY(csi_->tear_down(pod_uid));
  }
  objects_.release(pod_uid);
  tokens_.forget_pod(pod_uid);
  if (claims_) claims_->release(pod_uid);
  std::string directory = pod_dir(pod_uid);
  if (!linux::exists(directory)) return {};
  TRY(linux::unmount_under(directory));
  return linux::remove_tree(directory);
}

std::vector<std::string> VolumeManager::pods_on_disk() const { return linux::list_dir(root_dir_ + "/pods"); }

}  // namespace trireme::kubelet
