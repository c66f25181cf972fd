#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/http.h"

/// Who is calling: turns a request's credentials into a user.
namespace trireme::apiserver::authn {

/// Names that upstream gives a meaning to.
inline constexpr std::string_view kAnonymous = "system:anonymous";
inline constexpr std::string_view kUnauthenticatedGroup = "system:unauthenticated";
inline constexpr std::string_view kAuthenticatedGroup = "system:authenticated";
inline constexpr std::string_view kMastersGroup = "system:masters";

/// The caller, as authentication.k8s.io's UserInfo describes it.
struct UserInfo {
  std::string name;
  std::string uid;
  std::vector<std::string> groups;
  std::map<std::string, std::vector<std::string>> extra;
  /// The authenticated user that acts under this name; null without impersonation.
  std::shared_ptr<const UserInfo> impersonator = nullptr;
  /// The verb that allowed a constrained impersonation, such as "impersonate:user-info"; otherwise empty. A literal.
  std::string_view impersonation_constraint = {};

  bool in_group(std::string_view group) const;
};

/// Adds `system:authenticated`, unless the user's name or groups say that the user is anonymous.
void add_authenticated_group(UserInfo& user);

/// The node of the pod whose service account token the user has shown; empty for all other users.
std::string_view associated_node(const UserInfo& user);

/// One way to authenticate. Thread-safe; called for every request, so it must be quick.
class Authenticator {
 public:
  virtual ~Authenticator() = default;
  /// The user, without `system:authenticated` (the pipeline adds it); nothing when the request holds no credentials of
  /// this kind; a failure (answered 401) when it holds invalid ones.
  virtual Result<std::optional<UserInfo>> authenticate(const net::Request& request) = 0;
  /// The same for somebody else who was shown the credentials (TokenReview): tokens that name their audiences must be
  /// for one of `wanted` (empty: the server itself). `matched` is set to those; it stays empty for credentials that
  /// name none.
  virtual Result<std::optional<UserInfo>> review(const net::Request& request,
                                                 const std::vector<std::string>& /*wanted*/,
                                                 std::vector<std::string>& /*matched*/) {
    return authenticate(request);
  }
};

/// Those of `wanted` that are in `given`.
std::vector<std::string> common_audiences(const std::vector<std::string>& wanted,
                                          const std::vector<std::string>& given);

/// Tries several authenticators in order; the first user wins. A failure is returned only when none recognised the
/// request; a bearer token that nobody knows is one. `audiences`: the server's own, for credentials that name none.
std::shared_ptr<Authenticator> any_of(std::vector<std::shared_ptr<Authenticator>> authenticators,
                                      std::vector<std::string> audiences = {});

/// What a service account token is bound to and for whom it is made (TokenRequest).
struct TokenParameters {
  std::string ns;
  std::string service_account;
  std::string service_account_uid;
  std::vector<std::string> audiences;  ///< Empty: the API server's own.
  int64_t expiration_seconds = 3600;
  int64_t warn_after_seconds = 0;  ///< When the token should have been renewed, if that is before its end.
  std::string bound_kind;          ///< "Pod", "Secret", "Node", or empty.
  std::string bound_name;
  std::string bound_uid;
  std::string node_name;  ///< Of a bound pod, when it has one.
  std::string node_uid;
};

struct IssuedToken {
  std::string token;
  WallTime expiration;
  std::vector<std::string> audiences;
};

/// Signs service account tokens for `serviceaccounts/token`. Thread-safe.
class TokenIssuer {
 public:
  virtual ~TokenIssuer() = default;
  virtual Result<IssuedToken> issue(const TokenParameters& parameters) = 0;
};

}  // namespace trireme::apiserver::authn
