#include "client/reflector.h"

#include <gtest/gtest.h>

#include "api/types/corev1.h"
#include "api/types/resourcev1.h"
#include "client/informer_factory.h"
#include "client/testing/scripted_transport.h"
#include "support/eventually.h"
#include "support/virtual_clock.h"

namespace trireme::client {
namespace {

using api::corev1::Pod;

std::string pod_json(const std::string& name, const std::string& version, const std::string& uid = {}) {
  Pod pod;
  pod.metadata.namespace_ = "default";
  pod.metadata.name = name;
  pod.metadata.uid = uid.empty() ? name : uid;
  pod.metadata.resource_version = version;
  pod.metadata.managed_fields.emplace_back().manager = "somebody";
  return api::encode_json(pod);
}

net::Response list_of(const std::string& version, const std::vector<std::string>& pods) {
  std::string body =
      R"({"kind":"PodList","apiVersion":"v1","metadata":{"resourceVersion":")" + version + R"("},"items":[)";
  for (size_t i = 0; i < pods.size(); ++i) body += (i ? "," : "") + pods[i];
  return {200, {}, body + "]}"};
}

net::Response events(const std::vector<std::pair<std::string, std::string>>& all) {
  std::string body;
  for (const auto& [type, object] : all) body += R"({"type":")" + type + R"(","object":)" + object + "}\n";
  return {200, {}, body};
}

class ReflectorTest : public ::testing::Test {
 protected:
  ReflectorTest() : pods_(factory_.informer<Pod>()) {
    pods_.add_index("uid", [](const Pod& pod) { return std::vector{pod.metadata.uid}; });
    pods_.add_handler([this](const auto& before, const auto& after) {
      const std::lock_guard lock(mutex_);
      log_ += (before ? before->metadata.name + "@" + before->metadata.resource_version : "") + ">" +
              (after ? after->metadata.name + "@" + after->metadata.resource_version : "") + " ";
    });
  }
  std::string take_log() {
    const std::lock_guard lock(mutex_);
    return std::exchange(log_, "");
  }

