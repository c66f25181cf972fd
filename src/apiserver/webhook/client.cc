#include "apiserver/webhook/client.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "api/names.h"
#include "api/status_convert.h"
#include "api/types/corev1.h"
#include "api/types/discoveryv1.h"
#include "apiserver/webhook/waiting.h"
#include "base/base64.h"
#include "base/host_port.h"
#include "net/http_client.h"

namespace trireme::apiserver::webhook {
namespace {

constexpr size_t kMaxTransports = 256;
/// To one endpoint, as in client-go. Each further concurrent call costs a TLS handshake.
constexpr size_t kKeptConnections = 25;
/// A batch of converted objects is the largest answer.
constexpr size_t kMaxAnswerBytes = size_t{64} << 20;
constexpr size_t kMaxQuotedAnswer = 256;

}  // namespace

std::string Target::shown() const {
  return url.empty() ? fmt::format("https://{}.{}.svc:{}{}", service, ns, port, path.empty() ? "/" : path) : url;
}

Result<Client::Location> Client::locate(const Target& target) {
  const auto service = caches_->get<api::corev1::Service>(target.ns, target.service);
  if (service.status().is(Reason::kNotFound)) {
    return Status::not_found(fmt::format("service \"{}\" not found", target.service));
  }
  TRY(service.status());
  const api::corev1::ServiceSpec& spec = (*service)->spec;
  if (spec.type == api::corev1::kServiceTypeExternalName) {
    return Location{fmt::format("https://{}:{}", spec.external_name, target.port)};
  }
  const auto port = std::ranges::find(spec.ports, target.port, &api::corev1::ServicePort::port);
  if (port == spec.ports.end()) {
    return Status::bad_request(fmt::format("no service port {} found for service \"{}\"", target.port, target.service));
  }
  const api::Map<std::string> labels = {{std::string(api::discoveryv1::kLabelServiceName), target.service}};
  TRY_ASSIGN(const auto slices,
             caches_->list<api::discoveryv1::EndpointSlice>(target.ns, api::LabelSelector::from_map(labels)));
  std::vector<Location> ready;
  for (const auto& slice : slices) {
    // Only the addresses of these types have been validated: they are neither loopback nor link-local.
    if (slice->address_type == api::discoveryv1::kAddressTypeFQDN) continue;
    if (!spec.ip_families.empty() && slice->address_type != spec.ip_families.front()) continue;
    for (const auto& each : slice->ports) {
      if (each.name.value_or("") != port->name || !each.port) continue;
      for (const auto& endpoint : slice->endpoints) {
        if (!endpoint.conditions.ready.value_or(true) || endpoint.addresses.empty()) continue;
        const bool is_pod = endpoint.target_ref && endpoint.target_ref->kind == "Pod";
        ready.push_back({"https://" + host_port(endpoint.addresses.front(), static_cast<uint16_t>(*each.port)),
                         is_pod ? endpoint.node_name.value_or("") : ""});
      }
    }
  }
  if (ready.empty())
    return Status::unavailable(fmt::format("no endpoints available for service \"{}\"", target.service));
  return ready[api::system_random() % ready.size()];
}

Result<std::shared_ptr<net::Transport>> Client::connect(const Target& target, Duration timeout,
                                                        const net::CertifiedKey& identity) {
  net::HttpTransportOptions options;
  std::string node;
  if (target.url.empty()) {
    TRY_ASSIGN(Location location, locate(target));
    options.base_url = std::move(location.base_url);
    node = std::move(location.node);
    options.tls.server_name = fmt::format("{}.{}.svc", target.service, target.ns);
  } else {
    TRY_ASSIGN(const net::Url url, net::Url::parse(target.url));
    options.base_url = url.origin();
    options.use_proxy = true;
  }
  Key key(options.base_url, node, options.tls.server_name, target.ca_bundle, identity.certificate_pem, target.insecure,
          timeout);
  const std::lock_guard lock(mutex_);
  if (const auto known = transports_.find(key); known != transports_.end()) return known->second;
  if (!node.empty() && pod_connectors_) options.connector = pod_connectors_(node);
  options.tls.ca_pem = target.ca_bundle;
  options.tls.insecure_skip_verify = target.insecure;
  options.tls.certificate_pem = identity.certificate_pem;
  options.tls.key_pem = identity.key_pem;
  options.timeout = timeout;
  if (timeout > Duration::zero()) options.connect_timeout = std::min(options.connect_timeout, timeout);
  options.max_response_bytes = kMaxAnswerBytes;
  options.max_idle_connections = kKeptConnections;
  // Without a timeout, only the pings of a shared connection notice that the server has gone silent.
  const auto streams =
      timeout > Duration::zero() ? net::HttpClient::Streams::kSeparate : net::HttpClient::Streams::kShared;
  TRY_ASSIGN(std::shared_ptr<net::Transport> transport, net::HttpClient::create(std::move(options), streams));
  if (transports_.size() >= kMaxTransports) transports_.clear();
  transports_.emplace(std::move(key), transport);
  return transport;
}

const client::KubeconfigUser& Client::user_for(const Target& target) const {
  static const client::KubeconfigUser kAnonymous;
  if (users_.empty()) return kAnonymous;
  std::string host = net::Url::parse(target.shown()).value_or({}).authority;
  if (host.ends_with(":443")) host.resize(host.size() - 4);
  for (const std::string& whole : {host + ":443", host}) {
    if (users_.contains(whole)) return users_.at(whole);
    for (size_t dot = whole.find('.'); dot != std::string::npos; dot = whole.find('.', dot + 1)) {
      if (const auto found = users_.find("*" + whole.substr(dot)); found != users_.end()) return found->second;
    }
  }
  return users_.contains("*") ? users_.at("*") : kAnonymous;
}

Result<api::Value> Client::post(const Target& target, std::string review, std::chrono::seconds timeout) {
  const std::string url = target.shown();
  const std::string query = fmt::format("?timeout={}s", timeout.count());
  const auto failed = [&](const Status& status) {
    return status.with_context(fmt::format("Post \"{}{}\"", url, query));
  };
  {
    const std::lock_guard lock(mutex_);
    int& calls = under_way_[url];
    if (calls == kMaxCallsUnderWay) {
      return failed(Status::unavailable(fmt::format("{} earlier calls have not been answered", calls)));
    }
    ++calls;
  }
  const auto response = send(target, url + query, json_request({}, std::move(review)), timeout);
  {
    const std::lock_guard lock(mutex_);
    if (--under_way_[url] == 0) under_way_.erase(url);
  }
  if (response.status().is(Reason::kTimeout)) return failed(Status::timeout("context deadline exceeded"));
  return response.ok() ? object_of(*response) : failed(response.status());
}

/// Another host that a redirect leads to gets the credentials that are configured for that host.
Result<net::Response> Client::send(const Target& target, const std::string& url, net::Request review,
                                   std::chrono::seconds timeout) {
  TRY_ASSIGN(const net::Url first, net::Url::parse(url));
  const Clock& clock = *caches_->options().clock;
  const Duration deadline = clock.monotonic() + timeout;
  const auto round_trip = [&](const net::Url& to, net::Request request) -> Result<net::Response> {
    if (clock.monotonic() >= deadline) return Status::timeout("the redirects took too long");
    Target hop = target;
    if (!to.has_origin_of(first)) hop.url = to.to_string();
    const client::KubeconfigUser& user = user_for(hop);
    TRY_ASSIGN(const auto transport, connect(hop, timeout, {user.certificate_pem, user.key_pem}));
    if (!user.username.empty())
      request.headers.set("Authorization", "Basic " + base64_encode(user.username + ":" + user.password));
    if (!user.token.empty()) request.headers.set("Authorization", "Bearer " + user.token);
    const Waiting waiting;
    return transport->round_trip(request);
  };
  return net::follow_redirects(first.cleaned(), std::move(review), round_trip);
}

net::Request json_request(net::Headers headers, std::string body) {
  net::Request request{.method = "POST", .headers = std::move(headers)};
  request.headers.set("Content-Type", "application/json");
  request.headers.set("Accept", "application/json, */*");
  request.headers.set("User-Agent", "kube-apiserver-admission");
  request.body = std::move(body);
  return request;
}

Status check_success(const net::Response& response) {
  if (response.status >= 200 && response.status <= 206) return {};
  return Status::internal(fmt::format("an error on the server ({}) has prevented the request from succeeding{}",
                                      api::go_quote(response.body.substr(0, kMaxQuotedAnswer)),
                                      response.body.empty() ? fmt::format(" (HTTP {})", response.status) : ""));
}

Result<api::Value> object_of(const net::Response& response) {
  TRY(check_success(response));
  auto answer = api::parse_value(response.body);
  if (answer.ok() && answer->is_object()) return answer;
  return Status::internal("couldn't get version/kind; json parse error: the answer is no JSON object");
}

std::string review_version(const std::vector<std::string>& accepted) {
  const auto known = std::ranges::find_if(accepted, [](const auto& each) { return each == "v1" || each == "v1beta1"; });
  return known != accepted.end() ? *known : "v1";
}

}  // namespace trireme::apiserver::webhook
