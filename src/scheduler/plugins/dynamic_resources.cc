// https://kubernetes.io/docs/concepts/scheduling-eviction/dynamic-resource-allocation/

#include <fmt/format.h>

#include <algorithm>
#include <atomic>
#include <map>

#include "api/node_matching.h"
#include "api/resource_claims.h"
#include "api/version_number.h"
#include "api/volumes.h"
#include "base/log.h"
#include "scheduler/cycle.h"
#include "scheduler/plugins/device_allocator.h"
#include "scheduler/plugins/plugins.h"

namespace trireme::scheduler::plugins {
namespace {

using api::resourcev1::AllocationResult;
using api::resourcev1::ResourceClaim;

bool is_available_on(const ResourceClaim& claim, const api::corev1::Node& node) {
  const auto& selector = claim.status.allocation->node_selector;
  return !selector || api::matches_selector(*selector, node);
}

/// An allocation that the informer does not show yet. The scheduling thread and a binding cycle share it.
struct PendingAllocation {
  AllocationResult allocation;
  std::atomic<uint64_t> written = 0;  ///< The claim's version with the allocation; 0 before that.
  bool binding = true;                ///< The scheduling thread's: the binding cycle has not ended.
};
using PendingPointer = std::shared_ptr<PendingAllocation>;

class ClaimReservation final : public Reservation {
 public:
  struct Entry {
    ResourceClaimPointer claim;
    PendingPointer pending;  ///< Null when the claim is allocated already.
  };
  ClaimReservation(client::Client client, PodPointer pod, std::vector<Entry> entries)
      : client_(std::move(client)), pod_(std::move(pod)), entries_(std::move(entries)) {}

  Result<Progress> pre_bind() override {
    constexpr int kTries = 5;
    for (const Entry& entry : entries_) {
      Status status = write(entry);
      for (int i = 1; i < kTries && status.is(Reason::kConflict); ++i) status = write(entry);
      // NotFound would be taken to be about the pod.
      if (!status.ok())
        return Status::internal(fmt::format("ResourceClaim {}: {}", entry.claim->metadata.name, status.message()));
    }
    return Progress{};
  }
  void unreserve() override {
    for (const Entry& entry : entries_) {
      if (entry.pending) entry.pending->binding = false;
    }
  }
  void post_bind() override { unreserve(); }

 private:
  Status write(const Entry& entry) {
    TRY_ASSIGN(ResourceClaim claim, client_.get<ResourceClaim>(pod_->metadata.namespace_, entry.claim->metadata.name));
    if (claim.metadata.uid != entry.claim->metadata.uid || claim.metadata.deletion_timestamp)
      return Status::internal("was deleted in the meantime");
    if (claim.status.allocation.has_value() == (entry.pending != nullptr))
      return Status::internal("its allocation changed in the meantime");
    if (entry.pending && !api::has_finalizer(claim.metadata, api::resourcev1::kFinalizer)) {
      claim.metadata.finalizers.emplace_back(api::resourcev1::kFinalizer);
      TRY_ASSIGN(claim, client_.update(claim));
    }
    if (entry.pending) claim.status.allocation = entry.pending->allocation;
    api::reserve_for(claim, *pod_);
    TRY_ASSIGN(claim, client_.update_status(claim));
    if (entry.pending) entry.pending->written = api::version_number(claim.metadata.resource_version);
    return {};
  }

  client::Client client_;
  const PodPointer pod_;
  const std::vector<Entry> entries_;
};

/// A pod's claims, ready to be checked against nodes.
struct PodDevices {
  std::vector<ResourceClaimPointer> allocated;
  std::vector<ResourceClaimPointer> unallocated;
  DeviceAllocator allocator;  ///< For `unallocated`.
};

class DynamicResourcesFilter final : public NodeFilter {
 public:
  explicit DynamicResourcesFilter(PodDevices devices) : devices_(std::move(devices)) {}

  Fit check(const NodeInfo& node, Reasons& reasons) const override {
    if (!std::ranges::all_of(devices_.allocated,
                             [&](const auto& claim) { return is_available_on(*claim, *node.node); })) {
      reasons.emplace_back("resourceclaim not available on the node");
      return Fit::kUnresolvable;
    }
    const Status allocated = devices_.allocator.allocate(*node.node).status();
    if (allocated.ok()) return Fit::kFits;
    reasons.emplace_back(allocated.message());
    return Fit::kUnresolvable;
  }

