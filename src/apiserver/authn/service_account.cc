#include "apiserver/authn/service_account.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/legacy_tokens.h"
#include "api/names.h"
#include "api/types/corev1.h"
#include "api/value.h"
#include "apiserver/authn/bearer.h"
#include "apiserver/authn/notices.h"
#include "base/log.h"
#include "net/x509.h"

namespace trireme::apiserver::authn {
namespace {

using api::Value;

// Of tokens that stand in secrets and have no end.
constexpr std::string_view kLegacyIssuer = "kubernetes/serviceaccount";
constexpr int64_t kClockLeewaySeconds = 10;
/// A token outlives the deletion timestamp of its account, or of the object that it is bound to, by this time.
constexpr std::chrono::seconds kDeletionLeeway{60};
constexpr size_t kKnownTokens = 1000;

int64_t unix_seconds(WallTime time) {
  return std::chrono::duration_cast<std::chrono::seconds>(time.time_since_epoch()).count();
}

/// A numeric date (RFC 7519); `missing` when the claim is absent.
int64_t date(const Value& claims, std::string_view name, int64_t missing) {
  const Value* found = claims.find(name);
  return found != nullptr && found->is_number() ? static_cast<int64_t>(found->as_double()) : missing;
}

/// `aud` is one audience or several.
std::vector<std::string> audiences_of(const Value& claims) {
  std::vector<std::string> audiences;
  const Value* audience = claims.find("aud");
  if (audience == nullptr) return audiences;
  if (!audience->is_array()) return {std::string(audience->string_or_empty())};
  for (const Value& each : audience->as_array()) audiences.emplace_back(each.string_or_empty());
  return audiences;
}

Status invalid_token(std::string_view why) {
  return Status::unauthorized(fmt::format("invalid bearer token: {}", why));
}

/// 128 random bits in the form of a UUID, naming a token in audits.
std::string token_id() {
  std::string hex;
  for (int i = 0; i < 4; ++i) hex += fmt::format("{:08x}", api::system_random());
  return fmt::format("{}-{}-4{}-a{}-{}", hex.substr(0, 8), hex.substr(8, 4), hex.substr(13, 3), hex.substr(17, 3),
                     hex.substr(20, 12));
}

class Issuer final : public TokenIssuer {
 public:
  Issuer(ServiceAccountOptions options, std::shared_ptr<TokenKeys> keys)
      : options_(std::move(options)), keys_(std::move(keys)) {}

  Result<IssuedToken> issue(const TokenParameters& parameters) override {
    WallTime now = options_.clock->now();
    IssuedToken issued;
    issued.expiration = now + Seconds(parameters.expiration_seconds);
    issued.audiences = parameters.audiences.empty() ? options_.audiences : parameters.audiences;

    Value claims = Value::object();
    claims["iss"] = options_.issuer;
    claims["sub"] = fmt::format("{}{}:{}", kServiceAccountPrefix, parameters.ns, parameters.service_account);
    claims["aud"] = Value::array();
    for (const std::string& audience : issued.audiences) claims["aud"].push_back(audience);
    claims["iat"] = unix_seconds(now);
    claims["nbf"] = unix_seconds(now);
    claims["exp"] = unix_seconds(issued.expiration);
    claims["jti"] = token_id();
    Value& kubernetes = claims["kubernetes.io"];
    kubernetes["namespace"] = parameters.ns;
    if (parameters.warn_after_seconds != 0) {
      kubernetes["warnafter"] = unix_seconds(now) + parameters.warn_after_seconds;
    }
    kubernetes["serviceaccount"]["name"] = parameters.service_account;
    kubernetes["serviceaccount"]["uid"] = parameters.service_account_uid;
    if (!parameters.bound_kind.empty()) {
      std::string kind = parameters.bound_kind;
      std::transform(kind.begin(), kind.end(), kind.begin(),
                     [](char c) { return c >= 'A' && c <= 'Z' ? c | 0x20 : c; });
      kubernetes[kind]["name"] = parameters.bound_name;
      kubernetes[kind]["uid"] = parameters.bound_uid;
    }
    if (!parameters.node_name.empty()) {
      kubernetes["node"]["name"] = parameters.node_name;
      if (!parameters.node_uid.empty()) kubernetes["node"]["uid"] = parameters.node_uid;
    }
    const auto keys = keys_->get();
    TRY_ASSIGN(issued.token, net::sign_jwt(api::to_json(claims), keys->signing_key_pem, keys->signing_key_id));
    return issued;
  }

