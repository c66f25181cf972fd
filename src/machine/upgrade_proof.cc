#include "machine/upgrade_proof.h"

#include <algorithm>
#include <initializer_list>

#include "linux/build_id.h"
#include "upgrade/record.h"

namespace trireme::machine {

bool is_on_trial(const upgrade::Record& record) {
  return record.phase == upgrade::Phase::kTrial && record.build == linux::build_id();
}

Status prove_upgrade(const config::DataFolder& folder, Supervision& supervision, controlplane::ControlPlane* plane,
                     NodeParts* node) {
  const upgrade::Record record = upgrade::read_record(folder);
  if (!is_on_trial(record)) return {};
  // An upgrade may be the attempt to repair a machine, so it need not prove what did not work before.
  const auto was_broken = [&](std::initializer_list<PartName> parts) {
    return std::ranges::any_of(
        parts, [&](PartName part) { return std::ranges::count(record.unhealthy_before, text_of(part)) > 0; });
  };
  using enum PartName;
  if (was_broken({kDisk, kStore, kEtcd, kWatches}) || std::ranges::count(record.unhealthy_before, "connection") > 0)
    return {};
  if (was_broken({kFolders, kKernel, kRuntime, kNode, kNodeReady, kPods})) node = nullptr;
  const auto depth = record.has_tried_cluster ? node::TrialDepth::kCluster : node::TrialDepth::kStart;
  supervision.parts().add({.name = PartName::kTrial,
                           .needs = node != nullptr ? std::vector{PartName::kNode} : std::vector<PartName>(),
                           .remedy = "The upgrade returns to the earlier program if this lasts",
                           .reconcile = [folder, plane, node, depth](const std::stop_token& stop) -> Status {
                             if (!is_on_trial(upgrade::read_record(folder))) return {};
                             if (plane != nullptr) TRY(plane->try_commit().with_context("a test write failed"));
                             return node != nullptr ? node->run_trial(depth, stop).status() : Status();
                           },
                           // The other parts watch the store and the node from here on.
                           .check = [](const std::stop_token&) { return Status(); }});
  return supervision.await("proof of the upgrade", {PartName::kTrial});
}

}  // namespace trireme::machine
