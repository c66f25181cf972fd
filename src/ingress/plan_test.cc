#include "ingress/plan.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <random>

#include "api/codec.h"
#include "api/ingress_guards.h"
#include "api/ingress_pattern.h"
#include "base/text.h"
#include "ingress/nginx_config.h"

namespace trireme::ingress {
namespace {

using api::corev1::Service;
using api::discoveryv1::EndpointSlice;
using api::networkingv1::Ingress;
using api::networkingv1::IngressClass;

template <typename T>
std::shared_ptr<const T> object(std::string_view json) {
  auto decoded = api::decode_json<T>(std::string(json));
  EXPECT_TRUE(decoded.ok()) << decoded.status().to_string() << json;
  return std::make_shared<const T>(*decoded);
}

/// "host: =/exact->upstream /below/*->upstream" for each server; "-" for no upstream.
std::string text_of(const Plan& plan) {
  std::string out;
  for (const VirtualServer& server : plan.servers) {
    out += fmt::format("{}{}:", server.host, server.certificate.empty() ? "" : " tls");
    std::vector<Location> locations = server.locations;
    std::ranges::sort(locations, {}, [](const Location& each) { return std::pair(each.match, each.path); });
    for (const Location& location : locations) {
      const bool exact = location.match == Location::Match::kExact;
      out += fmt::format(" {}{}{}->{}", exact ? "=" : "", location.path, exact ? "" : "/*",
                         location.upstream.empty() ? "-" : location.upstream);
      if (location.match == Location::Match::kBeginning) out += "(beginning)";
      if (location.access != Location::Access::kOpen)
        out += location.access == Location::Access::kForbidden ? "(403)" : "(https)";
    }
    out += "\n";
  }
  return out;
}

class Planning : public ::testing::Test {
 protected:
  void SetUp() override {
    add_class(R"({"metadata":{"name":"trireme"},"spec":{"controller":"trireme.dev/ingress"}})");
    add_class(R"({"metadata":{"name":"other"},"spec":{"controller":"example.com/other"}})");
    for (const char* name : {"a", "b", "c"}) {
      service(name, R"([{"name":"http","port":80,"targetPort":8080},{"name":"admin","port":81}])");
      slice(name, fmt::format(R"({{"addressType":"IPv4","ports":[{{"name":"http","port":8080}}],"endpoints":[
        {{"addresses":["10.244.0.{0}"]}},{{"addresses":["10.244.1.{0}"],"conditions":{{"ready":false}}}}]}})",
                              name[0] - 'a' + 1));
    }
  }
  void add_class(std::string_view json) { inputs_.classes.push_back(object<IngressClass>(json)); }
  void service(const std::string& name, std::string_view ports, std::string_view more = "") {
    inputs_.services[{"shop", name}] = object<Service>(
        fmt::format(R"({{"metadata":{{"namespace":"shop","name":"{}"}},"spec":{{{}"ports":{}}}}})", name, more, ports));
  }
  void slice(const std::string& service, std::string_view json) {
    inputs_.slices[{"shop", service}].push_back(object<EndpointSlice>(json));
  }
  /// `spec` without its braces and class.
  void ingress(const std::string& name, std::string_view spec, int age = 0,
               std::string_view which = R"("ingressClassName":"trireme",)") {
    inputs_.ingresses.push_back(object<Ingress>(
        fmt::format(R"({{"metadata":{{"namespace":"shop","name":"{}","creationTimestamp":"2025-01-01T00:00:{:02}Z"}},
        "spec":{{{}{}}}}})",
                    name, 59 - age, which, spec)));
  }
  static std::string rule(std::string_view host, std::string_view path, std::string_view type, std::string_view service,
                          std::string_view port = R"("number":80)") {
    return fmt::format(R"("rules":[{{"host":"{}","http":{{"paths":[{{"path":"{}","pathType":"{}","backend":
      {{"service":{{"name":"{}","port":{{{}}}}}}}}}]}}}}])",
                       host, path, type, service, port);
  }
  /// Changes the Ingress that was added last.
  Ingress& last() {
    auto copy = std::make_shared<Ingress>(*inputs_.ingresses.back());
    inputs_.ingresses.back() = copy;
    return *copy;
  }
  void annotate(const std::string& name, const std::string& value) {
    last().metadata.annotations["nginx.ingress.kubernetes.io/" + name] = value;
  }
  void guard() { annotate("server-snippet", "deny all;"); }
  std::string plan() {
    plan_ = make_plan(inputs_);
    return text_of(plan_);
  }
  std::string problems() const {
    std::string out;
    for (const Problem& problem : plan_.problems) out += problem.reason + ": " + problem.message + "\n";
    return out;
  }

  Inputs inputs_;
  Plan plan_;
};

