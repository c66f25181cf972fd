#pragma once

#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include <cstdint>
#include <string>
#include <string_view>

namespace trireme::test {

/// A listener on a port of loopback, or on a Unix socket, whose connections the test answers by hand, or not at all.
class RawListener {
 public:
  explicit RawListener(const std::string& unix_path = {})
      : descriptor_(::socket(unix_path.empty() ? AF_INET : AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0)) {
    if (unix_path.empty()) {
      sockaddr_in address{};
      address.sin_family = AF_INET;
      address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
      socklen_t size = sizeof address;
      EXPECT_EQ(::bind(descriptor_, reinterpret_cast<sockaddr*>(&address), size), 0);
      EXPECT_EQ(::getsockname(descriptor_, reinterpret_cast<sockaddr*>(&address), &size), 0);
      port_ = ntohs(address.sin_port);
    } else {
      sockaddr_un address{};
      address.sun_family = AF_UNIX;
      unix_path.copy(address.sun_path, sizeof address.sun_path - 1);
      EXPECT_EQ(::bind(descriptor_, reinterpret_cast<sockaddr*>(&address), sizeof address), 0);
    }
    EXPECT_EQ(::listen(descriptor_, 16), 0);
  }
  ~RawListener() { close(); }
  RawListener(const RawListener&) = delete;
  RawListener& operator=(const RawListener&) = delete;

  uint16_t port() const { return port_; }
  int descriptor() const { return descriptor_; }
  std::string url() const { return "http://127.0.0.1:" + std::to_string(port_); }
  int accept() const { return ::accept(descriptor_, nullptr, nullptr); }
  /// Makes `accept` fail, also on another thread that waits in it.
  void shut_down() const { ::shutdown(descriptor_, SHUT_RDWR); }
  /// Gives the port up.
  void close() {
    if (descriptor_ >= 0) ::close(descriptor_);
    descriptor_ = -1;
  }

  /// Reads one request's head from `connection`.
  static std::string read_head(int connection) {
    std::string head;
    char c;
    while (!head.ends_with("\r\n\r\n") && ::recv(connection, &c, 1, 0) == 1) head.push_back(c);
    return head;
  }
  static void send(int connection, std::string_view text) {
    EXPECT_EQ(::send(connection, text.data(), text.size(), MSG_NOSIGNAL), static_cast<ssize_t>(text.size()));
  }

 private:
  int descriptor_;
  uint16_t port_ = 0;
};

}  // namespace trireme::test
