#include "cluster/logs.h"

#include <fcntl.h>
#include <unistd.h>

#include <filesystem>

#include "cluster/folder.h"
#include "host/account.h"
#include "linux/file.h"
#include "linux/process.h"
#include "linux/write_all.h"

namespace trireme::cluster {
namespace {

namespace fs = std::filesystem;

Result<std::string> find_logs(const Folder& folder) {
  if (linux::exists(folder.failed_logs_folder())) return folder.failed_logs_folder();
  TRY(Folder::find(folder.name).status());
  return folder.logs_folder();
}

std::vector<std::string> log_names_in(const std::string& folder) {
  std::vector<std::string> names = linux::list_dir(folder);
  std::erase_if(names, [](const std::string& name) { return name.starts_with('.'); });
  return names;
}

/// Skips a log that has been rotated or deleted meanwhile.
Status copy_log(const fs::path& from, const fs::path& to) {
  const Descriptor source(::open(from.c_str(), O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC));
  if (!source.valid()) return errno == ENOENT ? Status() : linux::errno_status("read", from.string(), errno);
  return host::Account::of_caller().with_file_rights([&]() -> Status {
    TRY(linux::make_dirs(to.parent_path()));
    const Descriptor copy(::open(to.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644));
    if (!copy.valid()) return linux::errno_status("create", to.string(), errno);
    return linux::read_pieces(source.get(),
                              [&](std::string_view piece) { return linux::write_all(copy.get(), to.string(), piece); });
  });
}

Status copy_logs_below(const fs::path& from, const fs::path& to) {
  std::error_code error;
  const fs::file_status status = fs::symlink_status(from, error);
  if (!fs::is_directory(status)) return fs::is_regular_file(status) ? copy_log(from, to) : Status();
  for (const std::string& name : linux::list_dir(from)) TRY(copy_logs_below(from / name, to / name));
  return {};
}

}  // namespace

Status print_logs(const std::string& cluster, const std::string& node, bool follows) {
  TRY_ASSIGN(const Folder folder, Folder::of(cluster));
  TRY_ASSIGN(const std::string logs, find_logs(folder));
  std::vector<std::string> command = log_names_in(logs);
  if (Spec spec = folder.last_spec(); !node.empty()) {
    if (!spec.nodes.empty()) TRY(spec.find_node(node).status());
    std::erase_if(command, [&](const std::string& name) { return name != node + ".log"; });
  }
  if (command.empty() || ::chdir(logs.c_str()) != 0) return Status::not_found("the cluster has no such logs yet");
  command.insert(command.begin(), {"tail", "-n", "+1"});
  if (follows) command.insert(command.begin() + 1, "-F");
  return linux::replace_process(std::move(command));
}

Status export_logs(const std::string& cluster, const std::string& target) {
  TRY_ASSIGN(const Folder folder, Folder::of(cluster));
  TRY_ASSIGN(const fs::path logs, find_logs(folder));
  for (const fs::path name : log_names_in(logs)) {
    const bool is_of_node = name != "keeper.log" && name != "registry.log";
    TRY(copy_log(logs / name, target / (is_of_node ? name.stem() / "kubelet.log" : name)));
  }
  const Spec spec = folder.last_spec();
  for (const NodeSpec& node : spec.nodes) {
    const fs::path of_node = fs::path(target) / node.name;
    const config::DataFolder data = folder.state().data_folder(node);
    TRY(copy_log(data.containerd_folder() + "/containerd.log", of_node / "containerd.log"));
    // The node may mount the first of these on the second.
    for (const std::string& pods : {data.logs_folder() + "/pods", folder.state().node_root(node) + "/var/log/pods"})
      TRY(copy_logs_below(pods, of_node / "pods"));
  }
  return {};
}

}  // namespace trireme::cluster
