#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <future>
#include <thread>

#include "api/status_convert.h"
#include "dialback/agent.h"
#include "dialback/broker.h"
#include "net/test_support.h"

namespace trireme::dialback {
namespace {

using testing::HasSubstr;

constexpr size_t kLargeBytes = 64 << 20;

net::Patience patient(std::stop_token stop = {}) {
  return net::Patience::for_duration(net::kPatience, std::move(stop));
}

/// A broker behind a listener. A request without the field Caller is a server's.
class TestServer final : public net::Handler {
 public:
  explicit TestServer(std::function<std::vector<std::string>()> others)
      : broker({.own_url = [this] { return url(); },
                .other_urls = std::move(others),
                .connect = [](const std::string& other) -> Result<std::shared_ptr<net::Transport>> {
                  return std::shared_ptr<net::Transport>(net::connect({.base_url = other}));
                }}) {}
  ~TestServer() override { broker.stop(); }

  void handle(std::shared_ptr<net::Exchange> exchange) override {
    const net::Request& request = exchange->request();
    const std::string_view caller = request.headers.get("Caller");
    const Broker::Peer peer{std::string(caller.empty() ? request.headers.get(kNodeHeader) : caller), caller.empty()};
    if (const Status served = broker.serve(exchange, peer); !served.ok())
      exchange->respond(served.code(), {}, api::status_json(served));
  }
  std::string url() const { return net::url(*listener_); }

  Broker broker;

 private:
  std::unique_ptr<net::Server> listener_ = net::start_server(*this);
};

/// Replaces a node's client certificate.
class AsNode final : public net::Transport {
 public:
  AsNode(const TestServer& server, std::string name)
      : inner_(net::connect({.base_url = server.url()})), name_(std::move(name)) {}
  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    return inner_->round_trip(signed_copy(request), stop);
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    return inner_->open(signed_copy(request), stop);
  }

 private:
  net::Request signed_copy(net::Request request) const {
    request.headers.add("Caller", name_);
    return request;
  }

  const std::unique_ptr<net::Transport> inner_;
  const std::string name_;
};

class DialBackTest : public testing::Test {
 protected:
  std::vector<std::string> urls_except(size_t own) const {
    std::vector<std::string> urls;
    for (size_t i = 0; i < servers_.size(); ++i) {
      if (i != own) urls.push_back(servers_[i]->url());
    }
    return urls;
  }
  void SetUp() override {
    for (size_t i = 0; i < servers_.size(); ++i)
      servers_[i] = std::make_unique<TestServer>([this, i] { return urls_except(i); });
  }
  void TearDown() override {
    agent_.reset();
    for (const auto& server : servers_) server->broker.stop();
  }

  /// The node "a" has a kubelet, and one pod at which nothing listens.
  void start_node(size_t listens_at, size_t answers_at) {
    const auto answers = std::make_shared<AsNode>(*servers_[answers_at], "a");
    agent_.emplace(Agent::Options{.node_name = "a",
                                  .calls = std::make_shared<AsNode>(*servers_[listens_at], "a"),
                                  .answers = [answers]() -> Result<std::shared_ptr<net::Transport>> {
                                    return std::shared_ptr<net::Transport>(answers);
                                  },
                                  .locate = [this](const Target& asked) -> Result<Target> {
                                    if (asked.address.empty()) return Target{"127.0.0.1", kubelet_->port()};
                                    if (asked.address == "pod") return Target{"127.0.0.1", 1};
                                    return Status(Reason::kForbidden, "no pod has that address");
                                  }},
                   real_clock());
  }
  std::unique_ptr<net::Transport> to_kubelet() {
    const auto dial = [this](const net::Endpoint&, const net::TlsClientContext*,
                             const net::Patience& patience) -> Result<std::unique_ptr<net::ClientConnection>> {
      TRY_ASSIGN(Descriptor socket, broker().dial("a", {}, patience));
      return net::ClientConnection::over(std::move(socket));
    };
    return net::connect({.base_url = "http://kubelet", .connector = dial});
  }
  Broker& broker() { return servers_[0]->broker; }

