#include "client/account_transport.h"

#include <mutex>

#include "api/types/corev1.h"
#include "client/get_or_create.h"

namespace trireme::client {
namespace {

using api::authenticationv1::TokenRequest;

class AccountTransport final : public net::Transport {
 public:
  AccountTransport(std::shared_ptr<net::Transport> anonymous, Client issuer, std::string account,
                   std::shared_ptr<Clock> clock)
      : anonymous_(std::move(anonymous)),
        issuer_(std::move(issuer)),
        account_(std::move(account)),
        clock_(std::move(clock)) {}

  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    TRY_ASSIGN(const net::Request with, with_token(request));
    auto response = anonymous_->round_trip(with, std::move(stop));
    if (response.ok() && response->status == kUnauthorized) {
      const std::lock_guard lock(mutex_);
      token_.clear();  // The account was deleted, or the signing key replaced.
    }
    return response;
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    TRY_ASSIGN(const net::Request with, with_token(request));
    return anonymous_->open(with, std::move(stop));
  }

 private:
  static constexpr int kUnauthorized = 401;
  static constexpr std::chrono::seconds kLifetime = std::chrono::hours(1);
  static constexpr Duration kRenewalRetry = std::chrono::minutes(1);

  Result<net::Request> with_token(net::Request request) {
    const std::lock_guard lock(mutex_);
    if (token_.empty() || clock_->monotonic() >= renew_at_) {
      // The caller would take NotFound or AlreadyExists to be about its own object.
      if (const Status renewed = renew(); !renewed.ok()) {
        if (token_.empty())
          return Status::unavailable("no token for service account " + account_ + ": " + renewed.message());
        renew_at_ = clock_->monotonic() + kRenewalRetry;  // The old token serves until the server refuses it.
      }
    }
    request.headers.set("Authorization", "Bearer " + token_);
    return request;
  }

  Status renew() {
    api::corev1::ServiceAccount account;
    account.metadata.namespace_ = "kube-system";
    account.metadata.name = account_;
    TRY(get_or_create(issuer_, account).status());
    TokenRequest request;
    request.spec.expiration_seconds = kLifetime.count();
    TRY_ASSIGN(request, request_token(issuer_.raw(), account.metadata.namespace_, account_, request));
    token_ = request.status.token;
    renew_at_ = clock_->monotonic() + kLifetime / 2;
    return {};
  }

  const std::shared_ptr<net::Transport> anonymous_;
  Client issuer_;
  const std::string account_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::string token_;
  Duration renew_at_{};
};

}  // namespace

Result<TokenRequest> request_token(RawClient& client, std::string_view ns, std::string_view account,
                                   const TokenRequest& request) {
  TRY_ASSIGN(
      const std::string body,
      client.create(api::resource_of<api::corev1::ServiceAccount>(), ns,
                    client.protobuf() ? api::encode_proto(request) : api::encode_json(request), account, "token"));
  return client.protobuf() ? api::decode_proto<TokenRequest>(body) : api::decode_json<TokenRequest>(body);
}

std::shared_ptr<net::Transport> account_transport(std::shared_ptr<net::Transport> anonymous, Client issuer,
                                                  std::string account, std::shared_ptr<Clock> clock) {
  return std::make_shared<AccountTransport>(std::move(anonymous), std::move(issuer), std::move(account),
                                            std::move(clock));
}

}  // namespace trireme::client
