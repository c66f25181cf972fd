#pragma once

#include <string>
#include <vector>

#include "base/clock.h"
#include "base/flags.h"

namespace trireme::cluster {

/// Upstream's flags of the API server about identity providers, webhooks, audit, encryption and load.
struct SecurityOptions {
  std::string authentication_config;
  std::string oidc_issuer_url;
  std::string oidc_client_id;
  std::string oidc_ca_file;
  std::string oidc_username_claim = "sub";
  std::string oidc_username_prefix;
  std::string oidc_groups_claim;
  std::string oidc_groups_prefix;
  std::vector<std::string> oidc_required_claims;
  std::string token_webhook_file;
  std::string token_webhook_version = "v1beta1";
  Duration token_webhook_ttl = std::chrono::minutes(2);

  std::string proxy_ca_file;
  std::vector<std::string> proxy_names;
  std::vector<std::string> proxy_username_headers;
  std::vector<std::string> proxy_uid_headers;
  std::vector<std::string> proxy_group_headers;
  std::vector<std::string> proxy_extra_prefixes;

  std::string authorization_config;
  std::string authorization_webhook_file;
  std::string authorization_webhook_version = "v1beta1";
  Duration authorized_ttl = std::chrono::minutes(5);
  Duration unauthorized_ttl = std::chrono::seconds(30);

  std::string audit_policy_file;
  std::string audit_log_path;
  int64_t audit_log_max_megabytes = 100;
  int64_t audit_log_max_backups = 0;
  int64_t audit_log_max_age_days = 0;
  std::string audit_webhook_file;

  std::string encryption_config;

  bool priority_and_fairness = true;
  int max_requests = 64;
  int max_mutating_requests = 32;
  Duration shutdown_delay = Duration::zero();
  Duration watch_drain_period = Duration::zero();
};

void add_security_flags(FlagSet& flags, SecurityOptions& options);

}  // namespace trireme::cluster
