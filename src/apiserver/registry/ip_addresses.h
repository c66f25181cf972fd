#pragma once

#include <memory>
#include <string>
#include <vector>

#include "api/names.h"
#include "api/types/corev1.h"
#include "apiserver/watch/storage.h"
#include "base/clock.h"
#include "base/ip_address.h"
#include "base/result.h"

namespace trireme::apiserver {

/// Cluster IPs as objects: ServiceCIDRs are the ranges, and each allocated address is an IPAddress that names its
/// service. The store admits one object of a name, so several API servers need no other agreement. Not thread-safe.
/// https://kubernetes.io/docs/tasks/network/extend-service-ip-ranges/
class IpAddresses {
 public:
  IpAddresses(std::shared_ptr<Storage> storage, std::shared_ptr<Clock> clock, api::RandomSource random)
      : storage_(std::move(storage)), clock_(std::move(clock)), random_(std::move(random)) {}

  /// The ranges of the ServiceCIDRs that are ready and not being deleted, in the order of their names.
  Result<std::vector<IpPrefix>> ranges();

  /// Creates the IPAddress; false when it exists already.
  Result<bool> allocate(const IpAddress& address, const api::corev1::Service& service, bool dry_run);
  /// Deletes the IPAddress if it belongs to the service.
  void release(const std::string& address, const api::metav1::ObjectMeta& service);

  /// Creates the IPAddresses that services lack, as they do after an upgrade, and deletes those that a server left
  /// behind when it ended between an allocation and its service.
  Status repair();

 private:
  const std::shared_ptr<Storage> storage_;
  const std::shared_ptr<Clock> clock_;
  const api::RandomSource random_;
};

/// Whether a service may have the address: it is in the range, and neither its first nor IPv4's broadcast address.
bool is_usable(const IpPrefix& range, const IpAddress& address);

}  // namespace trireme::apiserver
