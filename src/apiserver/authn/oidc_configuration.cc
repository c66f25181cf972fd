#include "apiserver/authn/oidc_configuration.h"

#include <algorithm>

namespace trireme::apiserver::authn {
namespace {

using api::ConfigReader;

void read_mapping(ConfigReader& parent, const std::string& name, bool has_prefix, ClaimMapping& into) {
  parent.object(name, [&](ConfigReader& reader) {
    reader.read("claim", into.claim);
    into.expression = cel::Setting::read(reader, "expression", "claims");
    if (!into.claim.empty() && into.expression)
      reader.errors().forbidden(reader.path(), "claim and expression can't both be set");
    if (!has_prefix) return;
    if (!into.claim.empty() && reader.take("prefix") == nullptr) {
      reader.errors().required(
          reader.at("prefix"),
          "prefix is required when claim is set. It can be set to an empty string to disable prefixing");
    }
    reader.read("prefix", into.prefix);
  });
}

void read_address(ConfigReader& reader, OidcIssuer& issuer) {
  reader.read("url", issuer.url);
  reader.read("discoveryURL", issuer.discovery_url);
  reader.read("certificateAuthority", issuer.ca_pem);
  reader.read("audiences", issuer.audiences);
  reader.take("audienceMatchPolicy");  // MatchAny is the only one
  if (!issuer.discovery_url.empty() && !issuer.discovery_url.starts_with("https://")) {
    reader.errors().invalid(reader.at("discoveryURL"), issuer.discovery_url, "URL scheme must be https");
  }
}

OidcIssuer read_issuer(ConfigReader& jwt) {
  OidcIssuer issuer;
  jwt.object("issuer", [&](ConfigReader& reader) { read_address(reader, issuer); });
  if (!issuer.url.starts_with("https://"))
    jwt.errors().invalid(jwt.at("issuer").child("url"), issuer.url, "URL scheme must be https");
  if (issuer.audiences.empty()) jwt.errors().required(jwt.at("issuer").child("audiences"));
  jwt.objects("claimValidationRules", [&](ConfigReader& reader) {
    TokenRule& rule = issuer.claim_rules.emplace_back();
    reader.read("claim", rule.claim);
    reader.read("requiredValue", rule.required_value);
    reader.read("message", rule.message);
    rule.expression = cel::Setting::read(reader, "expression", "claims");
  });
  jwt.object("claimMappings", [&](ConfigReader& mappings) {
    read_mapping(mappings, "username", true, issuer.username);
    read_mapping(mappings, "groups", true, issuer.groups);
    read_mapping(mappings, "uid", false, issuer.uid);
    mappings.objects("extra", [&](ConfigReader& reader) {
      auto& [key, mapping] = issuer.extra.emplace_back();
      reader.read("key", key);
      mapping.expression = cel::Setting::read(reader, "valueExpression", "claims");
    });
  });
  if (issuer.username.claim.empty() && issuer.username.expression.text().empty()) {
    jwt.errors().required(jwt.at("claimMappings").child("username"), "claim or expression is required");
  }
  jwt.objects("userValidationRules", [&](ConfigReader& reader) {
    TokenRule& rule = issuer.user_rules.emplace_back();
    reader.read("message", rule.message);
    rule.expression = cel::Setting::read(reader, "expression", "user");
  });
  return issuer;
}

}  // namespace

Result<Configuration> read_configuration(const std::string& file) {
  Configuration configuration;
  TRY(api::read_config_file(file, [&](ConfigReader& root) {
    root.read_kind(
        {"apiserver.config.k8s.io/v1", "apiserver.config.k8s.io/v1beta1", "apiserver.config.k8s.io/v1alpha1"},
        "AuthenticationConfiguration");
    root.objects("jwt", [&](ConfigReader& jwt) { configuration.issuers.push_back(read_issuer(jwt)); });
    root.object("anonymous", [&](ConfigReader& anonymous) {
      anonymous.read("enabled", configuration.anonymous.emplace());
      anonymous.objects("conditions", [&](ConfigReader& condition) {
        condition.read("path", configuration.anonymous_paths.emplace_back());
      });
    });
  }));
  return configuration;
}

}  // namespace trireme::apiserver::authn
