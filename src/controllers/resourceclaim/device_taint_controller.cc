#include "controllers/resourceclaim/device_taint_controller.h"

#include <algorithm>

#include "api/node_matching.h"
#include "api/resource_claims.h"
#include "base/first_failure.h"
#include "base/log.h"
#include "controllers/support/disruption.h"
#include "controllers/support/pods.h"
#include "controllers/support/seconds.h"

namespace trireme::controllers {
namespace {

namespace dra = api::resourcev1;

constexpr std::string_view kByPool = "pool";

std::string pool_key(const std::string& driver, const std::string& pool) { return driver + "/" + pool; }

/// When a taint ends the use of a device; nothing when it does not.
std::optional<WallTime> end_of_use(const dra::DeviceTaint& taint,
                                   const std::vector<dra::DeviceToleration>& tolerations) {
  if (taint.effect != dra::kDeviceTaintEffectNoExecute) return std::nullopt;
  const WallTime added = taint.time_added ? taint.time_added->wall() : WallTime();
  // A toleration without a limit outranks the others, among which the shortest counts.
  std::optional<int64_t> shortest;
  for (const dra::DeviceToleration& each : tolerations) {
    if (!api::tolerates_taint(each, taint)) continue;
    if (!each.toleration_seconds) return std::nullopt;
    shortest = std::min(shortest.value_or(INT64_MAX), *each.toleration_seconds);
  }
  const auto allowed = finite_seconds(shortest.value_or(0));
  return allowed ? std::optional(added + std::chrono::duration_cast<WallTime::duration>(*allowed)) : std::nullopt;
}

}  // namespace

DeviceTaintController::DeviceTaintController(const ControllerContext& context)
    : Controller(context, "device-taint-eviction-controller"),
      pods_(context.informers->informer<api::corev1::Pod>()),
      claims_(context.informers->informer<dra::ResourceClaim>()),
      slices_(context.informers->informer<dra::ResourceSlice>()),
      events_(context.events->recorder("device-taint-eviction-controller")) {
  slices_.add_index(std::string(kByPool), [](const dra::ResourceSlice& slice) {
    return std::vector{pool_key(slice.spec.driver, slice.spec.pool.name)};
  });
  claims_.add_index(std::string(kByPool), [](const dra::ResourceClaim& claim) {
    std::vector<std::string> pools;
    if (!claim.status.allocation) return pools;
    for (const auto& result : claim.status.allocation->devices.results) {
      std::string pool = pool_key(result.driver, result.pool);
      if (std::ranges::count(pools, pool) == 0) pools.push_back(std::move(pool));
    }
    return pools;
  });
  slices_.add_handler([this](const auto&, const auto& after) {
    if (!after || std::ranges::all_of(after->spec.devices, [](const auto& each) { return each.taints.empty(); }))
      return;
    for (const auto& claim : claims_.by_index(kByPool, pool_key(after->spec.driver, after->spec.pool.name)))
      enqueue(client::key_of(claim->metadata));
  });
  claims_.add_handler([this](const auto&, const auto& after) {
    if (after && after->status.allocation) enqueue(client::key_of(after->metadata));
  });
  pods_.add_handler([this](const PodPointer& before, const PodPointer& after) {
    if (!after || after->spec.node_name.empty() || (before && !before->spec.node_name.empty())) return;
    for (const auto& entry : api::claim_entries(*after)) {
      if (const auto name = api::resource_claim_name(*after, entry)) enqueue(after->metadata.namespace_ + "/" + *name);
    }
  });
}

std::optional<WallTime> DeviceTaintController::eviction_time(const dra::AllocationResult& allocation) {
  std::optional<WallTime> earliest;
  for (const auto& result : allocation.devices.results) {
    const auto pool = slices_.by_index(kByPool, pool_key(result.driver, result.pool));
    int64_t generation = 0;
    for (const auto& slice : pool) generation = std::max(generation, slice->spec.pool.generation);
    for (const auto& slice : pool) {
      const auto device = std::ranges::find(slice->spec.devices, result.device, &dra::Device::name);
      if (slice->spec.pool.generation != generation || device == slice->spec.devices.end()) continue;
      for (const dra::DeviceTaint& taint : device->taints) {
        if (const auto end = end_of_use(taint, result.tolerations)) earliest = std::min(earliest.value_or(*end), *end);
      }
    }
  }
  return earliest;
}

Result<Outcome> DeviceTaintController::reconcile(const std::string& key) {
  const auto claim = claims_.get(key);
  const auto due = claim && claim->status.allocation ? eviction_time(*claim->status.allocation) : std::nullopt;
  if (!due) return Outcome::done();
  if (const Duration left = *due - clock().now(); left > Duration::zero()) return Outcome::again_after(left);
  FirstFailure failure;
  for (const auto& consumer : claim->status.reserved_for) {
    const PodPointer pod = pods_.get(claim->metadata.namespace_, consumer.name);
    if (!pod || pod->metadata.uid != consumer.uid || pod->spec.node_name.empty() || pod->metadata.deletion_timestamp)
      continue;
    log::info("Evicting a pod from a tainted device", {{"pod", client::key_of(pod->metadata)}, {"claim", key}});
    events_.normal(*pod, "DeviceTaintManagerEviction", "Marking for deletion");
    const Status evicted = disrupt(
        client(), *pod, {"DeletionByDeviceTaintManager", "Device Taint manager: deleting due to NoExecute taint"},
        clock().now());
    if (!evicted.is(Reason::kNotFound)) failure.note(evicted);
  }
  TRY(failure.status());
  return Outcome::done();
}

}  // namespace trireme::controllers
