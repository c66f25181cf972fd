#include "scheduler/plugins/claim_reservation.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/conditions.h"
#include "api/resource_claims.h"
#include "api/version_number.h"
#include "api/volumes.h"

namespace trireme::scheduler::plugins {

using api::resourcev1::ResourceClaim;

Result<std::optional<Duration>> binding_wait(const ResourceClaim& claim, WallTime now, Duration timeout) {
  if (!claim.status.allocation) return Status::internal("claim " + claim.metadata.name + " is no longer allocated");
  bool ready = true;
  for (const auto& result : claim.status.allocation->devices.results) {
    if (result.binding_conditions.empty()) continue;
    const auto device = std::ranges::find_if(claim.status.devices, [&](const auto& each) {
      return each.driver == result.driver && each.pool == result.pool && each.device == result.device &&
             each.share_id.value_or("") == result.share_id.value_or("");
    });
    const auto holds = [&](const std::string& type) {
      return device != claim.status.devices.end() && api::is_condition_true(device->conditions, type);
    };
    for (const std::string& type : result.binding_failure_conditions) {
      if (!holds(type)) continue;
      const auto* failure = api::find_condition(device->conditions, type);
      return Status::internal(fmt::format("device binding failed: claim={}, reason={}, message=\"{}\"",
                                          claim.metadata.name, failure->reason, failure->message));
    }
    ready = ready && std::ranges::all_of(result.binding_conditions, holds);
  }
  if (ready) return std::optional<Duration>();
  const auto& since = claim.status.allocation->allocation_timestamp;
  const Duration left = since ? timeout - Duration(now - since->wall()) : timeout;
  if (left <= Duration::zero()) return Status::internal("device binding timeout: claim=" + claim.metadata.name);
  return std::optional(left);
}

Result<Reservation::Progress> ClaimReservation::pre_bind() {
  constexpr int kTries = 5;
  for (; written_ < entries_.size(); ++written_) {
    Entry& entry = entries_[written_];
    Status status = write(entry);
    for (int i = 1; i < kTries && status.is(Reason::kConflict); ++i) status = write(entry);
    // NotFound would be taken to be about the pod.
    if (!status.ok())
      return Status::internal(fmt::format("ResourceClaim {}: {}", entry.claim->metadata.name, status.message()));
  }
  return await_devices();
}

void ClaimReservation::unreserve() {
  for (const Entry& entry : entries_) {
    if (entry.pending) entry.pending->binding = false;
  }
}

Status ClaimReservation::create(Entry& entry) {
  TRY_ASSIGN(ResourceClaim created, context_.client.create(*entry.claim));
  entry.pending->written = api::version_number(created.metadata.resource_version);
  api::corev1::PodExtendedResourceClaimStatus status;
  status.resource_claim_name = created.metadata.name;
  status.request_mappings = entry.mappings;
  entry.claim = std::make_shared<const ResourceClaim>(std::move(created));
  std::string patch = fmt::format(R"({{"metadata":{{"uid":"{}"}},"status":{{"extendedResourceClaimStatus":{}}}}})",
                                  pod_->metadata.uid, api::encode_json(status));
  const Status patched = context_.client
                             .patch<api::corev1::Pod>(pod_->metadata.namespace_, pod_->metadata.name,
                                                      client::PatchType::kMerge, std::move(patch), "status")
                             .status();
  return patched.ok() ? patched : Status::internal(patched.message());
}

Status ClaimReservation::write(Entry& entry) {
  if (entry.claim->metadata.name.empty()) TRY(create(entry));
  client::Client& client = context_.client;
  TRY_ASSIGN(ResourceClaim claim, client.get<ResourceClaim>(pod_->metadata.namespace_, entry.claim->metadata.name));
  if (claim.metadata.uid != entry.claim->metadata.uid || claim.metadata.deletion_timestamp)
    return Status::internal("was deleted in the meantime");
  if (claim.status.allocation.has_value() == (entry.pending != nullptr))
    return Status::internal("its allocation changed in the meantime");
  if (entry.pending && !api::has_finalizer(claim.metadata, api::resourcev1::kFinalizer)) {
    claim.metadata.finalizers.emplace_back(api::resourcev1::kFinalizer);
    TRY_ASSIGN(claim, client.update(claim));
  }
  if (entry.pending) {
    claim.status.allocation = entry.pending->allocation;
    claim.status.allocation->allocation_timestamp = api::Time(context_.clock->now());
  }
  api::reserve_for(claim, *pod_);
  TRY_ASSIGN(claim, client.update_status(claim));
  if (entry.pending) entry.pending->written = api::version_number(claim.metadata.resource_version);
  entry.claim = std::make_shared<const ResourceClaim>(std::move(claim));
  return {};
}

Result<Reservation::Progress> ClaimReservation::await_devices() {
  for (const Entry& entry : entries_) {
    const auto& written = entry.claim->metadata;
    const bool cached = context_.claims->version() >= api::version_number(written.resource_version);
    const ResourceClaimPointer claim = cached ? context_.claims->get(written.namespace_, written.name) : entry.claim;
    if (!claim) return Status::internal(fmt::format("ResourceClaim {}: was deleted in the meantime", written.name));
    TRY_ASSIGN(const auto wait, binding_wait(*claim, context_.clock->now(), context_.binding_timeout));
    if (!wait) continue;
    const Duration until = context_.clock->monotonic() + *wait;
    if (std::exchange(waited_, true)) return Progress{false, until};
    return Progress{false, until, "BindingConditionsPending", "binding conditions for device"};
  }
  return Progress{};
}

}  // namespace trireme::scheduler::plugins
