#include "process/watchdog.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include <future>
#include <thread>

#include "base/descriptor.h"
#include "base/virtual_clock.h"
#include "net/server.h"
#include "net/transport.h"
#include "support/eventually.h"
#include "support/temp_folder.h"

namespace trireme::process {
namespace {

class WatchdogTest : public testing::Test {
 protected:
  bool check_after_timers() {
    clock_->advance(std::chrono::seconds(1));
    return watchdog_.check();
  }

  static constexpr test::Eventually soon{};
  const std::shared_ptr<VirtualClock> clock_ = std::make_shared<VirtualClock>();
  Watchdog watchdog_{clock_};
};

TEST_F(WatchdogTest, FailsWhileTimersDoNotFire) {
  EXPECT_TRUE(watchdog_.check());
  EXPECT_FALSE(watchdog_.check());
  EXPECT_FALSE(watchdog_.check());
  EXPECT_TRUE(check_after_timers());
}

TEST_F(WatchdogTest, FailsWhileAnEventLoopHangs) {
  struct Hanging final : net::Handler {
    void handle(std::shared_ptr<net::Exchange>) override {
      entered.set_value();
      released.get_future().wait();
    }
    std::promise<void> entered, released;
  } handler;
  net::ServerOptions options{.address = "127.0.0.1"};
  options.is_quick = [](const net::Request&) { return true; };
  const auto server = net::Server::start(options, handler).value();
  const auto client = net::http_transport({.base_url = "http://127.0.0.1:" + std::to_string(server->port())}).value();
  const std::jthread request([&] { (void)client->round_trip({}); });
  handler.entered.get_future().wait();
  EXPECT_TRUE(soon([&] { return !check_after_timers(); }));
  handler.released.set_value();
  EXPECT_TRUE(soon([&] { return check_after_timers(); }));
}

TEST_F(WatchdogTest, PassesWhileAThreadWaitsUninterruptibly) {
  ASSERT_TRUE(soon([&] { return !watchdog_.check(); }));
  const test::TempFolder folder;
  const std::string fifo = folder.path() + "/fifo";
  ASSERT_EQ(::mkfifo(fifo.c_str(), 0600), 0);
  Descriptor writer;
  // posix_spawn waits in the same state as for a disk, until its child has opened the FIFO.
  const std::jthread blocked([&] {
    posix_spawn_file_actions_t actions;
    ::posix_spawn_file_actions_init(&actions);
    ::posix_spawn_file_actions_addopen(&actions, 0, fifo.c_str(), O_RDONLY, 0);
    char program[] = "/bin/true";
    char* arguments[] = {program, nullptr};
    if (pid_t child = 0; ::posix_spawn(&child, program, &actions, nullptr, arguments, arguments + 1) == 0)
      ::waitpid(child, nullptr, 0);
    ::posix_spawn_file_actions_destroy(&actions);
  });
  EXPECT_TRUE(soon([&] { return watchdog_.check(); }));
  writer = Descriptor(::open(fifo.c_str(), O_RDWR | O_CLOEXEC));
}

}  // namespace
}  // namespace trireme::process
