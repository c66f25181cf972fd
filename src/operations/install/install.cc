#include "operations/install/install.h"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <filesystem>
#include <map>
#include <optional>

#include "base/text.h"
#include "linux/copy.h"
#include "linux/file.h"
#include "linux/selinux.h"
#include "operations/link_step.h"
#include "upgrade/shipped_programs.h"

namespace trireme::embedded {
std::string_view server_unit();
std::string_view node_unit();
std::string_view example_settings();
}  // namespace trireme::embedded

namespace trireme::operations {
namespace {

constexpr std::string_view kPackagedProgram = "/usr/bin/trireme";

struct FileState {
  std::optional<std::string> text;  ///< Nothing: there is no such file.
  mode_t mode = 0644;

  static FileState of(const std::string& path) {
    struct stat info {};
    if (::stat(path.c_str(), &info) != 0) return {};
    return {linux::read_file(path).value_or(""), info.st_mode & 0777};
  }
  bool operator==(const FileState&) const = default;
};
using Files = std::map<std::string, FileState>;

Status write_files(const Files& files) {
  for (const auto& [path, wanted] : files) {
    if (FileState::of(path) == wanted) continue;
    TRY(linux::make_dirs(std::filesystem::path(path).parent_path()));
    TRY(wanted.text ? linux::replace_file(path, *wanted.text, wanted.mode) : linux::remove_tree(path));
  }
  return {};
}

class Installer {
 public:
  Installer(const host::Host& host, const Installation& installation) : host_(host), given_(installation) {}

  /// The plan refers to this object.
  Plan plan() {
    // This step is undone last, when the earlier files are back.
    steps_.push_back({"", [] { return Status(); }, [this] { return has_restarted_ ? restart() : Status(); }});
    add_settings();
    if (given_.program != kPackagedProgram || !linux::exists(host_.path("/lib/systemd/system/" + unit_)))
      add_program_files();
    for (const std::string& name : given_.commands) add_command(name);
    add_required_mounts();
    if (!given_.is_node) add_kubeconfig_step(host_, steps_);
    steps_.push_back({"", [this] { return linux::label_as_service_program(given_.program); }, [] { return Status(); }});
    // A power cut soon after an unpacking would otherwise leave a service with half a program.
    steps_.push_back({"", [this] { return linux::sync_file_system(given_.program); }, [] { return Status(); }});
    if (given_.service != Installation::Service::kUntouched) add_enabling();
    if (given_.service == Installation::Service::kStarted) add_start();
    if (given_.service == Installation::Service::kQueued) add_queued_start();
    return {.command = "trireme install",
            .steps = std::move(steps_),
            .verify = [this] { return verify(); },
            .if_undone = "the installation is as it was before",
            .progress = Progress::kAlways};
  }

 private:
  Step files_step(std::string name, const Files& files) {
    Files before;
    for (const auto& [path, state] : files) before[path] = FileState::of(path);
    changes_files_ = changes_files_ || before != files;
    return {std::move(name), std::bind_front(write_files, files), std::bind_front(write_files, before)};
  }

  void add_files(std::string name, const Files& files) {
    steps_.push_back(files_step(std::move(name), files));
    written_.insert(files.begin(), files.end());
  }

  void add_file(const std::string& path, std::string text, mode_t mode = 0644) {
    add_files("write " + path, {{path, {std::move(text), mode}}});
  }

  void add_settings() {
    const std::string file = host_.path(config::kSettingsFile);
    const FileState before = FileState::of(file);
    const std::string text = config::with_more_settings(before.text.value_or(std::string(embedded::example_settings())),
                                                        given_.more_settings);
    const bool has_secret = std::ranges::any_of(std::array{"\ntoken:", "\nserver-token:", "\ninitial-ca:"},
                                                [&](const char* key) { return ("\n" + text).contains(key); });
    if (text != before.text) add_file(file, text, has_secret ? 0600 : before.mode);
    if (!given_.join_arguments.empty())
      add_file(host_.path("/etc/default/trireme-node"), fmt::format("JOIN=\"{}\"\n", given_.join_arguments), 0600);
  }

  /// What the Debian package would have brought.
  void add_program_files() {
    const auto add_unit = [&](bool is_node) {
      const std::string packaged(is_node ? embedded::node_unit() : embedded::server_unit());
      add_file(host_.unit_file(host::unit_name(is_node)),
               replace_all(replace_all(packaged, kPackagedProgram, given_.program),
                           " file:/usr/share/doc/trireme/install.md", ""));
    };
    add_unit(given_.is_node);
    if (given_.is_standby) add_unit(/*is_node=*/false);  // `trireme promote` makes a standby a server.
    add_command("trireme");
    if (is_read_only("/usr/local/share")) return;
    Files manuals;
    for (const auto& [name, text] : given_.manuals) manuals[host_.path("/usr/local/share/" + name)] = {text};
    steps_.push_back(as_convenience(files_step("write man pages and completions below /usr/local/share", manuals)));
  }