TEST_F(Planning, PathsOfAllTypes) {
  ingress("x", R"("rules":[{"host":"www.example.com","http":{"paths":[
    {"path":"/exact","pathType":"Exact","backend":{"service":{"name":"a","port":{"number":80}}}},
    {"path":"/exact/","pathType":"Exact","backend":{"service":{"name":"b","port":{"name":"http"}}}},
    {"path":"/prefix/","pathType":"Prefix","backend":{"service":{"name":"b","port":{"name":"http"}}}},
    {"path":"/own","pathType":"ImplementationSpecific","backend":{"service":{"name":"c","port":{"number":80}}}},
    {"path":"/","pathType":"Prefix","backend":{"service":{"name":"c","port":{"number":80}}}}]}}])");
  EXPECT_EQ(plan(),
            ":\n"
            "www.example.com: =/exact->shop_a_80 =/exact/->shop_b_80 /*->shop_c_80 /own/*->shop_c_80 "
            "/prefix/*->shop_b_80\n");
  EXPECT_EQ(problems(), "");
  ASSERT_EQ(plan_.upstreams.size(), 3u);
  EXPECT_EQ(plan_.upstreams[0].endpoints, std::vector<std::string>{"10.244.0.1:8080"}) << "ready ones, at their port";
}

TEST_F(Planning, TheOlderIngressHasAPath) {
  ingress("young", rule("www.example.com", "/", "Prefix", "b"), 1);
  ingress("old", rule("www.example.com", "/", "Prefix", "a"), 9);
  ingress("exact", rule("www.example.com", "/", "Exact", "c"), 5);
  EXPECT_EQ(plan(), ":\nwww.example.com: =/->shop_c_80 /*->shop_a_80\n");
}

TEST_F(Planning, HostsAndDefaultBackends) {
  ingress("any", rule("", "/any", "Prefix", "a"));
  ingress("star", rule("*.example.com", "/", "Prefix", "b"));
  ingress("fallback", R"("defaultBackend":{"service":{"name":"c","port":{"number":80}}})");
  ingress("both", rule("both.example.com", "/x", "Prefix", "a") +
                      R"(,"defaultBackend":{"service":{"name":"b","port":{"number":80}}})");
  EXPECT_EQ(plan(),
            ": /*->shop_c_80 /any/*->shop_a_80\n"
            "*.example.com: /*->shop_b_80\n"
            "both.example.com: /*->shop_b_80 /x/*->shop_a_80\n")
      << "only an Ingress without rules serves unknown hosts";
}

TEST_F(Planning, AGuardedPathIsNotServedByAWiderRule) {
  ingress("wide", rule("www.example.com", "/", "Prefix", "a"), 9);
  ingress("fallback", R"("defaultBackend":{"service":{"name":"c","port":{"number":80}}})", 9);
  ingress("public", rule("www.example.com", "/admin/public", "Prefix", "a"));
  ingress("admin", rule("www.example.com", "/admin", "Prefix", "b"));
  guard();
  ingress("pattern", rule("www.example.com", "/ops(/|$)(.*)", "ImplementationSpecific", "b"));
  guard();
  ingress("host", rule("secret.example.com", "/", "Prefix", "b"));
  guard();
  const std::string expected =
      ": /*->shop_c_80\n"
      "secret.example.com: /*->-(403)\n"
      "www.example.com: /*->shop_a_80 /admin/*->-(403) /admin/public/*->shop_a_80 /ops/*->-(beginning)(403)\n";
  EXPECT_EQ(plan(), expected);
  EXPECT_EQ(plan_.claimed.size(), 3U);
  EXPECT_TRUE(
      problems().starts_with("GuardNotEnforced: this Ingress is not served, because Trireme's ingress does not enforce "
                             "nginx.ingress.kubernetes.io/server-snippet;"))
      << problems();
  inputs_.refused[{"shop", "admin"}] = "a bad certificate";
  EXPECT_EQ(plan(), expected);
}

TEST_F(Planning, AGuardClosesAnOlderPathOfItsOwnNamespaceOnly) {
  ingress("old", rule("www.example.com", "/", "Prefix", "a"), 9);
  ingress("young", rule("www.example.com", "/", "Prefix", "a"));
  guard();
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->-(403)\n");
  last().metadata.namespace_ = "stranger";
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n");
}

TEST_F(Planning, AGuardOnTheBackendsServiceCounts) {
  auto service = std::make_shared<Service>(*inputs_.services[{"shop", "a"}]);
  inputs_.services[{"shop", "a"}] = service;
  ingress("x", rule("www.example.com", "/", "Prefix", "a"));
  service->metadata.annotations["service.beta.kubernetes.io/source-range"] = "10.0.0.0/8";
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n");
  service->metadata.annotations["konghq.com/plugins"] = "key-auth";
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->-(403)\n");
}

