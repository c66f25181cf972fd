#include <thread>

#include "net/test_support.h"
#include "support/raw_listener.h"

namespace trireme::net {
namespace {

constexpr std::string_view kAsk = "GET /echo HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n";

/// Agrees to an upgrade, waits for the first bytes, says its last words and leaves the rest unread: its kernel resets
/// the connection.
class RudeServer {
 public:
  uint16_t port() const { return listener_.port(); }

 private:
  void serve() const {
    const int peer = listener_.accept();
    test::RawListener::read_head(peer);
    test::RawListener::send(peer, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: echo\r\n\r\n");
    char byte;
    ::recv(peer, &byte, 1, 0);
    test::RawListener::send(peer, "last words");
    ::close(peer);
  }

  const test::RawListener listener_;
  const std::jthread thread_{[this] { serve(); }};
};

/// A server that echoes what comes after an upgrade, and one before it that passes connections on to it.
class Relay {
 public:
  explicit Relay(FunctionHandler::Function behind = echo, size_t bytes_per_second = 0) : behind_(std::move(behind)) {
    back_ = start(behind_);
    connect_to(back_->port(), bytes_per_second);
  }
  /// To a server of the test's own.
  explicit Relay(uint16_t port) { connect_to(port); }
  ~Relay() {
    stop_.request_stop();
    front_.reset();
  }

  uint16_t port() const { return front_->port(); }
  std::stop_source& stop() { return stop_; }
  Slot<Status>& outcomes() { return outcomes_; }

  static void echo(const std::shared_ptr<Exchange>& exchange) {
    auto self = std::make_shared<std::weak_ptr<Exchange>>(exchange);
    // The answer lives as long as its callback: until the connection is closed.
    exchange->on_closed([exchange] {});
    const bool upgraded =
        exchange->upgrade({{"Connection", "Upgrade"}, {"Upgrade", "echo"}}, [self](std::string_view bytes) {
          const auto exchange = self->lock();
          if (!exchange) return false;
          if (bytes.empty()) {
            exchange->finish();
          } else {
            exchange->write(share(std::string(bytes)));
          }
          return true;
        });
    if (!upgraded) exchange->respond(400, {}, "not an upgrade\n");
  }

 private:
  static std::unique_ptr<Server> start(Handler& handler) { return Server::start({}, handler).value(); }
  void connect_to(uint16_t port, size_t bytes_per_second = 0) {
    transport_ = http_transport({.base_url = "http://127.0.0.1:" + std::to_string(port),
                                 .upgraded_bytes_per_second = bytes_per_second})
                     .value();
    front_ = start(before_);
  }

  void pass_on(const std::shared_ptr<Exchange>& exchange) {
    auto answer = transport_->open(exchange->request(), stop_.get_token());
    ASSERT_TRUE(answer.ok()) << answer.status().to_string();
    if ((*answer)->status() != 101) {
      return exchange->respond((*answer)->status(), {}, (*answer)->read({}).value_or("?"));
    }
    outcomes_.put((*answer)->join(exchange, stop_.get_token()));
  }

