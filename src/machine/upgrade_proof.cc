#include "machine/upgrade_proof.h"

#include <algorithm>
#include <initializer_list>

#include "linux/build_id.h"
#include "upgrade/record.h"

namespace trireme::machine {
namespace {

constexpr const char* kTrialPart = "trial";
constexpr Duration kTrialPodTimeout = std::chrono::seconds(30);

bool is_on_trial(const upgrade::Record& record) {
  return record.phase == upgrade::Phase::kTrial && record.build == linux::build_id();
}

}  // namespace

Status prove_upgrade(const config::DataFolder& folder, Supervision& supervision, controlplane::ControlPlane* plane,
                     NodeParts* node) {
  const upgrade::Record record = upgrade::read_record(folder);
  if (!is_on_trial(record)) return {};
  // An upgrade may be the attempt to repair a machine, so it need not prove what did not work before.
  const auto was_broken = [&](std::initializer_list<std::string_view> parts) {
    return std::ranges::find_first_of(record.unhealthy_before, parts) != record.unhealthy_before.end();
  };
  if (was_broken({"disk", "store", "etcd", "connection", "watches"})) return {};
  if (was_broken({"folders", "kernel", "runtime", "node", "node-ready"})) node = nullptr;
  supervision.parts().add({.name = kTrialPart,
                           .needs = node != nullptr ? std::vector<std::string>{"node"} : std::vector<std::string>(),
                           .remedy = "The upgrade returns to the earlier program if this lasts",
                           .reconcile = [folder, plane, node](const std::stop_token& stop) -> Status {
                             if (!is_on_trial(upgrade::read_record(folder))) return {};
                             if (plane != nullptr) TRY(plane->try_commit().with_context("a test write failed"));
                             return node != nullptr ? node->try_pod(kTrialPodTimeout, stop) : Status();
                           }});
  return supervision.await("proof of the upgrade", {kTrialPart});
}

}  // namespace trireme::machine
