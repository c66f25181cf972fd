#include "linux/service_manager.h"

#include <gtest/gtest.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdlib>
#include <cstring>
#include <string>

#include "linux/file.h"
#include "linux/process.h"

namespace trireme::linux {
namespace {

/// A service manager's socket, and the variable that names it.
class ServiceManagerTest : public testing::Test {
 protected:
  void SetUp() override {
    char name[] = "/tmp/trireme-notify-XXXXXX";
    folder_ = ::mkdtemp(name);
    const std::string path = folder_ + "/notify";
    socket_ = ::socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    sockaddr_un address{};
    address.sun_family = AF_UNIX;
    std::memcpy(address.sun_path, path.data(), path.size());
    ASSERT_EQ(::bind(socket_, reinterpret_cast<const sockaddr*>(&address), sizeof address), 0);
    ::setenv("NOTIFY_SOCKET", path.c_str(), 1);
  }
  void TearDown() override {
    for (const char* name : {"NOTIFY_SOCKET", "WATCHDOG_USEC", "WATCHDOG_PID"}) ::unsetenv(name);
    ::close(socket_);
    (void)remove_tree(folder_);
  }
  std::string received() const {
    char buffer[64];
    const ssize_t size = ::recv(socket_, buffer, sizeof buffer, 0);
    return size < 0 ? "nothing" : std::string(buffer, static_cast<size_t>(size));
  }

  std::string folder_;
  int socket_ = -1;
};

TEST_F(ServiceManagerTest, HearsOfTheServicesState) {
  notify_service_manager("READY=1");
  EXPECT_EQ(received(), "READY=1");
  ::unsetenv("NOTIFY_SOCKET");
  notify_service_manager("STOPPING=1");
  EXPECT_EQ(received(), "nothing");
}

TEST_F(ServiceManagerTest, TheWatchdogIsOnlyForTheNamedProcess) {
  EXPECT_FALSE(watchdog_timeout());
  for (const char* invalid : {"", "0", "-1", "2min"}) {
    ::setenv("WATCHDOG_USEC", invalid, 1);
    EXPECT_FALSE(watchdog_timeout()) << invalid;
  }
  ::setenv("WATCHDOG_USEC", "120000000", 1);
  EXPECT_TRUE(watchdog_timeout() == std::chrono::minutes(2));
  ::setenv("WATCHDOG_PID", std::to_string(::getpid()).c_str(), 1);
  EXPECT_TRUE(watchdog_timeout());
  ::setenv("WATCHDOG_PID", std::to_string(::getppid()).c_str(), 1);
  EXPECT_FALSE(watchdog_timeout());
}

TEST_F(ServiceManagerTest, ProgramsStartedByTheServiceDoNotKnowIt) {
  ::setenv("WATCHDOG_USEC", "1", 1);
  ::setenv("WATCHDOG_PID", "1", 1);
  auto output = run_program({"sh", "-c", "echo \"[$NOTIFY_SOCKET$WATCHDOG_USEC$WATCHDOG_PID]\""});
  ASSERT_TRUE(output.ok()) << output.status().to_string();
  EXPECT_EQ(*output, "[]\n");
  auto child = ChildProcess::spawn(
      {{"sh", "-c", "echo \"[$NOTIFY_SOCKET$WATCHDOG_USEC$WATCHDOG_PID]\""}, {}, folder_ + "/log", false});
  ASSERT_TRUE(child.ok()) << child.status().to_string();
  while (child->running()) ::usleep(1000);
  EXPECT_EQ(read_file(folder_ + "/log").value_or(""), "[]\n");
}

}  // namespace
}  // namespace trireme::linux