  bool is_read_only(std::string_view folder) const {
    std::filesystem::path existing = host_.path(folder);
    while (!linux::exists(existing)) existing = existing.parent_path();
    return ::access(existing.c_str(), W_OK) != 0 && errno == EROFS;
  }

  void add_command(const std::string& name) {
    const char* folder = is_read_only(kCommandFolder) ? kOtherCommandFolder : kCommandFolder;
    add_link_step(host_, fmt::format("{}/{}", folder, name), given_.program, steps_);
  }

  /// The unit waits for the disks of the default data folder. A drop-in names those of another folder, or of a link's
  /// target.
  void add_required_mounts() {
    const std::string file = host_.unit_file(unit_ + ".d/data-folder.conf");
    const config::DataFolder& folder = host_.data;
    std::string lines;
    for (const std::string& path :
         {folder.store_folder(), folder.etcd_folder(), folder.containerd_folder(), folder.local_path_folder()}) {
      std::error_code error;
      const std::string target = std::filesystem::weakly_canonical(path, error);
      if (error || (folder.in_default_folder() && target == path)) continue;
      lines += fmt::format("RequiresMountsFor={}\n", host::quoted_for_unit(target));
    }
    if (!lines.empty()) return add_file(file, "[Unit]\n" + lines);
    if (linux::exists(file)) add_files("remove " + file, {{file, {}}});
  }

  void add_enabling() {
    std::error_code error;
    const bool was_enabled = std::filesystem::is_symlink(host_.unit_file("multi-user.target.wants/" + unit_), error);
    steps_.push_back({"run systemctl enable " + unit_,
                      [this] {
                        return host_.systemctl({"enable", unit_});
                      },
                      [=, this] {
                        return was_enabled ? Status() : host_.systemctl({"disable", unit_});
                      }});
  }

  /// Without earlier settings that have worked, there is nothing to return to, and systemd keeps trying.
  void add_start() {
    Step start{"run systemctl restart " + unit_, [this] {
                 has_restarted_ = true;
                 return restart();
               }};
    if (changes_files_ && host_.main_process(unit_) != 0) start.undo = [] { return Status(); };
    steps_.push_back(std::move(start));
  }

  void add_queued_start() {
    steps_.push_back({"run systemctl restart --no-block " + unit_, [this]() -> Status {
                        TRY(host_.systemctl({"daemon-reload"}));
                        return host_.systemctl({"restart", "--no-block", unit_});
                      }});
  }

  Status restart() const {
    TRY(host_.systemctl({"daemon-reload"}));
    if (host_.systemctl({"restart", unit_}).ok()) return {};
    return Status::unavailable(
        fmt::format("{} has not started. The end of its log:\n{}", unit_, host_.log_tail(unit_)));
  }

  Status verify() const {
    for (const auto& [path, wanted] : written_) {
      if (FileState::of(path).text != wanted.text) return Status::internal(path + " differs from what was written");
    }
    if (given_.service != Installation::Service::kStarted || host_.systemctl({"is-active", unit_}).ok()) return {};
    return Status::unavailable(fmt::format("{} has ended after its start:\n{}", unit_, host_.log_tail(unit_)));
  }

  const host::Host& host_;
  const Installation& given_;
  const std::string unit_ = host::unit_name(given_.is_node);
  std::vector<Step> steps_;
  Files written_;
  bool changes_files_ = false;
  bool has_restarted_ = false;
};

}  // namespace

Status check_role(const host::Host& host, bool is_node) {
  if (host.role() != (is_node ? host::Role::kServer : host::Role::kNode)) return {};
  return Status::bad_request(
      is_node ? "this machine is a server: run `trireme install`. To make it a node, run `trireme server leave` or "
                "`trireme detach` first"
              : "this machine is a node: run `trireme install join`. To make it a server, add --join, --token and "
                "--ca-hash of `trireme token create --control-plane --print-join-command`");
}

Status install(const Runner& runner, const Installation& installation) {
  Installer installer(runner.host, installation);
  TRY(runner.run(installer.plan()));
  // A release that was unpacked over another leaves that one's programs, which the service has used until now.
  if (installation.service == Installation::Service::kStarted && !runner.dry_run)
    static_cast<void>(upgrade::remove_unused_shipped_programs(installation.program));
  return {};
}

}  // namespace trireme::operations
