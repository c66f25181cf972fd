#include "linux/service_manager.h"

#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstddef>
#include <cstdlib>
#include <cstring>

#include "base/descriptor.h"
#include "base/text.h"
#include "linux/process.h"

namespace trireme::linux {
namespace {

constexpr const char* kNotifySocket = "NOTIFY_SOCKET";
constexpr const char* kWatchdogTimeout = "WATCHDOG_USEC";
constexpr const char* kWatchdogProcess = "WATCHDOG_PID";

}  // namespace

bool is_service_variable(std::string_view name) {
  return name == kNotifySocket || name == kWatchdogTimeout || name == kWatchdogProcess;
}

std::optional<Duration> watchdog_timeout() {
  const char* const timeout = std::getenv(kWatchdogTimeout);
  const char* const process = std::getenv(kWatchdogProcess);
  if (timeout == nullptr || (process != nullptr && process != std::to_string(::getpid()))) return std::nullopt;
  char* end = nullptr;
  const int64_t microseconds = std::strtoll(timeout, &end, 10);
  if (*end != '\0' || microseconds <= 0) return std::nullopt;
  return Duration(std::chrono::microseconds(microseconds));
}

void notify_service_manager(std::string_view state) {
  const char* path = std::getenv(kNotifySocket);
  sockaddr_un address{};
  address.sun_family = AF_UNIX;
  if (path == nullptr || (path[0] != '/' && path[0] != '@')) return;
  const size_t length = std::strlen(path);
  if (length >= sizeof address.sun_path) return;
  std::memcpy(address.sun_path, path, length);
  if (path[0] == '@') address.sun_path[0] = '\0';  // the kernel's abstract names
  const Descriptor socket(::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  if (!socket.valid()) return;
  const auto size = static_cast<socklen_t>(offsetof(sockaddr_un, sun_path) + length);
  // Without an answer: a manager that is not there any more needs no notice.
  (void)::sendto(socket.get(), state.data(), state.size(), MSG_NOSIGNAL, reinterpret_cast<const sockaddr*>(&address),
                 size);
}

bool runs_as_service() { return std::getenv(kNotifySocket) != nullptr; }

bool machine_is_shutting_down() {
  if (!runs_as_service()) return false;
  // systemctl needs no D-Bus daemon, which may have stopped already.
  const auto state =
      run_program({"systemctl", "show", "--property=SystemState", "--value"}, {.timeout = std::chrono::seconds(10)});
  return state.ok() && state->starts_with("stopping");
}

bool service_is_restarting() {
  if (!runs_as_service()) return false;
  const RunOptions brief{.timeout = std::chrono::seconds(2)};
  const std::string jobs = run_program({"systemctl", "list-jobs", "--no-legend", "--full"}, brief).value_or("");
  for (const std::string_view line : split_list(jobs, '\n')) {
    const std::vector<std::string_view> job = split_list(line, ' ');  // Its id, unit, type and state.
    if (job.size() < 3 || job[2] != "restart") continue;
    const auto main_pid =
        run_program({"systemctl", "show", "--property=MainPID", "--value", "--", std::string(job[1])}, brief);
    if (main_pid.ok() && trimmed(*main_pid) == std::to_string(::getpid())) return true;
  }
  return false;
}

}  // namespace trireme::linux
