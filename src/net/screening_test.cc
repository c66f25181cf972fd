#include <gmock/gmock.h>

#include <thread>

#include "net/test_support.h"

namespace trireme::net {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

/// Takes the header Authorization for the caller's name, and answers with the size of the body.
class NamedCallers final : public Handler {
 public:
  std::string screen(const std::shared_ptr<Exchange>& head) override {
    const std::string caller(head->request().headers.get("Authorization"));
    if (caller.empty()) head->respond(401, {}, "who?");
    return caller;
  }
  void handle(std::shared_ptr<Exchange> exchange) override {
    if (exchange->request().headers.has("Authorization")) exchange->note_authenticated();
    const Peer& peer = exchange->request().peer;
    exchange->respond(peer.certificate_rejected ? 401 : 200, {}, std::to_string(exchange->take_body().size()) + ";");
  }
};

std::string upload_head(size_t length, const std::string& more = "") {
  return "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: " + std::to_string(length) + "\r\n" + more + "\r\n";
}

TEST(Screening, ALargeBodyIsRefusedBeforeItIsSent) {
  NamedCallers handler;
  const auto server = start_server(handler);
  RawClient client(server->port());
  client.send(upload_head(3'000'000, "Expect: 100-continue\r\n"));
  EXPECT_THAT(client.read_until("who?"), testing::AllOf(StartsWith("HTTP/1.1 401"), HasSubstr("Connection: close")));
}

TEST(Screening, ABodyWithoutALengthIsScreenedWhenItGrows) {
  NamedCallers handler;
  const auto server = start_server(handler);
  RawClient client(server->port());
  client.send("POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n20000\r\n" + std::string(0x11000, 'x'));
  EXPECT_THAT(client.read_until("who?"), StartsWith("HTTP/1.1 401"));
}

TEST(Screening, AKnownCallersBodyArrivesWholeAndTheConnectionGoesOn) {
  NamedCallers handler;
  const auto server = start_server(handler);
  RawClient client(server->port());
  client.send(upload_head(3'000'000, "Authorization: a\r\nExpect: 100-continue\r\n"));
  EXPECT_THAT(client.read_until("\r\n\r\n"), StartsWith("HTTP/1.1 100"));
  const std::string long_head = upload_head(0, "Authorization: " + std::string(30'000, 'a') + "\r\n");
  client.send(std::string(3'000'000, 'x') + long_head + upload_head(2) + "ab");
  EXPECT_THAT(client.read_until("\n3000000;"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(client.read_until("\n0;"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(client.read_until("\n2;"), StartsWith("HTTP/1.1 200"));
}

TEST(Screening, SmallUnfinishedBodiesShareOneBudget) {
  NamedCallers handler;
  const auto server = start_server(handler, {.loops = 4, .connections_per_loop = 1, .max_buffered_bytes = 8 << 20});
  std::vector<std::unique_ptr<RawClient>> stalled;
  for (int i = 0; i < 60; ++i) {
    stalled.push_back(std::make_unique<RawClient>(server->port()));
    stalled.back()->send(upload_head(60'000) + std::string(59'000, 'x'));
  }
  EXPECT_THAT(stalled.front()->read_until("}"), testing::AllOf(StartsWith("HTTP/1.1 429"), HasSubstr("Retry-After")));
  EXPECT_EQ(connect({.base_url = url(*server)})->round_trip({.method = "POST", .body = "abc"})->body, "3;");
}

TEST(Screening, TheOldestAnonymousConnectionMakesRoom) {
  NamedCallers handler;
  const auto server = start_server(handler, {.loops = 4, .connections_per_loop = 1, .max_anonymous_connections = 2});
  RawClient known(server->port());
  known.send(upload_head(0, "Authorization: a\r\n"));
  known.read_until("0;");
  RawClient oldest(server->port()), older(server->port()), newest(server->port());
  newest.send(upload_head(0));
  EXPECT_THAT(newest.read_until("0;"), StartsWith("HTTP/1.1 200"));
  char byte = 0;
  EXPECT_EQ(::recv(oldest.descriptor(), &byte, 1, 0), 0);
  known.send(upload_head(0));
  EXPECT_THAT(known.read_until("0;"), StartsWith("HTTP/1.1 200"));
}

class OpenConnectionTest : public ::testing::Test {
 protected:
  std::unique_ptr<Transport> connect_as(const CertifiedKey& key) const {
    return connect({.base_url = url(*server_, "https"),
                    .tls = {certificates_.authority.certificate_pem, key.certificate_pem, key.key_pem}});
  }
  /// Requests keep the one connection open until the server stops believing its certificate.
  static int first_status_other_than_200(Transport& transport) {
    const auto end = std::chrono::steady_clock::now() + kPatience;
    int status = 200;
    while (status == 200 && std::chrono::steady_clock::now() < end) {
      std::this_thread::sleep_for(std::chrono::milliseconds(50));
      status = transport.round_trip({})->status;
    }
    return status;
  }

  const TestCertificates certificates_{};
  const TemporaryDirectory directory_{};
  NamedCallers handler_;
  const std::unique_ptr<Server> server_ = start_server(handler_, {.tls = certificates_.server_options(directory_)});
};

TEST_F(OpenConnectionTest, ACertificateStopsCountingWhenItExpires) {
  const WallTime now = std::chrono::system_clock::now();
  const auto transport = connect_as(certificates_.issue(
      certificates_.authority,
      {.common_name = "brief", .not_before = now - std::chrono::hours(1), .not_after = now + std::chrono::seconds(4)}));
  EXPECT_EQ(transport->round_trip({})->status, 200);
  EXPECT_EQ(first_status_other_than_200(*transport), 401);
}

TEST_F(OpenConnectionTest, ACertificateStopsCountingWhenItsAuthorityIsRemoved) {
  const auto transport = connect_as(certificates_.client);
  EXPECT_EQ(transport->round_trip({})->status, 200);
  directory_.write("ca.crt", certificates_.make_authority("next").certificate_pem);
  EXPECT_EQ(first_status_other_than_200(*transport), 401);
}

}  // namespace
}  // namespace trireme::net
