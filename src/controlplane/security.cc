#include "controlplane/security.h"

#include <algorithm>

#include "linux/file.h"

namespace trireme::controlplane {
namespace {

Result<apiserver::authn::OidcIssuer> issuer_of_flags(const cluster::SecurityOptions& options) {
  if (!options.oidc_issuer_url.starts_with("https://") || options.oidc_client_id.empty()) {
    return Status::bad_request("flags --oidc-issuer-url, which is an https URL, and --oidc-client-id go together");
  }
  apiserver::authn::OidcIssuer issuer{.url = options.oidc_issuer_url,
                                      .audiences = {options.oidc_client_id},
                                      .username = {options.oidc_username_claim, options.oidc_username_prefix},
                                      .groups = {options.oidc_groups_claim, options.oidc_groups_prefix}};
  if (options.oidc_username_prefix == "-") issuer.username.prefix.clear();
  if (options.oidc_username_prefix.empty() && options.oidc_username_claim != "email")
    issuer.username.prefix = issuer.url + "#";
  if (!options.oidc_ca_file.empty()) {
    TRY_ASSIGN(issuer.ca_pem, linux::read_file(options.oidc_ca_file));
  }
  for (const std::string& pair : options.oidc_required_claims) {
    const size_t equals = pair.find('=');
    if (equals == std::string::npos) return Status::bad_request("flag --oidc-required-claim takes CLAIM=VALUE");
    issuer.claim_rules.push_back({pair.substr(0, equals), pair.substr(equals + 1)});
  }
  return issuer;
}

}  // namespace

Result<apiserver::authn::Configuration> authentication_of(const cluster::SecurityOptions& options) {
  const bool by_flags = !options.oidc_issuer_url.empty() || !options.oidc_client_id.empty();
  if (!options.authentication_config.empty()) {
    if (by_flags) return Status::bad_request("flag --authentication-config excludes the flags --oidc-…");
    return apiserver::authn::read_configuration(options.authentication_config);
  }
  apiserver::authn::Configuration configuration;
  if (by_flags) {
    TRY_ASSIGN(configuration.issuers.emplace_back(), issuer_of_flags(options));
  }
  return configuration;
}

apiserver::authn::RequestHeaderOptions request_headers_of(const cluster::SecurityOptions& options) {
  return {options.proxy_names, options.proxy_username_headers, options.proxy_uid_headers, options.proxy_group_headers,
          options.proxy_extra_prefixes};
}

Result<std::vector<apiserver::authz::Mode>> authorization_of(const cluster::SecurityOptions& options,
                                                             const std::vector<std::string>& modes) {
  const bool has_webhook = !options.authorization_webhook_file.empty();
  if (!options.authorization_config.empty()) {
    if (has_webhook)
      return Status::bad_request("flag --authorization-config excludes --authorization-webhook-config-file");
    return apiserver::authz::read_modes(options.authorization_config);
  }
  if (has_webhook && std::ranges::count(modes, "Webhook") == 0) {
    return Status::bad_request("flag --authorization-webhook-config-file needs Webhook in --authorization-mode");
  }
  std::vector<apiserver::authz::Mode> chain;
  chain.reserve(modes.size());
  for (const std::string& mode : modes) {
    chain.push_back({mode,
                     {.kubeconfig_file = options.authorization_webhook_file,
                      .version = options.authorization_webhook_version,
                      .authorized_ttl = options.authorized_ttl,
                      .unauthorized_ttl = options.unauthorized_ttl}});
  }
  return chain;
}

Result<std::shared_ptr<apiserver::audit::Auditor>> auditor_of(const cluster::SecurityOptions& options,
                                                              const std::shared_ptr<Clock>& clock) {
  namespace audit = apiserver::audit;
  const bool has_sink = !options.audit_log_path.empty() || !options.audit_webhook_file.empty();
  if (has_sink == options.audit_policy_file.empty()) {
    return Status::bad_request("flag --audit-policy-file goes with --audit-log-path or --audit-webhook-config-file");
  }
  if (!has_sink) return std::shared_ptr<audit::Auditor>();
  TRY_ASSIGN(auto policy, audit::read_policy(options.audit_policy_file));
  std::vector<std::unique_ptr<audit::Sink>> sinks;
  if (!options.audit_log_path.empty()) {
    const audit::LogSettings log{options.audit_log_path, options.audit_log_max_megabytes, options.audit_log_max_backups,
                                 options.audit_log_max_age_days};
    TRY_ASSIGN(sinks.emplace_back(), audit::log_sink(log, clock));
  }
  if (!options.audit_webhook_file.empty()) {
    TRY_ASSIGN(auto remote,
               apiserver::webhook::Remote::from_kubeconfig(options.audit_webhook_file, std::chrono::seconds(10)));
    sinks.push_back(audit::webhook_sink(std::move(remote), clock));
  }
  return std::make_shared<audit::Auditor>(std::move(policy), std::move(sinks), clock);
}

}  // namespace trireme::controlplane
