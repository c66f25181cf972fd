#include "apiserver/authn/token_webhook.h"

#include "api/codec.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/authn/user_info.h"

namespace trireme::apiserver::authn {
namespace {

class TokenWebhook final : public Authenticator {
 public:
  TokenWebhook(webhook::Remote remote, const std::string& version, Duration ttl, std::vector<std::string> audiences,
               std::shared_ptr<Clock> clock)
      : remote_(std::move(remote)),
        api_version_("authentication.k8s.io/" + version),
        ttl_(ttl),
        audiences_(std::move(audiences)),
        clock_(std::move(clock)) {}

  Result<std::optional<UserInfo>> authenticate(const net::Request& request) override {
    std::vector<std::string> matched;
    return review(request, {}, matched);
  }

  Result<std::optional<UserInfo>> review(const net::Request& request, const std::vector<std::string>& wanted,
                                         std::vector<std::string>& matched) override {
    const std::optional<std::string> token = bearer_token(request);
    if (!token) return std::optional<UserInfo>();
    const std::vector<std::string>& audiences = wanted.empty() ? audiences_ : wanted;
    TRY_ASSIGN(const Answer answer, ask(*token, audiences));
    if (!answer.authenticated || answer.user.username.empty()) {
      return Status::unauthorized(answer.error.empty() ? "invalid bearer token" : answer.error);
    }
    // A webhook that names no audience has checked the token for this server.
    auto common = common_audiences(audiences, answer.audiences.empty() ? audiences_ : answer.audiences);
    if (common.empty()) return Status::unauthorized("the token is for other audiences");
    matched = std::move(common);
    return std::optional(from_api(answer.user));
  }

 private:
  using Answer = api::authenticationv1::TokenReviewStatus;

  Result<Answer> ask(const std::string& token, const std::vector<std::string>& audiences) {
    api::Value review;
    review["apiVersion"] = api_version_;
    review["kind"] = "TokenReview";
    review["spec"]["token"] = token;
    review["spec"]["audiences"] = api::Value::Array(audiences.begin(), audiences.end());
    std::string digest = token_digest(api::to_json(review));
    if (auto known = answers_.find(digest, clock_->monotonic())) return std::move(*known);
    TRY_ASSIGN(api::Value reviewed, remote_.post_with_retries(review, *clock_));
    TRY_ASSIGN(Answer answer, api::decode_json<Answer>(api::to_json(reviewed["status"])));
    answers_.add(std::move(digest), answer, clock_->monotonic() + ttl_);
    return answer;
  }

  const webhook::Remote remote_;
  const std::string api_version_;
  const Duration ttl_;
  const std::vector<std::string> audiences_;
  const std::shared_ptr<Clock> clock_;
  webhook::AnswerCache<Answer> answers_;
};

}  // namespace

std::shared_ptr<Authenticator> token_webhook(webhook::Remote remote, const std::string& version, Duration ttl,
                                             std::vector<std::string> audiences, std::shared_ptr<Clock> clock) {
  return std::make_shared<TokenWebhook>(std::move(remote), version, ttl, std::move(audiences), std::move(clock));
}

}  // namespace trireme::apiserver::authn