  std::shared_ptr<ScriptedTransport> wire_ = std::make_shared<ScriptedTransport>();
  std::shared_ptr<test::VirtualClock> clock_ = std::make_shared<test::VirtualClock>();
  std::mutex mutex_;
  std::string log_;
  InformerFactory factory_{std::make_shared<RawClient>(wire_, "test", false), clock_};
  Informer<Pod>& pods_;
};

TEST_F(ReflectorTest, ListsThenFollows) {
  wire_->answer(list_of("5", {pod_json("a", "3"), pod_json("b", "4")}));
  EXPECT_FALSE(pods_.synced());
  factory_.start();
  ASSERT_TRUE(factory_.wait_synced());
  EXPECT_EQ(take_log(), ">a@3 >b@4 ");
  EXPECT_EQ(pods_.version(), 5u);
  ASSERT_TRUE(pods_.get("default", "a"));
  EXPECT_TRUE(pods_.get("default/a")->metadata.managed_fields.empty());

  wire_->answer(events({{"MODIFIED", pod_json("a", "6")},
                        {"ADDED", pod_json("c", "7")},
                        {"DELETED", pod_json("b", "8")},
                        {"BOOKMARK", R"({"kind":"Pod","apiVersion":"v1","metadata":{"resourceVersion":"20"}})"}}));
  // The watch ends; the next resumes where it was, without another list.
  ASSERT_TRUE(wire_->wait_for_requests(3));
  EXPECT_EQ(take_log(), "a@3>a@6 >c@7 b@8> ");
  const auto requests = wire_->requests();
  EXPECT_EQ(requests[0].target, "/api/v1/pods");
  EXPECT_NE(requests[1].target.find("watch=true&allowWatchBookmarks=true&resourceVersion=5&"), std::string::npos);
  EXPECT_NE(requests[2].target.find("watch=true&allowWatchBookmarks=true&resourceVersion=20&"), std::string::npos);
  EXPECT_EQ(pods_.version(), 20u);
  EXPECT_EQ(pods_.list().size(), 2u);
  EXPECT_EQ(pods_.list("default").size(), 2u);
  EXPECT_TRUE(pods_.list("defaul").empty());
  EXPECT_EQ(pods_.by_index("uid", "c").size(), 1u);
  EXPECT_TRUE(pods_.by_index("uid", "b").empty());
}

TEST(ReflectorOfNewerResource, IsEmptyOnAnOlderServer) {
  const auto wire = std::make_shared<ScriptedTransport>();
  InformerFactory factory{std::make_shared<RawClient>(wire, "test", false), std::make_shared<test::VirtualClock>()};
  const auto& claims = factory.informer<api::resourcev1::ResourceClaim>();
  wire->answer({404, {}, "404 page not found"});
  factory.start();
  ASSERT_TRUE(factory.wait_synced());
  EXPECT_TRUE(claims.list().empty());
}

TEST_F(ReflectorTest, AnExpiredVersionMeansListingAnew) {
  wire_->answer(
      list_of("5", {pod_json("a", "3"), pod_json("b", "4"), pod_json("same", "2"), pod_json("again", "2", "old")}));
  wire_->answer(
      events({{"ERROR", R"({"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Expired","code":410})"}}));
  wire_->answer(
      list_of("50", {pod_json("b", "44"), pod_json("c", "45"), pod_json("same", "2"), pod_json("again", "46", "new")}));
  factory_.start();
  ASSERT_TRUE(factory_.wait_synced());
  ASSERT_TRUE(clock_->wait_for_waiters(1));
  take_log();
  // The back-off is 0.8 s with up to as much jitter.
  clock_->advance(std::chrono::milliseconds(799));
  EXPECT_EQ(wire_->requests().size(), 2u);
  clock_->advance(std::chrono::milliseconds(801));
  ASSERT_TRUE(wire_->wait_for_requests(4));
  EXPECT_EQ(wire_->requests()[2].target, "/api/v1/pods");
  EXPECT_EQ(take_log(), "b@4>b@44 >c@45 again@2> >again@46 a@3> ");
}

TEST_F(ReflectorTest, AServerThatHasGoneBackIsListedAnew) {
  const std::pair<std::string, std::string> older[] = {
      {"BOOKMARK", R"({"kind":"Pod","apiVersion":"v1","metadata":{"resourceVersion":"900"}})"},
      {"ADDED", pod_json("c", "901")},
  };
  wire_->answer(list_of("1000", {pod_json("a", "990")}));
  factory_.start();
  ASSERT_TRUE(factory_.wait_synced());
  size_t requests = 1;
  for (const auto& event : older) {
    wire_->answer(events({event}));
    wire_->answer(list_of("902", {pod_json("b", "880")}));
    ASSERT_TRUE(clock_->wait_for_waiters(1));
    clock_->advance(std::chrono::seconds(5));
    // The watch, the list and the next watch.
    ASSERT_TRUE(wire_->wait_for_requests(requests += 2));
    EXPECT_EQ(wire_->requests()[requests - 1].target, "/api/v1/pods") << event.first;
    ASSERT_TRUE(wire_->wait_for_requests(requests + 1));
    EXPECT_EQ(pods_.version(), 902u);
    EXPECT_TRUE(pods_.get("default", "b"));
    EXPECT_FALSE(pods_.get("default", "a"));
    EXPECT_FALSE(pods_.get("default", "c"));
  }
}

TEST_F(ReflectorTest, AnUnreachableServerIsTriedAgainWithoutListing) {
  wire_->answer(list_of("5", {pod_json("a", "3")}));
  wire_->answer({503, {}, "gone for lunch"});
  wire_->answer(events({{"ADDED", pod_json("b", "9")}}));
  factory_.start();
  ASSERT_TRUE(clock_->wait_for_waiters(1));
  clock_->advance(std::chrono::seconds(2));
  ASSERT_TRUE(wire_->wait_for_requests(4));
  for (const size_t i : {1, 2, 3}) EXPECT_NE(wire_->requests()[i].target.find("watch=true"), std::string::npos);
  EXPECT_TRUE(pods_.get("default", "b"));
}

TEST_F(ReflectorTest, ARestoredServerIsListedSoonAfterALongOutage) {
  constexpr size_t kFailures = 7;
  wire_->answer(list_of("5", {}));
  for (size_t i = 0; i < kFailures; ++i) wire_->answer({503, {}, "down"});
  wire_->answer({410, {}, R"({"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Expired","code":410})"});
  wire_->answer(list_of("50", {pod_json("a", "45")}));
  factory_.start();
  for (size_t i = 0; i <= kFailures; ++i) {
    ASSERT_TRUE(wire_->wait_for_requests(i + 2));
    ASSERT_TRUE(clock_->wait_for_waiters(1));
    clock_->advance(std::chrono::seconds(i < kFailures ? 60 : 2));
  }
  ASSERT_TRUE(wire_->wait_for_requests(kFailures + 4));
  EXPECT_TRUE(pods_.get("default", "a"));
}

TEST_F(ReflectorTest, AWatchThatHasLastedEndsTheBackOff) {
  constexpr size_t kFailures = 7;
  wire_->answer(list_of("5", {}));
  factory_.start();
  const auto fail_and_wait = [&](size_t request, int seconds) {
    wire_->answer({503, {}, "down"});
    ASSERT_TRUE(clock_->wait_for_waiters(1));
    clock_->advance(std::chrono::seconds(seconds));
    ASSERT_TRUE(wire_->wait_for_requests(request + 1));
  };
  for (size_t i = 0; i < kFailures; ++i) fail_and_wait(i + 2, 60);
  clock_->advance(std::chrono::seconds(10));
  wire_->answer(events({{"ADDED", pod_json("a", "9")}}));
  fail_and_wait(kFailures + 3, 2);
}

TEST_F(ReflectorTest, LateHandlersHearOfWhatIsThere) {
  wire_->answer(list_of("5", {pod_json("a", "3")}));
  factory_.start();
  ASSERT_TRUE(factory_.wait_synced());
  std::string heard;
  pods_.add_handler([&](const auto& before, const auto& after) {
    EXPECT_FALSE(before);
    heard += after->metadata.name;
  });
  EXPECT_EQ(heard, "a");
}

TEST_F(ReflectorTest, OneInformerPerKindAndScope) {
  EXPECT_EQ(&factory_.informer<Pod>(), &pods_);
  Scope scope;
  scope.field_selector = "spec.nodeName=n1";
  EXPECT_NE(&factory_.informer<Pod>(scope), &pods_);
  const auto shared = factory_.metadata(api::resource_of<Pod>());
  EXPECT_FALSE(shared->scope().metadata_only);
  EXPECT_TRUE(factory_.metadata(api::resource_of<api::corev1::Secret>())->scope().metadata_only);
}

TEST_F(ReflectorTest, StopsWhileWaiting) {
  factory_.start();
  ASSERT_TRUE(wire_->wait_for_requests(1));
  factory_.stop();
  std::stop_source stop;
  stop.request_stop();
  EXPECT_FALSE(factory_.wait_synced(stop.get_token()));
}

/// A server in this process: one list, and watches that the test writes to.
class ListAndWatch final : public net::Handler {
 public:
  void handle(std::shared_ptr<net::Exchange> exchange) override {
    targets.push_back(exchange->request().target);
    if (!targets.back().contains("watch=true")) {
      exchange->respond(200, {}, list_of("5", {pod_json("a", "3")}).body);
      return;
    }
    if (refuse) return exchange->respond(503, {}, std::string("away"));
    exchange->start(200, {});
    watch = std::move(exchange);
  }
  void send(const std::string& type, const std::string& object) { watch->write(share(events({{type, object}}).body)); }
  std::vector<std::string> targets;
  std::shared_ptr<net::Exchange> watch;
  bool refuse = false;
};

TEST(SteppedFactoryTest, MovesOnlyWhenPumped) {
  ListAndWatch server;
  auto clock = std::make_shared<VirtualClock>(VirtualClock::kDefaultStart, VirtualClock::Sleep::kAdvances);
  std::shared_ptr<net::Transport> transport = net::in_process_transport(server, {});
  InformerFactory factory(std::make_shared<RawClient>(transport, "test", false), clock, InformerFactory::Stepped{7});
  Informer<Pod>& pods = factory.informer<Pod>();
  EXPECT_FALSE(factory.pump()) << "not started";
  factory.start();
  EXPECT_FALSE(pods.synced());
  ASSERT_TRUE(factory.wait_synced());
  EXPECT_TRUE(pods.get("default", "a"));
  EXPECT_EQ(server.targets.size(), 2u);
  EXPECT_FALSE(factory.pump());

  server.send("ADDED", pod_json("b", "6"));
  server.send("DELETED", pod_json("a", "7"));
  EXPECT_FALSE(pods.get("default", "b"));
  EXPECT_TRUE(factory.pump());
  EXPECT_TRUE(pods.get("default", "b"));
  EXPECT_FALSE(pods.get("default", "a"));
  EXPECT_FALSE(factory.pump());

  // The watch ends in order: the next begins where it was, at once.
  server.watch->finish();
  EXPECT_TRUE(factory.pump());
  ASSERT_EQ(server.targets.size(), 3u);
  EXPECT_NE(server.targets[2].find("resourceVersion=7&"), std::string::npos);
  EXPECT_EQ(factory.next_due(), std::nullopt);

  // It breaks, and the server is away: again after a back-off, by the clock.
  server.refuse = true;
  server.watch->abort();
  EXPECT_TRUE(factory.pump());
  ASSERT_TRUE(factory.next_due());
  const size_t before = server.targets.size();
  clock->advance(*factory.next_due() - clock->monotonic() - Duration(1));
  EXPECT_FALSE(factory.pump());
  EXPECT_EQ(server.targets.size(), before);
  server.refuse = false;
  clock->advance(Duration(1));
  EXPECT_TRUE(factory.pump());
  EXPECT_EQ(server.targets.size(), before + 1);
  EXPECT_EQ(factory.next_due(), std::nullopt);
  server.watch.reset();
}

/// Lists nothing. Its first watch reaches the idle timeout, and the second fails.
class QuietWatchTransport final : public net::Transport {
 public:
  explicit QuietWatchTransport(net::Headers headers) : headers_(std::move(headers)) {}
  Result<net::Response> round_trip(const net::Request&, std::stop_token) override { return list_of("5", {}); }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request&, std::stop_token) override {
    if (++watches > 1) return Status::unavailable("refused");
    return std::unique_ptr<net::ResponseStream>(std::make_unique<Stream>(*this));
  }