 private:
  ServiceAccountOptions options_;
  std::shared_ptr<TokenKeys> keys_;
};

}  // namespace

UserInfo account_user(std::string_view ns, std::string_view name, std::string_view uid) {
  UserInfo user;
  user.name = fmt::format("{}{}:{}", kServiceAccountPrefix, ns, name);
  user.uid = uid;
  user.groups = {std::string(kServiceAccountsGroup), fmt::format("{}:{}", kServiceAccountsGroup, ns)};
  return user;
}

std::vector<std::string> ServiceAccountOptions::own_audiences() const {
  if (!audiences.empty()) return audiences;
  std::vector<std::string> issuers = {issuer};
  issuers.insert(issuers.end(), accepted_issuers.begin(), accepted_issuers.end());
  return issuers;
}

Result<std::shared_ptr<TokenKeys>> ServiceAccountOptions::token_keys() const {
  if (keys) return keys;
  return TokenKeys::create(signing_key_pem, verification_keys_pem);
}

Result<std::shared_ptr<ServiceAccountAuthenticator>> ServiceAccountAuthenticator::create(
    ServiceAccountOptions options, std::shared_ptr<Caches> caches) {
  auto authenticator = std::shared_ptr<ServiceAccountAuthenticator>(new ServiceAccountAuthenticator);
  options.audiences = options.own_audiences();
  TRY_ASSIGN(authenticator->keys_, options.token_keys());
  authenticator->options_ = std::move(options);
  authenticator->options_.signing_key_pem.clear();
  authenticator->caches_ = std::move(caches);
  return authenticator;
}

Result<std::optional<UserInfo>> ServiceAccountAuthenticator::authenticate(const net::Request& request) {
  std::vector<std::string> matched;
  return review(request, {}, matched);
}

Result<std::optional<UserInfo>> ServiceAccountAuthenticator::review(const net::Request& request,
                                                                    const std::vector<std::string>& wanted,
                                                                    std::vector<std::string>& matched) {
  const auto token = bearer_token(request);
  if (!token) return std::optional<UserInfo>();
  return user_of(*token, wanted.empty() ? options_.audiences : wanted, matched);
}

Result<std::optional<UserInfo>> ServiceAccountAuthenticator::user_of(const std::string& token,
                                                                     const std::vector<std::string>& wanted,
                                                                     std::vector<std::string>& matched) {
  // Not three parts: some other kind of token.
  if (std::count(token.begin(), token.end(), '.') != 2) return std::optional<UserInfo>();
  TRY_ASSIGN(const auto verified, verify(token));
  const Value& claims = verified->claims;
  const auto wrong_audience = [] { return invalid_token("token is not meant for this audience"); };
  if (claims.text_at({"iss"}) == kLegacyIssuer) {
    // It names no audience: it is for the server alone.
    matched = common_audiences(wanted, options_.audiences);
    if (matched.empty()) return wrong_audience();
    auto user = secret_token(token, claims);
    if (user.ok() && user->has_value()) note_signer(verified->key_id, **user, {});
    return user;
  }
  const std::string_view issuer = claims.text_at({"iss"});
  if (issuer != options_.issuer &&
      std::ranges::find(options_.accepted_issuers, issuer) == options_.accepted_issuers.end()) {
    return std::optional<UserInfo>();
  }

  int64_t now = unix_seconds(options_.clock->now());
  if (now > date(claims, "exp", 0) + kClockLeewaySeconds) return invalid_token("token has expired");
  if (now < date(claims, "nbf", 0) - kClockLeewaySeconds) return invalid_token("token is not valid yet");
  matched = common_audiences(wanted, audiences_of(claims));
  if (matched.empty()) return wrong_audience();

  std::string_view ns = claims.text_at({"kubernetes.io", "namespace"});
  std::string_view name = claims.text_at({"kubernetes.io", "serviceaccount", "name"});
  std::string_view uid = claims.text_at({"kubernetes.io", "serviceaccount", "uid"});
  // A finalizer that keeps a deleted object must not keep its tokens valid.
  const auto is_gone = [deadline = options_.clock->now() - kDeletionLeeway](const auto& found) {
    if (!found.ok()) return true;
    const auto& deleted = (*found)->metadata.deletion_timestamp;
    return deleted && deleted->wall() < deadline;
  };
  auto account = caches_->get<api::corev1::ServiceAccount>(ns, name);
  if (is_gone(account)) return invalid_token("service account not found");
  if ((*account)->metadata.uid != uid) return invalid_token("service account UID does not match");

  UserInfo user = account_user(ns, name, uid);
  if (auto id = claims.text_at({"jti"}); !id.empty()) {
    user.extra["authentication.kubernetes.io/credential-id"] = {fmt::format("JTI={}", id)};
  }
  if (std::string_view pod_name = claims.text_at({"kubernetes.io", "pod", "name"}); !pod_name.empty()) {
    std::string_view pod_uid = claims.text_at({"kubernetes.io", "pod", "uid"});
    auto pod = caches_->get<api::corev1::Pod>(ns, pod_name);
    if (is_gone(pod) || (*pod)->metadata.uid != pod_uid) return invalid_token("the pod of the token is gone");
    user.extra["authentication.kubernetes.io/pod-name"] = {std::string(pod_name)};
    user.extra["authentication.kubernetes.io/pod-uid"] = {std::string(pod_uid)};
  }
  if (std::string_view secret_name = claims.text_at({"kubernetes.io", "secret", "name"}); !secret_name.empty()) {
    auto secret = caches_->get<api::corev1::Secret>(ns, secret_name);
    if (is_gone(secret) || (*secret)->metadata.uid != claims.text_at({"kubernetes.io", "secret", "uid"})) {
      return invalid_token("the secret of the token is gone");
    }
  }
  if (std::string_view node_name = claims.text_at({"kubernetes.io", "node", "name"}); !node_name.empty()) {
    user.extra["authentication.kubernetes.io/node-name"] = {std::string(node_name)};
    auto node_uid = claims.text_at({"kubernetes.io", "node", "uid"});
    // A pod's token tells its node for information only; the pod decides how long that token is good.
    if (claims.at_path({"kubernetes.io", "pod"}) == nullptr) {
      auto node = caches_->get<api::corev1::Node>("", node_name);
      if (is_gone(node) || (*node)->metadata.uid != node_uid) return invalid_token("the node of the token is gone");
    }
    if (!node_uid.empty()) {
      user.extra["authentication.kubernetes.io/node-uid"] = {std::string(node_uid)};
    }
  }
  note_signer(verified->key_id, user, claims.text_at({"kubernetes.io", "pod", "name"}));
  return std::optional(std::move(user));
}

Result<std::shared_ptr<const ServiceAccountAuthenticator::Verified>> ServiceAccountAuthenticator::verify(
    const std::string& token) {
  const std::string digest = token_digest(token);
  const auto keys = keys_->get();
  {
    const std::scoped_lock lock(mutex_);
    const auto known = verified_.find(digest);
    if (known != verified_.end() && known->second->keys == keys) return known->second;
  }
  const auto signed_claims = net::verify_jwt(token, keys->accepted);
  if (!signed_claims.ok()) return invalid_token(signed_claims.status().message());
  TRY_ASSIGN(Value claims, api::parse_value(signed_claims->claims_json));
  const auto verified = std::make_shared<const Verified>(Verified{std::move(claims), signed_claims->key_id, keys});
  const std::scoped_lock lock(mutex_);
  if (verified_.size() >= kKnownTokens) verified_.clear();
  verified_[digest] = verified;
  return verified;
}

Result<std::optional<UserInfo>> ServiceAccountAuthenticator::secret_token(const std::string& token,
                                                                          const Value& claims) {
  const auto claim = [&](std::string_view name) {
    return claims.text_at({"kubernetes.io/serviceaccount/" + std::string(name)});
  };
  const std::string_view ns = claim("namespace");
  const std::string_view name = claim("service-account.name");
  const auto secret = caches_->get<api::corev1::Secret>(ns, claim("secret.name"));
  if (!secret.ok() || (*secret)->metadata.deletion_timestamp ||
      (*secret)->data.get(api::corev1::kServiceAccountTokenKey) != token) {
    return invalid_token("the secret of the token is gone");
  }
  const auto account = caches_->get<api::corev1::ServiceAccount>(ns, name);
  if (!account.ok() || (*account)->metadata.deletion_timestamp) return invalid_token("service account not found");
  if ((*account)->metadata.uid != claim("service-account.uid")) {
    return invalid_token("service account UID does not match");
  }
  if ((*secret)->metadata.labels.contains(api::kLegacyTokenInvalidSince)) {
    return invalid_token(
        fmt::format("the token in secret {0}/{1} for service account {0}/{2} has been marked invalid. Use tokens from "
                    "the TokenRequest API or manually created secret-based tokens, or remove the '{3}' label from the "
                    "secret to temporarily allow use of this token",
                    ns, (*secret)->metadata.name, name, api::kLegacyTokenInvalidSince));
  }
  const auto& references = (*account)->secrets;
  if (std::ranges::any_of(references, [&](const auto& each) { return each.name == (*secret)->metadata.name; })) {
    Notices::add(
        "Use tokens from the TokenRequest API or manually created secret-based tokens instead of auto-generated "
        "secret-based tokens.");
  }
  note_use(**secret);
  return std::optional(account_user(ns, name, (*account)->metadata.uid));
}

void ServiceAccountAuthenticator::note_signer(const std::string& key_id, const UserInfo& user,
                                              std::string_view pod) const {
  if (!options_.uses) return;
  const std::string signing = keys_->get()->signing_key_id;
  if (!signing.empty() && key_id != signing) options_.uses->note(user.name, pod, key_id);
}

void ServiceAccountAuthenticator::note_use(const api::corev1::Secret& secret) const {
  if (!options_.label_secret) return;
  const WallTime now = options_.clock->now();
  const std::string today = api::day_of(now);
  const auto& meta = secret.metadata;
  const std::string last = meta.labels.get(api::kLegacyTokenLastUsed);
  // Another server's clock may be a day ahead.
  if (last == today || last == api::day_of(now + std::chrono::hours(24))) return;
  const Status noted =
      options_.label_secret(meta.namespace_, meta.name, meta.uid, std::string(api::kLegacyTokenLastUsed), today);
  if (!noted.ok()) {
    log::warning("Cannot record the last use of a legacy token",
                 {{"secret", meta.namespace_ + "/" + meta.name}, {"error", noted}});
  }
}

Result<std::shared_ptr<TokenIssuer>> service_account_issuer(ServiceAccountOptions options) {
  options.audiences = options.own_audiences();
  TRY_ASSIGN(auto keys, options.token_keys());
  if (keys->get()->signing_key_pem.empty()) return Status::bad_request("no key to sign service account tokens with");
  return std::shared_ptr<TokenIssuer>(std::make_shared<Issuer>(std::move(options), std::move(keys)));
}

}  // namespace trireme::apiserver::authn
