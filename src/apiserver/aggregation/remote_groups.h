#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <thread>

#include "api/types/apiregistrationv1.h"
#include "apiserver/watch/derived.h"
#include "apiserver/webhook/client.h"
#include "base/metrics.h"

/// API groups that other servers answer.
/// https://kubernetes.io/docs/concepts/extend-kubernetes/api-extension/apiserver-aggregation/
namespace trireme::apiserver::aggregation {

using ServicePointer = std::shared_ptr<const api::apiregistrationv1::APIService>;

/// What an extension API server last said of its group and version.
struct Description {
  bool available = false;
  api::metav1::APIResourceList resources;
  bool has_openapi = false;  ///< In version 3.
  std::string swagger;       ///< Its paths and definitions of OpenAPI v2, as JSON; empty when it publishes none.
};

/// The APIServices that name a service, at one moment. Equal while nothing changes.
struct Snapshot {
  std::shared_ptr<const std::vector<ServicePointer>> services;             ///< By priority.
  std::shared_ptr<const std::map<std::string, Description>> descriptions;  ///< By the APIService's name.

  bool operator==(const Snapshot&) const = default;
  /// Of a service that has not been checked yet, too.
  const Description& description(const ServicePointer& service) const;
};

/// Follows the APIServices of other servers and keeps their condition Available. It has a thread only while there are
/// any. Thread-safe.
class RemoteGroups {
 public:
  using Condition = api::apiregistrationv1::APIServiceCondition;
  struct Dependencies {
    std::shared_ptr<Caches> caches;
    std::shared_ptr<Clock> clock;
    std::function<net::CertifiedKey()> identity;  ///< The front proxy's certificate; may be null.
    PodConnectors pod_connectors;
    std::function<Status(const std::string& name, const Condition& condition)> write_condition;
  };
  explicit RemoteGroups(Dependencies dependencies);
  ~RemoteGroups() { stop(); }

  /// Also starts the checks when they are needed.
  Result<Snapshot> snapshot();
  /// A transport that shows the front proxy's certificate. A `timeout` of zero is none.
  Result<std::shared_ptr<net::Transport>> connect(const api::apiregistrationv1::APIService& service, Duration timeout);
  void stop();
  void print_metrics(std::string& out) const { outages_.print(out); }

 private:
  struct Checked {
    api::apiregistrationv1::APIServiceSpec spec;
    Duration due{};
    Condition condition;
  };
  void run(const std::stop_token& stop);
  void check(const ServicePointer& service, Checked& last, const std::stop_token& stop);
  Result<Description> describe(const api::apiregistrationv1::APIService& service, const std::stop_token& stop);
  /// No description: the service is not available.
  void publish(const std::string& name, std::optional<Description> description);

  const Dependencies dependencies_;
  webhook::Client client_;
  Derived<std::vector<ServicePointer>> services_;
  trireme::metrics::Counters outages_{
      "aggregator_unavailable_apiservice_total", "Times that an APIService became unavailable.", {"name", "reason"}};
  std::mutex mutex_;
  std::shared_ptr<const std::map<std::string, Description>> descriptions_;
  bool running_ = false;
  bool stopped_ = false;
  std::jthread checker_;
};

}  // namespace trireme::apiserver::aggregation