TEST_F(Planning, ForcedHttpsIsEnforced) {
  ingress("x", rule("www.example.com", "/", "Prefix", "a"));
  last().metadata.annotations["nginx.ingress.kubernetes.io/ssl-redirect"] = "true";
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n") << "as in ingress-nginx, it needs spec.tls";
  last().metadata.annotations["nginx.ingress.kubernetes.io/force-ssl-redirect"] = "true";
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80(https)\n");
}

TEST_F(Planning, AnIngressWithTooManyRulesIsRefusedAlone) {
  inputs_.max_rules = 2;
  ingress("small", rule("www.example.com", "/", "Prefix", "a"));
  ingress("large", rule("large.example.com", "/", "Prefix", "a") + R"(,"tls":[{"secretName":"s"}])");
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n");
  EXPECT_TRUE(problems().starts_with("Refused: this Ingress is not served: it has more than 2 hosts")) << problems();
  EXPECT_TRUE(wanted_secrets(inputs_).empty());
}

TEST(IngressGuards, AreKnownByTheirNames) {
  const auto is_guard = [](std::string_view text) {
    const size_t equals = text.find('=');
    return api::is_ingress_guard(text.substr(0, equals), equals == text.npos ? "x" : text.substr(equals + 1));
  };
  for (const std::string_view name :
       split_list("auth-url auth-tls-secret whitelist-source-range denylist-source-range limit-rps enable-modsecurity "
                  "enable-owasp-core-rules configuration-snippet server-snippet ssl-ciphers ssl-passthrough "
                  "proxy-ssl-verify global-rate-limit enable-global-auth=true",
                  ' ')) {
    EXPECT_TRUE(is_guard("nginx.ingress.kubernetes.io/" + std::string(name))) << name;
  }
  for (const std::string_view text : split_list(
           "traefik.ingress.kubernetes.io/router.middlewares traefik.ingress.kubernetes.io/router.tls.options "
           "traefik.ingress.kubernetes.io/router.entrypoints=intranet ingress.kubernetes.io/auth-secret "
           "haproxy.org/allow-list haproxy.org/rate-limit-requests haproxy-ingress.github.io/oauth "
           "haproxy.router.openshift.io/ip_whitelist konghq.com/plugins konghq.com/headers.x-key "
           "projectcontour.io/tls-minimum-protocol-version nginx.org/basic-auth-secret nginx.org/location-snippets "
           "nginx.com/jwt-key appprotect.f5.com/app-protect-enable=True alb.ingress.kubernetes.io/inbound-cidrs "
           "alb.ingress.kubernetes.io/scheme=internal alb.ingress.kubernetes.io/wafv2-acl-arn "
           "alb.ingress.kubernetes.io/mutual-authentication appgw.ingress.kubernetes.io/use-private-ip=true "
           "k8s.apisix.apache.org/plugin-config-name ingress.pomerium.io/allowed_users zalando.org/skipper-filter "
           "unknown.example/ip-allowlist",
           ' ')) {
    EXPECT_TRUE(is_guard(text)) << text;
  }
  for (const std::string_view text : split_list(
           "nginx.ingress.kubernetes.io/rewrite-target nginx.ingress.kubernetes.io/proxy-body-size "
           "nginx.ingress.kubernetes.io/cors-allow-methods nginx.ingress.kubernetes.io/enable-global-auth=false "
           "nginx.ingress.kubernetes.io/configuration-snippet= nginx.ingress.kubernetes.io/ssl-redirect=true "
           "traefik.ingress.kubernetes.io/router.entrypoints=web,intranet alb.ingress.kubernetes.io/auth-type=none "
           "alb.ingress.kubernetes.io/scheme=internet-facing cert-manager.io/private-key-rotation-policy "
           "helm.sh/resource-policy example.com/author checksum/basic-auth kubernetes.io/ingress.class description "
           "kubectl.kubernetes.io/last-applied-configuration",
           ' ')) {
    EXPECT_FALSE(is_guard(text)) << text;
  }
}

TEST_F(Planning, Classes) {
  ingress("other", rule("other.example.com", "/", "Prefix", "a"), 0, R"("ingressClassName":"other",)");
  ingress("none", rule("none.example.com", "/", "Prefix", "a"), 0, "");
  ingress("unknown", rule("unknown.example.com", "/", "Prefix", "a"), 0, R"("ingressClassName":"unknown",)");
  EXPECT_EQ(plan(), ":\n");
  inputs_.ingresses.push_back(object<Ingress>(fmt::format(
      R"({{"metadata":{{"namespace":"shop","name":"old","annotations":{{"kubernetes.io/ingress.class":"trireme"}}}},"spec":{{{}}}}})",
      rule("old.example.com", "/", "Prefix", "a"))));
  EXPECT_EQ(plan(), ":\nold.example.com: /*->shop_a_80\n");
  inputs_.classes.clear();
  add_class(R"({"metadata":{"name":"trireme","annotations":{"ingressclass.kubernetes.io/is-default-class":"true"}},
    "spec":{"controller":"trireme.dev/ingress"}})");
  EXPECT_EQ(plan(), ":\nnone.example.com: /*->shop_a_80\nold.example.com: /*->shop_a_80\n");
  EXPECT_EQ(plan_.claimed.size(), 2u);
  add_class(R"({"metadata":{"name":"newer","creationTimestamp":"2025-01-01T00:00:00Z",
    "annotations":{"ingressclass.kubernetes.io/is-default-class":"true"}},"spec":{"controller":"example.com/other"}})");
  EXPECT_EQ(plan(), ":\nold.example.com: /*->shop_a_80\n") << "of two defaults the newer one counts";
}

