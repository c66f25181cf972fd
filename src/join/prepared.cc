#include "join/prepared.h"

#include <fmt/format.h>

#include "api/value.h"
#include "base/base64.h"
#include "base/log.h"
#include "join/cluster_info.h"
#include "join/control_plane.h"
#include "join/discovery.h"

namespace trireme::join {
namespace {

/// Whether neither of the two config maps of `open_cluster` exists.
Result<bool> was_never_open(client::Client& client) {
  for (const auto& [ns, name] : {std::pair(kSystemNamespace, kClusterFacts), {kPublicNamespace, kClusterInfo}}) {
    const Status found = client.get<api::corev1::ConfigMap>(ns, name).status();
    if (found.ok()) return false;
    if (!found.is(Reason::kNotFound)) return found;
  }
  return true;
}

Status store_token(client::Client& client, const BootstrapToken& token, std::string_view group, bool is_new,
                   WallTime now) {
  const TokenSettings settings{
      .ttl = Duration::zero(), .description = "from the first server's settings", .groups = {std::string(group)}};
  TRY_ASSIGN(const api::corev1::Secret secret, token_secret(token, settings, now));
  if (is_new) {
    const Status created = client.create(secret).status();
    return created.is(Reason::kAlreadyExists) ? Status() : created;
  }
  if (client.get<api::corev1::Secret>(kSystemNamespace, secret.metadata.name).status().is(Reason::kNotFound)) {
    log::warning(
        "The cluster lacks a token of the settings, which only a new cluster takes; `trireme token create "
        "TOKEN` adds it",
        {{"id", token.id}});
  }
  return {};
}

}  // namespace

Result<net::CertifiedKey> parse_prepared_authority(const std::string& base64) {
  const std::string pem = base64_decode(base64).value_or("");
  const auto info = net::parse_certificate(pem);
  if (!info.ok() || !info->is_ca || !net::check_key_pair(pem, pem).ok())
    return Status::bad_request("it is not a CA's certificate and key as PEM, in base64");
  TRY_ASSIGN(std::string key, net::traditional_key(pem));
  return net::CertifiedKey{net::first_certificate(pem), std::move(key)};
}

Result<SettingsFiles> prepare_settings(const std::vector<std::string>& servers, WallTime now) {
  constexpr auto kDay = std::chrono::hours(24);
  for (const std::string& address : servers) TRY(server_url(address).status());
  TRY_ASSIGN(const net::CertifiedKey authority,
             net::create_authority("kubernetes", now - 30 * kDay, now + 3650 * kDay));
  TRY_ASSIGN(const std::string hash, net::public_key_fingerprint(authority.certificate_pem));
  const std::string shared =
      fmt::format("initial-servers: {}\ntoken: {}\n", api::to_json(api::Value::Array(servers.begin(), servers.end())),
                  BootstrapToken::generate().text());
  return SettingsFiles{fmt::format("{}server-token: {}\ninitial-ca: {}\n", shared, BootstrapToken::generate().text(),
                                   base64_encode(authority.certificate_pem + authority.key_pem)),
                       fmt::format("{}ca-hash: {}\n", shared, hash)};
}

Status store_prepared_tokens(client::Client client, const Prepared& prepared, WallTime now) {
  if (!prepared.node_token && !prepared.server_token) return {};
  TRY_ASSIGN(const bool is_new, was_never_open(client));
  if (prepared.node_token) TRY(store_token(client, *prepared.node_token, kNodeTokenGroup, is_new, now));
  if (!prepared.server_token) return {};
  if (is_new) TRY(let_servers_join(client));
  return store_token(client, *prepared.server_token, kServerTokenGroup, is_new, now);
}

}  // namespace trireme::join
