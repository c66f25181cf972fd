#pragma once

#include <atomic>
#include <memory>
#include <vector>

#include "client/client.h"
#include "client/informer.h"
#include "scheduler/framework.h"
#include "scheduler/plugins/device_allocator.h"

namespace trireme::scheduler::plugins {

/// An allocation that the informer does not show yet. The scheduling thread and a binding cycle share it.
struct PendingAllocation {
  api::resourcev1::AllocationResult allocation;
  std::atomic<uint64_t> written = 0;  ///< The claim's version after the last write; 0 before the first.
  bool binding = true;                ///< The scheduling thread's: the binding cycle has not ended.
};
using PendingPointer = std::shared_ptr<PendingAllocation>;

/// How much longer a pod has to wait for the binding conditions of a claim's devices: nothing when they are met. Fails
/// when a failure condition is true or `timeout` has passed since the allocation.
Result<std::optional<Duration>> binding_wait(const api::resourcev1::ResourceClaim& claim, WallTime now,
                                             Duration timeout);

/// Writes a pod's allocations and reservations, then waits until the devices are ready for it.
class ClaimReservation final : public Reservation {
 public:
  struct Entry {
    ResourceClaimPointer claim;  ///< Without a name: the claim for extended resources, which is still to be created.
    PendingPointer pending;      ///< Null when the claim is allocated already.
    std::vector<api::corev1::ContainerExtendedResourceRequest> mappings = {};
  };
  struct Context {
    client::Client client;
    const client::Informer<api::resourcev1::ResourceClaim>* claims;
    std::shared_ptr<Clock> clock;
    Duration binding_timeout;
  };
  ClaimReservation(Context context, PodPointer pod, std::vector<Entry> entries)
      : context_(std::move(context)), pod_(std::move(pod)), entries_(std::move(entries)) {}

  Result<Progress> pre_bind() override;
  void unreserve() override;
  void post_bind() override { unreserve(); }

 private:
  Status write(Entry& entry);
  Status create(Entry& entry);
  Result<Progress> await_devices();

  Context context_;
  const PodPointer pod_;
  std::vector<Entry> entries_;
  size_t written_ = 0;  ///< Of `entries_`.
  bool waited_ = false;
};

}  // namespace trireme::scheduler::plugins