  net::FunctionHandler pages_{[](const std::shared_ptr<net::Exchange>& exchange) {
    const bool is_large = exchange->request().path() == "/large";
    exchange->respond(200, {}, is_large ? std::string(kLargeBytes, 'x') : exchange->request().body);
  }};
  std::unique_ptr<net::Server> kubelet_ = net::start_server(pages_);
  std::array<std::unique_ptr<TestServer>, 3> servers_;
  std::optional<Agent> agent_;
};

TEST_F(DialBackTest, ReachesTheNodeWhereverItListensAndAnswers) {
  for (size_t listens_at = 0; listens_at < servers_.size(); ++listens_at) {
    for (size_t answers_at = 0; answers_at < servers_.size(); ++answers_at) {
      start_node(listens_at, answers_at);
      const std::string text(300'000, 'e');
      const auto answer = to_kubelet()->round_trip({.method = "POST", .target = "/", .body = text});
      ASSERT_TRUE(answer.ok()) << listens_at << answers_at << answer.status().message();
      EXPECT_EQ(answer->body, text);
    }
  }
}

TEST_F(DialBackTest, AReaderThatStopsDelaysNoOtherConnectionAndLosesNothing) {
  start_node(1, 2);
  const auto kubelet = to_kubelet();
  const auto stalled = kubelet->open({.target = "/large"});
  ASSERT_TRUE(stalled.ok());
  const net::Request echo{.method = "POST", .target = "/", .body = std::string(300'000, 'e')};
  for (int i = 0; i < 5; ++i) EXPECT_EQ(to_kubelet()->round_trip(echo).value_or({}).body, echo.body);
  size_t total = 0;
  while (const size_t count = (*stalled)->read({}).value_or("").size()) total += count;
  EXPECT_EQ(total, kLargeBytes);
}

TEST_F(DialBackTest, TheCallerLearnsWhyTheNodeHasNotConnected) {
  start_node(1, 2);
  const Status refused = broker().dial("a", {"pod", 80}, patient()).status();
  EXPECT_TRUE(refused.is(Reason::kNotFound));
  EXPECT_THAT(refused.message(), HasSubstr("Connection refused"));
  EXPECT_TRUE(broker().dial("a", {"192.0.2.9", 80}, patient()).status().is(Reason::kForbidden));
}

TEST_F(DialBackTest, OnlyTheCalledNodeRedeemsATicketAndOnlyOnce) {
  AsNode called(*servers_[0], "a");
  const auto calls = called.open({.target = std::string(kCallsPath)}, {});
  ASSERT_TRUE(calls.ok());
  auto dialled = std::async(std::launch::async, [&] { return broker().dial("a", {}, patient()); });
  const std::string lines = (*calls)->read({}).value_or("");
  const auto call = Call::parse(lines.substr(0, lines.find('\n')));
  ASSERT_TRUE(call.ok());
  const auto status_for = [&](size_t server, const std::string& node) {
    AsNode transport(*servers_[server], node);
    const auto stream = transport.open(answer_request("a", *call), {});
    return stream.ok() ? (*stream)->status() : 0;
  };
  EXPECT_EQ(status_for(0, "b"), 404);
  EXPECT_EQ(status_for(1, "b"), 404);
  EXPECT_EQ(status_for(1, "a"), 101);
  EXPECT_TRUE(dialled.get().ok());
  EXPECT_EQ(status_for(0, "a"), 404);
}

TEST_F(DialBackTest, ANodeCannotCallANodeOrNameAnyServer) {
  AsNode node(*servers_[0], "a");
  const Call call{"ticket", net::url(*kubelet_), {}};
  EXPECT_EQ(node.round_trip({.method = "POST", .target = std::string(kCallsPath), .body = call.line()}, {})->status,
            403);
  // The kubelet would answer 200 if the server forwarded this.
  EXPECT_EQ(node.round_trip(failure_request("a", call, Status::internal("none")), {})->status, 404);
}

TEST_F(DialBackTest, TheCallsOfASilentNodeAreBoundedAndLeaveRoomForOthers) {
  start_node(0, 0);
  std::stop_source stop;
  net::Slot<Reason> outcomes;
  std::vector<std::jthread> callers;
  for (size_t i = 0; i <= Broker::kMaxCallsPerNode; ++i)
    callers.emplace_back(
        [&] { outcomes.put(broker().dial("silent", {}, {.stop = stop.get_token()}).status().reason()); });
  EXPECT_EQ(outcomes.take(), Reason::kTooManyRequests);
  EXPECT_TRUE(broker().dial("a", {}, patient()).ok());
  stop.request_stop();
  for (size_t i = 0; i < Broker::kMaxCallsPerNode; ++i) EXPECT_EQ(outcomes.take(), Reason::kTimeout);
}

TEST_F(DialBackTest, ConnectionsEndWithTheNodeAndWithAServer) {
  for (const bool stops_node : {true, false}) {
    start_node(0, 1);
    const auto connection = net::ClientConnection::over(broker().dial("a", {}, patient()).value());
    ASSERT_TRUE(connection.ok());
    stops_node ? agent_.reset() : servers_[1]->broker.stop();
    char byte = 0;
    EXPECT_EQ((*connection)->read(&byte, 1, patient()).value_or(1), 0U);
  }
}

TEST(Call, RejectsWhatIsNotOne) {
  for (const std::string line : {"", "[]", R"({"port": 1})", R"({"ticket": "t"})", R"({"ticket": "t", "port": 65536})"})
    EXPECT_FALSE(Call::parse(line).ok()) << line;
  EXPECT_EQ(reported_failure({.body = "a\x1b[2J\n"}).message(), "a?[2J?");
}

}  // namespace
}  // namespace trireme::dialback
