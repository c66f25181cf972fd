// How commands start, ask and end a keeper.
#include <fmt/format.h>
#include <sys/socket.h>
#include <unistd.h>

#include <csignal>
#include <thread>

#include "base/text.h"
#include "cluster/host_network.h"
#include "cluster/keeper.h"
#include "cluster/keeper_socket.h"
#include "cluster/leftovers.h"
#include "cluster/program.h"
#include "cluster/proxy_variables.h"
#include "linux/capabilities.h"
#include "linux/file.h"
#include "linux/log_tail.h"
#include "linux/process.h"

namespace trireme::cluster {
namespace {

constexpr auto kKeeperTimeout = std::chrono::seconds(60);

/// The keeper answers with one line: "ok", or its error.
Status read_answer(const Descriptor& socket, const std::string& log) {
  const timeval timeout{(kNodeGrace + kKeeperTimeout).count(), 0};
  ::setsockopt(socket.get(), SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  std::string answer(4096, '\0');
  answer.resize(
      static_cast<size_t>(std::max<ssize_t>(::recv(socket.get(), answer.data(), answer.size(), MSG_WAITALL), 0)));
  if (answer == kKeeperSuccess) return {};
  return Status::unavailable(answer.empty() ? "the cluster's keeper does not answer. Its log ends:\n" +
                                                  linux::last_log_lines(log, 30)
                                            : answer);
}

Result<process::InstanceLock> take_lock_from_keeper(const Folder& folder, Ending ending) {
  // A keeper that an interrupted command has only just started may take the lock in between.
  for (bool is_last = false;; is_last = true) {
    if (const pid_t keeper = folder.keeper_pid(); keeper != 0) {
      if (ending == Ending::kKill) ::kill(keeper, SIGKILL);
      linux::terminate_process(keeper, kNodeGrace + kKeeperTimeout);
    }
    if (auto lock = process::InstanceLock::take(folder.path); lock.ok() || is_last) return lock;
  }
}

Status remove_leftovers(const Folder& folder) {
  TRY(linux::remove_tree(folder.run_folder()));
  const auto spec = folder.state().read_spec();
  if (spec.ok() && spec->no_node) {
    const std::string data = folder.state().data_folder(spec->nodes.at(0)).data_dir;
    return linux::exists(data) ? process::InstanceLock::take(data).status() : Status();  // Waits for the killed server.
  }
  if (const Status rights = linux::check_may_run_containers(); !rights.ok()) return spec.ok() ? rights : Status();
  TRY(kill_and_remove_group(folder.cgroup()));
  return remove_host_network(folder);
}

}  // namespace

Status apply_spec(const Folder& folder) {
  std::optional<linux::ChildProcess> started;
  const std::string log = folder.log_file("keeper");
  if (folder.keeper_pid() == 0) {
    TRY(linux::make_dirs(folder.logs_folder(), 0700));
    TRY_ASSIGN(const std::string program, provide_program(folder));
    TRY_ASSIGN(linux::Environment environment, proxy_for_keeper(folder));
    environment.emplace_back("TRIREME_CLUSTERS_DIR", clusters_folder());
    TRY_ASSIGN(started, linux::ChildProcess::spawn({.arguments = {program, "cluster", "keeper", folder.name},
                                                    .environment = std::move(environment),
                                                    .log_file = log,
                                                    .new_session = true}));
  }
  const auto deadline = std::chrono::steady_clock::now() + kKeeperTimeout;
  while (std::chrono::steady_clock::now() < deadline) {
    if (const auto socket = keeper_socket(folder, SocketRole::kConnect); socket.ok()) return read_answer(*socket, log);
    if (started ? !started->running() : folder.keeper_pid() == 0) break;
    std::this_thread::sleep_for(std::chrono::milliseconds(2));
  }
  return Status::unavailable(fmt::format("the cluster's keeper did not start:\n{}", linux::last_log_lines(log, 3)));
}

Result<process::InstanceLock> end_keeper(const Folder& folder, Ending ending) {
  TRY_ASSIGN(process::InstanceLock lock, take_lock_from_keeper(folder, ending));
  TRY(remove_leftovers(folder));
  return lock;
}

}  // namespace trireme::cluster
