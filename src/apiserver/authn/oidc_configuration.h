#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cel/setting.h"
#include "net/jwt.h"

namespace trireme::apiserver::authn {

/// Where a part of the user comes from: an expression, or else a claim.
struct ClaimMapping {
  std::string claim;
  std::string prefix;
  cel::Setting expression;
};

/// An expression that must hold, or else a claim that must have a value.
struct TokenRule {
  std::string claim;
  std::string required_value;
  cel::Setting expression;
  std::string message;
};

/// One identity provider.
struct OidcIssuer {
  std::string url;
  std::string discovery_url;  ///< Empty: the well-known place below `url`.
  std::string ca_pem;         ///< Empty: the system's authorities.
  std::vector<std::string> audiences;
  std::vector<std::string> algorithms = net::jwt_algorithms();
  std::vector<TokenRule> claim_rules;
  ClaimMapping username;
  ClaimMapping groups;
  ClaimMapping uid;
  std::vector<std::pair<std::string, ClaimMapping>> extra;
  std::vector<TokenRule> user_rules;
};

/// The file --authentication-config.
/// https://kubernetes.io/docs/reference/access-authn-authz/authentication/#using-authentication-configuration
struct Configuration {
  std::vector<OidcIssuer> issuers;
  std::optional<bool> anonymous;
  std::vector<std::string> anonymous_paths;
};
Result<Configuration> read_configuration(const std::string& file);

}  // namespace trireme::apiserver::authn
