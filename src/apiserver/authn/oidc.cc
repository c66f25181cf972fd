#include "apiserver/authn/oidc.h"

#include <fmt/format.h>

#include <algorithm>

#include "apiserver/authn/bearer.h"
#include "apiserver/authn/oidc_keys.h"
#include "base/text.h"
#include "net/jwt.h"

namespace trireme::apiserver::authn {
namespace {

constexpr double kNotBeforeLeewaySeconds = 300;

/// The claims of a token whose signature has not been checked; null for a text that is no JWT.
api::Value unverified_claims(std::string_view token) {
  const auto parts = split(token, '.');
  const auto json = net::base64url_decode(parts.size() == 3 ? parts[1] : "");
  return json.ok() ? api::parse_value(*json).value_or(api::Value()) : api::Value();
}

/// A claim or an expression's value that is a text, null, or with `may_be_list` a list of texts.
Result<std::vector<std::string>> mapped_texts(const ClaimMapping& mapping, const api::Value& claims,
                                              bool may_be_list = true) {
  cel::Value value;
  if (mapping.expression) {
    TRY_ASSIGN(value, mapping.expression.evaluate(claims));
  } else if (const api::Value* claim = claims.find(mapping.claim); claim != nullptr && !mapping.claim.empty()) {
    value = cel::Value::of(*claim, nullptr);
  }
  std::vector<std::string> texts;
  if (value.as<cel::Null>() != nullptr) return texts;
  const bool is_list = may_be_list && value.is_list();
  for (const cel::Value& each : is_list ? value.elements() : std::vector{value}) {
    const auto* text = each.as<std::string>();
    if (text == nullptr)
      return Status::unauthorized(fmt::format("{}{} is no string", mapping.claim, mapping.expression.text()));
    if (!text->empty()) texts.push_back(mapping.prefix + *text);
  }
  return texts;
}

Status check_token_rules(const std::vector<TokenRule>& rules, const api::Value& subject) {
  for (const TokenRule& rule : rules) {
    if (!rule.expression) {
      const api::Value* claim = subject.find(rule.claim);
      if (claim != nullptr && *claim == api::Value(rule.required_value)) continue;
      return Status::unauthorized(fmt::format("required claim {} is missing or does not match", rule.claim));
    }
    TRY_ASSIGN(const cel::Value held, rule.expression.evaluate(subject));
    if (held != cel::Value(true)) {
      return Status::unauthorized(
          fmt::format("validation expression '{}' failed: {}", rule.expression.text(), rule.message));
    }
  }
  return {};
}

/// With all members, so that rules need not ask whether they exist.
api::Value user_variable(const UserInfo& user) {
  api::Value value;
  value["username"] = user.name;
  value["uid"] = user.uid;
  value["groups"] = api::Value::Array(user.groups.begin(), user.groups.end());
  value["extra"] = api::Value::object();
  for (const auto& [key, values] : user.extra) value["extra"][key] = api::Value::Array(values.begin(), values.end());
  return value;
}

class OidcAuthenticator final : public Authenticator {
 public:
  OidcAuthenticator(OidcIssuer issuer, std::shared_ptr<Clock> clock)
      : issuer_(std::move(issuer)),
        clock_(std::move(clock)),
        keys_(
            issuer_.url, [this](const std::stop_token& stop) { return fetch_provider_keys(issuer_, stop); }, clock_) {}

  Result<std::optional<UserInfo>> authenticate(const net::Request& request) override {
    const std::string token = bearer_token(request).value_or("");
    const api::Value claims = unverified_claims(token);
    if (claims.text_at({"iss"}) != issuer_.url) return std::optional<UserInfo>();
    const Status verified = verify(token, claims);
    auto user = verified.ok() ? user_of(claims) : verified;
    if (!user.ok()) return Status::unauthorized("oidc: " + user.status().message());
    return std::optional(std::move(*user));
  }

 private:
  Status verify(const std::string& token, const api::Value& claims) {
    if (!net::verify_jwt(token, *keys_.known(), issuer_.algorithms).ok()) {
      TRY(net::verify_jwt(token, *keys_.refreshed(), issuer_.algorithms).status());
    }
    const double now = std::chrono::duration<double>(clock_->now().time_since_epoch()).count();
    const api::Value* expires = claims.find("exp");
    if (expires == nullptr || !expires->is_number() || expires->as_double() < now)
      return Status::unauthorized("token is expired");
    const api::Value* begins = claims.find("nbf");
    if (begins != nullptr && (!begins->is_number() || begins->as_double() > now + kNotBeforeLeewaySeconds)) {
      return Status::unauthorized("token is not valid yet");
    }
    TRY_ASSIGN(const auto audiences, mapped_texts({.claim = "aud"}, claims));
    if (common_audiences(issuer_.audiences, audiences).empty())
      return Status::unauthorized("token is for another audience");
    return check_token_rules(issuer_.claim_rules, claims);
  }

  Result<UserInfo> user_of(const api::Value& claims) const {
    TRY_ASSIGN(const auto names, mapped_texts(issuer_.username, claims, /*may_be_list=*/false));
    if (names.size() != 1) return Status::unauthorized("the token has no user name");
    const api::Value* verified = claims.find("email_verified");
    if (issuer_.username.claim == "email" && verified != nullptr && *verified != api::Value(true)) {
      return Status::unauthorized("email not verified");
    }
    UserInfo user{.name = names.front()};
    TRY_ASSIGN(user.groups, mapped_texts(issuer_.groups, claims));
    TRY_ASSIGN(const auto uids, mapped_texts(issuer_.uid, claims, /*may_be_list=*/false));
    if (!uids.empty()) user.uid = uids.front();
    for (const auto& [key, mapping] : issuer_.extra) {
      TRY_ASSIGN(auto values, mapped_texts(mapping, claims));
      if (!values.empty()) user.extra[key] = std::move(values);
    }
    if (const std::string_view id = claims.text_at({"jti"}); !id.empty())
      user.extra["authentication.kubernetes.io/credential-id"] = {fmt::format("JTI={}", id)};
    TRY(check_token_rules(issuer_.user_rules, user_variable(user)));
    return user;
  }

  const OidcIssuer issuer_;
  const std::shared_ptr<Clock> clock_;
  ProviderKeyCache keys_;
};

}  // namespace

std::shared_ptr<Authenticator> oidc_authenticator(OidcIssuer issuer, std::shared_ptr<Clock> clock) {
  return std::make_shared<OidcAuthenticator>(std::move(issuer), std::move(clock));
}

}  // namespace trireme::apiserver::authn
