#include "kubelet/probes/handlers.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include "net/server.h"

namespace trireme::kubelet {
namespace {

/// Redirects /on to its query, and /circle to itself.
class Redirecting final : public net::Handler {
 public:
  void handle(std::shared_ptr<net::Exchange> exchange) override {
    const net::Request& request = exchange->request();
    if (request.path() == "/on") return exchange->respond(302, {{"Location", std::string(request.query())}}, "moved");
    if (request.path() == "/circle") return exchange->respond(302, {{"Location", "/circle"}}, std::string());
    exchange->respond(request.path() == "/good" ? 200 : 500, {}, std::string("here"));
  }
};

TEST(HttpProbe, FollowsRedirectsOnItsHostOnly) {
  Redirecting handler;
  const auto server = net::Server::start({}, handler).value();
  const auto probe = [&](const std::string& path) {
    api::corev1::HTTPGetAction action;
    action.path = path;
    action.port = api::IntOrString(server->port());
    return run_http_get(action, {}, "127.0.0.1", Seconds(20), "test");
  };
  const std::string self = fmt::format("//127.0.0.1:{}", server->port());
  for (const std::string& way : {std::string("/good"), std::string("good"), self + "/good", "http:" + self + "/good"}) {
    const HandlerOutcome outcome = probe("/on?" + way);
    EXPECT_TRUE(outcome.success && !outcome.warning) << way << ": " << outcome.output;
    EXPECT_EQ(outcome.output, "here");
  }
  EXPECT_EQ(probe("/on?/bad").output, "HTTP probe failed with statuscode: 500");
  EXPECT_FALSE(probe("/circle").success);
  EXPECT_TRUE(probe("/good?two words#fragment").success);
  const HandlerOutcome elsewhere = probe("/on?http://0.0.0.0/");
  EXPECT_TRUE(elsewhere.success && elsewhere.warning);
  EXPECT_EQ(elsewhere.output, "Probe terminated redirects, Response body: moved");
}

}  // namespace
}  // namespace trireme::kubelet
