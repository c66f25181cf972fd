#include "cluster/node_root.h"

#include <fmt/format.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/environment.h"
#include "base/text.h"
#include "base/word_list.h"
#include "cluster/kind_folders.h"
#include "config/data_folder.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"
#include "node/network.h"

namespace trireme::cluster {
namespace {

constexpr const char* kFormerRoot = "/run/host";
constexpr const char* kGroups = "/sys/fs/cgroup";
constexpr const char* kLocalAuthorities = "/usr/local/share/ca-certificates";
constexpr const char* kHostPlugins = "/run/cni-plugins";

/// What programs need of the host. The host's own Kubernetes and containerd settings are not among it.
constexpr const char* kSharedPaths[] = {"/usr",
                                        "/bin",
                                        "/sbin",
                                        "/lib",
                                        "/lib64",
                                        "/nix",
                                        "/etc/alternatives",
                                        "/etc/ca-certificates",
                                        "/etc/crypto-policies",
                                        "/etc/group",
                                        "/etc/ld.so.cache",
                                        "/etc/localtime",
                                        "/etc/nsswitch.conf",
                                        "/etc/os-release",
                                        "/etc/passwd",
                                        "/etc/pki/ca-trust",
                                        "/etc/pki/tls/certs",
                                        "/etc/protocols",
                                        "/etc/services",
                                        "/etc/ssl/certs"};
/// The node writes to these, so a read-only folder of the host must not cover them.
constexpr std::string_view kOwnFolders = "/ /etc /opt /run /tmp /var /var/lib /var/log";
/// The node's programs, which may be installed elsewhere.
constexpr const char* kPrograms[] = {"containerd", "ctr", "runc", "etcd", "nginx", "helm"};

Status mount_kernel_files(const char* type, const std::string& target) {
  TRY(linux::make_dirs(target));
  const bool done = ::mount(type, target.c_str(), type, MS_NOSUID | MS_NODEV | MS_NOEXEC, nullptr) == 0;
  return done ? Status() : linux::errno_status(fmt::format("mount {} on", type), target, errno);
}

/// Succeeds if the link exists.
Status make_link(const std::string& target, const std::string& path) {
  return ::symlink(target.c_str(), path.c_str()) == 0 || errno == EEXIST ? Status()
                                                                         : linux::errno_status("link", path, errno);
}

/// The host's path has no symbolic links, because they would lead into the new root.
Status mount_from_host(const Mount& mount) {
  const std::string source = kFormerRoot + mount.host_path;
  const bool is_folder = linux::is_directory(source);
  if (!linux::exists(source)) return Status::not_found(mount.host_path + " does not exist, so it cannot be mounted");
  TRY(linux::make_dirs(is_folder ? mount.node_path : std::filesystem::path(mount.node_path).parent_path().string()));
  if (!linux::exists(mount.node_path)) TRY(linux::write_file(mount.node_path, ""));
  TRY(linux::bind_mount(source, mount.node_path));
  if (!mount.is_read_only) return {};
  for (const std::string& point : linux::mounts_under(mount.node_path)) {
    if (::mount(nullptr, point.c_str(), nullptr, MS_REMOUNT | MS_BIND | MS_RDONLY, nullptr) != 0)
      return linux::errno_status("make read-only", point, errno);
  }
  return {};
}

/// Lets the node create `path` below a read-only folder of the host: a tmpfs with the same entries covers the innermost
/// folder that exists. An overlay would hide the mounts below that folder, and the kernel stacks only two overlays.
Status make_room_for(const std::string& path) {
  std::filesystem::path folder = path;
  while (!linux::exists(folder)) folder = folder.parent_path();
  if (folder == path || ::access(folder.c_str(), W_OK) == 0 || errno != EROFS) return {};
  const std::filesystem::path cover = "/run/cover";
  TRY(linux::make_dirs(cover));
  TRY(linux::mount_tmpfs(cover, 0, 0755));
  for (const std::string& name : linux::list_dir(folder)) {
    std::error_code is_no_link;
    if (const std::string target = std::filesystem::read_symlink(folder / name, is_no_link); !is_no_link) {
      TRY(make_link(target, cover / name));
      continue;
    }
    TRY(linux::is_directory(folder / name) ? linux::make_dirs(cover / name) : linux::write_file(cover / name, ""));
    TRY(linux::bind_mount(folder / name, cover / name));
  }
  if (::mount(cover.c_str(), folder.c_str(), nullptr, MS_MOVE, nullptr) != 0)
    return linux::errno_status("cover", folder.string(), errno);
  return linux::remove_tree(cover);
}

Result<std::vector<Mount>> shared_mounts() {
  std::vector<Mount> mounts;
  const auto share = [&](const std::string& path, const std::string& node_path) {
    if (linux::exists(linux::without_links(path))) mounts.push_back({linux::without_links(path), node_path, true});
  };
  for (const char* path : kSharedPaths) share(path, path);
  for (const char* name : kPrograms) {
    const std::string folder = std::filesystem::path(linux::find_program(name).value_or("/usr/bin/")).parent_path();
    const auto has_folder = [&](const Mount& each) { return (folder + "/").starts_with(each.node_path + "/"); };
    if (std::ranges::none_of(mounts, has_folder)) share(folder, folder);
  }
  TRY_ASSIGN(const std::string plugins, node::cni_program_folder(""));
  share(plugins, kHostPlugins);
  share("/proc/self/exe", kNodeProgram);
  mounts.push_back({"/dev", "/dev"});
  // The node inherits these variables, and would trust no CA without their files.
  for (const char* variable : {"SSL_CERT_DIR", "SSL_CERT_FILE"}) {
    for (const std::string_view entry : split_list(environment_value(variable), ':')) {
      if (!entry.starts_with('/')) continue;
      const std::string path = config::DataFolder::at(std::string(entry)).data_dir;
      const auto has_path = [&](const Mount& each) { return (path + "/").starts_with(each.node_path + "/"); };
      if (!is_among(kOwnFolders, path) && std::ranges::none_of(mounts, has_path)) share(path, path);
    }
  }
  return mounts;
}

Status mount_groups(const std::string& cgroup) {
  const std::string of_host = std::string(kFormerRoot) + kGroups;
  if (linux::exists(of_host + "/cgroup.controllers")) return linux::bind_mount(of_host + cgroup, kGroups);
  TRY(linux::mount_tmpfs(kGroups, 0, 0755));
  for (const std::string& name : linux::list_dir(of_host)) {
    const std::string hierarchy = fmt::format("{}/{}", kGroups, name);
    std::error_code is_no_link;
    const std::string target = std::filesystem::read_symlink(kFormerRoot + hierarchy, is_no_link);
    if (!is_no_link) {
      TRY(make_link(target, hierarchy));
    } else if (linux::exists(fmt::format("{}/{}{}", of_host, name, cgroup))) {
      TRY(mount_from_host({hierarchy + cgroup, hierarchy}));
    }
  }
  return {};
}

Status change_root(const std::string& root) {
  TRY(linux::bind_mount(root, root));
  TRY(linux::make_dirs(root + "/run"));
  if (::mount("tmpfs", (root + "/run").c_str(), "tmpfs", 0, "mode=755") != 0)
    return linux::errno_status("mount tmpfs on", root + "/run", errno);
  const std::string former = root + kFormerRoot;
  TRY(linux::make_dirs(former));
  if (::syscall(SYS_pivot_root, root.c_str(), former.c_str()) != 0 || ::chdir("/") != 0)
    return linux::errno_status("change the root to", root, errno);
  return {};
}

Status make_usual_files() {
  for (const char* folder : {"/root", "/tmp", "/var/log", "/opt/cni/bin"}) TRY(linux::make_dirs(folder));
  ::chmod("/tmp", 01777);
  // The builds of nginx expect one of these for their temporary files.
  for (const char* folder : {"/var/lib/nginx/tmp", "/var/cache/nginx"}) TRY(linux::make_dirs(folder));
  TRY(make_link("../proc/self/mounts", "/etc/mtab"));
  // A network plugin may install its own programs beside these.
  for (const std::string& name : linux::list_dir(kHostPlugins))
    TRY(make_link(fmt::format("{}/{}", kHostPlugins, name), "/opt/cni/bin/" + name));
  return {};
}

}  // namespace

Status enter_node_root(const std::string& root, const std::string& cgroup, const std::vector<Mount>& mounts) {
  TRY_ASSIGN(const std::vector<Mount> shared, shared_mounts());
  std::vector<Mount> of_user = mounts;
  for (Mount& mount : of_user) mount.host_path = linux::without_links(mount.host_path);
  TRY(change_root(root));
  TRY(mount_kernel_files("proc", "/proc"));
  TRY(mount_kernel_files("sysfs", "/sys"));
  TRY(mount_groups(cgroup));
  TRY(linux::make_dirs("/var"));
  TRY(make_link("../run", "/var/run"));
  for (const Mount& mount : shared) TRY(mount_from_host(mount));
  TRY(make_usual_files());
  // The user's folders come last, because the steps above would change them on the host.
  for (const Mount& mount : of_user) {
    TRY(make_room_for(mount.node_path));
    TRY(mount_from_host(mount));
    // A node runs no update-ca-certificates, which would read this folder.
    if (mount.node_path.starts_with(kLocalAuthorities)) {
      const std::string_view before = environment_value("SSL_CERT_DIR");
      const std::string folder = linux::is_directory(mount.node_path)
                                     ? mount.node_path
                                     : std::filesystem::path(mount.node_path).parent_path().string();
      ::setenv("SSL_CERT_DIR", fmt::format("{}:{}", before.empty() ? "/etc/ssl/certs" : before, folder).c_str(), 1);
    }
  }
  if (::umount2(kFormerRoot, MNT_DETACH) != 0) return linux::errno_status("unmount", kFormerRoot, errno);
  ::rmdir(kFormerRoot);
  return adopt_kind_folders(mounts);
}

Status mount_own_proc_and_sys() {
  // The host's groups wait on /proc, whose old content is about to be hidden anyway.
  TRY(linux::bind_mount(kGroups, "/proc"));
  TRY(mount_kernel_files("sysfs", "/sys"));
  if (::mount("/proc", kGroups, nullptr, MS_MOVE, nullptr) != 0) return linux::errno_status("move", kGroups, errno);
  return mount_kernel_files("proc", "/proc");
}

}  // namespace trireme::cluster