TEST_F(Planning, BackendsThatAreNotThere) {
  ingress("a", rule("a.example.com", "/", "Prefix", "nothing"));
  ingress("b", rule("b.example.com", "/", "Prefix", "a", R"("number":99)"));
  ingress("c", rule("c.example.com", "/", "Prefix", "a", R"("name":"nope")"));
  ingress("d", R"("rules":[{"host":"d.example.com","http":{"paths":[{"path":"/","pathType":"Prefix","backend":
    {"resource":{"kind":"Bucket","name":"x"}}}]}}])");
  service("out", R"([{"port":80}])", R"("type":"ExternalName","externalName":"www.example.com",)");
  ingress("e", rule("e.example.com", "/", "Prefix", "out"));
  ingress("f", rule("f.example.com", "/", "Prefix", "a", R"("name":"admin")"));
  EXPECT_EQ(plan(),
            ":\na.example.com: /*->-\nb.example.com: /*->-\nc.example.com: /*->-\nd.example.com: /*->-\n"
            "e.example.com: /*->-\nf.example.com: /*->shop_a_81\n");
  EXPECT_EQ(problems(),
            "MissingService: service \"shop/nothing\" not found\n"
            "MissingPort: service \"shop/a\" has no port 99\n"
            "MissingPort: service \"shop/a\" has no port \"nope\"\n"
            "InvalidBackend: backends other than services are not supported\n"
            "InvalidBackend: service \"shop/out\" is an ExternalName, which needs the setting enable-external-names "
            "(docs/ingress.md)\n");
  EXPECT_TRUE(plan_.upstreams[0].endpoints.empty()) << "no slice has that port";
}

TEST_F(Planning, OnlyTcpPortsServeHttp) {
  service("a", R"([{"name":"quic","port":80,"protocol":"UDP"},{"name":"http","port":80,"protocol":"TCP"}])");
  ingress("number", rule("a.example.com", "/", "Prefix", "a"));
  ingress("name", rule("b.example.com", "/", "Prefix", "a", R"("name":"quic")"));
  EXPECT_EQ(plan(), ":\na.example.com: /*->shop_a_80\nb.example.com: /*->-\n");
  EXPECT_EQ(plan_.upstreams.at(0).endpoints, std::vector<std::string>{"10.244.0.1:8080"});
  EXPECT_EQ(problems(), "MissingPort: service \"shop/a\" has no port \"quic\"\n");
}

TEST_F(Planning, WhatIsRefusedIsFoundAndTheRestIsServed) {
  for (int i = 0; i < 20; ++i) {
    ingress(fmt::format("i{:02}", i), rule(fmt::format("h{:02}.example.com", i), "/", "Prefix", "a"), 30 - i);
  }
  int checks = 0;
  // h03 is never good, and h05 and h15 do not go together.
  const auto check = [&](const Plan& plan) {
    ++checks;
    const std::string text = text_of(plan);
    const auto has = [&](const char* host) { return text.contains(host); };
    return has("h03") || (has("h05") && has("h15")) ? Status::bad_request("no") : Status();
  };
  const std::map<ObjectName, std::string> expected = {{{"shop", "i03"}, "no"}, {{"shop", "i15"}, "no"}};
  ASSERT_TRUE(find_refused(inputs_, check).ok());
  EXPECT_EQ(inputs_.refused, expected);
  EXPECT_LE(checks, 20);
  plan();
  EXPECT_EQ(plan_.claimed.size(), 18u);
  EXPECT_EQ(problems(), "Refused: this Ingress is not served: no\nRefused: this Ingress is not served: no\n");
  checks = 0;
  ASSERT_TRUE(find_refused(inputs_, check).ok());
  EXPECT_EQ(inputs_.refused, expected);
  EXPECT_LE(checks, 5) << "the same as before are looked at first";
  EXPECT_FALSE(find_refused(inputs_, [](const Plan&) { return Status::bad_request("disk full"); }).ok());
  const auto without_room = [](const Plan& some) {
    return some.claimed.empty() ? Status() : Status::internal("disk full");
  };
  EXPECT_TRUE(find_refused(inputs_, without_room).is(Reason::kInternalError));
}

