#include "cluster/boot_unit.h"

#include <fcntl.h>
#include <fmt/format.h>
#include <unistd.h>

#include "base/environment.h"
#include "base/text.h"
#include "cluster/program.h"
#include "host/host.h"
#include "linux/file.h"
#include "linux/user_file.h"

namespace trireme::cluster {
namespace {

constexpr std::string_view kUnits = "/etc/systemd/system";

/// The unit has no proxy variables, because systemd shows a unit's variables to every user.
std::string unit_text(const Folder& folder, const std::string& program) {
  std::string environment = host::quoted_for_unit("TRIREME_CLUSTERS_DIR=" + clusters_folder());
  // Root would run a containerd or runc that a user puts into a folder of the PATH.
  std::vector<std::string_view> path = split_list(environment_value("PATH"), ':');
  std::erase_if(path, [](std::string_view entry) { return !linux::is_controlled_by_root(std::string(entry)); });
  if (!path.empty()) environment += " " + host::quoted_for_unit("PATH=" + join_texts(path, ":"));
  return fmt::format(R"(# Written by `trireme cluster`; its `stop` and `delete` remove this file.
[Unit]
Description=Throw-away Kubernetes cluster {name}
Wants=network-online.target
After=network-online.target docker.service
RequiresMountsFor={folder}

[Service]
Type=exec
RemainAfterExit=yes
KillMode=process
Environment={environment}
ExecStart={program} cluster start {name}
)",
                     fmt::arg("name", folder.name), fmt::arg("folder", host::quoted_for_unit(folder.path)),
                     fmt::arg("environment", environment), fmt::arg("program", host::quoted_for_unit(program)));
}

}  // namespace

Status set_start_at_boot(const Folder& folder, bool starts) {
  if (::geteuid() != 0) return {};
  const std::string name = fmt::format("trireme-cluster-{}-{}.service", folder.name, folder.id());
  const std::string unit = fmt::format("{}/{}", kUnits, name);
  const std::string wants = fmt::format("{}/multi-user.target.wants", kUnits);
  const std::string link = wants + "/" + name;
  if (!starts) {
    TRY(linux::remove_tree(link));
    return linux::remove_tree(unit);
  }
  if (!linux::is_directory("/run/systemd/system")) return {};  // sd_booted(3)
  TRY_ASSIGN(const std::string program, provide_program(folder));
  for (const std::string& path : {folder.path, program}) {
    if (linux::is_controlled_by_root(path)) continue;
    fmt::print(stderr,
               "Warning: the cluster will not start at boot, because other users than root can replace {}. After a "
               "reboot, run `trireme cluster start {}`\n",
               path, folder.name);
    return set_start_at_boot(folder, false);
  }
  ::fsync(Descriptor(::open(program.c_str(), O_RDONLY | O_CLOEXEC)).get());  // The next boot may follow a power cut.
  TRY(linux::update_file(unit, unit_text(folder, program)));
  if (linux::exists(link)) return {};
  TRY(linux::make_dirs(wants));
  return ::symlink(unit.c_str(), link.c_str()) == 0 ? linux::sync_parent(link)
                                                    : linux::errno_status("link", link, errno);
}

}  // namespace trireme::cluster
