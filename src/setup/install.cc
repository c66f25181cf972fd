#include "setup/install.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <set>

#include "api/yaml.h"
#include "base/text.h"
#include "diagnosis/doctor.h"
#include "host/host.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/process.h"
#include "linux/user_file.h"
#include "node/network.h"

namespace trireme::embedded {
std::string_view server_unit();
std::string_view node_unit();
std::string_view example_settings();
}  // namespace trireme::embedded

namespace trireme::setup {
namespace {

constexpr std::string_view kPackagedProgram = "/usr/bin/trireme";

/// A line for each program that is missing, and the command that installs them where apt is.
std::vector<std::string> missing_programs(const settings::Settings& settings) {
  struct Need {
    bool is_needed;
    const char* program;
    const char* debian_package;
    const char* purpose;
  };
  const bool starts_containerd = settings.node && settings.node->runtime.endpoint.empty();
  const Need needs[] = {
      {starts_containerd, "containerd", "containerd", "runs the containers"},
      {starts_containerd, "ctr", "containerd", "imports images"},
      {starts_containerd, "runc", "runc", "starts a container"},
      {settings.node.has_value(), "iptables", "iptables", "serves host ports"},
      {settings.node.has_value(), "modprobe", "kmod", "loads the kernel's modules"},
      {settings.node && settings.node->ingress, "nginx", "nginx-light", "serves Ingresses"},
      {settings.server && settings.server->store.runs_member, "etcd", "etcd-server", "keeps the cluster's objects"}};
  std::vector<std::string> lines;
  std::set<std::string_view> packages;
  for (const Need& need : needs) {
    if (!need.is_needed || linux::find_program(need.program, {"/usr/sbin", "/sbin"})) continue;
    lines.push_back(fmt::format("{}, which {}", need.program, need.purpose));
    packages.insert(need.debian_package);
  }
  if (starts_containerd && !node::cni_program_folder(settings.node->runtime.cni_bin_dir).ok()) {
    lines.emplace_back("the CNI plugins, which connect the pods");
    packages.insert("containernetworking-plugins");
  }
  if (!packages.empty() && linux::find_program("apt-get"))
    lines.push_back(fmt::format("to install them: apt-get install {}", join_texts(packages, " ")));
  return lines;
}

class Installer {
 public:
  Installer(const Installation& installation, std::string program)
      : given_(installation), program_(std::move(program)) {}

  Status run() const {
    if (!linux::is_controlled_by_root(program_))
      fmt::print(
          "Warning: root runs {} at every boot, and another user can replace it. Copy it to /opt/kubernetes/bin as "
          "root, and run `trireme install` from there\n",
          program_);
    const std::string file(config::kSettingsFile);
    const std::string before = linux::read_file(file).value_or(std::string(embedded::example_settings()));
    const std::string settings = with_more_settings(before, given_.more_settings);
    struct stat existing {};
    const mode_t mode = ::stat(file.c_str(), &existing) == 0 ? existing.st_mode & 0777 : 0644;
    if (!linux::exists(file) || settings != before)
      TRY(write(file, settings, settings.find("\ntoken:") == std::string::npos ? mode : 0600));
    if (!given_.join_arguments.empty())
      TRY(write("/etc/default/trireme-node", fmt::format("JOIN=\"{}\"\n", given_.join_arguments), 0600));
    if (program_ != kPackagedProgram || !linux::exists("/lib/systemd/system/" + unit())) TRY(write_program_files());
    TRY(require_mounts());
    // A power cut soon after an unpacking would otherwise leave a service with half a program.
    if (!given_.dry_run) TRY(linux::sync_file_system(program_));
    if (!given_.is_node) TRY(link("/root/.kube/config", given_.settings.machine.kubeconfig_file()));
    if (given_.is_takeover) return {};
    TRY(systemctl({"enable", unit()}));
    if (!given_.starts) return {};
    TRY(systemctl({"daemon-reload"}));
    if (!systemctl({"restart", unit()}).ok()) {
      auto log = linux::run_program({"journalctl", "--unit=" + unit(), "--lines=15", "--output=cat"});
      return Status::unavailable(fmt::format("{} has not started, and systemd keeps trying. The end of its log:\n{}",
                                             unit(), std::move(log).value_or("")));
    }
    if (!given_.dry_run) print_next_steps();
    return {};
  }

 private:
  std::string unit() const { return host::unit_name(given_.is_node); }

  /// Prints the step; false if it is not to be done.
  bool announce(const std::string& step) const {
    fmt::print("{}{}\n", given_.dry_run ? "Would " : "  ", step);
    std::fflush(stdout);
    return !given_.dry_run;
  }

  Status write(const std::string& path, std::string_view text, mode_t mode) const {
    if (!announce("write " + path)) return {};
    TRY(linux::make_dirs(std::filesystem::path(path).parent_path()));
    return linux::replace_file(path, text, mode);
  }

  /// What is at `path` stays.
  Status link(const std::string& path, const std::string& target) const {
    std::error_code error;
    if (std::filesystem::exists(std::filesystem::symlink_status(path, error)) ||
        !announce(fmt::format("link {} to {}", path, target)))
      return {};
    TRY(linux::make_dirs(std::filesystem::path(path).parent_path()));
    return ::symlink(target.c_str(), path.c_str()) == 0 ? Status() : linux::errno_status("link", path, errno);
  }

