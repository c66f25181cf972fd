#include "pki/rotation_checks.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>
#include <span>
#include <utility>

#include "api/node_authority.h"
#include "api/pod_phase.h"
#include "api/time.h"
#include "api/types/corev1.h"
#include "api/value.h"
#include "base/host_port.h"
#include "base/text.h"
#include "linux/file.h"
#include "net/jwt.h"
#include "pki/certificates.h"
#include "pki/rotation.h"

namespace trireme::pki {
namespace {

using namespace api::corev1;  // NOLINT: kinds of objects

constexpr auto kRecent = std::chrono::hours(1);
constexpr size_t kMostNames = 10;
constexpr std::string_view kObservedSince = "trireme_replaced_credentials_observed_since_timestamp_seconds ";
constexpr std::string_view kLastUse = "trireme_replaced_credential_last_use_timestamp_seconds{";

/// "a, b and 3 more"
std::string some_of(const std::vector<std::string>& names) {
  const size_t shown = std::min(names.size(), kMostNames);
  std::string text = join_texts(std::span(names).first(shown), ", ");
  if (names.size() > shown) text += fmt::format(" and {} more", names.size() - shown);
  return text;
}

/// The value of `name="…"` in a sample's labels.
std::string label(std::string_view labels, std::string_view name) {
  const std::string start = fmt::format("{}=\"", name);
  const size_t found = labels.find(start);
  std::string value;
  if (found == std::string_view::npos) return value;
  for (size_t i = found + start.size(); i < labels.size() && labels[i] != '"'; ++i) {
    if (labels[i] == '\\' && i + 1 < labels.size()) ++i;
    value += labels[i];
  }
  return value;
}

WallTime time_in(std::string_view text) {
  int64_t seconds = 0;
  std::from_chars(text.data(), text.data() + text.size(), seconds);
  return WallTime(Seconds(seconds));
}

std::string clock_text(WallTime time) { return api::Time(time).to_string(); }

/// The id of the key that signed a token; empty when it names none.
std::string signer_of(const std::string& token) {
  const auto header = net::base64url_decode(std::string_view(token).substr(0, token.find('.')));
  if (!header.ok()) return {};
  const auto parsed = api::parse_value(*header);
  const api::Value* id = parsed.ok() ? parsed->find("kid") : nullptr;
  return id != nullptr ? std::string(id->string_or_empty()) : std::string();
}

/// When the kubelet has replaced the tokens of a pod that was there before `since`: after four fifths of their time, or
/// a day. https://kubernetes.io/docs/concepts/storage/projected-volumes/#serviceaccounttoken
Duration renewal_of_tokens(const Pod& pod) {
  constexpr Duration kLongest = std::chrono::hours(24);
  constexpr Duration kLate = std::chrono::minutes(5);
  Duration longest{};
  for (const auto& volume : pod.spec.volumes) {
    if (!volume.volume_source.projected) continue;
    for (const auto& source : volume.volume_source.projected->sources) {
      if (!source.service_account_token) continue;
      const int64_t asked = source.service_account_token->expiration_seconds.value_or(3600);
      longest = std::max(longest, std::min<Duration>(Seconds(asked) * 4 / 5, kLongest) + kLate);
    }
  }
  return longest;
}

}  // namespace

Result<ApiServers> ApiServers::find(client::ClientConfig config) {
  const auto connect = [](client::ClientConfig to) -> Result<Server> {
    const std::string url = to.transport.base_url;
    to.transport.timeout = std::chrono::seconds(20);
    TRY_ASSIGN(auto transport, client::connect(std::move(to)));
    return Server{url, client::Client(std::make_shared<client::RawClient>(std::move(transport), "trireme-certs"))};
  };
  ApiServers found;
  TRY_ASSIGN(Server first, connect(config));
  TRY_ASSIGN(const auto endpoints, first.client.get<Endpoints>("default", "kubernetes"));
  std::vector<std::string> urls;
  for (const auto& subset : endpoints.subsets) {
    for (const auto& address : subset.addresses) {
      for (const auto& port : subset.ports) {
        urls.push_back("https://" + host_port(address.ip, static_cast<uint16_t>(port.port)));
      }
    }
  }
  if (urls.size() < 2) {
    found.servers_.push_back(std::move(first));
    return found;
  }
  for (const std::string& url : urls) {
    config.transport.base_url = url;
    TRY_ASSIGN(Server server, connect(config));
    found.servers_.push_back(std::move(server));
  }
  return found;
}

Findings ApiServers::without_account_key(const std::string& key_id) {
  Findings findings;
  for (Server& server : servers_) {
    const auto keys = server.client.raw().get_path("/openid/v1/jwks");
    if (!keys.ok()) {
      findings.push_back(fmt::format("{} cannot be asked: {}", server.url, keys.status().message()));
    } else if (!keys->contains(key_id)) {
      findings.push_back(fmt::format("{} does not accept the new key, which is in sa.pub", server.url));
    }
  }
  return findings;
}

Findings ApiServers::without_authority(const std::string& name, const std::string& authority_pem) {
  Findings findings;
  const std::string wanted(trimmed(authority_pem));
  const auto check = [&](const std::string& ns, const std::string& map, const std::string& text) {
    if (!text.contains(wanted)) {
      findings.push_back(fmt::format("config map {}/{} does not hold the new CA", ns, map));
    }
  };
  constexpr const char* kAuthentication = "extension-apiserver-authentication";
  const auto published = any().get<ConfigMap>("kube-system", kAuthentication);
  if (!published.ok()) return {published.status().message()};
  check("kube-system", kAuthentication,
        published->data.get(name == "ca" ? "client-ca-file" : "requestheader-client-ca-file"));
  if (name != "ca") return findings;

  const auto info = any().get<ConfigMap>("kube-public", "cluster-info");
  if (info.ok()) {
    const auto config = client::parse_kubeconfig(info->data.get("kubeconfig"), "/nonexistent");
    check("kube-public", "cluster-info",
          config.ok() && !config->clusters.empty() ? config->clusters.begin()->second.ca_pem : std::string());
  }
  const auto namespaces = any().list<Namespace, NamespaceList>("");
  if (!namespaces.ok()) return {namespaces.status().message()};
  for (const Namespace& ns : namespaces->items) {
    if (ns.metadata.deletion_timestamp) continue;
    const auto root = any().get<ConfigMap>(ns.metadata.name, "kube-root-ca.crt");
    // Without it no controller publishes authorities here, or the namespace is a moment old.
    if (root.ok()) check(ns.metadata.name, "kube-root-ca.crt", root->data.get("ca.crt"));
  }
  return findings;
}

Findings ApiServers::recent_users(const std::vector<std::string>& signers, std::string_view what, WallTime now) {
  Findings findings;
  for (Server& server : servers_) {
    const auto metrics = server.client.raw().get_path("/metrics", {}, "text/plain");
    if (!metrics.ok()) {
      findings.push_back(fmt::format("{} cannot be asked: {}", server.url, metrics.status().message()));
      continue;
    }
    for (const std::string_view line : split(*metrics, '\n')) {
      if (line.starts_with(kObservedSince)) {
        const WallTime since = time_in(line.substr(kObservedSince.size()));
        if (now - since < kRecent) {
          findings.push_back(fmt::format("{} has started at {}: whether {} are in use is known an hour later",
                                         server.url, clock_text(since), what));
        }
      }
      if (!line.starts_with(kLastUse)) continue;
      const size_t end = line.rfind('}');
      if (end == std::string_view::npos || end + 2 > line.size()) continue;
      const std::string_view labels = line.substr(kLastUse.size(), end - kLastUse.size());
      const WallTime last = time_in(line.substr(end + 2));
      if (now - last > kRecent || std::ranges::find(signers, label(labels, "signer")) == signers.end()) continue;
      const std::string pod = label(labels, "pod");
      findings.push_back(fmt::format("{}{} has used one of {} at {}", label(labels, "user"),
                                     pod.empty() ? "" : " in pod " + pod, what, clock_text(last)));
    }
  }
  return findings;
}

Findings ApiServers::users_of_earlier_account_key(const Pki& pki, WallTime now) {
  Findings findings;
  const std::string signing = net::key_id(pki.service_account_key_pem()).value_or("");
  client::ListOptions tokens;
  tokens.field_selector = "type=kubernetes.io/service-account-token";
  const auto secrets = any().list<Secret, SecretList>("", tokens);
  if (!secrets.ok()) return {secrets.status().message()};
  for (const Secret& secret : secrets->items) {
    const std::string token = secret.data.get("token");
    if (token.empty() || signer_of(token) == signing) continue;
    findings.push_back(
        fmt::format("secret {0}/{1} holds a token of the earlier key; this has a new one made: kubectl -n {0} patch "
                    "secret {1} -p '{{\"data\":{{\"token\":null}}}}'",
                    secret.metadata.namespace_, secret.metadata.name));
  }
  const WallTime since = account_key_signs_since(pki);
  const auto pods = any().list<Pod, PodList>("");
  if (!pods.ok()) return {pods.status().message()};
  std::vector<std::string> waiting;
  WallTime last{};
  for (const Pod& pod : pods->items) {
    const bool over = api::is_finished(pod);
    if (over || pod.spec.node_name.empty() || pod.metadata.creation_timestamp.wall() > since) continue;
    const WallTime renewed = since + std::chrono::duration_cast<WallTime::duration>(renewal_of_tokens(pod));
    if (renewed <= now) continue;
    waiting.push_back(pod.metadata.namespace_ + "/" + pod.metadata.name);
    last = std::max(last, renewed);
  }
  if (!waiting.empty()) {
    findings.push_back(
        fmt::format("the tokens of pods are replaced by {} at the latest: {}", clock_text(last), some_of(waiting)));
  }
  std::vector<std::string> earlier;
  for (const std::string& key : pki.accepted_account_keys()) {
    std::string id = net::key_id(key).value_or("");
    if (id != signing) earlier.push_back(std::move(id));
  }
  for (std::string& user : recent_users(earlier, "the earlier key's tokens", now)) findings.push_back(std::move(user));
  return findings;
}

Findings ApiServers::showing_earlier_authority(const Pki& pki) const {
  Findings findings;
  for (const Server& server : servers_) {
    net::HttpTransportOptions trusting;
    trusting.base_url = server.url;
    trusting.tls.ca_pem = net::first_certificate(pki.authority_pem());
    const auto transport = net::http_transport(std::move(trusting));
    if (!transport.ok()) return {transport.status().message()};
    net::Request version;
    version.target = "/version";
    if (const auto answer = (*transport)->round_trip(version); !answer.ok()) {
      findings.push_back(
          fmt::format("{} shows no certificate of the new CA; a further server needs the files ca* of {}: {}",
                      server.url, pki.folder(), answer.status().message()));
    }
  }
  return findings;
}

Findings ApiServers::users_of_earlier_authority(const Pki& pki, const std::string& data_dir, WallTime now) {
  Findings findings;
  const std::string hash = net::public_key_fingerprint(pki.authority_pem()).value_or("");
  std::set<std::string> own_nodes;  // whose certificates are in this folder
  for (const KeptCertificate& each : kept_certificates(data_dir)) {
    constexpr std::string_view kPrefix = "system:node:";
    if (each.info.common_name.starts_with(kPrefix)) own_nodes.insert(each.info.common_name.substr(kPrefix.size()));
    if (!each.info.is_ca && each.authority == "ca" &&
        !net::is_signed_by(linux::read_file(each.file).value_or(""), net::first_certificate(pki.authority_pem())) &&
        !each.name.ends_with(".kubeconfig")) {
      findings.push_back(fmt::format("certificate {0} is of the earlier CA: trireme certs renew {0}", each.name));
    }
  }
  for (std::string& server : showing_earlier_authority(pki)) findings.push_back(std::move(server));
  const auto nodes = any().list<Node, NodeList>("");
  if (!nodes.ok()) return {nodes.status().message()};
  for (const Node& node : nodes->items) {
    if (own_nodes.contains(node.metadata.name)) continue;
    if (node.metadata.annotations.get(api::kNodeAuthorityAnnotation) == hash) continue;
    findings.push_back(
        fmt::format("node {} has certificates of the earlier CA: it asks for new ones within ten minutes while it "
                    "runs; one that stays off joins again with a new join command",
                    node.metadata.name));
  }
  std::vector<std::string> earlier;
  const auto authorities = net::split_certificates(linux::read_file(pki.path("ca-old.crt")).value_or(""));
  for (const std::string& each : authorities.ok() ? *authorities : std::vector<std::string>()) {
    const auto info = net::parse_certificate(each);
    if (info.ok()) earlier.push_back(info->common_name);
  }
  for (std::string& user : recent_users(earlier, "the earlier CA's certificates", now)) {
    findings.push_back(std::move(user));
  }
  return findings;
}

}  // namespace trireme::pki
