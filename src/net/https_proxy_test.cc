#include "net/https_proxy.h"

#include <gmock/gmock.h>

#include <thread>

#include "support/raw_listener.h"

namespace trireme::net {
namespace {

TEST(HttpsProxy, NoProxyFollowsGosRules) {
  const auto bypasses = [](const std::string& url, std::string_view list) {
    return bypasses_proxy(*parse_base_url("https://" + url), list);
  };
  for (const char* url : {"localhost", "127.0.0.2:8443", "[::1]"}) EXPECT_TRUE(bypasses(url, "")) << url;
  EXPECT_TRUE(bypasses("id.example.com", "*"));
  EXPECT_TRUE(bypasses("ID.example.com", "other.org, Example.com"));
  EXPECT_TRUE(bypasses("example.com", "example.com"));
  EXPECT_FALSE(bypasses("example.com", ".example.com"));
  EXPECT_TRUE(bypasses("a.example.com", "*.example.com"));
  EXPECT_FALSE(bypasses("badexample.com", "example.com"));
  EXPECT_TRUE(bypasses("example.com", "example.com:443"));
  EXPECT_FALSE(bypasses("example.com:8443", "example.com:443"));
  EXPECT_TRUE(bypasses("192.0.2.7", "192.0.2.0/24"));
  EXPECT_FALSE(bypasses("192.0.2.7", "192.0.2.8,2.7"));
  EXPECT_TRUE(bypasses("[2001:db8::1]", "2001:db8:0::1"));
}

TEST(HttpsProxy, TheErrorOfABadUrlHidesThePassword) {
  const auto proxy = parse_proxy("socks5://user:hunter2@proxy:1080");
  ASSERT_FALSE(proxy.ok());
  EXPECT_THAT(proxy.status().message(), testing::Not(testing::HasSubstr("hunter2")));
}

TEST(HttpsProxy, ATunnelIsAskedForWithCredentialsAndARefusalIsReported) {
  const test::RawListener listener;
  std::string asked;
  std::jthread serving([&] {
    for (const char* answer : {"HTTP/1.1 200 Connection established\r\n\r\n", "HTTP/1.1 407 No\r\n\r\n"}) {
      const int peer = listener.accept();
      asked = test::RawListener::read_head(peer);
      test::RawListener::send(peer, answer);
      ::close(peer);
    }
  });
  const HttpsProxy proxy = *parse_proxy("user:p%40ss@127.0.0.1:" + std::to_string(listener.port()));
  const Endpoint target = *parse_base_url("https://id.invalid");
  EXPECT_TRUE(ClientConnection::open(target, nullptr, {}, &proxy).ok());
  EXPECT_THAT(ClientConnection::open(target, nullptr, {}, &proxy).status().message(),
              testing::HasSubstr("answered 407"));
  serving.join();
  EXPECT_EQ(
      asked,
      "CONNECT id.invalid:443 HTTP/1.1\r\nHost: id.invalid:443\r\nProxy-Authorization: Basic dXNlcjpwQHNz\r\n\r\n");
}

}  // namespace
}  // namespace trireme::net
