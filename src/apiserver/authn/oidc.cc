#include "apiserver/authn/oidc.h"

#include <fmt/format.h>

#include <algorithm>
#include <mutex>

#include "apiserver/authn/bearer.h"
#include "apiserver/webhook/client.h"
#include "base/log.h"
#include "base/task_pool.h"
#include "base/text.h"
#include "net/jwt.h"

namespace trireme::apiserver::authn {
namespace {

using ProviderKeys = std::vector<net::VerificationKey>;

constexpr Duration kKeysLifetime = std::chrono::hours(1);
/// Unauthenticated clients can send tokens that fit no key, which must not make this server flood the provider.
constexpr Duration kFetchPause = std::chrono::seconds(10);
constexpr double kNotBeforeLeewaySeconds = 300;

/// The claims of a token whose signature has not been checked; null for a text that is no JWT.
api::Value unverified_claims(std::string_view token) {
  const auto parts = split(token, '.');
  const auto json = net::base64url_decode(parts.size() == 3 ? parts[1] : "");
  return json.ok() ? api::parse_value(*json).value_or(api::Value()) : api::Value();
}

/// A claim or an expression's value that is a text, a list of texts, or null.
Result<std::vector<std::string>> mapped_texts(const ClaimMapping& mapping, const api::Value& claims) {
  cel::Value value;
  if (mapping.expression) {
    TRY_ASSIGN(value, mapping.expression.evaluate(claims));
  } else if (const api::Value* claim = claims.find(mapping.claim); claim != nullptr && !mapping.claim.empty()) {
    value = cel::Value::of(*claim, nullptr);
  }
  std::vector<std::string> texts;
  if (value.as<cel::Null>() != nullptr) return texts;
  for (const cel::Value& each : value.is_list() ? value.elements() : std::vector{value}) {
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
      : issuer_(std::move(issuer)), clock_(std::move(clock)) {}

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
    if (!net::verify_jwt(token, *keys(kKeysLifetime)).ok()) TRY(net::verify_jwt(token, *keys(kFetchPause)).status());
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
    TRY_ASSIGN(const auto names, mapped_texts(issuer_.username, claims));
    if (names.size() != 1) return Status::unauthorized("the token has no user name");
    const api::Value* verified = claims.find("email_verified");
    if (issuer_.username.claim == "email" && verified != nullptr && *verified != api::Value(true)) {
      return Status::unauthorized("email not verified");
    }
    UserInfo user{.name = names.front()};
    TRY_ASSIGN(user.groups, mapped_texts(issuer_.groups, claims));
    TRY_ASSIGN(const auto uids, mapped_texts(issuer_.uid, claims));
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

  /// Fetched again when the last attempt is older than `age`. Known keys stay in use while the provider is down.
  std::shared_ptr<const ProviderKeys> keys(Duration age) {
    const TaskPool::Waiting waiting;
    const std::lock_guard lock(mutex_);
    if (attempted_ && clock_->monotonic() - *attempted_ < age) return keys_;
    auto fetched = fetch_keys();
    attempted_ = clock_->monotonic();
    if (fetched.ok()) {
      keys_ = std::make_shared<const ProviderKeys>(std::move(*fetched));
    } else {
      log::warning("Cannot fetch the keys of an OIDC provider", {{"issuer", issuer_.url}, {"error", fetched.status()}});
    }
    return keys_;
  }

  Result<api::Value> fetch(const std::string& url) const {
    if (!url.starts_with("https://")) return Status::bad_request(fmt::format("\"{}\" is no https URL", url));
    const auto [base, path] = webhook::split_url(url);
    TRY_ASSIGN(const auto transport, net::http_transport({.base_url = base,
                                                          .tls = {.ca_pem = issuer_.ca_pem},
                                                          .timeout = kFetchPause,
                                                          .max_response_bytes = size_t{1} << 20}));
    TRY_ASSIGN(const net::Response response, transport->round_trip({.target = path}));
    if (response.status != 200) return Status::unavailable(fmt::format("{} answered {}", url, response.status));
    return api::parse_value(response.body);
  }

  Result<ProviderKeys> fetch_keys() const {
    const std::string well_known =
        issuer_.url + (issuer_.url.ends_with('/') ? "" : "/") + ".well-known/openid-configuration";
    TRY_ASSIGN(const api::Value provider, fetch(issuer_.discovery_url.empty() ? well_known : issuer_.discovery_url));
    if (const std::string_view named = provider.text_at({"issuer"}); named != issuer_.url) {
      return Status::bad_request(fmt::format("the provider calls itself \"{}\"", named));
    }
    TRY_ASSIGN(const api::Value set, fetch(std::string(provider.text_at({"jwks_uri"}))));
    const api::Value* listed = set.find("keys");
    if (listed == nullptr || !listed->is_array()) return Status::bad_request("the provider lists no keys");
    ProviderKeys found;
    for (const api::Value& key : listed->as_array()) {
      const auto member = [&](std::string_view name) { return std::string(key.text_at({name})); };
      const auto pem = member("kty") == "RSA" ? net::rsa_public_key(member("n"), member("e"))
                                              : net::p256_public_key(member("x"), member("y"));
      if (pem.ok() && member("use") != "enc") found.push_back({member("kid"), *pem});
    }
    return found;
  }

  const OidcIssuer issuer_;
  const std::shared_ptr<Clock> clock_;
  std::mutex mutex_;
  std::optional<Duration> attempted_;
  std::shared_ptr<const ProviderKeys> keys_ = std::make_shared<ProviderKeys>();
};

}  // namespace

std::shared_ptr<Authenticator> oidc_authenticator(OidcIssuer issuer, std::shared_ptr<Clock> clock) {
  return std::make_shared<OidcAuthenticator>(std::move(issuer), std::move(clock));
}

}  // namespace trireme::apiserver::authn
