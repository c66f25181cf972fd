#include <atomic>
#include <map>
#include <set>
#include <thread>

#include "net/failover.h"
#include "net/test_support.h"

namespace trireme::net {
namespace {

class SharedConnectionTest : public testing::Test {
 protected:
  SharedConnectionTest() { serve({}); }

  void serve(ServerOptions options) {
    if (!options.tls) options.tls = certificates_.server_options(directory_);
    server_ = start_server(handler_, std::move(options));
    FailoverOptions client{.servers = {url(*server_, "https")}};
    client.http.tls.ca_pem = certificates_.authority.certificate_pem;
    client.http.tls.certificate_pem = certificates_.client.certificate_pem;
    client.http.tls.key_pem = certificates_.client.key_pem;
    transport_ = FailoverTransport::create(std::move(client)).value();
  }

  std::unique_ptr<ResponseStream> watch(const std::string& target) {
    return transport_->open({.method = "GET", .target = target}).value();
  }
  std::shared_ptr<Exchange> exchange_of(const std::string& target) {
    const std::lock_guard lock(mutex_);
    return exchanges_.at(target);
  }
  size_t connections() {
    const std::lock_guard lock(mutex_);
    return peers_.size();
  }
  static std::string read_all(ResponseStream& stream) {
    std::string all;
    for (std::string part; !(part = stream.read({}, kPatience).value()).empty();) all += part;
    return all;
  }

  const TemporaryDirectory directory_;
  const TestCertificates certificates_;
  std::mutex mutex_;
  std::map<std::string, std::shared_ptr<Exchange>> exchanges_;
  std::set<std::string> peers_;
  FunctionHandler handler_{[this](const std::shared_ptr<Exchange>& exchange) {
    {
      const std::lock_guard lock(mutex_);
      exchanges_[exchange->request().target] = exchange;
      peers_.insert(exchange->request().peer.address);
    }
    Headers headers;
    headers.add("X-Target", exchange->request().target);
    exchange->start(200, std::move(headers));
  }};
  std::unique_ptr<Server> server_;
  std::shared_ptr<Transport> transport_;
};

TEST_F(SharedConnectionTest, WatchesOfManyThreadsUseOneConnection) {
  const auto first = watch("/first");
  {
    std::vector<std::jthread> threads;
    threads.reserve(20);
    for (int i = 0; i < 20; ++i) {
      threads.emplace_back([this, target = "/" + std::to_string(i)] {
        const auto stream = watch(target);
        EXPECT_EQ(stream->headers().get("X-Target"), target);
        for (int event = 0; event < 50; ++event) {
          exchange_of(target)->write(share(target));
          ASSERT_EQ(stream->read({}, kPatience).value(), target);
        }
        exchange_of(target)->finish();
        EXPECT_EQ(read_all(*stream), "");
      });
    }
  }
  EXPECT_EQ(connections(), 1U);
}

TEST_F(SharedConnectionTest, AStreamThatIsNotReadHoldsUpNoOther) {
  const auto slow = watch("/slow");
  const auto quick = watch("/quick");
  const std::string much(20 << 20, 'x');
  for (const char* target : {"/slow", "/quick"}) {
    exchange_of(target)->write(share(much));
    exchange_of(target)->finish();
  }
  EXPECT_EQ(read_all(*quick).size(), much.size());
  const std::string buffered = slow->read({}, kPatience).value();
  EXPECT_LE(buffered.size(), size_t{1} << 20);
  EXPECT_EQ(buffered.size() + read_all(*slow).size(), much.size());
}

TEST_F(SharedConnectionTest, AnotherThreadReadsOnWhenOneIsStopped) {
  for (int round = 0; round < 20; ++round) {
    auto stopped = watch("/stopped");
    const auto other = watch("/other");
    std::jthread first(
        [&](const std::stop_token& stop) { EXPECT_TRUE(stopped->read(stop).status().is(Reason::kTimeout)); });
    const std::jthread second([&] { EXPECT_EQ(other->read({}, kPatience).value(), "event"); });
    EXPECT_TRUE(watch("/idle")->read({}, std::chrono::milliseconds(2)).status().is(Reason::kTimeout));
    first = {};
    Event closed;
    exchange_of("/stopped")->on_closed([&] { closed.set(); });
    stopped.reset();
    EXPECT_TRUE(closed.wait());
    exchange_of("/other")->write(share("event"));
  }
}

TEST_F(SharedConnectionTest, AResetEndsOneStreamAndALostServerAll) {
  const auto reset = watch("/reset");
  const auto other = watch("/other");
  exchange_of("/reset")->abort();
  EXPECT_TRUE(reset->read({}, kPatience).status().is(Reason::kServiceUnavailable));
  exchange_of("/other")->write(share("event"));
  EXPECT_EQ(other->read({}, kPatience).value(), "event");

  const auto unread = watch("/unread");
  const uint16_t port = server_->port();
  server_.reset();
  ServerOptions options;
  options.port = port;
  options.tls = certificates_.server_options(directory_);
  server_ = start_server(handler_, std::move(options));
  // No thread has noticed the end of the old connection yet.
  EXPECT_EQ(watch("/next")->status(), 200);
  EXPECT_TRUE(other->read({}, kPatience).status().is(Reason::kServiceUnavailable));
  EXPECT_TRUE(unread->read({}, kPatience).status().is(Reason::kServiceUnavailable));
}

TEST_F(SharedConnectionTest, AFullConnectionIsFollowedByAnother) {
  ServerOptions options;
  options.max_streams = 4;
  serve(std::move(options));
  std::vector<std::unique_ptr<ResponseStream>> streams;
  streams.reserve(10);
  for (int i = 0; i < 10; ++i) streams.push_back(watch("/" + std::to_string(i)));
  EXPECT_EQ(connections(), 3U);
}

TEST_F(SharedConnectionTest, AServerWithoutHttp2GetsAConnectionForEachStream) {
  ServerOptions options;
  options.tls = certificates_.server_options(directory_);
  options.tls->policy.disable_http2 = true;
  serve(std::move(options));
  const auto first = watch("/first");
  const auto second = watch("/second");
  exchange_of("/first")->write(share("event"));
  EXPECT_EQ(first->read({}, kPatience).value(), "event");
  EXPECT_EQ(connections(), 2U);
}

}  // namespace
}  // namespace trireme::net
