// exec, attach, port forwarding and proxies: passed on to kubelets and pods.

#include <gtest/gtest.h>

#include "apiserver/legacy/handler.h"
#include "integration/support/test_api_server.h"
#include "net/test_support.h"

namespace trireme {
namespace {

using test::kPods;
using test::kServices;
using test::TestApiServer;

/// A kubelet behind a socket. It agrees to upgrades, says what it was asked for, and echoes; other requests it answers
/// with their target and headers.
class Kubelet {
 public:
  std::string url() const { return net::url(*server_); }

 private:
  static void answer(const std::shared_ptr<net::Exchange>& exchange) {
    const net::Request& request = exchange->request();
    if (request.target.starts_with("/exec/default/p/broken")) return exchange->respond(500, {}, "container not found");
    exchange->on_closed([exchange] {});  // lives until then
    const std::weak_ptr<net::Exchange> self = exchange;
    const bool upgraded =
        exchange->upgrade({{"Connection", "Upgrade"}, {"Upgrade", std::string(request.headers.get("Upgrade"))}},
                          [self](std::string_view bytes) {
                            if (const auto peer = self.lock()) peer->write(share(std::string(bytes)));
                            return true;
                          });
    if (upgraded) {
      exchange->write(share(request.method + " " + request.target + "\n"));
    } else {
      exchange->respond(
          200, {{"Content-Type", "text/html"}, {"Location", "/moved"}},
          "<a href=\"/x\">" + request.target + "</a>" + std::string(request.headers.get("Authorization")));
    }
  }

  net::FunctionHandler handler_{answer};
  std::unique_ptr<net::Server> server_ = net::start_server(handler_);
};

class Streaming : public testing::Test {
 protected:
  Streaming() : server_(options()), front_(net::start_server(server_.server())) {
    server_.post("/api/v1/nodes", R"({"metadata":{"name":"n1"},"status":{
      "addresses":[{"type":"InternalIP","address":"192.0.2.7"}],"daemonEndpoints":{"kubeletEndpoint":{"Port":10250}}}})");
    server_.post(kPods, test::pod("p", "", R"("nodeName":"n1")"));
    server_.post(kPods, test::pod("unscheduled"));
  }
  ~Streaming() override { front_.reset(); }

  apiserver::Options options() {
    apiserver::Options options;
    options.kubelet_transport = [this](const std::string&, const std::string&) {
      return net::http_transport({.base_url = kubelet_.url()});
    };
    return options;
  }

  /// What comes first after asking for an upgrade at `target`.
  std::string ask(const std::string& target, std::string_view until, const std::string& method = "POST") {
    client_ = std::make_unique<net::RawClient>(front_->port());
    client_->send(method + " " + target + " HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n" +
                  "X-Stream-Protocol-Version: v4.channel.k8s.io\r\nAuthorization: Bearer secret\r\n\r\n");
    const std::string head = client_->read_until("\r\n\r\n");
    return head.starts_with("HTTP/1.1 101 ") ? client_->read_until(until)
                                             : head.substr(0, 12) + client_->read_until("}");
  }

  Kubelet kubelet_;
  TestApiServer server_;
  std::unique_ptr<net::Server> front_;
  std::unique_ptr<net::RawClient> client_;
};

TEST_F(Streaming, CommandsReachThePodsKubelet) {
  const std::string pods = kPods;
  EXPECT_EQ(
      ask(pods + "/p/exec?command=sh&command=-c&command=a%20b&container=main&stdin=true&stdout=true&tty=true", "\n"),
      "POST /exec/default/p/main?input=1&output=1&tty=1&command=sh&command=-c&command=a%20b\n");
  client_->send("hello\n");
  EXPECT_EQ(client_->read_until("\n"), "hello\n");
  EXPECT_EQ(ask(pods + "/p/attach?stdout=true&stderr=true&stdin=false", "\n", "GET"),
            "GET /attach/default/p/main?output=1&error=1\n");
  EXPECT_EQ(ask(pods + "/p/portforward", "\n"), "POST /portForward/default/p\n");
  EXPECT_EQ(ask(pods + "/p/portforward?ports=80&ports=81", "\n", "GET"),
            "GET /portForward/default/p?port=80&port=81\n");
}

