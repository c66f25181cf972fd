#pragma once

#include <memory>
#include <string>
#include <utility>

#include "net/server.h"

namespace trireme::test {

/// Answers every gRPC call on loopback without the trailer grpc-status, as a server does that ends in the middle of
/// one.
class BrokenGrpcServer final : private net::Handler {
 public:
  BrokenGrpcServer() : server_(*net::Server::start({}, *this)) {}
  uint16_t port() const { return server_->port(); }

 private:
  void handle(std::shared_ptr<net::Exchange> exchange) override {
    exchange->respond(200, {{"Content-Type", "application/grpc"}}, std::string());
  }

  std::unique_ptr<net::Server> server_;
};

}  // namespace trireme::test