TEST(Paths, AreNoLongerThanNginxReads) {
  EXPECT_TRUE(valid_path("/" + std::string(1999, 'a')));
  EXPECT_FALSE(valid_path("/" + std::string(4096, 'a')));
}

TEST_F(Planning, Certificates) {
  inputs_.secrets[{{"shop", "good"}}] = {"/data/good.pem", ""};
  inputs_.secrets[{{"shop", "bad"}}] = {"", "not found"};
  ingress("www", rule("www.example.com", "/", "Prefix", "a") +
                     R"(,"tls":[{"hosts":["www.example.com","stranger.example.com"],"secretName":"good"}])");
  ingress("bad",
          rule("bad.example.com", "/", "Prefix", "a") + R"(,"tls":[{"hosts":["bad.example.com"],"secretName":"bad"}])");
  ingress("own", rule("own.example.com", "/", "Prefix", "a") + R"(,"tls":[{"secretName":"good"}])");
  ingress("star", rule("x.star.example.com", "/", "Prefix", "a") +
                      R"(,"tls":[{"hosts":["*.star.example.com"],"secretName":"good"}])");
  ingress("stranger", rule("stranger.example.com", "/", "Prefix", "a"));
  EXPECT_EQ(wanted_secrets(inputs_), (std::set<SecretKey>{{{"shop", "bad"}}, {{"shop", "good"}}}));
  EXPECT_EQ(plan(),
            ":\nbad.example.com: /*->shop_a_80\nown.example.com tls: /*->shop_a_80\n"
            "stranger.example.com: /*->shop_a_80\nwww.example.com tls: /*->shop_a_80\n"
            "x.star.example.com tls: /*->shop_a_80\n")
      << "nobody gives another's host a certificate";
  EXPECT_EQ(problems(), "InvalidCertificate: Secret shop/bad: not found; the default certificate is used\n");
}

TEST(Hosts, AreNamesAndNothingElse) {
  for (const char* good : {"a", "www.example.com", "*.example.com", "x-1.y2.example"})
    EXPECT_TRUE(valid_host(good)) << good;
  for (const char* bad : {"", "*", "*.", "a..b", ".a", "a.", "-a", "a-", "a.-b", "a-.b", "A.example", "a b", "a;b",
                          "a{b", "*.*.example", "a.*.b", "a\"b", "a\nb", "a$b"}) {
    EXPECT_FALSE(valid_host(bad)) << bad;
  }
}

// nginx's own reading of words, blocks and ends: what the configuration says to it.

struct Directive {
  std::vector<std::string> words;
  std::vector<Directive> block;
};

/// Null when the text is no whole configuration.
const char* read_block(const char* at, const char* end, std::vector<Directive>& out, bool inner) {
  Directive current;
  while (true) {
    while (at < end && std::isspace(static_cast<unsigned char>(*at)) != 0) ++at;
    if (at == end) return inner || !current.words.empty() ? nullptr : at;
    if (*at == '}') return inner && current.words.empty() ? at + 1 : nullptr;
    if (*at == ';' || *at == '{') {
      const bool opens = *at++ == '{';
      if (current.words.empty()) return nullptr;
      if (opens && (at = read_block(at, end, current.block, true)) == nullptr) return nullptr;
      out.push_back(std::move(current));
      current = {};
      continue;
    }
    std::string word;
    if (*at == '"' || *at == '\'') {
      const char quote = *at++;
      for (; at < end && *at != quote; ++at) {
        if (*at == '\\' && at + 1 < end) ++at;
        word += *at;
      }
      if (at++ == end) return nullptr;
    } else {
      while (at < end && std::isspace(static_cast<unsigned char>(*at)) == 0 && *at != ';' && *at != '{') word += *at++;
    }
    current.words.push_back(std::move(word));
  }
}

std::vector<Directive> read_config(const std::string& text) {
  std::vector<Directive> out;
  EXPECT_NE(read_block(text.data(), text.data() + text.size(), out, false), nullptr) << text;
  return out;
}

const Directive* find(const std::vector<Directive>& block, std::string_view name) {
  for (const Directive& each : block) {
    if (each.words[0] == name) return &each;
  }
  return nullptr;
}

