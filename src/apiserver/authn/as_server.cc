#include "apiserver/authn/as_server.h"

#include <fmt/format.h>

#include <functional>
#include <vector>

#include "api/legacy_tokens.h"
#include "api/types/corev1.h"
#include "api/value.h"
#include "apiserver/authn/server_itself.h"

namespace trireme::apiserver::authn {
namespace {

constexpr std::string_view kNamespace = "kube-system";

Status send(ApiServer& server, const std::string& method, const std::string& target, const std::string& media,
            const api::Value& body) {
  net::Request request;
  request.method = method;
  request.target = target;
  request.headers.set("Accept", "application/json");
  request.headers.set("Content-Type", media);
  request.body = api::to_json(body);
  const net::Response answer = server.call(std::move(request), server_itself());
  if (answer.status < 300) return {};
  return Status::internal(fmt::format("{} {} was answered {}: {}", method, target, answer.status, answer.body));
}

struct Entry {
  std::string_view key;
  std::string value;
};

/// Writes the entries whose stored values are not `good`, if there are any.
Status keep_map(ApiServer& server, std::string_view name, const std::vector<Entry>& entries,
                const std::function<bool(const Entry& wanted, const std::string& stored)>& good) {
  const std::string collection = fmt::format("/api/v1/namespaces/{}/configmaps", kNamespace);
  const auto map = server.caches().get<api::corev1::ConfigMap>(kNamespace, name);
  if (!map.ok() && !map.status().is(Reason::kNotFound)) return map.status();
  api::Value body = api::Value::object();
  for (const Entry& entry : entries) {
    if (map.ok()) {
      const auto stored = (*map)->data.find(entry.key);
      if (stored != (*map)->data.end() && good(entry, stored->second)) continue;
    }
    body["data"][entry.key] = entry.value;
  }
  if (body.find("data") == nullptr) return {};
  if (map.ok()) {
    return send(server, "PATCH", fmt::format("{}/{}", collection, name), "application/merge-patch+json", body);
  }
  body["metadata"]["name"] = name;
  return send(server, "POST", collection, "application/json", body);
}

}  // namespace

Status publish_authorities(ApiServer& server, const Authorities& authorities, RequestHeaderOptions proxies) {
  if (proxies.username_headers.empty()) {
    proxies = {{std::string(kFrontProxyName)}, {"X-Remote-User"}, {}, {"X-Remote-Group"}, {"X-Remote-Extra-"}};
  }
  const auto json = [](const std::vector<std::string>& words) {
    return api::to_json(api::Value::Array(words.begin(), words.end()));
  };
  return keep_map(server, "extension-apiserver-authentication",
                  {{"client-ca-file", authorities.clients},
                   {"requestheader-client-ca-file", authorities.front_proxies},
                   {"requestheader-allowed-names", json(proxies.allowed_names)},
                   {"requestheader-username-headers", json(proxies.username_headers)},
                   {"requestheader-group-headers", json(proxies.group_headers)},
                   {"requestheader-extra-headers-prefix", json(proxies.extra_prefixes)}},
                  [](const Entry& wanted, const std::string& stored) { return stored == wanted.value; });
}

Status keep_token_tracking(ApiServer& server, WallTime now) {
  return keep_map(server, api::kLegacyTokenTrackingMap, {{api::kLegacyTokenSince, api::day_of(now)}},
                  [](const Entry&, const std::string& day) { return api::parse_day(day).ok(); });
}

Status label_secret(ApiServer& server, const std::string& ns, const std::string& name, const std::string& uid,
                    const std::string& label, const std::string& value) {
  api::Value body = api::Value::object();
  body["metadata"]["uid"] = uid;
  body["metadata"]["labels"][label] = value;
  return send(server, "PATCH", fmt::format("/api/v1/namespaces/{}/secrets/{}", ns, name),
              "application/merge-patch+json", body);
}

}  // namespace trireme::apiserver::authn
