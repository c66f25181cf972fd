#include "node/containerd.h"

#include <fmt/format.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <cstring>
#include <filesystem>
#include <thread>
#include <utility>

#include "base/descriptor.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "host/program_versions.h"
#include "linux/abilities.h"
#include "linux/file.h"
#include "linux/log_tail.h"
#include "linux/process.h"
#include "linux/survivors.h"
#include "node/cni_state.h"
#include "node/containerd_damage.h"
#include "node/usual_places.h"

namespace trireme::node {
namespace {

constexpr auto kStopGrace = std::chrono::seconds(10);
constexpr std::string_view kOomScoreAdjustment = "-999";  // as containerd's own unit has it

/// containerd's last line is "containerd: CAUSE" when it refuses to start. Returns ": CAUSE", or nothing.
std::string cause_in_log(const std::string& log_file) {
  constexpr std::string_view kProgram = "containerd";
  const std::string last = linux::last_log_lines(log_file, 1);
  return last.starts_with(fmt::format("{}: ", kProgram)) ? last.substr(kProgram.size()) : "";
}

/// Where no overlay can be mounted, as in a container or on NFS, the slower snapshotter that copies has to do. A
/// snapshotter that has images stays, because the other would not find them.
std::string_view snapshotter(const std::string& folder) {
  for (const std::string_view name : {"overlayfs", "native"}) {
    if (!linux::list_dir(fmt::format("{}/root/io.containerd.snapshotter.v1.{}/snapshots", folder, name)).empty() &&
        copies_images(folder) == (name == "native"))
      return name;
  }
  const Status mounted = linux::try_overlay(folder);
  if (!mounted.is(Reason::kBadRequest)) return "overlayfs";
  log::warning("containerd copies each image for each container, which is slow and takes space", {{"reason", mounted}});
  return "native";
}

/// A runtime besides runc, which containerd offers under `handler` when its program is installed.
struct OtherRuntime {
  std::string_view handler;
  std::string_view program;
  std::string_view type;  ///< Empty: the program takes runc's place below runc's shim.
};
constexpr OtherRuntime kOtherRuntimes[] = {{"crun", "crun", ""},
                                           {"nvidia", "nvidia-container-runtime", ""},
                                           {"runsc", "containerd-shim-runsc-v1", "io.containerd.runsc.v1"},
                                           {"kata", "containerd-shim-kata-v2", "io.containerd.kata.v2"}};

std::string other_runtimes() {
  std::string text;
  for (const OtherRuntime& runtime : kOtherRuntimes) {
    const auto program = linux::find_program(std::string(runtime.program));
    if (!program) continue;
    const std::string table =
        fmt::format(R"(plugins."io.containerd.grpc.v1.cri".containerd.runtimes.{})", runtime.handler);
    text += fmt::format("    [{}]\n      runtime_type = {}\n", table,
                        toml_string(runtime.type.empty() ? "io.containerd.runc.v2" : runtime.type));
    if (runtime.type.empty())
      text += fmt::format("      [{}.options]\n        BinaryName = {}\n", table, toml_string(*program));
  }
  return text;
}

/// containerd 2.1 replaces `bin_dir` by `bin_dirs`, which older ones ignore.
std::string cni_programs_setting(const std::string& folder, const std::string& version_line) {
  const bool has_list = host::ProgramVersion::find_in(version_line) >= host::ProgramVersion{2, 1};
  return has_list ? "bin_dirs = [" + toml_string(folder) + "]" : "bin_dir = " + toml_string(folder);
}

/// With a digest of the files, so that a change of one restarts containerd at the next start.
std::string imports_setting(const ContainerdOptions& options) {
  std::vector<std::string> folders = options.drop_in_folders;
  folders.push_back(options.folder + "/conf.d");
  std::vector<std::string> patterns;
  std::string contents;
  for (const std::string& folder : folders) {
    patterns.push_back(toml_string(folder + "/*.toml"));
    for (const std::string& name : linux::list_dir(folder)) {
      if (!name.ends_with(".toml")) continue;
      contents += name;
      contents += linux::read_file(fmt::format("{}/{}", folder, name)).value_or("");
    }
  }
  return fmt::format("imports = [{}]  # {:08x}", join_texts(patterns, ", "), fnv1a_32(contents));
}

std::string configuration(const ContainerdOptions& options, const std::string& socket,
                          const std::string& version_line) {
  return fmt::format(
      R"(# Written by trireme at every start; changes are lost.
# Digest of the program's version: {version:08x}
version = 2
{imports}
root = {root}
state = {state}
disabled_plugins = ["io.containerd.snapshotter.v1.btrfs", "io.containerd.snapshotter.v1.zfs",
  "io.containerd.snapshotter.v1.devmapper", "io.containerd.snapshotter.v1.aufs", "io.containerd.tracing.processor.v1.otlp",
  "io.containerd.internal.v1.tracing"]

[grpc]
  address = {socket}

[plugins."io.containerd.internal.v1.opt"]
  path = {programs}

[plugins."io.containerd.grpc.v1.cri"]
  sandbox_image = {sandbox}
  restrict_oom_score_adj = {restrict}
{selinux}  stream_server_address = "127.0.0.1"
  max_container_log_line_size = 16384
  enable_cdi = true
  # The defaults of containerd 2 and of k3s.
  enable_unprivileged_ports = true
  enable_unprivileged_icmp = true
  [plugins."io.containerd.grpc.v1.cri".containerd]
    snapshotter = {snapshotter}
    discard_unpacked_layers = true
    [plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
      runtime_type = "io.containerd.runc.v2"
{other_runtimes}  [plugins."io.containerd.grpc.v1.cri".cni]
    {cni_programs}
    conf_dir = {cni_configuration}
  [plugins."io.containerd.grpc.v1.cri".registry]
    config_path = {registries}
{logins})",
      fmt::arg("version", fnv1a_32(version_line)), fmt::arg("imports", imports_setting(options)),
      fmt::arg("other_runtimes", other_runtimes()), fmt::arg("root", toml_string(options.folder + "/root")),
      fmt::arg("programs", toml_string(options.folder + "/opt")),
      fmt::arg("state", toml_string(options.folder + "/state")), fmt::arg("socket", toml_string(socket)),
      fmt::arg("sandbox", toml_string(options.sandbox_image)), fmt::arg("restrict", !linux::can_lower_oom_score()),
      fmt::arg("selinux", options.confines_by_selinux ? "  enable_selinux = true\n" : ""),
      fmt::arg("snapshotter", toml_string(snapshotter(options.folder))),
      fmt::arg("cni_programs", cni_programs_setting(options.cni_program_folder, version_line)),
      fmt::arg("cni_configuration", toml_string(options.cni_config_folder)),
      fmt::arg("logins", login_tables(options.registries)),
      fmt::arg("registries", toml_string(options.folder + "/registries")));
}

/// An edited file no longer shows what the running containerd has read.
bool was_edited_since_launch(const std::string& file, const std::string& pid_file) {
  std::error_code error;
  const auto launched = std::filesystem::last_write_time(pid_file, error);
  return !error && std::filesystem::last_write_time(file, error) > launched;
}

/// Lets containerd read `wanted` and its imports, without starting it.
Status check_configuration(const std::string& file, const std::string& wanted) {
  // An unchanged file needs no copy, so that a renewal works on a full disk.
  const std::string checked = linux::read_file(file).value_or("") == wanted ? file : file + ".next";
  TRY(linux::update_file(checked, wanted, 0600));
  const auto dump = linux::run_program({"containerd", "--config", checked, "config", "dump"},
                                       {.timeout = std::chrono::seconds(30), .quote_arguments = false});
  if (checked != file) ::unlink(checked.c_str());
  return dump.status();
}

Status check_version_fits(const std::string& folder, const std::string& version_line) {
  const auto program = host::ProgramVersion::find_in(version_line);
  const auto data = host::recorded_data_version(folder);
  return program && data ? host::check_containerd_reads(*program, *data, folder) : Status();
}

/// Go lets a heap double between collections. The shims use this percentage instead, and it suits containerd too.
linux::Environment memory_settings() {
  return std::getenv("GOGC") == nullptr ? linux::Environment{{"GOGC", "40"}} : linux::Environment();
}

/// Invalid if nothing listens.
Descriptor connect_to_containerd(const std::string& socket) {
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (socket.size() >= sizeof address.sun_path) return Descriptor();
  std::memcpy(address.sun_path, socket.data(), socket.size());
  Descriptor client(::socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0));
  if (::connect(client.get(), reinterpret_cast<sockaddr*>(&address), sizeof address) != 0) return Descriptor();
  return client;
}

}  // namespace