TEST_F(Planning, TheConfigurationSaysWhatThePlanDoes) {
  inputs_.secrets[{{"shop", "good"}}] = {"/data/good.pem", ""};
  ingress("www", rule("www.example.com", "/a", "Exact", "a") + R"(,"tls":[{"secretName":"good"}])");
  ingress("star", rule("*.example.com", "/p", "Prefix", "b"));
  ingress("empty", rule("empty.example.com", "/", "Prefix", "a", R"("name":"admin")"));
  plan();
  NginxSettings settings;
  settings.folder = "/data/ingress";
  settings.default_certificate = "/data/default.pem";
  settings.http_port = 8080;
  const auto top = read_config(nginx_config(plan_, settings));
  const Directive* http = find(top, "http");
  ASSERT_NE(http, nullptr);
  const Directive* buffering = find(http->block, "proxy_buffering");
  EXPECT_TRUE(buffering && buffering->words[1] == "off") << "what a backend sends bit by bit would be held back";
  std::string text;
  for (const Directive& each : http->block) {
    if (each.words[0] != "server") continue;
    const Directive* certificate = find(each.block, "ssl_certificate");
    text += find(each.block, "server_name")->words[1] + " " + (certificate ? certificate->words[1] : "-");
    for (const Directive& inner : each.block) {
      if (inner.words[0] != "location") continue;
      for (size_t i = 1; i < inner.words.size(); ++i) text += (i == 1 ? " [" : " ") + inner.words[i];
      const Directive* pass = find(inner.block, "proxy_pass");
      text += " " + (pass ? pass->words[1] : find(inner.block, "return")->words[1]) + "]";
    }
    text += "\n";
  }
  EXPECT_EQ(text,
            "_ /data/default.pem [/ 404]\n"
            "~^[^.]+\\.example\\.com$ - [= /p http://shop_b_80] [^~ /p/ http://shop_b_80] [/ 404]\n"
            "empty.example.com - [/ 503]\n"
            "www.example.com /data/good.pem [= /a http://shop_a_80] [/ 404]\n");
  const auto* upstream = find(http->block, "upstream");
  ASSERT_NE(upstream, nullptr);
  EXPECT_EQ(upstream->words[1], "shop_a_80");
  EXPECT_EQ(find(upstream->block, "server")->words[1], "10.244.0.1:8080");
}

TEST_F(Planning, AGuardThatCannotBeEnforcedClosesItsPaths) {
  inputs_.secrets[{{"shop", "users"}, SecretUse::kPasswordFile}] = {"", "not found"};
  const std::vector<std::map<std::string, std::string>> cases = {
      {{"auth-type", "basic"}},
      {{"auth-type", "digest"}, {"auth-secret", "users"}},
      {{"auth-type", "basic"}, {"auth-secret", "kube-system/users"}},
      {{"whitelist-source-range", "10.0.0.0/8, office"}},
      {{"auth-url", "http://127.0.0.1:10248/healthz"}},
      {{"auth-url", "http://169.254.169.254/"}},
      {{"auth-url", "http://$http_x_server/check"}},
      {{"auth-tls-verify-client", "on"}},
      {{"limit-rps", "many"}}};
  for (const auto& annotations : cases) {
    inputs_.ingresses.clear();
    ingress("x", rule("www.example.com", "/", "Prefix", "a"));
    for (const auto& [name, value] : annotations) annotate(name, value);
    EXPECT_EQ(plan(), ":\nwww.example.com: /*->-(403)\n") << annotations.begin()->second;
  }
}

TEST_F(Planning, ACanaryJoinsOnlyAnIngressOfItsOwnNamespace) {
  ingress("main", rule("www.example.com", "/", "Prefix", "a"));
  ingress("next", rule("www.example.com", "/", "Prefix", "b"), 9);
  annotate("canary", "true");
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n");
  EXPECT_EQ(plan_.servers[1].locations[0].canary_upstream, "shop_b_80");
  last().metadata.namespace_ = "stranger";
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n");
  EXPECT_EQ(plan_.servers[1].locations[0].canary, nullptr);
}

TEST_F(Planning, AGuardOnACanaryLeavesItsMainIngressServed) {
  ingress("main", rule("www.example.com", "/", "Prefix", "a"), 9);
  ingress("next", rule("www.example.com", "/", "Prefix", "b"));
  annotate("canary", "true");
  guard();
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n");
  EXPECT_EQ(plan_.servers[1].locations[0].canary_upstream, "shop_b_80");
  EXPECT_EQ(problems(),
            "AnnotationIgnored: annotation nginx.ingress.kubernetes.io/server-snippet has no effect on a canary\n");
  last().metadata.annotations["konghq.com/plugins"] = "key-auth";
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80\n");
  EXPECT_EQ(plan_.servers[1].locations[0].canary, nullptr);
}

TEST_F(Planning, ClientCertificatesThatCannotBeCheckedCloseTheHost) {
  inputs_.secrets[{{"shop", "ca"}, SecretUse::kAuthority}] = {"/data/ca.pem", ""};
  inputs_.secrets[{{"shop", "ca"}, SecretUse::kRevocations}] = {};
  ingress("api", rule("www.example.com", "/api", "Prefix", "b"));
  ingress("root", rule("www.example.com", "/", "Prefix", "a"));
  annotate("auth-tls-secret", "ca");
  EXPECT_EQ(plan(), ":\nwww.example.com: /*->shop_a_80 /api/*->shop_b_80\n");
  const std::string closed = ":\nwww.example.com: /*->-(403) /api/*->-(403)\n";
  inputs_.refused[{"shop", "root"}] = "a bad revocation list";
  EXPECT_EQ(plan(), closed);
  inputs_.refused.clear();
  annotate("auth-tls-match-cn", "(");
  EXPECT_EQ(plan(), closed);
  EXPECT_TRUE(problems().ends_with("asks for client certificates there that cannot be checked\n")) << problems();
}

