#include "net/failover.h"

#include <atomic>

#include "net/test_support.h"

namespace trireme::net {
namespace {

/// An API server whose behaviour a test changes while it runs.
class Member {
 public:
  enum class Mood { kWell, kNotReady, kSilent, kDropping };

  explicit Member(std::string name) : name_(std::move(name)) {}
  ~Member() {
    const std::lock_guard lock(mutex_);
    silence_.clear();
  }

  std::string url() const { return net::url(*server_); }
  void be(Mood mood) { mood_ = mood; }
  int writes() const { return writes_; }
  /// Waits until a stream has begun here.
  bool wait_stream() { return streaming_.wait(); }
  void stop() { server_.reset(); }

 private:
  void answer(const std::shared_ptr<Exchange>& exchange) {
    const Mood mood = mood_;
    const bool check = exchange->request().target == "/readyz";
    if (exchange->request().method == "POST") ++writes_;
    if (mood == Mood::kSilent) {
      const std::lock_guard lock(mutex_);
      silence_.push_back(exchange);
    } else if (mood == Mood::kDropping) {
      exchange->abort();
    } else if (check) {
      exchange->respond(mood == Mood::kWell ? 200 : 500, {}, std::string());
    } else if (exchange->request().target == "/watch") {
      exchange->start(200, {});
      exchange->write(share(name_));
      const std::lock_guard lock(mutex_);
      silence_.push_back(exchange);
      streaming_.set();
    } else {
      exchange->respond(200, {}, std::string(name_));
    }
  }

  const std::string name_;
  std::atomic<Mood> mood_ = Mood::kWell;
  std::atomic<int> writes_ = 0;
  Event streaming_;
  std::mutex mutex_;
  std::vector<std::shared_ptr<Exchange>> silence_;  ///< Exchanges without an end.
  FunctionHandler handler_{[this](const std::shared_ptr<Exchange>& exchange) { answer(exchange); }};
  std::unique_ptr<Server> server_ = start_server(handler_);
};

class FailoverTest : public testing::Test {
 protected:
  std::shared_ptr<FailoverTransport> connect_all(std::vector<std::string> servers) {
    FailoverOptions options;
    options.servers = std::move(servers);
    options.check_interval = std::chrono::milliseconds(30);
    options.check_timeout = std::chrono::milliseconds(200);
    auto transport = FailoverTransport::create(std::move(options));
    EXPECT_TRUE(transport.ok()) << transport.status().to_string();
    return *transport;
  }
  static std::string ask(Transport& transport, std::string method = "GET") {
    Request request;
    request.method = std::move(method);
    const auto answer = transport.round_trip(request);
    return answer.ok() ? answer->body : answer.status().to_string();
  }
  static std::unique_ptr<ResponseStream> watch(Transport& transport) {
    Request request;
    request.target = "/watch";
    auto stream = transport.open(request);
    EXPECT_TRUE(stream.ok()) << stream.status().to_string();
    return stream.ok() ? std::move(*stream) : nullptr;
  }

  Member a_{"a"};
  Member b_{"b"};
};

TEST_F(FailoverTest, RefusedRequestsGoToTheNextServerAndStayThere) {
  const auto transport = connect_all({a_.url(), b_.url()});
  const std::string a = a_.url();
  EXPECT_EQ(ask(*transport), "a");
  a_.stop();
  EXPECT_EQ(ask(*transport, "POST"), "b") << "nothing was sent, so that a write is safe to send elsewhere";
  EXPECT_EQ(transport->servers(), (std::vector<std::string>{b_.url(), a}));
  b_.stop();
  const std::string failure = ask(*transport);
  EXPECT_NE(failure.find("no API server answers"), std::string::npos) << failure;
  EXPECT_NE(failure.find(a), std::string::npos) << failure;
}

TEST_F(FailoverTest, WritesWhoseAnswerIsLostAreNotRepeated) {
  const auto transport = connect_all({a_.url(), b_.url()});
  a_.be(Member::Mood::kDropping);
  EXPECT_NE(ask(*transport, "POST").find("ServiceUnavailable"), std::string::npos);
  EXPECT_EQ(a_.writes(), 1);
  EXPECT_EQ(b_.writes(), 0);
  EXPECT_EQ(ask(*transport), "b") << "reads are repeated";
}

TEST_F(FailoverTest, SilentServerIsGivenUp) {
  const auto transport = connect_all({a_.url(), b_.url()});
  const auto stream = watch(*transport);
  EXPECT_EQ(*stream->read({}), "a");
  a_.be(Member::Mood::kSilent);
  EXPECT_EQ(ask(*transport), "b");
  EXPECT_TRUE(stream->read({}).status().is(Reason::kServiceUnavailable)) << "a watch begins again elsewhere";
  EXPECT_EQ(transport->servers().front(), b_.url());
}

TEST_F(FailoverTest, WriteToASilentServerFailsAndSaysThatItMayHaveHappened) {
  const auto transport = connect_all({a_.url(), b_.url()});
  a_.be(Member::Mood::kSilent);
  const std::string failure = ask(*transport, "POST");
  EXPECT_NE(failure.find("unknown"), std::string::npos) << failure;
  EXPECT_EQ(b_.writes(), 0);
}

TEST_F(FailoverTest, ServerThatIsNotReadyIsUsedAsLongAsNoOtherIsReady) {
  const auto transport = connect_all({a_.url(), b_.url()});
  const auto stream = watch(*transport);
  EXPECT_EQ(*stream->read({}), "a");
  a_.be(Member::Mood::kNotReady);
  b_.be(Member::Mood::kNotReady);
  // Several checks long.
  EXPECT_TRUE(stream->read({}, std::chrono::milliseconds(300)).status().is(Reason::kTimeout));
  EXPECT_EQ(ask(*transport), "a");
  b_.be(Member::Mood::kWell);
  EXPECT_TRUE(stream->read({}, kPatience).status().is(Reason::kServiceUnavailable));
  EXPECT_EQ(ask(*transport), "b");
}

TEST_F(FailoverTest, ServersCanChange) {
  const auto transport = connect_all({a_.url()});
  const auto stream = watch(*transport);
  EXPECT_EQ(*stream->read({}), "a");
  ASSERT_TRUE(transport->set_servers({b_.url(), a_.url()}).ok());
  EXPECT_EQ(ask(*transport), "a") << "the one in use stays in use";
  EXPECT_FALSE(transport->set_servers({}).ok());
  EXPECT_FALSE(transport->set_servers({"nonsense"}).ok());
  ASSERT_TRUE(transport->set_servers({b_.url()}).ok());
  EXPECT_EQ(ask(*transport), "b");
  EXPECT_TRUE(stream->read({}).status().is(Reason::kServiceUnavailable));
}

}  // namespace
}  // namespace trireme::net
