#include "cluster/folder.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/file.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>

#include "base/hash.h"
#include "base/text.h"
#include "config/machine.h"
#include "linux/file.h"
#include "linux/mounts.h"
#include "linux/process.h"

namespace trireme::cluster {

std::string clusters_folder() {
  const char* named = std::getenv("TRIREME_CLUSTERS_DIR");
  const std::string home = config::user_data_home();
  std::string folder = (::geteuid() == 0 || home.empty() ? "/var/lib" : home) + "/trireme-clusters";
  if (named != nullptr && named[0] != '\0') folder = config::DataFolder::at(named).data_dir;
  return linux::without_links(folder);
}

Result<Descriptor> lock_all_clusters() {
  const std::string folder = clusters_folder();
  TRY(linux::make_dirs(std::filesystem::path(folder).parent_path()));
  TRY(linux::make_dirs(folder, 0700));
  Descriptor lock(::open(folder.c_str(), O_RDONLY | O_CLOEXEC));
  if (!lock.valid() || ::flock(lock.get(), LOCK_EX) != 0) return linux::errno_status("lock", folder, errno);
  return lock;
}

Result<Spec> State::read_spec() const {
  TRY_ASSIGN(const std::string json, linux::read_file(spec_file()));
  auto spec = Spec::parse(json);
  return spec.ok() ? spec : spec.status().with_context(spec_file());
}

Status State::write_spec(const Spec& spec) const { return linux::update_file(spec_file(), spec.to_json()); }

Result<Folder> Folder::of(const std::string& name) {
  TRY(config::check_cluster_name(name));
  return Folder{name, clusters_folder() + "/" + name};
}

Result<Folder> Folder::find(const std::string& name) {
  TRY_ASSIGN(Folder folder, of(name));
  if (linux::exists(folder.marker_file())) return folder;
  std::vector<std::string> names;
  for (const Folder& each : all()) names.push_back(each.name);
  return Status::not_found(
      fmt::format("there is no cluster \"{}\"; {}{}", name,
                  names.empty() ? "`trireme cluster create` makes one" : "there is " + join_texts(names, ", "),
                  ::geteuid() == 0 ? "" : ". For a cluster with nodes, use sudo"));
}

std::vector<Folder> Folder::all() {
  std::vector<Folder> folders;
  for (const std::string& name : linux::list_dir(clusters_folder())) {
    if (auto folder = of(name); folder.ok() && linux::exists(folder->marker_file()))
      folders.push_back(*std::move(folder));
  }
  return folders;
}

std::string Folder::id() const { return fmt::format("{:08x}", fnv1a_32(path)); }

Result<Descriptor> Folder::lock() const {
  Descriptor lock(::open(marker_file().c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0600));
  if (!lock.valid()) return linux::errno_status("open", marker_file(), errno);
  if (::flock(lock.get(), LOCK_EX | LOCK_NB) == 0) return lock;
  return Status(Reason::kConflict,
                fmt::format("another command is changing the cluster \"{}\"; try again after it", name));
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