TEST_F(Planning, AGuardedPatternThatCannotBeUsedClosesAllThatItCouldMatch) {
  const auto plan_of = [&](std::string_view path) {
    inputs_.ingresses.clear();
    ingress("x", rule("a.test", path, "ImplementationSpecific", "a"));
    annotate("rewrite-target", "/$unknown");
    annotate("allowlist-source-range", "10.0.0.0/8");
    return plan();
  };
  EXPECT_EQ(plan_of("/ops/(a|b)(?1)"), ":\na.test: /ops/*->shop_a_80(403)\n");
  EXPECT_TRUE(problems().ends_with("not supported at \"?1)\"\n")) << problems();
  EXPECT_EQ(plan_of("/ops[(](?R)|/admin"), ":\na.test: /*->shop_a_80(403)\n");
  inputs_.refused[{"shop", "x"}] = "no";
  EXPECT_EQ(plan_of("/ops/?(a|b)"), ":\na.test: /ops/*->-(beginning)(403)\n");
  EXPECT_EQ(plan_of("/v./ops"), ":\na.test: /v/*->-(beginning)(403)\n");
  EXPECT_EQ(plan_of("/ops|/admin"), ":\na.test: /*->-(403)\n");
}

TEST_F(Planning, NoNameOfAGroupReachesNginx) {
  inputs_.secrets[{{"shop", "ca"}, SecretUse::kAuthority}] = {"/data/ca.pem", ""};
  inputs_.secrets[{{"shop", "ca"}, SecretUse::kRevocations}] = {};
  ingress("main", rule("a.test", "/(?<named>kept1)", "ImplementationSpecific", "a"));
  annotate("rewrite-target", "/$1");
  annotate("auth-tls-secret", "ca");
  annotate("auth-tls-match-cn", "(?P<named>kept2)");
  annotate("proxy-redirect-from", "~*(?'named'kept3)$");
  annotate("proxy-redirect-to", "/$1");
  annotate("proxy-cookie-path", "~(?<named>kept4) /$1");
  annotate("proxy-cookie-domain", "~(?<named>kept5) $1");
  ingress("next", rule("a.test", "/(?<named>kept1)", "ImplementationSpecific", "b"));
  annotate("canary", "true");
  annotate("canary-by-header", "X");
  annotate("canary-by-header-pattern", "(?<named>kept6)");
  const std::string text = nginx_config(make_plan(inputs_), {});
  EXPECT_EQ(text.find("named"), std::string::npos) << text;
  for (int i = 1; i <= 6; ++i) EXPECT_NE(text.find(fmt::format("(kept{})", i)), std::string::npos) << i;
}