Result<ContainerdOptions> last_containerd_options(const std::string& folder) {
  TRY_ASSIGN(const std::string text, linux::read_file(folder + "/config.toml"));
  const auto setting = [&](std::string_view name) -> std::string {
    for (const std::string_view line : split_list(text, '\n')) {
      const size_t open = line.find('"'), close = line.rfind('"');
      if (line.substr(0, line.find(" = ")) == name && open < close)
        return std::string(line.substr(open + 1, close - open - 1));
    }
    return {};
  };
  ContainerdOptions options;
  options.folder = folder;
  options.only_removes_pods = true;
  options.cni_config_folder = setting("conf_dir");
  options.cni_program_folder = setting("bin_dir") + setting("bin_dirs");  // The file has one of them.
  options.sandbox_image = setting("sandbox_image");
  options.confines_by_selinux = text.contains("enable_selinux = true");
  if (setting("imports").starts_with(kUsualDropInFolder)) options.drop_in_folders.emplace_back(kUsualDropInFolder);
  return options;
}

bool copies_images(const std::string& folder) {
  return linux::read_file(folder + "/config.toml").value_or("").contains(R"(snapshotter = "native")");
}

Status check_containerd_folder(const std::string& folder) {
  const std::string socket = folder + "/containerd.sock";
  if (socket.size() + sizeof ".ttrpc" < sizeof sockaddr_un::sun_path) return {};
  return Status::bad_request(fmt::format(
      "the data folder's path is too long: a Unix socket's name may have {} characters, {} has {}; choose a shorter "
      "--data-dir",
      sizeof sockaddr_un::sun_path - sizeof ".ttrpc" - 1, socket, socket.size()));
}

