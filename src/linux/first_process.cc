#include "linux/first_process.h"

#include <fmt/format.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>

#include "base/log.h"
#include "linux/cgroup.h"
#include "linux/file.h"
#include "linux/process.h"
#include "linux/stop_processes.h"

namespace trireme::linux {
namespace {

constexpr auto kContainersGrace = std::chrono::seconds(5);

bool is_below_first_process = false;  // Written before any thread starts.

/// With version 2, the container's root group can delegate controllers only when it has no process.
Status leave_root_group() {
  const bool is_in_own_root = exists("/sys/fs/cgroup/cgroup.type") && ::access("/sys/fs/cgroup", W_OK) == 0 &&
                              read_file("/proc/self/cgroup").value_or("").ends_with("0::/\n");
  if (!is_in_own_root) return {};
  TRY_ASSIGN(const Cgroups groups, Cgroups::detect());
  for (const pid_t pid : all_processes()) TRY(groups.enter("/init", pid));
  return {};
}

bool is_in_container(pid_t pid) {
  std::error_code error;
  const auto mounts = std::filesystem::read_symlink(fmt::format("/proc/{}/ns/mnt", pid), error);
  return !error && mounts != std::filesystem::read_symlink("/proc/self/ns/mnt", error);
}

void stop_containers() {
  std::vector<pid_t> stopping = all_processes();
  std::erase_if(stopping, [](pid_t pid) { return !is_in_container(pid); });
  ask_to_stop(std::move(stopping), kContainersGrace);
}

[[noreturn]] void supervise(pid_t child, const sigset_t& signals) {
  while (true) {
    int status = 0;
    for (pid_t ended = 0; (ended = ::waitpid(-1, &status, WNOHANG)) > 0;) {
      if (ended != child) continue;
      stop_containers();
      ::_exit(exit_code_of(status));
    }
    const int number = ::sigwaitinfo(&signals, nullptr);
    if (number > 0 && number != SIGCHLD) ::kill(child, number);
  }
}

}  // namespace

int exit_code_of(int wait_status) {
  return WIFEXITED(wait_status) ? WEXITSTATUS(wait_status) : 128 + WTERMSIG(wait_status);
}

void continue_below_first_process() {
  if (::getpid() != 1) return;
  // Volumes with mount propagation need shared mounts. This fails without privileges, where no pod runs.
  ::mount(nullptr, "/", nullptr, MS_SHARED | MS_REC, nullptr);
  if (const Status left = leave_root_group(); !left.ok())
    log::warning("Cannot leave the container's root control group, so pods will not start", {{"error", left}});
  sigset_t signals;
  sigset_t before;
  sigemptyset(&signals);
  for (const int number : {SIGTERM, SIGINT, SIGCHLD}) sigaddset(&signals, number);
  ::sigprocmask(SIG_BLOCK, &signals, &before);
  if (const pid_t child = ::fork(); child > 0) supervise(child, signals);
  ::sigprocmask(SIG_SETMASK, &before, nullptr);
  is_below_first_process = true;
}

bool machine_ends_with_process() { return is_below_first_process; }

}  // namespace trireme::linux