TEST(Patterns, AreWrittenAnewOrRefused) {
  const auto written = [](std::string_view source) {
    const auto pattern = api::IngressPattern::parse(source);
    return pattern.ok() ? pattern->text : "refused";
  };
  for (const char* same : {"/api(/|$)(.*)", "/(?!admin)(?i:a+?)(?<=a)", R"(/v[0-9]{1,3}\.\d*+[^/[:upper:]]\b)"})
    EXPECT_EQ(written(same), same);
  EXPECT_EQ(written(R"(\/{id} "é)"), R"(/\{id\}\x20\x22\xc3\xa9)");
  EXPECT_EQ(written(R"([](?<a>\w-.-])"), R"([\]\(\?\<a\>\w\-\.\-])");
  for (const char* bad : {"(", ")", "[a", "a**", "\\", "[b-a]", "a{2,1}", "a{99999}", "(*ACCEPT)", "(?R)", "(a)\\1",
                          "(?x)", "(?#a)", "\\Qa", "(?(1)a)", "(?<a>?<b>c)", "(?<a>*F)", "(?C1)"})
    EXPECT_EQ(written(bad), "refused") << bad;
  EXPECT_EQ(written(std::string(900, '(') + std::string(900, ')')), "refused");
  EXPECT_EQ(written(std::string(2000, ' ')), "refused");
}

bool has_directive(const std::vector<Directive>& block, std::string_view name) {
  return std::ranges::any_of(
      block, [&](const Directive& each) { return each.words[0] == name || has_directive(each.block, name); });
}

TEST_F(Planning, AnnotationsStayText) {
  const std::vector<std::string_view> names = split_list(
      "rewrite-target auth-realm upstream-vhost upstream-hash-by x-forwarded-prefix permanent-redirect app-root "
      "proxy-cookie-path proxy-redirect-from proxy-redirect-to auth-url auth-signin auth-request-redirect "
      "cors-allow-origin "
      "cors-allow-headers session-cookie-path session-cookie-name server-alias proxy-body-size proxy-next-upstream "
      "limit-whitelist connection-proxy-header",
      ' ');
  for (const std::string_view name : names) {
    for (const std::string start : {"", "/", "http://a.example/", "a b"}) {
      for (const char* attack : {"\";injected;#", "\\\";injected;\"", "';injected;'", ";injected", "}injected{",
                                 "\ninjected;", "\\", "$document_root", "${realpath_root}"}) {
        inputs_.ingresses.clear();
        ingress("x", rule("www.example.com", "/", "Prefix", "a"));
        annotate("enable-cors", "true");
        annotate("affinity", "cookie");
        annotate("limit-rps", "5");
        annotate("auth-url", "http://auth.example/");
        annotate("proxy-redirect-from", "/from");
        annotate("proxy-redirect-to", "/to");
        annotate(std::string(name), start + attack);
        const std::string text = nginx_config(make_plan(inputs_), {});
        ASSERT_FALSE(has_directive(read_config(text), "injected")) << name << ": " << start << attack;
        for (const char* variable : {"$document_root", "${document_root}", "${realpath_root}"})
          ASSERT_EQ(text.find(variable), std::string::npos) << name << ": " << start << attack;
      }
    }
  }
}

TEST(Configuration, NothingFromAnObjectEndsItsPlace) {
  std::mt19937 random(7);
  const std::string_view nasty = "ab/\\\"'{};$ \n\r\t\0#~*^=%|()[]é";
  const auto word = [&](bool path) {
    std::string out = path ? "/" : "";
    for (size_t i = random() % 12; i > 0; --i) out += nasty[random() % nasty.size()];
    return out;
  };
  NginxSettings settings;
  settings.folder = "/data/ingress";
  for (int round = 0; round < 1000; ++round) {
    Inputs inputs;
    inputs.classes.push_back(
        object<IngressClass>(R"({"metadata":{"name":"trireme"},"spec":{"controller":"trireme.dev/ingress"}})"));
    auto ingress = std::make_shared<Ingress>();
    ingress->metadata.namespace_ = word(false);
    ingress->metadata.name = word(false);
    ingress->spec.ingress_class_name = "trireme";
    std::set<std::string> hosts;
    for (int i = 0; i < 3; ++i) {
      auto& rule = ingress->spec.rules.emplace_back();
      rule.host = random() % 3 == 0 ? word(false) : fmt::format("h{}.example.com", i);
      if (rule.host.empty() || valid_host(rule.host)) hosts.insert(rule.host);
      auto& path = rule.ingress_rule_value.http.emplace().paths.emplace_back();
      path.path = word(random() % 8 != 0);
      path.path_type = random() % 2 == 0 ? "Exact" : "Prefix";
      auto& backend = path.backend.service.emplace();
      backend.name = word(false);
      backend.port.number = 80;
      const ObjectName name{ingress->metadata.namespace_, backend.name};
      auto service = std::make_shared<Service>();
      service->spec.ports.resize(1);
      service->spec.ports[0].port = 80;
      service->spec.ports[0].name = word(false);
      auto slice = std::make_shared<EndpointSlice>();
      slice->address_type = "IPv4";
      slice->ports.resize(1);
      slice->ports[0].name = service->spec.ports[0].name;
      slice->ports[0].port = 8080;
      slice->endpoints.emplace_back().addresses = {random() % 2 == 0 ? word(false) : "10.0.0.1"};
      inputs.services[name] = service;
      inputs.slices[name] = {slice};
    }
    hosts.insert("");
    inputs.ingresses = {ingress};
    const Plan plan = make_plan(inputs);
    const auto top = read_config(nginx_config(plan, settings));
    if (HasFailure()) return;
    const Directive* http = find(top, "http");
    ASSERT_NE(http, nullptr);
    ASSERT_EQ(top.size(), 8u) << "nothing stands beside http that was not there";
    size_t servers = 0;
    for (const Directive& each : http->block) {
      if (each.words[0] == "server") {
        ++servers;
        for (const Directive& inner : each.block) {
          static const std::set<std::string> kKnown = {
              "listen", "server_name", "ssl_certificate", "ssl_certificate_key", "location", "if", "access_log"};
          ASSERT_TRUE(kKnown.contains(inner.words[0])) << inner.words[0];
          ASSERT_EQ(inner.block.size(), inner.words[0] == "location" || inner.words[0] == "if" ? 1u : 0u);
        }
      }
    }
    ASSERT_EQ(servers, hosts.size());
  }
}

}  // namespace
}  // namespace trireme::ingress