  std::atomic<int> watches = 0;
  Duration idle_timeout{};

 private:
  struct Stream final : net::ResponseStream {
    explicit Stream(QuietWatchTransport& transport) : owner(transport) {}
    int status() const override { return 200; }
    const net::Headers& headers() const override { return owner.headers_; }
    Result<std::string> read(std::stop_token, Duration timeout) override {
      owner.idle_timeout = timeout;
      return Status::timeout("deadline exceeded");
    }
    QuietWatchTransport& owner;
  };
  const net::Headers headers_;
};

TEST(ReflectorOfQuietWatch, ResumesWithoutBackOffAndSoonerOverHttp1) {
  const std::pair<net::Headers, Duration> cases[] = {
      {{}, std::chrono::seconds(90)}, {net::Headers{{"Transfer-Encoding", "chunked"}}, std::chrono::seconds(30)}};
  for (const auto& [headers, timeout] : cases) {
    const auto wire = std::make_shared<QuietWatchTransport>(headers);
    InformerFactory factory{std::make_shared<RawClient>(wire, "test", false), std::make_shared<test::VirtualClock>()};
    factory.informer<Pod>();
    factory.start();
    ASSERT_TRUE(test::Eventually()([&] { return wire->watches == 2; }));
    EXPECT_EQ(wire->idle_timeout, timeout);
  }
}

}  // namespace
}  // namespace trireme::client
