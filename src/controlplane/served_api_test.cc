#include "controlplane/served_api.h"

#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>

#include "api/value.h"
#include "base/descriptor.h"
#include "pki/pki.h"
#include "store/memory_store.h"
#include "support/temp_folder.h"

namespace trireme::controlplane {
namespace {

/// The port to which the service default/kubernetes leads; 0 if there is no such service.
uint16_t announced_port(apiserver::ApiServer& api) {
  const net::Request request{.target = "/api/v1/namespaces/default/services/kubernetes"};
  const auto service = api::parse_value(api.call(request, {.name = "test", .groups = {"system:masters"}}).body);
  const api::Value* port = service.ok() ? service->at_path({"spec", "ports", "0", "targetPort"}) : nullptr;
  return port != nullptr ? static_cast<uint16_t>(port->as_int()) : 0;
}

bool can_bind(uint16_t port) {
  const Descriptor socket(::socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0));
  const sockaddr_in address{.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
  return ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address) == 0;
}

TEST(ServedApi, HoldsThePortThatItHasPickedUntilItListens) {
  const test::TempFolder folder;
  auto pki = pki::Pki::open(folder.path(), *real_clock());
  ASSERT_TRUE(pki.ok());
  const auto pair = pki->ensure({.name = "server", .common_name = "server"});
  ASSERT_TRUE(pair.ok());
  ApiSettings settings{.store = store::memory_store(real_clock()),
                       .bind_address = "127.0.0.1",
                       .port = 0,
                       .advertise_address = "192.0.2.1"};
  settings.tls.certificate_file = pki->path("server.crt");
  settings.tls.key_file = pki->path("server.key");
  settings.credentials = {.token_signing_key_pem = pki->service_account_key_pem(),
                          .kubelet_authority_pem = pki->authority_pem(),
                          .kubelet_client = *pair};

  uint16_t picked = 0;
  const auto served = ServedApi::start(std::move(settings), real_clock(), [&](apiserver::ApiServer& api) {
    picked = announced_port(api);
    EXPECT_FALSE(can_bind(picked));
  });
  ASSERT_TRUE(served.ok()) << served.status().to_string();
  EXPECT_EQ((*served)->port(), picked);
}

}  // namespace
}  // namespace trireme::controlplane
