#include "ingress/nginx.h"

#include <fmt/format.h>
#include <grp.h>
#include <pwd.h>
#include <signal.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <thread>
#include <utility>

#include "base/cut_off.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "ingress/nginx_text.h"
#include "ingress/old_workers.h"
#include "linux/file.h"
#include "linux/process.h"
#include "linux/socket_handover.h"
#include "linux/stop_processes.h"
#include "linux/survivors.h"

namespace trireme::ingress {
namespace {

constexpr auto kStopGrace = std::chrono::seconds(5);
constexpr auto kRenewalTimeout = std::chrono::seconds(30);
constexpr auto kWorkersOverlap = std::chrono::milliseconds(100);  // As at a reload.

/// Debian's folder is not on everybody's PATH.
std::optional<std::string> program() { return linux::find_program("nginx", {"/usr/sbin", "/usr/local/sbin"}); }

std::vector<std::string> command(const std::string& folder, const std::string& file) {
  return {program().value_or("nginx"), "-p", folder, "-c", file, "-e", folder + "/error.log"};
}

bool is_nginx(pid_t pid) {
  const auto running = linux::executable_of(pid);
  return running && running->ends_with("nginx");
}

/// Workers outlive a master that was killed. They keep its process group and the ports.
void end_workers(pid_t master) {
  for (const pid_t pid : linux::all_processes()) {
    if (::getpgid(pid) == master && is_nginx(pid)) linux::terminate_process(pid, Duration::zero());
  }
}

/// The first thing that nginx says of `file`, without the place: the file is ours, and lines in it move.
std::string complaint(const Status& status, const std::string& file) {
  const std::string& text = status.message();
  const size_t mark = text.find("[emerg] ");
  if (mark == std::string::npos) return text;
  const std::string first = text.substr(mark + 8, text.find('\n', mark) - mark - 8);
  return first.substr(0, first.find(" in " + file));
}

bool is_master_in(const std::string& folder, pid_t pid) {
  const auto names_folder = [&](const std::string& word) { return word.contains(folder); };
  return pid != 0 && is_nginx(pid) && std::ranges::any_of(linux::command_line_of(pid), names_folder);
}

/// The masters and workers of `folder`, except those of `master`. They are known by their standard output.
std::vector<pid_t> replaced_processes(const std::string& folder, pid_t master) {
  if (!linux::exists(folder + "/error.log")) return {};
  std::vector<pid_t> processes = linux::all_processes();
  std::erase_if(processes, [&](pid_t pid) {
    std::error_code error;
    return !is_nginx(pid) || ::getpgid(pid) == master ||
           !std::filesystem::equivalent(fmt::format("/proc/{}/fd/1", pid), folder + "/error.log", error);
  });
  return processes;
}

/// The workers finish their requests. The master is killed, because at an orderly end it would delete the pid file and
/// the Unix sockets, which its successor uses.
void retire(pid_t master) {
  ::kill(master, SIGKILL);
  ::kill(-master, SIGQUIT);
  linux::terminate_process(master, Duration::zero());
}

Result<pid_t> launch_master(const std::string& folder, const std::vector<Descriptor>& listeners) {
  linux::SpawnOptions options{
      .arguments = command(folder, folder + "/nginx.conf"), .log_file = folder + "/error.log", .new_session = true};
  std::string numbers;
  for (const Descriptor& listener : listeners) numbers += fmt::format("{};", listener.get());
  if (!numbers.empty()) options.environment = {{"NGINX", numbers}};
  return linux::spawn_with_sockets(options, listeners);
}

Status make_workers_folder(const std::string& path, const std::string& user) {
  TRY(linux::make_dirs(path, user.empty() ? 0700 : 0710));
  const passwd* entry = user.empty() ? nullptr : ::getpwnam(user.c_str());
  if (entry != nullptr && ::chown(path.c_str(), 0, entry->pw_gid) != 0)
    return linux::errno_status("change the group of", path, errno);
  return {};
}

}  // namespace

std::string Nginx::workers_user() {
  if (::geteuid() != 0) return {};
  for (const char* name : {"www-data", "nginx", "http"}) {
    if (::getpwnam(name) != nullptr) return name;
  }
  return "nobody";
}

std::string Nginx::workers_group() {
  const std::string user = workers_user();
  const passwd* entry = user.empty() ? nullptr : ::getpwnam(user.c_str());
  const group* own = entry == nullptr ? nullptr : ::getgrgid(entry->pw_gid);
  return own == nullptr || own->gr_name == user ? "" : own->gr_name;
}

std::string Nginx::workers_folder(const std::string& folder) {
  return ::geteuid() == 0 ? fmt::format("/run/trireme-ingress-{:016x}", fnv1a_64(folder)) : folder + "/passwords";
}

Result<std::string> Nginx::stream_module() {
  const std::string build =
      linux::run_program({"sh", "-c", R"(exec "$0" -V 2>&1)", program().value_or("nginx")}).value_or("");
  std::string folder = "/usr/lib/nginx/modules";
  for (const std::string_view word : split_list(build, ' ')) {
    if (word == "--with-stream") return std::string();
    if (word.starts_with("--modules-path=")) folder = word.substr(word.find('=') + 1);
  }
  if (const std::string file = folder + "/ngx_stream_module.so"; linux::exists(file)) return file;
  return Status::not_found("nginx lacks its stream module; on Debian: apt-get install libnginx-mod-stream");
}

void Nginx::end_leftover(const std::string& folder) {
  (void)linux::remove_tree(workers_folder(folder));
  const pid_t pid = linux::read_pid_file(folder + "/nginx.pid");
  for (const pid_t replaced : replaced_processes(folder, pid)) linux::terminate_process(replaced, kStopGrace);
  if (pid == 0) return;
  if (!linux::executable_of(pid)) return end_workers(pid);  // killed
  if (is_master_in(folder, pid)) linux::terminate_process(pid, kStopGrace);
}

Result<std::unique_ptr<Nginx>> Nginx::create(std::string folder, const std::string& listen,
                                             std::shared_ptr<Clock> clock) {
  if (!program()) {
    return Status::not_found("nginx is not installed; on Debian: apt-get install nginx-light");
  }
  const std::string listen_file = folder + "/listen";
  const pid_t left = linux::read_pid_file(folder + "/nginx.pid");
  const bool takes_over = is_master_in(folder, left) && linux::read_file(listen_file).value_or("") == listen;
  if (!takes_over) {
    end_leftover(folder);
    TRY(linux::write_file(listen_file, listen));
  }
  TRY(make_workers_folder(workers_folder(folder), workers_user()));
  std::unique_ptr<Nginx> nginx(new Nginx(std::move(folder), std::move(clock)));
  if (!linux::exists(nginx->folder_ + "/generation.conf")) TRY(nginx->write_generation(false));
  if (takes_over) {
    const std::lock_guard lock(nginx->mutex_);
    nginx->pid_ = left;
    // A renewal that was interrupted has left two masters.
    for (const pid_t pid : replaced_processes(nginx->folder_, left)) {
      if (::getpgid(pid) == pid) retire(pid);
    }
    if (linux::KeptProcess(linux::kKeptNginx, nginx->folder_).needs_renewal(left)) {
      if (const Status renewed = nginx->renew(); !renewed.ok())
        log::warning("Cannot renew nginx", {{"error", renewed}});
    }
    nginx->keeper_->watch(nginx->pid_);
  }
  return nginx;
}

/// nginx's own upgrade by SIGUSR2 would pass on the old master's limits and environment.
Status Nginx::renew() {
  TRY_ASSIGN(const std::string configuration, linux::read_file(folder_ + "/nginx.conf", SIZE_MAX));
  TRY(check(configuration));
  auto listeners = linux::copy_listeners(pid_);
  if (!listeners.ok()) {
    log::warning("The ingress closes its ports while nginx restarts", {{"error", listeners.status()}});
    TRY(linux::end_for_renewal("nginx", pid_, kStopGrace));
    pid_ = 0;  // The first configuration starts the next one.
    return {};
  }
  TRY(write_generation(linux::exists(marker(true))));
  TRY_ASSIGN(const pid_t successor, launch_master(folder_, *listeners));
  const std::string pid_file = folder_ + "/nginx.pid";
  const auto serves = [&] {
    return linux::read_pid_file(pid_file) == successor && !linux::children_of({successor}).empty();
  };
  wait_until([&] { return serves() || !linux::executable_of(successor) || is_cut_off(); }, kRenewalTimeout);
  if (!serves()) {
    retire(successor);
    TRY(linux::update_file(pid_file, fmt::format("{}\n", pid_), 0644));
    return Status::unavailable(fmt::format("the new one has not started; its log is {}/error.log", folder_));
  }
  linux::KeptProcess(linux::kKeptNginx, folder_).record(successor);
  std::this_thread::sleep_for(kWorkersOverlap);
  retire(std::exchange(pid_, successor));
  return {};
}

Nginx::Nginx(std::string folder, std::shared_ptr<Clock> clock)
    : folder_(std::move(folder)),
      keeper_(std::in_place, "nginx", folder_ + "/error.log", std::move(clock), [this]() -> Result<pid_t> {
        const std::lock_guard lock(mutex_);
        if (!is_nginx(pid_)) TRY(spawn());
        return pid_;
      }) {}

Nginx::~Nginx() {
  keeper_.reset();  // first: it could be about to start another
  if (!leaves_running_ && pid_ != 0 && is_nginx(pid_)) linux::terminate_process(pid_, kStopGrace);
  if (!leaves_running_) end_leftover(folder_);
}

Status Nginx::check_running() const {
  // nginx writes its process id once it has opened its ports.
  const auto serves = [&] {
    const pid_t started = pid();
    return started == 0 || (is_nginx(started) && linux::read_pid_file(folder_ + "/nginx.pid") == started);
  };
  if (wait_until(serves, std::chrono::seconds(5), std::chrono::milliseconds(100))) return {};
  return Status::unavailable(fmt::format("nginx has ended; its log is {}/error.log", folder_));
}

pid_t Nginx::pid() const {
  const std::lock_guard lock(mutex_);
  return pid_;
}

Status Nginx::spawn() {
  if (pid_ != 0) {
    ::waitpid(pid_, nullptr, WNOHANG);
    end_workers(pid_);
  }
  // A killed nginx leaves its sockets, which the next one could not bind.
  for (const std::string& name : linux::list_dir(workers_folder(folder_))) {
    if (name.ends_with(".sock")) TRY(linux::remove_tree(fmt::format("{}/{}", workers_folder(folder_), name)));
  }
  TRY_ASSIGN(pid_, launch_master(folder_, {}));
  linux::KeptProcess(linux::kKeptNginx, folder_).record(pid_);
  return {};
}

Status Nginx::check(const std::string& configuration) const {
  const std::string file = folder_ + "/nginx.conf.new";
  TRY(linux::replace_file(file, configuration, 0600));
  std::vector<std::string> words = command(folder_, file);
  words.insert(words.begin() + 1, {"-t", "-q"});
  const Status checked = linux::run_program(words).status();
  (void)linux::remove_tree(file);
  return checked.ok() ? Status() : Status::bad_request("nginx refuses the configuration: " + complaint(checked, file));
}

std::string Nginx::marker(bool second) const {
  return fmt::format("{}/.replaced-{:d}", workers_folder(folder_), second);
}

/// Two markers take turns. nginx creates the marker of the old workers itself, as a log that is never written: it opens
/// its logs, starts the new workers, and stops the old ones 100 ms later.
Status Nginx::write_generation(bool second) const {
  TRY(linux::remove_tree(marker(second)));
  return linux::replace_file(folder_ + "/generation.conf",
                             fmt::format("map \"\" $replaced_marker {{ default {}; }}\naccess_log {};\n",
                                         in_quotes(marker(second)), in_quotes(marker(!second))),
                             0600);
}

Status Nginx::apply(const std::string& configuration, bool is_checked) {
  if (!is_checked) TRY(check(configuration));
  const bool second = linux::exists(marker(true));
  TRY(write_generation(second));
  TRY(linux::replace_file(folder_ + "/nginx.conf", configuration, 0600));
  {
    const std::lock_guard lock(mutex_);
    if (pid_ != 0 && is_nginx(pid_)) {
      ::kill(pid_, SIGHUP);
    } else {
      TRY(spawn());
      keeper_->watch(pid_);
    }
  }
  // The next configuration must not be written while nginx reads this one.
  for (int i = 0; i < 1000 && !linux::exists(marker(!second)) && is_nginx(pid()); ++i)
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
  const auto memory = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  if (const int ended = end_oldest_workers(pid(), memory / 10); ended > 0)
    log::warning("The ingress closes its oldest connections, because reloads have left too many workers",
                 {{"workers", ended}});
  return {};
}

}  // namespace trireme::ingress
