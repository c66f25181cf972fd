#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/level.h"
#include "api/names.h"
#include "api/types/corev1.h"
#include "apiserver/registry/allocation_pool.h"
#include "apiserver/registry/ip_addresses.h"
#include "apiserver/registry/service_range.h"
#include "apiserver/watch/caches.h"
#include "base/result.h"

namespace trireme::apiserver {

/// Gives services their cluster IPs, node ports and health check ports. Thread-safe.
///
/// What is taken is known from the stored services, read at the first use; claims keep concurrent writers apart until
/// they are stored. Where other servers write, too, all of them keep the books in the store, as upstream's do, and put
/// right now and then what a server left behind that died between a claim and its service.
///
/// From 1.33 on, IpAddresses decides about cluster IPs. The pools of the flags' ranges are still written, because a
/// server of the previous release on the same store reads only them.
class ServiceAllocator {
 public:
  /// `cidrs` is a range such as "10.96.0.0/16", or one of each family with a comma between them, of which the first is
  /// that of services that ask for none. BadRequest when it is not.
  static Result<std::shared_ptr<ServiceAllocator>> create(std::shared_ptr<Caches> caches, std::string_view cidrs,
                                                          uint16_t first_port, uint16_t last_port,
                                                          api::RandomSource random, api::Level level = {});

  /// Allocates cluster IPs by objects from now on. Called before the first claim.
  void use(std::unique_ptr<IpAddresses> addresses) { addresses_ = std::move(addresses); }
  /// Brings the IPAddresses in line with the services, if they are used.
  Status repair_addresses();

  /// A number of one of the pools.
  struct Number {
    size_t pool;
    uint32_t number;
  };
  using Numbers = std::vector<Number>;

  /// What one write has taken and what it gives back; undone unless committed.
  class Claim {
   public:
    Claim() = default;
    Claim(Claim&& other) noexcept { *this = std::move(other); }
    Claim& operator=(Claim&& other) noexcept;
    ~Claim();
    void commit();
    /// Why the write cannot succeed, though it may be validated: a dry run reports that last.
    const Status& refusal() const { return refusal_; }

   private:
    friend class ServiceAllocator;
    ServiceAllocator* owner_ = nullptr;
    Numbers taken_, freed_;
    std::vector<std::string> taken_ips_, freed_ips_;  ///< Names of IPAddresses.
    api::metav1::ObjectMeta service_;                 ///< Only its namespace and name.
    bool dry_run_ = false;
    Status refusal_;
    std::set<int32_t> ports_out_of_range_;
  };

  /// Fills in `service.spec`'s address families, cluster IPs, node ports and health check port as its type and policy
  /// want them, `stored` being what there was (null: a new service). To be called before the service is validated:
  /// validation wants what is allocated here. Invalid when an address or port asked for is taken or out of range, or
  /// for families that the cluster has not; InternalError when none is left. In a dry run a port out of range only
  /// makes the claim's refusal.
  Result<Claim> claim(const api::corev1::Service* stored, api::corev1::Service& service, bool dry_run = false);
  /// A deleted service's.
  void release(const api::corev1::Service& service);

  /// The first address of the first range, which default/kubernetes has.
  std::string first_ip() const { return ranges_.front().address(1); }
  /// The ranges of the flag.
  std::vector<std::string> default_ranges() const;

 private:
  ServiceAllocator(std::shared_ptr<Caches> caches, std::vector<ServiceRange> ranges, uint16_t first_port,
                   uint16_t last_port, api::RandomSource random, api::Level level);
  Status load();
  /// The numbers that the stored services have, by pool.
  Result<std::vector<std::set<uint32_t>>> used_by_services();
  /// Takes what services have without being booked, and frees what has been booked without a service for long.
  Status repair();
  Status read_pools();
  bool shared() const { return !caches_->options().sole_writer; }

  Status take(const api::corev1::Service* stored, api::corev1::Service& service, Claim& claim);
  Status take_ips(const api::corev1::Service* stored, api::corev1::Service& service, Claim& claim);
  Status take_ports(const api::corev1::Service* stored, api::corev1::Service& service, Claim& claim);
  Status take_ports_of_new(api::corev1::Service& service, Claim& claim);
  Status take_health_port(const api::corev1::Service* stored, api::corev1::Service& service, Claim& claim);
  /// The `index`-th address, of the `index`-th family.
  Status take_ip(size_t index, api::corev1::Service& service, Claim& claim);
  Status take_given_address(const api::corev1::Service& service, const std::string& asked, Claim& claim);
  Result<std::string> take_any_address(const api::corev1::Service& service, bool ipv6, Claim& claim);
  Result<bool> take_address(const IpAddress& address, const api::corev1::Service& service, Claim& claim);
  void release_addresses(const std::vector<std::string>& addresses, const api::metav1::ObjectMeta& service);
  Status take_port(size_t index, api::corev1::Service& service, Claim& claim);
  using PortError = std::function<Status(std::string_view why)>;
  /// Upstream's dry run notices a repeated port but not one out of range, so that only sets the claim's refusal.
  Status take_given_port(int32_t port, Claim& claim, const PortError& error);
  Result<int32_t> any_port(Claim& claim);
  bool take_number(Number number, Claim& claim);
  /// Writes the pools of `taken`; Conflict when another server has written one of them.
  Status publish(const Numbers& taken);
  void free(const Numbers& numbers);
  /// Where an address or port is booked; nothing when it is of no range.
  void add_ip(const std::string& address, Numbers& numbers) const;
  void add_port(int32_t port, Numbers& numbers) const;
  Numbers numbers_of(const api::corev1::Service& service) const;

  const std::shared_ptr<Caches> caches_;
  const std::vector<ServiceRange> ranges_;
  std::vector<std::string> families_;  ///< Of the ranges, in their order.
  const uint16_t first_port_;
  const uint16_t last_port_;
  const api::RandomSource random_;
  const api::Level level_;

  std::mutex mutex_;
  bool loaded_ = false;
  std::unique_ptr<IpAddresses> addresses_;  ///< Null before 1.33.
  std::vector<AllocationPool> pools_;       ///< Of `ranges_`, in their order; then that of node ports.
  Duration repaired_at_{};
  std::vector<std::map<uint32_t, int>> lost_;  ///< By pool: booked without a service, and how many repairs saw it.
};

}  // namespace trireme::apiserver
