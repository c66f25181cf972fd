#include "explain/ingress_failures.h"

#include <fmt/format.h>

#include "base/host_port.h"
#include "explain/backend_failures.h"
#include "explain/policies.h"
#include "explain/services.h"
#include "explain/stale_values.h"
#include "ingress/request_failures.h"
#include "net/http.h"

namespace trireme::explain {
namespace {

using api::RequestFailure;

struct NginxError {
  std::string_view part;        ///< Of nginx's message.
  std::string_view annotation;  ///< It has the limit that was exceeded.
  int status;                   ///< Of the answer to the client.
};

constexpr NginxError kNginxErrors[] = {{"too big header", "proxy-buffer-size", 502},
                                       {"too large", "proxy-body-size", 413},
                                       {"timed out) while reading response header", "proxy-read-timeout", 504}};

/// Empty if the rule's settings do not explain the answer. It then came while the Service had no endpoints.
std::string_view own_answer_remedy(const ingress::Location& location, std::string_view reason) {
  const api::IngressSettings& settings = location.behavior->settings;
  if (reason.ends_with("500"))
    return settings.has("auth-url") ? "Check that auth-url answers 2xx, 401 or 403." : "Read the ingress's error.log.";
  const bool has_limit = settings.has("limit-rps") || settings.has("limit-rpm") || settings.has("limit-connections");
  return has_limit ? "If these clients should pass, raise limit-rps, limit-rpm or limit-connections." : "";
}

/// `backend` is null for a request that has reached none.
std::optional<Explanation> judge_error(Reader& reader, const api::networkingv1::Ingress& ingress,
                                       const ingress::Location& location, const RequestFailure& failure,
                                       const api::corev1::Pod* backend) {
  const auto says = [&](std::string_view part) { return failure.reason.contains(part); };
  // These do not depend on the request, so the connection that has just been made shows that they are over.
  if ((says("while connecting") || says("while SSL handshaking")) && reader.may_connect()) return std::nullopt;
  // The pod's sockets show the same without a connection.
  if (says("Connection refused")) return std::nullopt;
  // An idle WebSocket or stream of events ends like this.
  if (says("while proxying upgraded") || says("timed out) while reading upstream")) return std::nullopt;
  Explanation found = trouble(fmt::format("Requests for the path {} of Ingress {} have failed, {}: {}",
                                          location.rule_path.empty() ? "/" : location.rule_path, ingress.metadata.name,
                                          occurrences(failure), clause(failure.reason)),
                              "Read the pod's log, and check the annotation backend-protocol.");
  found.since = api::Time::from_unix(failure.first);
  if (says(ingress::kAnsweredByIngress)) {
    found.remedy = own_answer_remedy(location, failure.reason);
    if (found.remedy.empty()) return std::nullopt;
    return failure.reason.ends_with("500") && is_ongoing(failure, reader.now()) ? found : as_note(found);
  }
  if (says(ingress::kAnsweredByBackend)) found.remedy = "Read the pod's log.";
  if (backend != nullptr && std::ranges::none_of(kNginxErrors, says, &NginxError::part))
    found = with_backend_cause(reader, *backend, std::move(found));
  for (const NginxError& error : kNginxErrors) {
    if (!says(error.part)) continue;
    const std::string annotation = fmt::format("nginx.ingress.kubernetes.io/{}", error.annotation);
    found.cause += fmt::format(" Clients get {}.", error.status);
    found.remedy = fmt::format("Raise the annotation {}.", annotation);
    found.suspects = {{name_of(ingress), "metadata.annotations." + annotation}};
  }
  // Any stranger can send a large body, but a large header is the program's own.
  const bool is_fault = says("too big header") || (backend != nullptr && is_ongoing(failure, reader.now()));
  return is_fault ? found : as_note(found);
}

/// The pod's node is asked only if the ingress has a failure of an address in the pod's status.
std::vector<Evidence::Address> backend_addresses(Reader& reader, const api::corev1::Pod& pod, uint16_t port) {
  const auto has_failed = [&](const auto& each) {
    return !reader.evidence().of("ingress", host_port(each.ip, port)).empty();
  };
  const api::corev1::Node* node =
      std::ranges::any_of(pod.status.pod_ips, has_failed) ? reader.node(pod.spec.node_name) : nullptr;
  if (node == nullptr) return {};
  if (!pod.spec.host_network) {
    reader.evidence().fetch(node);
    return reader.evidence().addresses_of(pod);
  }
  std::vector<Evidence::Address> addresses;
  for (const api::corev1::PodIP& each : pod.status.pod_ips) {
    if (std::ranges::count(node->status.addresses, each.ip, &api::corev1::NodeAddress::address) > 0)
      addresses.push_back({each.ip, pod.metadata.creation_timestamp.unix_seconds()});
  }
  return addresses;
}

}  // namespace

std::optional<Explanation> recorded_failure(Reader& reader, const IngressRules& rules,
                                            const ingress::Location& location, const api::corev1::Service& service,
                                            const api::corev1::ServicePort& port) {
  // nginx loads a changed Ingress a moment later.
  constexpr int64_t kReloadSeconds = 2;
  const api::networkingv1::Ingress& ingress = rules.ingress_of(location);
  int64_t since =
      std::max(last_written(ingress.metadata, "spec"), last_written(ingress.metadata, "annotations")).unix_seconds();
  if (since > ingress.metadata.creation_timestamp.unix_seconds()) since += kReloadSeconds;
  struct Sum {
    std::optional<RequestFailure> failure;
    const api::corev1::Pod* backend = nullptr;
  };
  std::map<std::string, Sum> by_reason;
  const auto collect = [&](const std::string& subject, int64_t start, const api::corev1::Pod* backend) {
    for (const RequestFailure& each : reader.evidence().of("ingress", subject)) {
      const std::string host = each.target.substr(0, each.target.find('/')), path = each.target.substr(host.size());
      if (each.last < start || rules.match(host, net::percent_decode(path).value_or(path)).location != &location)
        continue;
      // Without a backend, only the host tells whose request it was.
      if (backend == nullptr && (rules.match(host, path).server->host != host || rules.is_taken(host))) continue;
      add_up(by_reason[each.reason].failure, each);
      by_reason[each.reason].backend = backend;
    }
  };
  // Nodes of earlier releases give no subject to a request without a backend.
  std::set<std::string> hosts{""};
  for (const auto& rule : ingress.spec.rules) hosts.insert(rule.host);
  for (const std::string& host : hosts) collect(host, since, nullptr);
  Objects<api::corev1::Pod> ready;
  explain_endpoints(reader, service, ready);
  for (const auto& pod : ready) {
    const auto number = static_cast<uint16_t>(port_number(*pod, port.target_port, port.protocol));
    for (const auto& [ip, start] : backend_addresses(reader, *pod, number))
      collect(host_port(ip, number), std::max(since, start), pod.get());
  }
  std::optional<Explanation> worst;
  for (const auto& [reason, sum] : by_reason)
    keep_worse(worst, judge_error(reader, ingress, location, *sum.failure, sum.backend));
  return worst;
}

}  // namespace trireme::explain
