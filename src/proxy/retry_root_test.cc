// What the proxy tries again, on the real API server; in a namespace of its own, and with a test's applier in place of
// the kernel's rules.
#include <arpa/inet.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <chrono>
#include <condition_variable>
#include <functional>
#include <mutex>
#include <optional>
#include <thread>

#include "client/client.h"
#include "client/informer_factory.h"
#include "linux/process.h"
#include "net/transport.h"
#include "proxy/proxy.h"
#include "proxy/testing/objects.h"
#include "support/in_process_api.h"
#include "support/net_namespace.h"

namespace trireme::proxy {
namespace {

using std::chrono::seconds;
using testing::make_service;
using testing::make_slice;

constexpr uint16_t kPort = 32123;

/// What the proxy asked for, for others to look at while it works.
struct Asked {
  std::mutex mutex;
  std::condition_variable changed;
  bool has_node_port = false;
  size_t endpoints_added = 0;
  std::vector<std::vector<DatagramPort>> forgets;  ///< Call by call.
  std::set<Target> departed;

  bool until(const std::function<bool()>& holds) {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, seconds(20), holds);
  }
};

/// Takes all rules, and fails to forget flows at the first time.
class TestApplier final : public Applier {
 public:
  explicit TestApplier(Asked& asked) : asked_(asked) {}
  Status replace(const Planner&) override { return {}; }
  Status apply(bool, const Change& change) override {
    const std::lock_guard lock(asked_.mutex);
    for (const Entry& entry : change.added) {
      if (entry.set == SetId::kNodePortsNoEndpoints) asked_.has_node_port = true;
      if (entry.set == SetId::kEndpoints) ++asked_.endpoints_added;
    }
    asked_.changed.notify_all();
    return {};
  }
  Result<size_t> forget(bool, const std::vector<DatagramPort>& stale) override {
    if (stale.empty()) return static_cast<size_t>(0);
    const std::lock_guard lock(asked_.mutex);
    asked_.forgets.push_back(stale);
    asked_.changed.notify_all();
    if (asked_.forgets.size() == 1) return Status::unavailable("not now");
    return stale.size();
  }
  Result<size_t> forget_unanswered(const std::set<Target>& endpoints) override {
    const std::lock_guard lock(asked_.mutex);
    asked_.departed.insert(endpoints.begin(), endpoints.end());
    asked_.changed.notify_all();
    return endpoints.size();
  }
  int watch_fd() const override { return -1; }
  bool disturbed() override { return false; }

 private:
  Asked& asked_;
};

/// A TCP socket that listens, or is connected, on the loopback interface; -1 when that does not succeed.
int open_socket(bool listens) {
  const int socket = ::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
  sockaddr_in address{};
  address.sin_family = AF_INET;
  address.sin_port = htons(kPort);
  address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
  const auto* any = reinterpret_cast<const sockaddr*>(&address);
  const bool done = listens ? ::bind(socket, any, sizeof(address)) == 0 && ::listen(socket, 1) == 0
                            : ::connect(socket, any, sizeof(address)) == 0;
  if (done) return socket;
  ::close(socket);
  return -1;
}

class ProxyRetryRootTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (auto reason = test::NetNamespace::why_not()) GTEST_SKIP() << *reason;
    namespace_.emplace();
    ASSERT_TRUE(namespace_->entered());
    ASSERT_TRUE(linux::run_program({"ip", "link", "set", "lo", "up"}).ok());
    server_ = test::start_api_server();
    auto raw = test::connect(*server_);
    client_.emplace(raw);
    informers_ = std::make_shared<client::InformerFactory>(raw, real_clock());
    ProxyOptions proxy;
    proxy.node_name = "here";
    proxy.ip6 = false;
    proxy.health_check_address = "127.0.0.1";
    auto started =
        Proxy::start(std::move(proxy), {*informers_, real_clock(), std::make_unique<TestApplier>(asked_), nullptr});
    ASSERT_TRUE(started.ok()) << started.status().to_string();
    proxy_ = std::move(*started);
    ASSERT_TRUE(proxy_->wait_applied(seconds(20)));
  }
  void TearDown() override {
    proxy_.reset();
    informers_.reset();
    if (server_) server_->begin_shutdown();
  }

  template <typename T>
  void create(const T& object) {
    auto made = client_->create_in("default", object);
    ASSERT_TRUE(made.ok()) << made.status().to_string();
  }

  std::optional<test::NetNamespace> namespace_;
  Asked asked_;
  std::unique_ptr<apiserver::ApiServer> server_;
  std::optional<client::Client> client_;
  std::shared_ptr<client::InformerFactory> informers_;
  std::unique_ptr<Proxy> proxy_;
};

TEST_F(ProxyRetryRootTest, HandshakesWithEachDepartedEndpointAreForgotten) {
  create(*make_service("web", {}));
  std::set<Target> departed;
  for (const char* address : {"10.244.1.2", "10.244.1.3"}) {
    const auto slice = make_slice("web", {{.address = address}});
    create(*slice);
    ASSERT_TRUE(asked_.until([&] { return asked_.endpoints_added > departed.size(); }));
    ASSERT_TRUE(client_->remove<api::discoveryv1::EndpointSlice>("default", slice->metadata.name).ok());
    departed.insert({*parse_address(address), 8080});
  }
  EXPECT_TRUE(asked_.until([&] { return asked_.departed == departed; }));
}

TEST_F(ProxyRetryRootTest, FlowsThatCouldNotBeForgotten) {
  create(*make_service("dns", {}, 53, "UDP"));
  ASSERT_TRUE(asked_.until([&] { return asked_.forgets.size() == 2; }));
  EXPECT_EQ(asked_.forgets[0].size(), 1U);
  EXPECT_EQ(asked_.forgets[1], asked_.forgets[0]);
}

TEST_F(ProxyRetryRootTest, AHealthCheckPortThatWasTaken) {
  const int taken = open_socket(true);
  ASSERT_GE(taken, 0);
  auto service = make_service("web", {});
  service->spec.type = "LoadBalancer";
  service->spec.external_traffic_policy = "Local";
  service->spec.health_check_node_port = kPort;
  create(*service);
  ASSERT_TRUE(asked_.until([&] { return asked_.has_node_port; }));
  ASSERT_TRUE(proxy_->wait_applied(seconds(20)));  // and the port was tried
  ::close(taken);
  int connected = -1;
  for (int tries = 0; tries < 1000 && connected < 0; ++tries) {
    std::this_thread::sleep_for(std::chrono::milliseconds(10));
    connected = open_socket(false);
  }
  EXPECT_GE(connected, 0);
  ::close(connected);
}

}  // namespace
}  // namespace trireme::proxy
