#pragma once

#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <unordered_map>
#include <vector>

#include "api/types/corev1.h"
#include "api/value.h"
#include "apiserver/authn/authn.h"
#include "apiserver/authn/credential_uses.h"
#include "apiserver/authn/token_keys.h"
#include "apiserver/watch/caches.h"
#include "base/clock.h"

/// Service account tokens: signed JWTs that are bound to a ServiceAccount and, as a rule, to a Pod.
/// Source: KEP-1205, https://kubernetes.io/docs/reference/access-authn-authz/service-accounts-admin/
namespace trireme::apiserver::authn {

inline constexpr std::string_view kServiceAccountPrefix = "system:serviceaccount:";
inline constexpr std::string_view kServiceAccountsGroup = "system:serviceaccounts";

/// A service account as a user, with its groups.
UserInfo account_user(std::string_view ns, std::string_view name, std::string_view uid);

/// What the tokens are asked for that every pod gets: an hour, and seven seconds by which they are told apart.
inline constexpr int64_t kPodTokenSeconds = 3607;

struct ServiceAccountOptions {
  std::string issuer = "https://kubernetes.default.svc.cluster.local";
  std::vector<std::string> accepted_issuers;       ///< More issuers whose tokens are taken (--service-account-issuer).
  std::vector<std::string> audiences;              ///< Empty: the issuers.
  std::string signing_key_pem;                     ///< For the issuer.
  std::vector<std::string> verification_keys_pem;  ///< More keys whose tokens are taken; a text may hold several.
  std::shared_ptr<TokenKeys> keys;                 ///< Takes the place of the keys above where these can change.
  std::shared_ptr<CredentialUses> uses;            ///< Is told of tokens that another key than the signing one signed.
  std::shared_ptr<Clock> clock;
  /// Sets a label of a secret: how the use of tokens without an end is noted, once a day. Null: it is not noted.
  std::function<Status(const std::string& ns, const std::string& name, const std::string& uid, const std::string& label,
                       const std::string& value)>
      label_secret = {};

  /// The server's own.
  std::vector<std::string> own_audiences() const;
  /// `keys`, else made of those given as texts.
  Result<std::shared_ptr<TokenKeys>> token_keys() const;
};

/// Takes tokens whose account (and pod or secret, for bound ones) still exists with the same uid.
class ServiceAccountAuthenticator final : public Authenticator {
 public:
  static Result<std::shared_ptr<ServiceAccountAuthenticator>> create(ServiceAccountOptions options,
                                                                     std::shared_ptr<Caches> caches);

  Result<std::optional<UserInfo>> authenticate(const net::Request& request) override;
  Result<std::optional<UserInfo>> review(const net::Request& request, const std::vector<std::string>& wanted,
                                         std::vector<std::string>& matched) override;

 private:
  struct Verified {
    api::Value claims;
    std::string key_id;
    std::shared_ptr<const TokenKeys::Content> keys;  ///< Of which one has signed the token.
  };

  ServiceAccountAuthenticator() = default;
  Result<std::optional<UserInfo>> user_of(const std::string& token, const std::vector<std::string>& wanted,
                                          std::vector<std::string>& matched);
  /// Fails unless one of the keys has signed the token.
  Result<std::shared_ptr<const Verified>> verify(const std::string& token);
  /// A token without an end, which is good as long as the secret that holds it.
  Result<std::optional<UserInfo>> secret_token(const std::string& token, const api::Value& claims);
  void note_use(const api::corev1::Secret& secret) const;
  void note_signer(const std::string& key_id, const UserInfo& user, std::string_view pod) const;

  ServiceAccountOptions options_;
  std::shared_ptr<TokenKeys> keys_;
  std::shared_ptr<Caches> caches_;
  std::mutex mutex_;
  /// The tokens that were seen lately, by their digest: checking a signature takes longer than all the rest of an
  /// ordinary request. Whether the claims hold is checked each time, the signature again when the keys have changed.
  std::unordered_map<std::string, std::shared_ptr<const Verified>> verified_;
};

/// Signs tokens for serviceaccounts/token.
Result<std::shared_ptr<TokenIssuer>> service_account_issuer(ServiceAccountOptions options);

}  // namespace trireme::apiserver::authn
