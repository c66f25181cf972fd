#include "linux/process_keeper.h"

#include <poll.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>

#include "base/descriptor.h"
#include "base/doubling.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "linux/process.h"
#include "linux/rotate_log.h"

namespace trireme::linux {
namespace {

constexpr Duration kFirstRestart = std::chrono::milliseconds(200);
constexpr Duration kLastRestart = std::chrono::seconds(30);
constexpr Duration kHealthy = std::chrono::seconds(10);  // ran this long: the next restart is soon again
constexpr int64_t kLogLimit = int64_t{10} << 20;
constexpr std::chrono::milliseconds kLogCheck = std::chrono::minutes(1);

}  // namespace

ProcessKeeper::ProcessKeeper(std::string name, std::string log_file, std::shared_ptr<Clock> clock, Restart restart)
    : name_(std::move(name)),
      log_file_(std::move(log_file)),
      clock_(std::move(clock)),
      restart_(std::move(restart)),
      thread_(named_thread("process-keeper", [this](const std::stop_token& stop) { run(stop); })) {}

ProcessKeeper::~ProcessKeeper() {
  thread_.request_stop();
  wake_.notify();
  thread_.join();
}

void ProcessKeeper::watch(pid_t pid) {
  {
    const std::lock_guard lock(mutex_);
    pid_ = pid;
  }
  wake_.notify();
}

pid_t ProcessKeeper::watched() {
  const std::lock_guard lock(mutex_);
  return pid_;
}

void ProcessKeeper::run(const std::stop_token& stop) {
  Duration wait = kFirstRestart;
  while (!stop.stop_requested()) {
    const pid_t pid = watched();
    const Duration began = clock_->monotonic();
    Descriptor process(pid > 0 ? pidfd_open(pid) : -1);
    bool ended = pid > 0 && !process.valid() && errno == ESRCH;
    if (!ended) {
      pollfd entries[] = {{wake_.fd(), POLLIN, 0}, {process.get(), POLLIN, 0}};
      do {
        if (const Status rotated = rotate_log(log_file_, kLogLimit); !rotated.ok()) {
          log::warning("The log of " + name_ + " could not be rotated", {{"error", rotated}});
        }
      } while (::poll(entries, 2, static_cast<int>(kLogCheck.count())) == 0);
      wake_.clear();
      ended = entries[1].revents != 0;
    }
    process = Descriptor();
    if (stop.stop_requested()) return;
    if (!ended || watched() != pid) continue;
    ::waitpid(pid, nullptr, WNOHANG);  // in case it was a child
    log::error(name_ + " has ended; it is started again", {{"log", log_file_}});
    if (clock_->monotonic() - began > kHealthy) wait = kFirstRestart;
    if (!clock_->sleep_for(wait, stop)) return;
    wait = doubled(wait, kLastRestart);
    if (watched() != pid) continue;
    if (const auto started = restart_(); started.ok()) {
      watch(*started);
    } else {
      log::error(name_ + " could not be started", {{"error", started.status()}});
    }
  }
}

}  // namespace trireme::linux
