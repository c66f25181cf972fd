#include "kubelet/csi/expansion.h"

#include "api/volumes.h"

namespace trireme::kubelet {

Result<bool> expand_on_node(client::Client& client, const api::corev1::ObjectReference& reference,
                            const std::function<Status(int64_t bytes)>& expand) {
  TRY_ASSIGN(auto claim, client.get<api::corev1::PersistentVolumeClaim>(reference.namespace_, reference.name));
  const std::string stage = claim.status.allocated_resource_statuses.get("storage");
  const bool is_nodes_turn = stage == "NodeResizePending" || stage == "NodeResizeInProgress";
  // Older resizers set no stage; for them only the sizes tell.
  if (!is_nodes_turn && (!stage.empty() || api::requested_storage(claim) <= claim.status.capacity.get("storage")))
    return false;
  TRY_ASSIGN(const auto volume, client.get<api::corev1::PersistentVolume>("", claim.spec.volume_name));
  const Quantity size = api::storage_capacity(volume);
  if (!is_nodes_turn && size <= claim.status.capacity.get("storage")) return false;
  if (stage == "NodeResizePending") {
    claim.status.allocated_resource_statuses["storage"] = "NodeResizeInProgress";
    TRY_ASSIGN(claim, client.update_status(claim));
  }
  TRY(expand(size.value()));
  claim.status.capacity["storage"] = size;
  claim.status.allocated_resource_statuses.erase("storage");
  std::erase_if(claim.status.conditions, [](const auto& condition) {
    return condition.type == "Resizing" || condition.type == "FileSystemResizePending" ||
           condition.type.ends_with("ResizeError");
  });
  TRY(client.update_status(claim).status());
  return true;
}

}  // namespace trireme::kubelet
