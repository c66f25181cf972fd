#include "controlplane/api_checks.h"

#include <fmt/format.h>

#include "apiserver/authn/bearer.h"
#include "apiserver/encryption/providers.h"
#include "controlplane/api_options.h"
#include "controlplane/security.h"
#include "linux/file.h"
#include "net/x509.h"

namespace trireme::controlplane {
namespace {

Status check_token_file(const std::string& file) {
  if (file.empty()) return {};
  TRY_ASSIGN(const std::string text, linux::read_file(file));
  return apiserver::authn::TokenFileAuthenticator::parse(text).status();
}

Status check_webhook_file(const std::string& file) {
  return file.empty() ? Status() : apiserver::webhook::Remote::from_kubeconfig(file, std::chrono::seconds(1)).status();
}

Status check_authorization(const ApiSettings& settings) {
  TRY_ASSIGN(auto modes, authorization_of(settings.security, settings.authorization));
  if (modes.empty()) return Status::bad_request("flag --authorization-mode: name at least one mode");
  for (auto& [mode, webhook] : modes) {
    if (mode == "Webhook") TRY(apiserver::authz::webhook_authorizer(std::move(webhook), real_clock()).status());
  }
  return {};
}

Status check_encryption(const std::string& file) {
  return file.empty() ? Status() : apiserver::encryption::read_scopes(file, real_clock()).status();
}

Status check_authority_file(std::string_view flag, const std::string& file) {
  if (file.empty()) return {};
  TRY_ASSIGN(const std::string pem, linux::read_file(file));
  return net::parse_certificate(pem).status().with_context(fmt::format("flag --{}: {}", flag, file));
}

Status check_credential_files(const config::ApiServerOptions& files) {
  ApiCredentials credentials;
  TRY(read_api_credentials(files, credentials));
  for (const std::string& pem : credentials.token_keys_pem)
    TRY(net::public_keys(pem).status().with_context("flag --service-account-key-file"));
  if (files.signing_key_file.empty()) return {};
  if (credentials.token_signing_key_pem.empty())
    return Status::bad_request("flag --service-account-signing-key-file: the file is empty");
  return apiserver::authn::TokenKeys::create(credentials.token_signing_key_pem, {})
      .status()
      .with_context("flag --service-account-signing-key-file");
}

Status check_serving_certificate(const config::ApiServerOptions& files, const config::DataFolder& folder) {
  if (files.tls_cert_file.empty() || files.tls_key_file.empty()) return {};
  TRY_ASSIGN(const std::string certificate, linux::read_file(files.tls_cert_file));
  TRY_ASSIGN(const std::string key, linux::read_file(files.tls_key_file));
  TRY(net::check_key_pair(certificate, key).with_context("flags --tls-cert-file and --tls-private-key-file"));
  const std::string authority_file = folder.pki_folder() + "/ca.crt";
  const auto authority = linux::read_file(authority_file);
  // A new server has no authority yet; its start checks again.
  return authority.ok() ? check_signed_by_cluster(certificate, authority_file, *authority, real_clock()->now())
                        : Status();
}

}  // namespace

std::vector<Status> check_api_settings(const ApiSettings& settings, const config::ApiServerOptions& files,
                                       const config::DataFolder& folder) {
  const config::SecurityOptions& security = settings.security;
  std::vector<Status> errors = {config::check_limits(security),
                                net::check_policy(security.tls),
                                check_serving_certificate(files, folder),
                                check_credential_files(files),
                                check_authority_file("requestheader-client-ca-file", security.proxy_ca_file),
                                check_token_file(settings.token_auth_file),
                                authentication_of(security).status(),
                                check_webhook_file(security.token_webhook_file),
                                check_authorization(settings),
                                apiserver::admission::read_configuration(settings.admission).status(),
                                check_audit(security),
                                check_encryption(security.encryption_config)};
  std::erase_if(errors, [](const Status& status) { return status.ok(); });
  return errors;
}

}  // namespace trireme::controlplane