 private:
  const PodDevices devices_;
};

class DynamicResources final : public Plugin {
 public:
  explicit DynamicResources(const PluginContext& context)
      : client_(*context.client),
        claims_(context.informers->informer<ResourceClaim>()),
        slices_(context.informers->informer<api::resourcev1::ResourceSlice>()),
        classes_(context.informers->informer<api::resourcev1::DeviceClass>()) {}

  std::string_view name() const override { return "DynamicResources"; }
  uint32_t points() const override {
    return point_bit(Point::kPreEnqueue) | point_bit(Point::kFilter) | point_bit(Point::kPostFilter) |
           point_bit(Point::kReserve);
  }
  uint32_t changes() const override { return kDevicesChanged | kNodeAdded | kNodeLabels | kPodGone; }

  std::optional<std::string> pre_enqueue(const PodInfo& pod) const override {
    const Status found = claims_of(*pod.pod).status();
    return found.ok() ? std::nullopt : std::optional(found.message());
  }

  FilterPlan plan_filter(const PodInfo& pod, const Cache&) const override {
    FilterPlan plan;
    if (pod.pod->spec.resource_claims.empty()) return plan;
    auto devices = prepare(*pod.pod);
    if (devices.ok()) {
      plan.filter = std::make_unique<DynamicResourcesFilter>(std::move(*devices));
    } else if (devices.status().is(Reason::kConflict)) {
      plan.refused = devices.status().message();
    } else {
      plan.error = devices.status();
    }
    return plan;
  }

  /// Frees a claim that ties the pod to nodes where it does not fit. The change of the claim brings another attempt.
  std::optional<Rescue> post_filter(PodFilters& filters, const Refusal& refusal) override {
    const api::corev1::Pod& pod = *filters.pod().pod;
    const auto claims = claims_of(pod);
    if (!claims.ok() || (refusal.plugins & filters.profile().bit_of(name())) == 0) return std::nullopt;
    for (const ResourceClaimPointer& claim : *claims) {
      const auto& status = claim->status;
      const size_t others = status.reserved_for.size() - (api::is_reserved_for(*claim, pod) ? 1 : 0);
      if (!status.allocation || !status.allocation->node_selector || others > 0) continue;
      ResourceClaim freed = *claim;
      freed.status = {};
      if (const Status written = client_.update_status(freed).status(); !written.ok()) {
        log::warning("Cannot deallocate a ResourceClaim",
                     {{"claim", client::key_of(claim->metadata)}, {"error", written}});
      }
      break;
    }
    return std::nullopt;
  }

  Result<std::unique_ptr<Reservation>> reserve(const PodInfo& pod, const NodeInfo& node, const Cache&) override {
    if (pod.pod->spec.resource_claims.empty()) return std::unique_ptr<Reservation>();
    TRY_ASSIGN(const PodDevices devices, prepare(*pod.pod));
    TRY_ASSIGN(std::vector<AllocationResult> allocations, devices.allocator.allocate(*node.node));
    std::vector<ClaimReservation::Entry> entries;
    for (const ResourceClaimPointer& claim : devices.allocated) {
      if (!is_available_on(*claim, *node.node))
        return Status(Reason::kConflict, "resourceclaim not available on the node");
      entries.push_back({claim, nullptr});
    }
    for (size_t i = 0; i < allocations.size(); ++i) {
      auto pending = std::make_shared<PendingAllocation>();
      pending->allocation = std::move(allocations[i]);
      pending_[devices.unallocated[i]->metadata.uid] = pending;
      entries.push_back({devices.unallocated[i], std::move(pending)});
    }
    return std::unique_ptr<Reservation>(std::make_unique<ClaimReservation>(client_, pod.pod, std::move(entries)));
  }

 private:
  /// The pod has to wait.
  static Status wait_because(std::string why) { return {Reason::kConflict, std::move(why)}; }

