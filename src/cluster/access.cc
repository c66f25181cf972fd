#include "cluster/access.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <filesystem>

#include "cluster/descriptions.h"
#include "cluster/json_lists.h"
#include "linux/file.h"
#include "linux/unix_socket.h"

namespace trireme::cluster {
namespace {

/// Another user could have made an entry of this name in a shared folder of clusters.
bool is_folder_of_root(const std::string& path) {
  struct stat info {};
  return ::lstat(path.c_str(), &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == 0 && (info.st_mode & 022) == 0;
}

Status give_to_owner(const std::string& path, uid_t owner) {
  const bool is_given = ::chmod(path.c_str(), 0600) == 0 && ::lchown(path.c_str(), owner, static_cast<gid_t>(-1)) == 0;
  return is_given ? Status() : linux::errno_status("change the owner of", path, errno);
}

Result<Access> provide_access(const Folder& folder, uid_t owner) {
  Access access = Access::of(folder.name);
  if (std::error_code error;
      access.owner() == owner && std::filesystem::equivalent(access.lock_file(), folder.marker_file(), error))
    return access;
  TRY(linux::remove_tree(access.path));
  if (::mkdir(access.path.c_str(), 0700) != 0 || ::chmod(access.path.c_str(), 0711) != 0)
    return linux::errno_status("create", access.path, errno);
  TRY(give_to_owner(folder.marker_file(), owner));
  if (::link(folder.marker_file().c_str(), access.lock_file().c_str()) != 0)
    return linux::errno_status("link", access.lock_file(), errno);
  return access;
}

Status store_answers(const Folder& folder, uid_t owner) {
  TRY_ASSIGN(const Access access, provide_access(folder, owner));
  // The keeper of an earlier release has no socket, and the stored answers would call its cluster stopped.
  const bool is_deaf =
      folder.keeper_pid() != 0 && !linux::open_unix_socket(access.socket_file(), linux::SocketRole::kConnect).ok();
  if (owner == 0 || is_deaf) return linux::remove_tree(access.answers_file());
  const api::Value answers = api::Value::Map{{"describe", to_array(describe_cluster(folder, /*is_running=*/false))},
                                             {"credentials", to_array(credentials_of(folder).value_or({}))},
                                             {"settings", to_array(settings_of(folder).value_or({}))}};
  TRY(linux::update_file(access.answers_file(), api::to_json(answers)));
  return give_to_owner(access.answers_file(), owner);
}

}  // namespace

Access Access::of(const std::string& name) { return {fmt::format("{}/.access-{}", roots_clusters_folder(), name)}; }

std::optional<uid_t> Access::owner() const {
  struct stat info {};
  if (!is_folder_of_root(path) || ::lstat(lock_file().c_str(), &info) != 0 || info.st_nlink < 2) return std::nullopt;
  return info.st_uid;
}

Result<Descriptor> listen_for_owner(const Folder& folder, uid_t owner) {
  TRY_ASSIGN(const Access access, provide_access(folder, owner));
  TRY(linux::remove_tree(access.socket_file()));
  TRY_ASSIGN(Descriptor listener, linux::open_unix_socket(access.socket_file(), linux::SocketRole::kListen));
  TRY(give_to_owner(access.socket_file(), owner));
  return listener;
}

void update_access(const Folder& folder) {
  const Spec spec = folder.last_spec();
  if (::geteuid() != 0 || spec.nodes.empty()) return;
  const Status stored = store_answers(folder, spec.kubeconfig_owner);
  if (stored.ok()) return;
  const Access access = Access::of(folder.name);
  if (is_folder_of_root(access.path)) ::unlink(access.answers_file().c_str());
  if (spec.kubeconfig_owner != 0)
    fmt::print(stderr, "Warning: listing the cluster may need sudo: {}\n", stored.message());
}

Status remove_access(const Folder& folder) {
  return ::geteuid() == 0 ? linux::remove_tree(Access::of(folder.name).path) : Status();
}

}  // namespace trireme::cluster
