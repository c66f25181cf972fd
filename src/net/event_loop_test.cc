#include "net/event_loop.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <future>
#include <thread>

#include "base/descriptor.h"
#include "base/watched_loop.h"
#include "support/eventually.h"

namespace trireme::net {
namespace {

using namespace std::chrono_literals;

class EventLoopTest : public ::testing::Test {
 protected:
  void SetUp() override {
    std::array<int, 2> ends{};
    ASSERT_EQ(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()), 0);
    socket_ = Descriptor(ends[0]);
    peer_ = Descriptor(ends[1]);
    ASSERT_EQ(::write(peer_.get(), "abc", 3), 3);
    loop_->after(10s, [this] { loop_->stop(); });
  }

  Descriptor socket_;  ///< Has "abc" to read.
  Descriptor peer_;
  std::unique_ptr<EventLoop> loop_ = EventLoop::create(real_clock()).value();
};

TEST_F(EventLoopTest, CallsAgainWhileDataIsLeft) {
  std::string received;
  ASSERT_TRUE(loop_->watch(socket_.get(), {.read = true}, [&] {
    if (char byte = 0; ::read(socket_.get(), &byte, 1) == 1) received += byte;
    if (received.size() == 3) loop_->stop();
  }));
  loop_->run();
  EXPECT_EQ(received, "abc");
}

TEST_F(EventLoopTest, CallsNothingThatWasWithdrawn) {
  int calls = 0;
  ASSERT_TRUE(loop_->watch(socket_.get(), {.read = true, .write = true}, [&] {
    ++calls;
    loop_->forget(socket_.get());
    loop_->after(20ms, [this] { loop_->stop(); });
  }));
  ASSERT_TRUE(loop_->watch(peer_.get(), {.write = true}, [&] { ++calls; }));
  loop_->change(peer_.get(), {});
  loop_->cancel(loop_->after(0ms, [&] { ++calls; }));
  loop_->run();
  EXPECT_EQ(calls, 1);
}

TEST_F(EventLoopTest, ClosesNoDescriptor) {
  ASSERT_TRUE(loop_->watch(socket_.get(), {.read = true}, [] {}));
  ASSERT_TRUE(loop_->watch(peer_.get(), {.read = true}, [] {}));
  loop_->forget(peer_.get());
  loop_.reset();
  EXPECT_NE(::fcntl(socket_.get(), F_GETFD), -1);
  EXPECT_NE(::fcntl(peer_.get(), F_GETFD), -1);
}

TEST_F(EventLoopTest, TheWatchdogNoticesAHang) {
  std::promise<void> released;
  loop_->post([&] { released.get_future().wait(); });
  const std::jthread running([&] { loop_->run(); });
  EXPECT_TRUE(test::Eventually{}([] { return !WatchedLoop::ping_all(); }));
  released.set_value();
  EXPECT_TRUE(test::Eventually{}(WatchedLoop::ping_all));
  loop_->stop();
}

}  // namespace
}  // namespace trireme::net