  /// Each claim once, also when the pod names it several times.
  Result<std::vector<ResourceClaimPointer>> claims_of(const api::corev1::Pod& pod) const {
    std::vector<ResourceClaimPointer> claims;
    for (const auto& entry : pod.spec.resource_claims) {
      const auto name = api::resource_claim_name(pod, entry);
      if (!name)
        return wait_because(fmt::format("pod \"{}\": ResourceClaim not created yet", client::key_of(pod.metadata)));
      if (name->empty() || std::ranges::any_of(claims, [&](const auto& each) { return each->metadata.name == *name; }))
        continue;
      ResourceClaimPointer claim = claims_.get(pod.metadata.namespace_, *name);
      if (!claim)
        return wait_because(fmt::format("could not find ResourceClaim \"{}/{}\"", pod.metadata.namespace_, *name));
      if (claim->metadata.deletion_timestamp)
        return wait_because(fmt::format("resourceclaim \"{}\" is being deleted", *name));
      if (entry.resource_claim_template_name && !api::is_generated_for(*claim, pod)) {
        return wait_because(fmt::format("ResourceClaim {} was not created for pod {} (pod is not owner)",
                                        client::key_of(claim->metadata), client::key_of(pod.metadata)));
      }
      claims.push_back(std::move(claim));
    }
    return claims;
  }

  Status add_classes(const ResourceClaim& claim, DeviceAllocator::Inputs& inputs) const {
    const auto add = [&](const std::string& request, const std::string& name) {
      const DeviceClassPointer& found = inputs.classes[name] = classes_.get("", name);
      return found ? Status() : wait_because(fmt::format("request {}: device class {} does not exist", request, name));
    };
    for (const auto& request : claim.spec.devices.requests) {
      if (request.exactly) TRY(add(request.name, request.exactly->device_class_name));
      for (const auto& each : request.first_available)
        TRY(add(fmt::format("{}/{}", request.name, each.name), each.device_class_name));
    }
    return {};
  }

  std::set<DeviceId> devices_in_use() const {
    std::set<DeviceId> used;
    const auto add = [&](const AllocationResult& allocation) {
      for (const auto& result : allocation.devices.results) {
        if (!result.admin_access.value_or(false)) used.emplace(result.driver, result.pool, result.device);
      }
    };
    for (const ResourceClaimPointer& claim : claims_.list()) {
      if (claim->status.allocation) add(*claim->status.allocation);
    }
    for (const auto& [uid, pending] : pending_) add(pending->allocation);
    return used;
  }

  /// Conflict when the pod has to wait for something.
  Result<PodDevices> prepare(const api::corev1::Pod& pod) const {
    // Before the claims are read, so that each allocation is in one of the two.
    std::erase_if(pending_,
                  [&](const auto& each) { return !each.second->binding && each.second->written <= claims_.version(); });
    TRY_ASSIGN(const std::vector<ResourceClaimPointer> claims, claims_of(pod));
    PodDevices devices;
    DeviceAllocator::Inputs inputs;
    for (const ResourceClaimPointer& claim : claims) {
      if (claim->status.allocation) {
        const bool full = std::ssize(claim->status.reserved_for) >= api::resourcev1::kResourceClaimReservedForMaxSize;
        if (full && !api::is_reserved_for(*claim, pod)) return wait_because("resourceclaim in use");
        devices.allocated.push_back(claim);
        continue;
      }
      if (pending_.contains(claim->metadata.uid)) {
        return wait_because(
            fmt::format("resource claim {} is in the process of being allocated", client::key_of(claim->metadata)));
      }
      TRY(add_classes(*claim, inputs));
      devices.unallocated.push_back(claim);
    }
    if (devices.unallocated.empty()) return devices;
    inputs.claims = devices.unallocated;
    inputs.slices = slices_.list();
    inputs.in_use = devices_in_use();
    TRY_ASSIGN(devices.allocator, DeviceAllocator::create(std::move(inputs), selectors_));
    return devices;
  }

  client::Client client_;
  client::Informer<ResourceClaim>& claims_;
  client::Informer<api::resourcev1::ResourceSlice>& slices_;
  client::Informer<api::resourcev1::DeviceClass>& classes_;
  // The scheduling thread's.
  mutable std::map<std::string, PendingPointer> pending_;  ///< By the claim's uid.
  mutable SelectorCache selectors_;
};

}  // namespace

std::shared_ptr<Plugin> dynamic_resources(const PluginContext& context) {
  return context.informers && context.client ? std::make_shared<DynamicResources>(context) : nullptr;
}

}  // namespace trireme::scheduler::plugins
