#include "ingress/old_workers.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <utility>

#include "linux/process.h"
#include "linux/process_usage.h"
#include "support/eventually.h"

namespace trireme::ingress {
namespace {

/// A child of the test with the title of one of nginx's workers.
class Worker {
 public:
  explicit Worker(const char* title) : pid_(::fork()) {
    if (pid_ == 0) {
      ::execlp("sleep", title, "100", nullptr);
      ::_exit(1);
    }
    EXPECT_TRUE(test::Eventually{}([&] {
      return linux::command_line_of(pid_) == std::vector<std::string>{title, "100"};
    }));
  }
  Worker(const Worker&) = delete;
  Worker& operator=(const Worker&) = delete;
  ~Worker() { static_cast<void>(end()); }

  uint64_t bytes() const { return linux::process_usage(fmt::format("/proc/{}", pid_)).value().usage.memory_rss_bytes; }

  /// Returns the signal that has ended it, which is SIGUSR1 unless it got another one before.
  int end() {
    int status = 0;
    if (pid_ <= 0) return 0;
    ::kill(pid_, SIGUSR1);
    ::waitpid(std::exchange(pid_, 0), &status, 0);
    return WTERMSIG(status);
  }

 private:
  pid_t pid_;
};

TEST(OldWorkers, TheOldestEndWhenAllHoldTooMuch) {
  Worker serving("nginx: worker process");
  Worker oldest("nginx: worker process is shutting down");
  Worker newest("nginx: worker process is shutting down");
  EXPECT_EQ(end_oldest_workers(::getpid(), UINT64_MAX), 0);
  EXPECT_EQ(end_oldest_workers(::getpid(), newest.bytes() * 3 / 2), 1);
  EXPECT_EQ(oldest.end(), SIGTERM);
  EXPECT_EQ(newest.end(), SIGUSR1);
  EXPECT_EQ(serving.end(), SIGUSR1);
}

}  // namespace
}  // namespace trireme::ingress
