#include "console/user_client.h"

namespace trireme::console {
namespace {

class UserTransport final : public net::Transport, private net::Handler {
 public:
  UserTransport(apiserver::ApiServer& server, apiserver::authn::UserInfo user, const apiserver::Call& call)
      : server_(server),
        user_(std::move(user)),
        audit_id_(call.audit_id),
        inner_(net::in_process_transport(*this, {.address = call.exchange->request().peer.address})) {}

  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    net::Request marked = request;
    marked.headers.set("Audit-ID", audit_id_);
    return inner_->round_trip(marked, std::move(stop));
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    return inner_->open(request, std::move(stop));
  }
  bool local() const override { return true; }

 private:
  void handle(std::shared_ptr<net::Exchange> exchange) override { server_.dispatch(std::move(exchange), user_); }

  apiserver::ApiServer& server_;
  const apiserver::authn::UserInfo user_;
  const std::string audit_id_;
  const std::unique_ptr<net::Transport> inner_;
};

}  // namespace

std::shared_ptr<client::RawClient> client_as(apiserver::ApiServer& server, const apiserver::authn::UserInfo& user,
                                             const apiserver::Call& call) {
  return std::make_shared<client::RawClient>(std::make_shared<UserTransport>(server, user, call), "trireme-console",
                                             /*protobuf=*/false);
}

}  // namespace trireme::console
