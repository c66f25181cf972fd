#include "apiserver/server/quick.h"

#include <gtest/gtest.h>

#include "integration/support/test_api_server.h"

namespace trireme::apiserver {
namespace {

TEST(QuickRequests, AreReadsOfOneObjectThatIsAtHand) {
  test::TestApiServer server;
  const auto quick = [&](std::string method, std::string target) {
    return is_quick({.method = std::move(method), .target = std::move(target)}, server.server().caches());
  };
  const std::string pods = "/api/v1/namespaces/default/pods";
  EXPECT_FALSE(quick("GET", pods + "/a")) << "no request has read pods yet";
  ASSERT_EQ(server.get(pods).status, 200);
  EXPECT_TRUE(quick("GET", pods + "/a"));
  ASSERT_EQ(server.get("/api/v1/namespaces/default").status, 200);
  EXPECT_TRUE(quick("GET", "/api/v1/namespaces/default"));
  for (const std::string target : {pods.c_str(), "/api/v1/namespaces/default/pods/a/log", "/api/v1/pods/a",
                                   "/api/v1/namespaces/default/pods/a?resourceVersion=99", "/api/v1/watch/pods",
                                   "/api/v1/namespaces/default/pods/", "/apis/example.org/v1/things/a",
                                   "/apis/metrics.k8s.io/v1beta1/nodes/a", "/version", "/", ""}) {
    EXPECT_FALSE(quick("GET", target)) << target;
  }
  EXPECT_FALSE(quick("DELETE", pods + "/a"));
}

}  // namespace
}  // namespace trireme::apiserver