TEST_F(Streaming, LogsComeOverAWebSocket) {
  const auto ask_for_log = [&](const std::string& pod) {
    client_ = std::make_unique<net::RawClient>(front_->port());
    client_->send("GET " + std::string(kPods) + pod +
                  "/log?tailLines=1 HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\n" +
                  "Upgrade: websocket\r\nSec-WebSocket-Key: x\r\nSec-WebSocket-Protocol: binary.k8s.io\r\n\r\n");
    return client_->read_until("\r\n\r\n");
  };
  EXPECT_TRUE(ask_for_log("/p").starts_with("HTTP/1.1 101 "));
  const std::string log = client_->read_all();
  EXPECT_TRUE(log.starts_with(std::string("\x82\x00\x82", 3))) << log;
  EXPECT_NE(log.find("/containerLogs/default/p/main?tailLines=1"), std::string::npos) << log;
  EXPECT_TRUE(ask_for_log("/unscheduled").starts_with("HTTP/1.1 101 "));
  EXPECT_EQ(client_->read_all(), std::string("\x82\x00\x88\x02\x03\xe8", 6));
  EXPECT_TRUE(ask_for_log("/none").starts_with("HTTP/1.1 404 "));
}

TEST_F(Streaming, AWatchComesOverAWebSocket) {
  const auto watch = [&](const std::string& query, const std::string& fields) {
    client_ = std::make_unique<net::RawClient>(front_->port());
    client_->send("GET " + std::string(kPods) + "?watch=true&" + query + " HTTP/1.1\r\nHost: x\r\n" + fields +
                  "Connection: Upgrade\r\nUpgrade: websocket\r\nSec-WebSocket-Key: x\r\n\r\n");
    return client_->read_until("\r\n\r\n");
  };
  const std::string one_pod = "fieldSelector=metadata.name%3Dp";
  ASSERT_TRUE(watch(one_pod, "").starts_with("HTTP/1.1 101 "));
  // A text message with a length of 16 bits.
  const std::string json = client_->read_until("}\n");
  EXPECT_TRUE(json.starts_with("\x81\x7e") && json.substr(4).starts_with(R"({"type":"ADDED")")) << json;
  client_->send("\x88\x02\x03\xe8");
  EXPECT_EQ(client_->read_all(), "\x88\x02\x03\xe8") << "the client's close frame ends the watch";

  const std::string head = watch(one_pod,
                                 "Accept: application/vnd.kubernetes.protobuf\r\n"
                                 "Sec-WebSocket-Protocol: base64url.bearer.authorization.k8s.io.eA, mine\r\n");
  EXPECT_NE(head.find("Sec-WebSocket-Protocol: mine\r\n"), std::string::npos) << head;
  const std::string proto = client_->read_until("ADDED");
  EXPECT_TRUE(proto.starts_with("\x82\x7e") && proto.substr(4).starts_with("\x0a\5ADDED")) << proto;
  EXPECT_TRUE(watch("labelSelector=%21", "").starts_with("HTTP/1.1 400 "));
}

TEST_F(Streaming, AWatchOf2014ComesOverAWebSocket) {
  server_.server().add_path("/api/v1beta1", apiserver::legacy::make_handler(server_.server()), false);
  client_ = std::make_unique<net::RawClient>(front_->port());
  client_->send(
      "GET /api/v1beta1/watch/pods/p HTTP/1.1\r\nHost: x\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n"
      "Sec-WebSocket-Key: x\r\n\r\n");
  ASSERT_TRUE(client_->read_until("\r\n\r\n").starts_with("HTTP/1.1 101 "));
  const std::string json = client_->read_until("}\n");
  EXPECT_TRUE(json.starts_with("\x81") && json.contains(R"("id":"p")")) << json;
}