  FunctionHandler behind_{echo};
  FunctionHandler before_{[this](std::shared_ptr<Exchange> exchange) { pass_on(exchange); }};
  std::stop_source stop_;
  Slot<Status> outcomes_;
  std::unique_ptr<Server> back_;
  std::unique_ptr<Transport> transport_;
  std::unique_ptr<Server> front_;
};

TEST(Splice, PassesBytesBothWaysFromTheFirstOne) {
  Relay relay;
  RawClient client(relay.port());
  client.send(std::string(kAsk) + "early");  // ahead of the answer
  const std::string head = client.read_until("\r\n\r\n");
  EXPECT_TRUE(head.starts_with("HTTP/1.1 101 ")) << head;
  EXPECT_NE(head.find("Upgrade: echo\r\n"), std::string::npos) << head;
  EXPECT_EQ(head.find("Transfer-Encoding"), std::string::npos) << head;
  EXPECT_EQ(client.read_until("early"), "early");
  client.send("GET / HTTP/1.1\r\n\r\n");  // bytes like any others now
  EXPECT_EQ(client.read_until("\r\n\r\n"), "GET / HTTP/1.1\r\n\r\n");
  client.close();
  EXPECT_TRUE(relay.outcomes().take().ok());
}

TEST(Splice, ALimitedConnectionIsNoFasterThanItsLimit) {
  Relay relay(Relay::echo, 1'000'000);
  RawClient client(relay.port());
  const auto start = std::chrono::steady_clock::now();
  client.send(std::string(kAsk) + std::string(200'000, 'x') + "end");
  EXPECT_GT(client.read_until("xend").size(), 200'000U);
  EXPECT_GT(std::chrono::steady_clock::now() - start, std::chrono::milliseconds(200));
}

TEST(Splice, KeepsUpWithASlowReader) {
  Relay relay;
  RawClient client(relay.port(), 4096);
  client.send(kAsk);
  client.read_until("\r\n\r\n");
  std::string block(1 << 20, 'x');
  constexpr int kBlocks = 24;
  std::thread sender([&] {
    for (int i = 0; i < kBlocks; ++i) {
      block.back() = static_cast<char>('A' + i);
      client.send(block);
    }
  });
  size_t total = 0;
  for (int i = 0; i < kBlocks; ++i) total += client.read_until(std::string(1, static_cast<char>('A' + i))).size();
  sender.join();
  EXPECT_EQ(total, size_t{kBlocks} << 20);
}

TEST(Splice, APausingClientThatPingsStillGetsTheLastBytes) {
  constexpr size_t kBytes = 32 * 1024;  // More than the client's buffer, and less than the server's.
  FunctionHandler handler([](const std::shared_ptr<Exchange>& exchange) {
    exchange->note_authenticated();
    ASSERT_TRUE(exchange->upgrade({{"Upgrade", "echo"}}, [](std::string_view) { return true; }));
    exchange->write(share(std::string(kBytes, 'x')));
    exchange->finish();
  });
  const auto server = Server::start({}, handler).value();
  RawClient client(server->port(), 4096);
  client.send(kAsk);
  client.read_until("\r\n\r\n");
  std::this_thread::sleep_for(std::chrono::milliseconds(2500));  // Longer than other connections linger.
  client.send("ping");
  EXPECT_EQ(client.read_all().size(), kBytes);
}

TEST(Splice, PassesOnMoreThanASlowServerTakesAtOnce) {
  constexpr size_t kSize = size_t{32} << 20;
  auto total = std::make_shared<size_t>(0);
  Relay relay([total](std::shared_ptr<Exchange> exchange) {
    exchange->on_closed([exchange] {});
    const std::weak_ptr<Exchange> self = exchange;
    ASSERT_TRUE(exchange->upgrade({{"Upgrade", "echo"}}, [total, self](std::string_view bytes) {
      std::this_thread::sleep_for(std::chrono::milliseconds(2));
      *total += bytes.size();
      const auto peer = self.lock();
      if (peer && *total == kSize) peer->write(share("all"));
      return true;
    }));
  });
  RawClient client(relay.port());
  client.send(kAsk);
  client.read_until("\r\n\r\n");
  client.send(std::string(kSize, 'x'));
  EXPECT_EQ(client.read_until("all"), "all");
}

TEST(Splice, EndsWithTheServerAndAtAStop) {
  Relay relay([](std::shared_ptr<Exchange> exchange) {
    ASSERT_TRUE(exchange->upgrade({{"Upgrade", "echo"}}, [](std::string_view) { return true; }));
    exchange->write(share("last words"));
    exchange->finish();
  });
  RawClient client(relay.port());
  client.send(kAsk);
  client.read_until("\r\n\r\n");
  EXPECT_EQ(client.read_until("\n"), "last words");  // and the end
  EXPECT_TRUE(relay.outcomes().take().ok());

  Relay lasting;
  RawClient waiting(lasting.port());
  waiting.send(kAsk);
  waiting.read_until("\r\n\r\n");
  lasting.stop().request_stop();
  EXPECT_EQ(waiting.read_until("\n"), "");
  EXPECT_TRUE(lasting.outcomes().take().ok());
}

TEST(Splice, LastWordsArriveOfAServerThatTakesNoMore) {
  for (int i = 0; i < 20; ++i) {
    RudeServer server;
    Relay relay(server.port());
    RawClient client(relay.port());
    client.send(std::string(kAsk) + std::string(1 << 20, 'x'));
    client.read_until("\r\n\r\n");
    ASSERT_EQ(client.read_until("last words"), "last words");
  }
}

TEST(Splice, WhatDidNotAskIsNotUpgraded) {
  Relay relay;
  RawClient client(relay.port());
  client.send("GET /echo HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_TRUE(client.read_until("not an upgrade").starts_with("HTTP/1.1 400 "));
}

}  // namespace
}  // namespace trireme::net
