#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <vector>

#include "api/names.h"
#include "api/object.h"
#include "apiserver/api_server.h"
#include "apiserver/registry/server_leases.h"
#include "apiserver/registry/service_allocator.h"
#include "apiserver/registry/writer.h"
#include "base/clock.h"
#include "base/result.h"

namespace trireme::apiserver {

/// The objects that every cluster has: its own namespaces, the priority classes of system pods, the default
/// ServiceCIDR, and the service default/kubernetes with its endpoints, by which pods reach this server, and all others
/// over the same store. Thread-safe.
class ClusterObjects {
 public:
  /// `writer` must outlive it.
  ClusterObjects(const Options& options, Writer& writer, std::shared_ptr<ServiceAllocator> services);

  /// Creates what is missing, and makes the service lead to the address advertised last.
  Status ensure();
  /// From now on clients reach this server by `address`.
  Status advertise(std::string address);
  /// Where other servers may use the store: keeps the endpoints to the servers that are alive, until `stop` is
  /// requested. Then this server is taken out.
  void keep_endpoints(const std::stop_token& stop);
  /// Whether it must be made again when somebody has deleted it, since others depend on it all the time.
  static bool is_vital(const api::Object& object);

 private:
  Result<std::vector<std::string>> addresses();
  Status create(api::Object object);
  /// Creates the object, or has `apply` bring the stored one up to date.
  template <typename T, typename Apply>
  Status keep(T wanted, Apply apply);
  Status ensure_service_cidr();
  Status ensure_kubernetes();
  Status lead_to(const std::vector<std::string>& servers);

  Writer& writer_;
  const std::shared_ptr<ServiceAllocator> services_;
  const std::shared_ptr<Clock> clock_;
  const api::RandomSource random_;
  const uint16_t port_;
  std::mutex mutex_;
  std::string address_;
  std::optional<ServerLeases> leases_;  ///< Unless this server alone uses the store.
};

}  // namespace trireme::apiserver
