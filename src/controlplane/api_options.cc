#include "controlplane/api_options.h"

#include <fmt/format.h>

#include <charconv>
#include <filesystem>
#include <set>

#include "base/text.h"
#include "base/word_list.h"
#include "linux/file.h"

namespace trireme::controlplane {
namespace {

/// "30000-32767"
Status read_node_ports(const std::string& range, ApiSettings& settings) {
  const auto parts = split(range, '-');
  const auto number = [](std::string_view text, uint16_t& port) {
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), port);
    return error == std::errc() && end == text.data() + text.size() && port > 0;
  };
  const bool good = parts.size() == 2 && number(parts[0], settings.first_node_port) &&
                    number(parts[1], settings.last_node_port) && settings.first_node_port <= settings.last_node_port;
  if (good) return {};
  return Status::bad_request(fmt::format("flag --service-node-port-range: \"{}\" is not FIRST-LAST", range));
}

}  // namespace

Status apply_api_options(const config::ApiServerOptions& options, ApiSettings& settings) {
  if (options.tls_cert_file.empty() != options.tls_key_file.empty())
    return Status::bad_request("flags --tls-cert-file and --tls-private-key-file go together");
  if (options.issuers.empty()) return Status::bad_request("flag --service-account-issuer: a URL");
  if (!options.tls_cert_file.empty()) {
    settings.tls.certificate_file = options.tls_cert_file;
    settings.tls.key_file = options.tls_key_file;
  }
  for (const std::string& type : options.kubelet_address_types) {
    if (is_among("InternalIP ExternalIP Hostname InternalDNS ExternalDNS", type)) continue;
    return Status::bad_request(
        fmt::format("flag --kubelet-preferred-address-types: \"{}\" is none of InternalIP, ExternalIP, Hostname, "
                    "InternalDNS and ExternalDNS",
                    type));
  }
  settings.kubelet_address_types = options.kubelet_address_types;
  settings.anonymous = options.anonymous;
  settings.bootstrap_tokens = options.bootstrap_tokens;
  settings.authorization = options.authorization;
  settings.tokens.issuer = options.issuers.front();
  settings.tokens.accepted_issuers = {options.issuers.begin() + 1, options.issuers.end()};
  settings.tokens.audiences = options.audiences;
  settings.event_ttl = options.event_ttl;
  TRY(settings.level.apply_runtime_config(options.runtime_config));
  return read_node_ports(options.node_ports, settings);
}

Status read_api_credentials(const config::ApiServerOptions& options, ApiCredentials& credentials) {
  const auto read = [](const std::string& file, std::string& text, bool adds = false) -> Status {
    if (file.empty()) return {};
    TRY_ASSIGN(const std::string content, linux::read_file(file));
    text = adds ? text + content : content;
    return {};
  };
  TRY(read(options.client_ca_file, credentials.authorities.clients, true));
  TRY(read(options.kubelet_ca_file, credentials.kubelet_authority_pem, true));
  TRY(read(options.proxy_client_cert_file, credentials.front_proxy_client.certificate_pem));
  TRY(read(options.proxy_client_key_file, credentials.front_proxy_client.key_pem));
  TRY(read(options.kubelet_client_cert_file, credentials.kubelet_client.certificate_pem));
  TRY(read(options.kubelet_client_key_file, credentials.kubelet_client.key_pem));
  TRY(read(options.signing_key_file, credentials.token_signing_key_pem));
  for (const std::string& file : options.token_key_files) TRY(read(file, credentials.token_keys_pem.emplace_back()));
  return {};
}

Status check_signed_by_cluster(const std::string& certificate_pem, const std::string& authority_file,
                               const std::string& authority_pem, WallTime now) {
  const Status verified = net::verify_certificate(certificate_pem, authority_pem, net::CertificateUse::kServer, now);
  if (verified.ok()) return {};
  return Status::bad_request(fmt::format("flag --tls-cert-file: nodes and pods need a certificate of a CA in {}: {}",
                                         authority_file, verified.message()));
}

std::vector<std::string> credential_folders(const config::ApiServerOptions& options,
                                            std::vector<std::string> more_files) {
  more_files.insert(more_files.end(), options.token_key_files.begin(), options.token_key_files.end());
  more_files.insert(
      more_files.end(),
      {options.client_ca_file, options.proxy_client_cert_file, options.proxy_client_key_file, options.kubelet_ca_file,
       options.kubelet_client_cert_file, options.kubelet_client_key_file, options.signing_key_file});
  std::set<std::string> folders;
  for (const std::string& file : more_files) {
    if (!file.empty()) folders.insert(std::filesystem::absolute(file).parent_path());
  }
  return {folders.begin(), folders.end()};
}

}  // namespace trireme::controlplane