pid_t running_containerd(const std::string& folder) {
  return linux::find_daemon(folder + "/containerd.pid", "containerd", folder + "/config.toml");
}

std::vector<pid_t> running_shims(const std::string& folder) {
  std::vector<pid_t> processes = linux::all_processes();
  std::erase_if(processes, [address = folder + "/containerd.sock"](pid_t pid) {
    const std::vector<std::string> words = linux::command_line_of(pid);
    return words.empty() || !words[0].ends_with("containerd-shim-runc-v2") || std::ranges::count(words, address) == 0;
  });
  return processes;
}

Containerd::Containerd(const std::string& folder)
    : folder_(folder),
      configuration_file_(folder + "/config.toml"),
      socket_(folder + "/containerd.sock"),
      log_file_(folder + "/containerd.log"),
      pid_file_(folder + "/containerd.pid"),
      tasks_folder_(folder + "/state/io.containerd.runtime.v2.task/k8s.io"),
      pid_(running_containerd(folder)) {}

Result<std::unique_ptr<Containerd>> Containerd::start(const ContainerdOptions& options, const std::stop_token& stop) {
  auto containerd = std::unique_ptr<Containerd>(new Containerd(options.folder));
  const std::string& socket = containerd->socket_;
  containerd->leases_folder_ = options.cni_leases_folder;
  TRY(check_containerd_folder(options.folder));
  TRY(linux::make_dirs(options.folder, 0711));
  if (containerd->pid_ != 0) {
    ::kill(containerd->pid_, SIGCONT);  // A suspended containerd would block the start for good.
    if (options.only_removes_pods && linux::exists(socket) &&
        last_containerd_options(options.folder).value_or({}).cni_config_folder == options.cni_config_folder)
      return containerd;
  }
  TRY(write_hosts_files(options.registries, options.folder + "/registries"));
  const auto version = linux::run_program({"containerd", "--version"}, {.timeout = std::chrono::seconds(10)});
  const std::string version_line = version.ok() ? *version : "";
  const std::string wanted = configuration(options, socket, version_line);
  const Status fits = check_version_fits(options.folder, version_line);
  if (containerd->pid_ != 0) {
    // A program that does not even print its version must not replace one that runs.
    const bool has_changed =
        version.ok() && (linux::read_file(containerd->configuration_file_).value_or("") != wanted ||
                         was_edited_since_launch(containerd->configuration_file_, containerd->pid_file_) ||
                         linux::KeptProcess(linux::kKeptContainerd, options.folder).needs_renewal(containerd->pid_));
    if (!has_changed || stop.stop_requested()) return containerd;
    if (const Status valid = fits.ok() ? check_configuration(containerd->configuration_file_, wanted) : fits;
        !valid.ok()) {
      containerd->refusal_ = Status::bad_request(
          fmt::format("containerd keeps its earlier configuration until this is fixed and Trireme is restarted: {}",
                      valid.message()));
      log::error("containerd is not renewed", {{"error", containerd->refusal_}});
      return containerd;
    }
    TRY(linux::end_for_renewal("containerd", containerd->pid_, kStopGrace));
  }
  TRY(fits);
  if (const auto started = host::ProgramVersion::find_in(version_line))
    host::record_data_version(options.folder, *started);
  TRY(linux::update_file(containerd->configuration_file_, wanted, 0600));  // It may hold logins.
  remove_torn_cni_files(kCniResultsFolder, options.cni_leases_folder);
  TRY(containerd->launch());
  return containerd;
}

