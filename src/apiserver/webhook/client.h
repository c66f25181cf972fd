#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <tuple>
#include <vector>

#include "api/value.h"
#include "apiserver/api_server.h"
#include "apiserver/watch/caches.h"
#include "base/clock.h"
#include "base/result.h"
#include "client/kubeconfig.h"
#include "net/transport.h"
#include "net/web_client.h"
#include "net/x509.h"

/// Calls from the API server to servers that extend it.
namespace trireme::apiserver::webhook {

/// Of one webhook. Each call holds a thread, so a webhook that hangs must not get them all.
inline constexpr int kMaxCallsUnderWay = 128;

/// A server that an object names: by `url`, or else by a service.
struct Target {
  std::string url;
  std::string ns;
  std::string service;
  int32_t port = 443;
  std::string path;
  std::string ca_bundle;  ///< Empty: the system's authorities.
  bool insecure = false;

  /// Of a WebhookClientConfig of any group.
  template <typename Config>
  static Target of(const Config& config) {
    Target target{.url = config.url.value_or(""), .ca_bundle = config.ca_bundle};
    if (const auto& service = config.service) {
      target.ns = service->namespace_;
      target.service = service->name;
      target.port = service->port.value_or(target.port);
      target.path = service->path.value_or("");
    }
    return target;
  }

  /// The URL that messages show.
  std::string shown() const;
};

/// Calls targets over kept connections. A service is reached at one of its ready endpoints, so that the server's
/// machine needs no service proxy. Thread-safe.
class Client {
 public:
  /// `users`: the credentials for `post`, by host. A host may begin with "*." or be "*", and may have a port.
  Client(std::shared_ptr<Caches> caches, PodConnectors pod_connectors,
         std::map<std::string, client::KubeconfigUser> users = {})
      : caches_(std::move(caches)), pod_connectors_(std::move(pod_connectors)), users_(std::move(users)) {}

  /// Sends a review, which is JSON, and returns the answer, which is a JSON object. Failures are in upstream's words.
  Result<api::Value> post(const Target& target, std::string review, std::chrono::seconds timeout);

  /// A transport to the target's host. A `timeout` of zero is none. `identity`: the client certificate, if any.
  Result<std::shared_ptr<net::Transport>> connect(const Target& target, Duration timeout,
                                                  const net::CertifiedKey& identity = {});

  struct Location {
    std::string base_url;   ///< "https://HOST:PORT"
    std::string node = {};  ///< Empty unless the endpoint is a pod.
  };
  /// A ready endpoint of the target's service. NotFound without the service, BadRequest without the port,
  /// ServiceUnavailable without an endpoint.
  Result<Location> locate(const Target& target);

 private:
  /// Base URL, node, server name, authorities, client certificate, insecure, timeout.
  using Key = std::tuple<std::string, std::string, std::string, std::string, std::string, bool, Duration>;

  Result<net::Response> send(const Target& target, const std::string& url, net::Request review,
                             std::chrono::seconds timeout);
  const client::KubeconfigUser& user_for(const Target& target) const;

  const std::shared_ptr<Caches> caches_;
  const PodConnectors pod_connectors_;
  const std::map<std::string, client::KubeconfigUser> users_;
  std::mutex mutex_;
  std::map<Key, std::shared_ptr<net::Transport>> transports_;
  std::map<std::string, int> under_way_;  ///< Calls, by the target's URL.
};

/// A POST of JSON with these headers, such as credentials.
net::Request json_request(net::Headers headers, std::string body);
/// Fails, in upstream's words, for an answer whose status is no success.
Status check_success(const net::Response& response);
/// The JSON object of a successful answer.
Result<api::Value> object_of(const net::Response& response);

/// The first of a webhook's versions of reviews that this server speaks. Both have the same members.
std::string review_version(const std::vector<std::string>& accepted);

}  // namespace trireme::apiserver::webhook