TEST_F(Streaming, RefusalsSayWhy) {
  const std::string pods = kPods;
  const auto message = [&](const std::string& path) { return server_.post(pods + path, "").at({"message"}); };
  EXPECT_EQ(message("/p/exec?command=sh"), "Upgrade request required");
  EXPECT_EQ(message("/p/exec?container=other&command=sh"), "container other is not valid for pod p");
  EXPECT_EQ(message("/unscheduled/exec?command=sh"), "pod unscheduled does not have a host assigned");
  EXPECT_EQ(server_.post(pods + "/none/exec", "").status, 404);
  EXPECT_EQ(server_.put(pods + "/p/exec", "").status, 405);
}

TEST_F(Streaming, TheProxyOfANodeIsItsKubelet) {
  const std::string proxy = "/api/v1/nodes/n1/proxy";
  const auto redirect = server_.get(proxy + "?a=b");
  EXPECT_EQ(redirect.status, 301);
  EXPECT_EQ(redirect.headers.get("Location"), proxy + "/?a=b");
  net::Request request;
  request.target = proxy + "/stats/summary%20?x=1&y=%2F";
  request.headers = {{"Authorization", "Bearer secret"}, {"Host", "x"}};
  const auto answer = server_.send(request);
  EXPECT_EQ(answer.status, 200);
  EXPECT_EQ(answer.body, "<a href=\"" + proxy + "/x\">/stats/summary%20?x=1&y=%2F</a>");  // and no credentials
  EXPECT_EQ(answer.headers.get("Location"), proxy + "/moved");
  for (const char* method : {"POST", "PUT", "PATCH", "DELETE", "OPTIONS"}) {
    request.method = method;
    EXPECT_EQ(server_.send(request).status, 200) << method;
  }
  EXPECT_EQ(ask(proxy + "/ws", "\n", "GET"), "GET /ws\n");
  EXPECT_EQ(ask(proxy, "\n", "GET"), "GET /\n");
  request = {};
  request.target = proxy + "/events";
  request.headers = {{"Accept", "text/event-stream"}};
  EXPECT_EQ(server_.send(request).status, 200);
}

TEST_F(Streaming, ProxiesRefuseWhatTheyCannotOrMustNotReach) {
  const std::string pods = kPods;
  const std::string services = kServices;
  EXPECT_EQ(server_.get(pods + "/p/proxy/").at({"message"}), "address not allowed");  // it has none
  server_.patch(pods + "/p/status", R"({"status":{"podIP":"127.0.0.1","podIPs":[{"ip":"127.0.0.1"}]}})");
  EXPECT_EQ(server_.get(pods + "/p:80/proxy/").at({"message"}), "address not allowed");
  EXPECT_EQ(server_.get(pods + "/ftp:p:80/proxy/").status, 400);
  EXPECT_EQ(server_.get(pods + "/none/proxy/").status, 404);
  ASSERT_EQ(server_.post(services, R"({"metadata":{"name":"s"},"spec":{"ports":[{"port":80}]}})").status, 201);
  EXPECT_EQ(server_.get(services + "/s:81/proxy/").at({"message"}), "no service port 81 found for service \"s\"");
  // Endpoints that somebody wrote by hand lead nowhere from here.
  const char* endpoints =
      R"({"metadata":{"name":"s"},"subsets":[{"addresses":[{"ip":"192.0.2.9"}],"ports":[{"port":80}]}]})";
  ASSERT_EQ(server_.post("/api/v1/namespaces/default/endpoints", endpoints).status, 201);
  const auto answer = server_.get(services + "/s/proxy/");
  EXPECT_EQ(answer.status, 503);
  EXPECT_EQ(answer.at({"message"}), "no endpoints available for service \"s\"");
}

}  // namespace
}  // namespace trireme
