#include "kubelet/csi/expansion.h"

#include <algorithm>

#include "api/conditions.h"
#include "api/volumes.h"
#include "kubelet/csi/driver.h"

namespace trireme::kubelet {
namespace {

using Claim = api::corev1::PersistentVolumeClaim;

constexpr const char* kNodeResizeError = "NodeResizeError";

bool expands_on_each_node(const Claim& claim) {
  return std::ranges::count(claim.spec.access_modes, api::corev1::kReadWriteMany) > 0 &&
         !claim.metadata.annotations.contains("volume.kubernetes.io/node-expansion-not-required");
}

/// An expansion is infeasible, and is not tried again, if the driver rejects the size or the user has given it up.
void record_resize_failure(client::Client& client, Claim claim, const Quantity& size, const Status& failure,
                           WallTime now) {
  const bool given_up =
      api::requested_storage(claim) != size && api::is_condition_true(claim.status.conditions, kNodeResizeError);
  if (given_up || failure.is(Reason::kBadRequest) || failure.is(Reason::kNotFound))
    claim.status.allocated_resource_statuses["storage"] = "NodeResizeInfeasible";
  api::corev1::PersistentVolumeClaimCondition condition;
  condition.type = kNodeResizeError;
  condition.status = api::corev1::kConditionTrue;
  condition.message = "failed to expand pvc with " + failure.message();
  api::set_condition(claim.status.conditions, std::move(condition), now);
  (void)client.update_status(claim);  // The next attempt writes it again.
}

}  // namespace

Result<bool> expand_on_node(client::Client& client, const api::corev1::ObjectReference& reference, WallTime now,
                            Quantity& size_on_node, const std::function<Status(int64_t bytes)>& expand) {
  TRY_ASSIGN(auto claim, client.get<Claim>(reference.namespace_, reference.name));
  const Quantity reported = claim.status.capacity.get("storage");
  if (size_on_node.is_zero()) size_on_node = reported;
  const std::string stage = claim.status.allocated_resource_statuses.get("storage");
  if (stage.empty() && size_on_node < reported && expands_on_each_node(claim)) {
    TRY(expand(reported.value()));
    size_on_node = reported;
    return true;
  }
  const bool is_nodes_turn = stage == "NodeResizePending" || stage == "NodeResizeInProgress";
  // Older resizers set no stage; for them only the sizes tell.
  if (!is_nodes_turn && (!stage.empty() || api::requested_storage(claim) <= reported)) return false;
  TRY_ASSIGN(const auto volume, client.get<api::corev1::PersistentVolume>("", claim.spec.volume_name));
  const Quantity size = api::storage_capacity(volume);
  if (!is_nodes_turn && size <= reported) return false;
  if (stage == "NodeResizePending") {
    claim.status.allocated_resource_statuses["storage"] = "NodeResizeInProgress";
    TRY_ASSIGN(claim, client.update_status(claim));
  }
  if (const Status expanded = expand(size.value()); !expanded.ok()) {
    if (is_nodes_turn && is_final(expanded)) record_resize_failure(client, std::move(claim), size, expanded, now);
    return expanded;
  }
  size_on_node = claim.status.capacity["storage"] = size;
  claim.status.allocated_resource_statuses.erase("storage");
  std::erase_if(claim.status.conditions, [](const auto& condition) {
    return condition.type == "Resizing" || condition.type == "FileSystemResizePending" ||
           condition.type.ends_with("ResizeError");
  });
  TRY(client.update_status(claim).status());
  return true;
}

}  // namespace trireme::kubelet
