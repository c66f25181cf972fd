#include "console/sessions.h"

#include "api/time.h"
#include "api/value.h"
#include "apiserver/authn/bearer.h"
#include "net/jwt.h"

namespace trireme::console {
namespace {

/// With it a token has four parts, so no other authenticator takes it for a JWT.
constexpr std::string_view kSessionPrefix = "console.";
constexpr std::string_view kSessionIssuer = "trireme.dev/console";
constexpr Duration kSessionLifetime = std::chrono::hours(12);

}  // namespace

Result<std::string> Sessions::issue(const net::CertificateSubject& subject, WallTime certificate_end) const {
  const WallTime end = std::min<WallTime>(clock_->now() + kSessionLifetime, certificate_end);
  const api::Value claims =
      api::Value::Map{{"iss", kSessionIssuer},
                      {"sub", subject.common_name},
                      {"groups", api::Value::Array(subject.organizations.begin(), subject.organizations.end())},
                      {"exp", api::Time(end).unix_seconds()}};
  const auto keys = keys_->get();
  TRY_ASSIGN(const std::string jwt, net::sign_jwt(api::to_json(claims), keys->signing_key_pem, keys->signing_key_id));
  return std::string(kSessionPrefix) + jwt;
}

Result<std::optional<apiserver::authn::UserInfo>> Sessions::authenticate(const net::Request& request) {
  const auto token = apiserver::authn::bearer_token(request);
  if (!token || !token->starts_with(kSessionPrefix)) return std::optional<apiserver::authn::UserInfo>();
  const auto keys = keys_->get();
  TRY_ASSIGN(const net::Jwt jwt, net::verify_jwt(token->substr(kSessionPrefix.size()), keys->accepted));
  TRY_ASSIGN(const api::Value claims, api::parse_value(jwt.claims_json));
  const api::Value* end = claims.find("exp");
  const api::Value* groups = claims.find("groups");
  if (claims.text_at({"iss"}) != kSessionIssuer || end == nullptr || !end->is_int() || groups == nullptr ||
      !groups->is_array())
    return Status::unauthorized("the token is not one of the console");
  if (api::Time(clock_->now()).unix_seconds() >= end->as_int())
    return Status::unauthorized("the console's session has expired");
  apiserver::authn::UserInfo user{.name = std::string(claims.text_at({"sub"}))};
  for (const api::Value& group : groups->as_array()) user.groups.emplace_back(group.string_or_empty());
  return std::optional(std::move(user));
}

}  // namespace trireme::console
