#include "net/url.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "net/query.h"
#include "net/web_client.h"

namespace trireme::net {
namespace {

TEST(UrlTest, ResolvesTheExamplesOfRfc3986) {
  const Url base = *Url::parse("http://a/b/c/d;p?q");
  const std::pair<const char*, const char*> cases[] = {{"g", "http://a/b/c/g"},
                                                       {"./g", "http://a/b/c/g"},
                                                       {"g/", "http://a/b/c/g/"},
                                                       {"/g", "http://a/g"},
                                                       {"//g", "http://g/"},
                                                       {"?y", "http://a/b/c/d;p?y"},
                                                       {"g?y#s", "http://a/b/c/g?y"},
                                                       {"#s", "http://a/b/c/d;p?q"},
                                                       {".", "http://a/b/c/"},
                                                       {"..", "http://a/b/"},
                                                       {"../g", "http://a/b/g"},
                                                       {"../../../g", "http://a/g"},
                                                       {"g?y/../x", "http://a/b/c/g?y/../x"},
                                                       {"HTTPS://b:1/x y", "https://b:1/x%20y"}};
  for (const auto& [reference, wanted] : cases) EXPECT_EQ(base.resolve(reference)->to_string(), wanted) << reference;
}

TEST(UrlTest, CleansPathsAsKubernetesClientsDo) {
  const std::pair<const char*, const char*> cases[] = {
      {"//x", "/x"}, {"/a//b", "/a/b"}, {"/x/", "/x"}, {"", "/"}, {"/a/../b?c//", "/b?c//"}};
  for (const auto& [path, wanted] : cases)
    EXPECT_EQ(Url::parse(std::string("https://h") + path)->cleaned().target(), wanted);
}

TEST(UrlTest, RefusesWhatIsNoHttpUrl) {
  for (const char* text :
       {"", "h/x", "file:///etc/passwd", "https://", "https://u:p@h/", "https://h:x/", "https://h\r\n/"})
    EXPECT_FALSE(Url::parse(text).ok()) << text;
}

TEST(UrlTest, ComparesOriginsWithTheirUsualPorts) {
  EXPECT_TRUE(Url::parse("https://H/a")->has_origin_of(*Url::parse("https://h:443/b")));
  EXPECT_FALSE(Url::parse("https://h/a")->has_origin_of(*Url::parse("https://h:444/a")));
}

/// "METHOD URL AUTHORIZATION BODY" of each request of a POST whose first answer redirects; or the failure.
std::vector<std::string> requests_after(int status, const std::string& location) {
  std::vector<std::string> sent;
  const auto send = [&](const Url& url, const Request& request) -> Result<Response> {
    sent.push_back(fmt::format("{} {} {} {}", request.method, url.to_string(), request.headers.get("Authorization"),
                               request.body));
    Response response;
    response.status = sent.size() == 1 || location == "/first" ? status : 200;
    response.headers.set("Location", location);
    return response;
  };
  const Request request{.method = "POST", .headers = {{"Authorization", "secret"}}, .body = "review"};
  const auto response = follow_redirects(*Url::parse("https://a/first"), request, send);
  if (!response.ok()) return {response.status().message()};
  return {sent.begin() + 1, sent.end()};
}

TEST(RedirectTest, FollowsAsGoDoes) {
  using ::testing::ElementsAre;
  EXPECT_THAT(requests_after(307, "/next"), ElementsAre("POST https://a/next secret review"));
  EXPECT_THAT(requests_after(302, "/next"), ElementsAre("GET https://a/next secret "));
  EXPECT_THAT(requests_after(308, "https://b/"), ElementsAre("POST https://b/  review"));
  EXPECT_THAT(requests_after(304, "/next"), ElementsAre());
  EXPECT_THAT(requests_after(307, "http://a/"), ElementsAre("the redirect does not lead to an https URL"));
  EXPECT_THAT(requests_after(307, "/first"), ElementsAre("stopped after 10 redirects"));
}

TEST(QueryRulesTest, ReadsBooleansAndNumbersAsUpstreamDoes) {
  const Query query("a=True&b=FALSE&c=0&d&n=%2B5&m=5x");
  EXPECT_TRUE(query.flag("a") && query.flag("d"));
  EXPECT_FALSE(query.flag("b") || query.flag("c") || query.flag("absent"));
  EXPECT_EQ(*query.number("n"), 5);
  EXPECT_FALSE(query.number("m").ok());
}

}  // namespace
}  // namespace trireme::net