  Status systemctl(std::vector<std::string> words) const {
    words.insert(words.begin(), "systemctl");
    return announce(fmt::format("run {}", join_texts(words, " "))) ? linux::run_program(words).status() : Status();
  }

  /// The unit waits for the disks of the default data folder. A drop-in names those of another folder, or of a link's
  /// target.
  Status require_mounts() const {
    const std::string file = fmt::format("/etc/systemd/system/{}.d/data-folder.conf", unit());
    const config::DataFolder& folder = given_.settings.machine;
    std::string lines;
    for (const std::string& path :
         {folder.store_folder(), folder.etcd_folder(), folder.containerd_folder(), folder.local_path_folder()}) {
      std::error_code error;
      const std::string target = std::filesystem::weakly_canonical(path, error);
      if (error || (folder.in_default_folder() && target == path)) continue;
      lines += fmt::format("RequiresMountsFor={}\n", host::quoted_for_unit(target));
    }
    if (!lines.empty()) return write(file, "[Unit]\n" + lines, 0644);
    return linux::exists(file) && announce("remove " + file) ? linux::remove_tree(file) : Status();
  }

  Status write_unit(const std::string& name, std::string_view packaged) const {
    const std::string text = replace_all(std::string(packaged), kPackagedProgram, program_);
    return write("/etc/systemd/system/" + name, replace_all(text, " file:/usr/share/doc/trireme/install.md", ""), 0644);
  }

  /// What the Debian package would have brought.
  Status write_program_files() const {
    TRY(write_unit(unit(), given_.is_node ? embedded::node_unit() : embedded::server_unit()));
    // `trireme promote` makes a standby a server.
    if (given_.settings.standby_interval) TRY(write_unit("trireme.service", embedded::server_unit()));
    TRY(link("/usr/local/bin/trireme", program_));
    if (!announce("write man pages and completions below /usr/local/share")) return {};
    for (const auto& [name, content] : given_.manuals) {
      const std::filesystem::path path = "/usr/local/share/" + name;
      TRY(linux::make_dirs(path.parent_path()));
      TRY(linux::write_file(path, content, 0644));
    }
    return {};
  }

  void print_next_steps() const {
    fmt::print("Trireme runs. Its settings are in {}, and `trireme status` shows how it is.\n", config::kSettingsFile);
    if (given_.is_node) return;
    if (!linux::find_program("kubectl"))
      fmt::print("kubectl is not installed: https://kubernetes.io/docs/tasks/tools/\n");
    fmt::print("`trireme token create --print-join-command` prints how another machine joins.\n");
  }

  const Installation& given_;
  const std::string program_;
};

}  // namespace

std::string with_more_settings(std::string text, const std::string& settings) {
  if (settings.empty()) return text;
  if (!text.empty() && !text.ends_with('\n')) text += '\n';
  // A key may appear only once in a document, and later documents override.
  const bool has_settings = std::ranges::any_of(api::split_yaml_documents(text), [](std::string_view document) {
    return !api::parse_yaml(document).value_or({}).is_null();
  });
  return text + (has_settings ? "---\n" : text.empty() ? "" : "\n") + settings;
}

Status check_role(const config::DataFolder& folder, bool is_node) {
  if (!linux::exists(is_node ? folder.last_start_file() : folder.membership_file())) return {};
  return Status::bad_request(
      fmt::format("this machine is a {}: run `trireme install{}`, or `trireme reset` to begin again",
                  is_node ? "server" : "node", is_node ? "" : " join"));
}

std::vector<std::string> what_host_lacks(const Installation& installation) {
  std::vector<std::string> lacks = missing_programs(installation.settings);
  if ((installation.starts || installation.is_takeover) && !linux::is_directory("/run/systemd/system"))
    lacks.emplace_back("a running systemd; without it, have your init system run `trireme server`");
  for (const diagnosis::Finding& finding : diagnosis::examine(installation.settings, real_clock()->now())) {
    // A cluster that is unwell must not keep its upgrade from being installed.
    if (finding.subject == "runtime" || finding.subject == "cluster" || finding.subject == "parts" ||
        finding.subject == "user" || (installation.is_takeover && finding.subject == "ports"))
      continue;
    const bool stops = finding.level == diagnosis::Finding::Level::kProblem &&
                       host::Host{installation.settings.machine}.running_process() == 0;
    if (stops) lacks.push_back(finding.subject + ": " + finding.text);
    if (!stops && finding.level != diagnosis::Finding::Level::kOk)
      fmt::print(installation.is_takeover ? stderr : stdout, "Warning: {}: {}\n", finding.subject, finding.text);
  }
  const std::string program = linux::executable_of(::getpid()).value_or("");
  if (program.find_first_of(" \t\"'\\%$") != std::string::npos || !program.ends_with("/trireme"))
    lacks.push_back(
        fmt::format("a place from which a unit can run {}: move it to /opt/kubernetes/bin/trireme", program));
  return lacks;
}

Status install(const Installation& installation) {
  if (::geteuid() != 0 && !installation.dry_run) return {Reason::kForbidden, "installing needs root"};
  const std::vector<std::string> lacks =
      installation.is_takeover ? std::vector<std::string>() : what_host_lacks(installation);
  if (!lacks.empty())
    return Status::bad_request(
        fmt::format("nothing was installed, because this host lacks:\n  {}", join_texts(lacks, "\n  ")));
  return Installer(installation, linux::executable_of(::getpid()).value_or("")).run();
}

}  // namespace trireme::setup
