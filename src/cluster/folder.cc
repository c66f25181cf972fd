#include "cluster/folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/hash.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "cluster/owner.h"
#include "config/machine.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"

namespace trireme::cluster {
namespace {

std::string clusters_folder_below(const std::string& home) {
  const std::string named(environment_value("TRIREME_CLUSTERS_DIR"));
  if (!named.empty()) return linux::without_links(config::DataFolder::at(named).data_dir);
  return linux::without_links((home.empty() ? "/var/lib" : home) + "/trireme-clusters");
}

}  // namespace

std::string clusters_folder() { return clusters_folder_below(::geteuid() == 0 ? "" : config::user_data_home()); }

std::string roots_clusters_folder() { return clusters_folder_below(""); }

std::vector<std::string> names_of_roots_clusters() {
  const std::string folder = roots_clusters_folder();
  std::vector<std::string> names = linux::list_dir(folder);
  std::erase_if(names, [&](const std::string& name) { return !check_name(name).ok() || !is_roots(name); });
  return names;
}

bool is_roots(const std::string& entry) {
  if (::geteuid() == 0) return false;
  struct stat info {};
  if (::lstat(fmt::format("{}/{}", clusters_folder(), entry).c_str(), &info) == 0 && info.st_uid != 0) return false;
  if (::lstat(fmt::format("{}/{}", roots_clusters_folder(), entry).c_str(), &info) != 0) return errno == EACCES;
  return S_ISDIR(info.st_mode) && info.st_uid == 0;
}

Status check_name(std::string_view name) {
  constexpr size_t kMaxLength = 48;  // With "-control-plane2" it is a label's value, which has up to 63 characters.
  if (name.size() <= kMaxLength && config::check_node_name(name).ok()) return {};
  return Status::bad_request(
      fmt::format("\"{}\" is not a valid name: use up to {} lower-case letters, digits, and inner hyphens or dots",
                  name, kMaxLength));
}

Status stopped_cluster(const std::string& name) {
  return Status::unavailable(
      fmt::format("the cluster \"{0}\" is stopped; `trireme cluster start {0}` starts it", name));
}

Status unfinished_cluster(const std::string& name) {
  return {Reason::kConflict,
          fmt::format("the cluster \"{0}\" is unfinished; `trireme cluster delete {0}` removes it", name)};
}

Status deleted_cluster(const std::string& name) {
  return Status::not_found(fmt::format("another command has deleted the cluster \"{}\"", name));
}

Result<Descriptor> lock_path(const std::string& path, Sharing sharing, std::string_view what) {
  Descriptor lock(::open(path.c_str(), (linux::is_directory(path) ? O_RDONLY : O_RDWR) | O_CLOEXEC));
  if (!lock.valid()) return linux::errno_status("open", path, errno);
  const int mode = sharing == Sharing::kShared ? LOCK_SH : LOCK_EX;
  if (wait_until([&] { return ::flock(lock.get(), mode | LOCK_NB) == 0; }, std::chrono::seconds(3))) return lock;
  fmt::print(stderr, "Waiting for another command that uses {}\n", what);
  if (::flock(lock.get(), mode) != 0) return linux::errno_status("lock", path, errno);
  return lock;
}

Result<Descriptor> lock_public_folder(const std::string& folder, Sharing sharing) {
  TRY(linux::make_dirs(folder, 0755));
  // Any user could hold a lock on the folder itself. Earlier releases lock their folders, which only the owner can
  // read.
  struct stat info {};
  if (::stat(folder.c_str(), &info) == 0 && (info.st_uid != 0 || (info.st_mode & 077) == 0))
    return lock_path(folder, sharing, folder);
  TRY(linux::write_file(folder + "/.lock", ""));
  return lock_path(folder + "/.lock", sharing, folder);
}

Result<Spec> State::read_spec() const {
  TRY_ASSIGN(const std::string json, linux::read_file(spec_file()));
  auto spec = Spec::parse(json);
  return spec.ok() ? spec : spec.status().with_context(spec_file());
}

Status State::write_spec(const Spec& spec) const { return linux::update_file(spec_file(), spec.to_json()); }

Result<Folder> Folder::of(const std::string& name) {
  TRY(check_name(name));
  return Folder{name, clusters_folder() + "/" + name};
}

Result<Folder> Folder::find(const std::string& name) {
  TRY_ASSIGN(Folder folder, of(name));
  if (linux::exists(folder.marker_file())) return folder;
  std::vector<std::string> names;
  for (const Folder& each : all()) names.push_back(each.name);
  for (std::string& each : names_of_roots_clusters()) names.push_back(std::move(each));
  return Status::not_found(
      fmt::format("there is no cluster \"{}\"; {}", name,
                  names.empty() ? "`trireme cluster create` makes one" : "there is " + join_texts(names, ", ")));
}

std::vector<Folder> Folder::all() {
  std::vector<Folder> folders;
  for (const std::string& name : linux::list_dir(clusters_folder())) {
    if (auto folder = of(name); folder.ok() && linux::exists(folder->marker_file()))
      folders.push_back(*std::move(folder));
  }
  return folders;
}

Status Folder::exists_already() const {
  const std::optional<uid_t> owner = owner_of(*this);
  const std::string remedy =
      !owner && is_roots(name)            ? "choose another name. `trireme cluster list` shows if it is another user's"
      : owner && !caller_acts_for(*owner) ? "choose another name. It belongs to the user " + user_name(*owner)
                                          : fmt::format("`trireme cluster delete {}` removes it", name);
  return {Reason::kAlreadyExists, fmt::format("the cluster \"{}\" exists already; {}", name, remedy)};
}

std::string Folder::id() const { return fmt::format("{:08x}", fnv1a_32(path)); }

Result<Descriptor> Folder::lock(Sharing sharing) const {
  TRY_ASSIGN(Descriptor lock, lock_path(marker_file(), sharing, fmt::format("the cluster \"{}\"", name)));
  struct stat info {};
  if (::fstat(lock.get(), &info) == 0 && info.st_nlink > 0) return lock;
  return deleted_cluster(name);
}

Spec Folder::last_spec() const {
  if (auto spec = state().read_spec(); spec.ok()) return *std::move(spec);
  return Spec::parse(linux::read_file(unfinished_file()).value_or("")).value_or({.api = {.node_port = kNodeApiPort}});
}

pid_t Folder::keeper_pid() const {
  const std::string file = path + "/lock";  // process/instance_lock.h
  const Descriptor lock(::open(file.c_str(), O_RDONLY | O_CLOEXEC));
  return lock.valid() && ::flock(lock.get(), LOCK_SH | LOCK_NB) != 0 ? linux::read_pid_file(file) : 0;
}

pid_t Folder::node_pid(const NodeSpec& node) const {
  return keeper_pid() == 0 ? 0 : linux::read_pid_file(pid_file(node));
}

}  // namespace trireme::cluster