Status Containerd::recover_database() const {
  if (!has_damaged_database(folder_)) return {};
  if (!running_shims(folder_).empty()) {
    return Status::unavailable(
        "containerd's database is damaged, and containers still run. Stop Trireme, end them with `trireme reset "
        "--keep-data`, and start it");
  }
  // No sandbox is left that would return its address.
  if (!leases_folder_.empty()) TRY(linux::remove_tree(leases_folder_));
  return discard_damaged_database(folder_);
}

Status Containerd::launch() {
  TRY(recover_database());
  ::unlink(socket_.c_str());
  if (!linux::find_program("containerd")) {
    return Status::not_found("containerd is not installed; on Debian: apt-get install containerd runc");
  }
  TRY_ASSIGN(
      const linux::ChildProcess child,
      linux::ChildProcess::spawn(
          {{"containerd", "--config", configuration_file_}, memory_settings(), log_file_, /*new_session=*/true}));
  pid_ = child.pid();
  linux::KeptProcess(linux::kKeptContainerd, folder_).record(pid_);
  // Under its shims the containers outlive it, but nothing can be started or stopped without it: it is the last to go.
  (void)linux::write_existing(fmt::format("/proc/{}/oom_score_adj", pid_), kOomScoreAdjustment);
  // On a full disk the next start finds it by its name.
  static_cast<void>(linux::replace_file(pid_file_, fmt::format("{}\n", pid_), 0644));
  return {};
}

Status Containerd::wait_ready(Duration timeout, const std::stop_token& stop) {
  auto deadline = std::chrono::steady_clock::now() + timeout;
  while (!connect_to_containerd(socket_).valid()) {
    if (stop.stop_requested()) return Status::timeout("stopped before containerd answered");
    bool alive = linux::executable_of(pid_).has_value();
    if (!alive || std::chrono::steady_clock::now() > deadline) {
      if (alive)
        return Status::unavailable(fmt::format(
            "containerd does not answer; its log is {}. If it hangs for good, run `kill -KILL {}`", log_file_, pid_));
      ::waitpid(std::exchange(pid_, 0), nullptr, WNOHANG);
      return Status::unavailable(
          fmt::format("containerd ended at its start{}; its log is {}", cause_in_log(log_file_), log_file_));
    }
    std::this_thread::sleep_for(std::chrono::milliseconds(5));
  }
  if (!has_damaged_database(folder_)) return {};
  this->stop();
  return Status::unavailable("containerd's database is damaged; its log is " + log_file_);
}

void Containerd::keep(std::shared_ptr<Clock> clock) {
  keeper_ =
      std::make_unique<linux::ProcessKeeper>("containerd", log_file_, std::move(clock), [this]() -> Result<pid_t> {
        TRY(launch());
        return pid_;
      });
  keeper_->watch(pid_);
}

Status Containerd::check(const std::stop_token& stop) const {
  const auto accepts = [&] { return stop.stop_requested() || connect_to_containerd(socket_).valid(); };
  if (wait_until(accepts, std::chrono::seconds(5), std::chrono::milliseconds(100))) return refusal_;
  if (has_damaged_database(folder_)) return Status::unavailable("containerd's database is damaged: restart Trireme");
  return Status::unavailable(fmt::format("containerd has ended{}; its log is {}", cause_in_log(log_file_), log_file_));
}

bool Containerd::has_containers() const { return !linux::list_dir(tasks_folder_).empty(); }

void Containerd::stop() {
  keeper_.reset();
  if (pid_ == 0) return;
  linux::terminate_process(pid_, kStopGrace);
  ::unlink(pid_file_.c_str());
  pid_ = 0;
}

}  // namespace trireme::node
