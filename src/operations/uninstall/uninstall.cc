#include "operations/uninstall/uninstall.h"

#include <fmt/format.h>
#include <unistd.h>

#include <algorithm>
#include <filesystem>

#include "base/log.h"
#include "base/text.h"
#include "host/programs.h"
#include "linux/file.h"
#include "operations/link_step.h"

namespace trireme::operations {
namespace {

namespace fs = std::filesystem;

constexpr const char* kServiceUnits[] = {"trireme.service", "trireme-node.service", "trireme-upgrade.service"};
/// What an upgrade keeps beside the program.
constexpr const char* kProgramCopies[] = {".previous", ".next", ".replaced", ".newer", ".upgrader"};
/// Trireme or its containerd has made these if they were missing. Each is removed if it is empty.
constexpr const char* kMadeFolders[] = {"/var/lib/cni/results",
                                        "/var/lib/cni",
                                        "/etc/cni/net.d",
                                        "/etc/cni",
                                        "/opt/cni/bin",
                                        "/opt/cni",
                                        "/etc/containerd/conf.d",
                                        "/etc/containerd",
                                        "/root/.kube",
                                        "/opt/kubernetes/bin",
                                        "/opt/kubernetes"};

/// The program of the units' ExecStart. Empty if there is no unit of `trireme install`.
std::string installed_program(const host::Host& host) {
  constexpr std::string_view kStart = "ExecStart=";
  for (const bool is_node : {false, true}) {
    const std::string unit = linux::read_file(host.unit_file(host::unit_name(is_node))).value_or("");
    for (const std::string_view line : split_list(unit, '\n')) {
      if (line.starts_with(kStart)) return std::string(split(line.substr(kStart.size()), ' ').front());
    }
  }
  return {};
}

class Uninstaller {
 public:
  Uninstaller(const host::Host& host, const Uninstallation& given, std::string program)
      : host_(host), given_(given), program_(std::move(program)) {}

  /// The plans refer to this object.
  Plan stopping() const {
    Plan plan{
        .command = "trireme uninstall", .verify = [this] { return verify_stopped(); }, .progress = Progress::kAlways};
    for (const std::string unit : kServiceUnits) {
      if (linux::exists(host_.unit_file(unit)))
        plan.steps.push_back({"run systemctl disable --now " + unit, [=, this] { return disable(unit); }});
    }
    return plan;
  }

  Plan removal() {
    add_service_files();
    for (const char* folder : {kCommandFolder, kOtherCommandFolder}) add_links_in(host_.path(folder));
    add_removal(host_.path("/var/lib/trireme-nginx-body"));
    add_removal(host_.path("/var/lib/trireme-nginx-proxy"));
    if (!given_.keeps_data) add_settings();
    add_program();
    steps_.push_back({"", [this] {
                        for (const char* folder : kMadeFolders) ::rmdir(host_.path(folder).c_str());
                        return Status();
                      }});
    return {.command = "trireme uninstall",
            .steps = std::move(steps_),
            .verify = [this] { return verify_removed(); },
            .progress = Progress::kAlways};
  }

 private:
  static bool is_present(const std::string& path) {
    std::error_code error;
    return fs::exists(fs::symlink_status(path, error));
  }

  static bool leads_to(const fs::path& link, const std::string& target) {
    std::error_code error;
    return (link.parent_path() / fs::read_symlink(link, error)).lexically_normal() == target && !error;
  }

  Status disable(const std::string& unit) const {
    const bool runs_systemd = linux::is_directory(host_.path("/run/systemd/system"));
    return runs_systemd ? host_.systemctl({"disable", "--now", unit}) : host_.systemctl({"disable", unit});
  }

  void add_removal(const std::string& path, bool is_shown = true) {
    if (!is_present(path)) return;
    steps_.push_back({is_shown ? "remove " + path : "", [path] { return linux::remove_tree(path); }});
    removed_.push_back(path);
  }

  void add_links_in(const std::string& folder, bool is_shown = true) {
    for (const std::string& name : linux::list_dir(folder)) {
      if (const fs::path link = fs::path(folder) / name; leads_to(link, program_)) add_removal(link, is_shown);
    }
  }

  void add_service_files() {
    for (const std::string unit : kServiceUnits) {
      add_removal(host_.unit_file("multi-user.target.wants/" + unit), /*is_shown=*/false);
      add_removal(host_.unit_file(unit));
      // The administrator's drop-ins are settings.
      add_removal(host_.unit_file(unit + (given_.keeps_data ? ".d/data-folder.conf" : ".d")));
    }
    steps_.push_back({"", [this] {
                        static_cast<void>(host_.systemctl({"daemon-reload"}));  // systemd need not run.
                        return Status();
                      }});
    for (const std::string& name : given_.manuals)
      add_removal(host_.path("/usr/local/share/" + name), /*is_shown=*/false);
  }

  void add_settings() {
    if (const std::string link = host_.path("/root/.kube/config"); leads_to(link, host_.data.kubeconfig_file()))
      add_removal(link);
    add_removal(host_.path("/etc/default/trireme-node"));
    add_removal(host_.path("/etc/trireme"));
  }

  /// A program that is not part of an unpacked release may be the user's own build.
  void add_program() {
    const fs::path folder = fs::path(program_).parent_path();
    if (!linux::exists(folder / "trireme-doc") && folder != host_.path("/opt/kubernetes/bin")) {
      log::print(fmt::format("{} stays, because it is not part of an unpacked release\n", program_));
      return;
    }
    add_links_in(folder, /*is_shown=*/false);
    add_removal(folder / host::kShippedFolderName);
    for (const char* suffix : kProgramCopies) add_removal(program_ + suffix);
    add_removal(folder / "trireme-doc");
    add_removal(program_);
  }

  Status verify_stopped() const {
    const pid_t pid = host_.running_process();
    if (pid == 0) return {};
    return {Reason::kConflict, fmt::format("Trireme still runs as process {}, outside its units: stop it", pid)};
  }

  Status verify_removed() const {
    const auto left = std::ranges::find_if(removed_, is_present);
    return left == removed_.end() ? Status() : Status::internal(*left + " is still there");
  }

  const host::Host& host_;
  const Uninstallation& given_;
  const std::string program_;
  std::vector<Step> steps_;
  std::vector<std::string> removed_;
};

}  // namespace

Status uninstall(const Runner& runner, const Uninstallation& uninstallation) {
  const std::string installed = installed_program(runner.host);
  const std::string program = installed.empty() ? uninstallation.own_program : installed;
  const bool has_packaged_unit =
      installed.empty() && linux::exists(runner.host.path("/lib/systemd/system/trireme.service"));
  TRY(host::check_not_packaged(has_packaged_unit ? "/usr/bin/trireme" : program, "remove it with the package manager"));
  Uninstaller uninstaller(runner.host, uninstallation, program);
  TRY(runner.run(uninstaller.stopping()));
  TRY(uninstallation.reset());
  return runner.run(uninstaller.removal());
}

}  // namespace trireme::operations
