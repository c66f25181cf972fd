#include "operations/restore/volume_orders.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <utility>

#include "api/conditions.h"
#include "api/local_path.h"
#include "api/names.h"
#include "api/volumes.h"
#include "base/log.h"
#include "base/wait_notice.h"
#include "controllers/localpath/local_path_provisioner.h"
#include "host/journal.h"
#include "offsite/claim_users.h"

namespace trireme::operations {
namespace {

using api::corev1::PersistentVolume;
using api::corev1::PersistentVolumeClaim;
using offsite::RestoreOrder;
using Names = std::vector<std::string>;

/// In the record, while a PersistentVolume is recreated for another node: the new object.
constexpr std::string_view kMovingPrefix = "moving.";

bool has_ready_condition(const api::corev1::Node& node) {
  return api::is_condition_true(node.status.conditions, api::corev1::kNodeReady);
}

Result<bool> is_node_ready(client::Client admin, const std::string& name) {
  const auto node = admin.get<api::corev1::Node>("", name);
  if (node.status().is(Reason::kNotFound)) return false;
  TRY(node.status());
  return has_ready_condition(*node);
}

/// A node without the copier would also start pods on a volume that waits for its data.
Status check_has_copier(const api::corev1::Node& node) {
  if (node.metadata.annotations.contains(api::kLocalPathCopier)) return {};
  return Status::bad_request(
      fmt::format("node {} runs a release without off-site backups: upgrade it first", node.metadata.name));
}

Result<api::corev1::Node> node_with_volumes(client::Client& admin, const std::string& name) {
  auto node = admin.get<api::corev1::Node>("", name);
  if (node.status().is(Reason::kNotFound))
    return Status::not_found(fmt::format("there is no node {}: join it first, or name another with --to", name));
  if (node.ok() && !node->metadata.annotations.get(api::kLocalPathRoot).starts_with('/'))
    return Status::bad_request(fmt::format("node {} offers no local volumes", name));
  if (node.ok()) TRY(check_has_copier(*node));
  return node;
}

void set_order(PersistentVolume& volume, const RestoreOrder& order) {
  volume.metadata.annotations.insert_or_assign(api::kLocalPathRestore, api::to_json(order.value()));
}

/// The node may have finished the order already.
Status verify_placed(client::Client& admin, const Names& volumes, const std::string& node) {
  for (const std::string& name : volumes) {
    TRY_ASSIGN(const PersistentVolume volume, admin.get<PersistentVolume>("", name));
    if (volume.metadata.annotations.get(api::kLocalPathNode) != node)
      return Status::internal(fmt::format("the volume {} is not on node {}", name, node));
  }
  return {};
}

/// A volume that the claim will be bound to, whether it exists yet or not.
Result<PersistentVolume> volume_for_claim(client::Client& admin, const ClaimRestore& request, const offsite::View& view,
                                          const std::optional<PersistentVolumeClaim>& existing) {
  const offsite::Entry source = offsite::Entry::parse(view.record.data.get(offsite::key_of_volume(request.source)));
  PersistentVolumeClaim claim = existing.value_or(PersistentVolumeClaim());
  if (!existing) {
    const size_t slash = request.claim.find('/');
    claim.metadata.namespace_ = request.claim.substr(0, slash);
    claim.metadata.name = request.claim.substr(slash + 1);
    claim.spec.access_modes = {std::string(api::corev1::kReadWriteOnce)};
    claim.spec.storage_class_name = source.storage_class;
    TRY_ASSIGN(claim.spec.resources.requests["storage"], Quantity::parse(source.capacity));
  }
  const std::string uid = std::exchange(claim.metadata.uid, api::new_uuid(api::system_random));
  TRY_ASSIGN(auto storage_class, admin.get<api::storagev1::StorageClass>("", api::class_of(claim)));
  if (source.reclaim_policy == api::corev1::kPersistentVolumeReclaimRetain)
    storage_class.reclaim_policy = source.reclaim_policy;
  TRY_ASSIGN(const auto node, node_with_volumes(admin, request.node.empty() ? source.node : request.node));
  PersistentVolume volume = controllers::local_path_volume(claim, storage_class, node);
  if (volume.spec.claim_ref) volume.spec.claim_ref->uid = uid;
  return volume;
}

Status check_pods_can_restart(client::Client& admin, const std::string& claim) {
  TRY_ASSIGN(const auto pods, offsite::users_of_claim(admin, claim));
  for (const api::corev1::Pod& pod : pods) {
    if (offsite::has_controller(pod) || pod.status.phase != api::corev1::kPodRunning) continue;
    return {Reason::kConflict, fmt::format("the pod {} uses the claim, and nothing would recreate it: delete it first",
                                           pod.metadata.name)};
  }
  return {};
}

/// The same volume on `node`. Its node and path cannot be changed in place.
PersistentVolume moved_to(const PersistentVolume& old, const api::corev1::Node& node) {
  PersistentVolume volume;
  volume.metadata.name = old.metadata.name;
  volume.metadata.labels = old.metadata.labels;
  volume.metadata.annotations = old.metadata.annotations;
  volume.metadata.finalizers = old.metadata.finalizers;
  volume.spec = old.spec;
  controllers::place_local_volume(volume, api::local_path_directory(old), node);
  return volume;
}

/// The record keeps the new object from before the old one is deleted. A claim whose volume is missing is Lost, and is
/// bound again when the volume returns.
Status recreate(client::Client& admin, const PersistentVolume& wanted) {
  const std::string& name = wanted.metadata.name;
  const std::string key = std::string(kMovingPrefix) + name;
  TRY(offsite::write_key(admin, key, api::encode_json(wanted)));
  const auto present = admin.get<PersistentVolume>("", name);
  if (!present.status().is(Reason::kNotFound)) TRY(present.status());
  const bool is_placed =
      present.ok() && !present->metadata.deletion_timestamp &&
      present->spec.persistent_volume_source.local->path == wanted.spec.persistent_volume_source.local->path &&
      present->metadata.annotations.get(api::kLocalPathNode) == wanted.metadata.annotations.get(api::kLocalPathNode);
  if (present.ok() && !is_placed) {
    TRY(admin.remove<PersistentVolume>("", name, {.uid = present->metadata.uid}));
    const Status freed =
        admin.patch<PersistentVolume>("", name, client::PatchType::kMerge, R"({"metadata":{"finalizers":null}})")
            .status();
    if (!freed.is(Reason::kNotFound)) TRY(freed);
  }
  if (!is_placed) TRY(admin.create(wanted).status());
  return offsite::write_key(admin, key, std::nullopt);
}

/// The volumes of `node`, and those whose move from it was interrupted.
Result<std::map<std::string, PersistentVolume>> volumes_to_restore(client::Client& admin, const NodeRestore& request) {
  std::map<std::string, PersistentVolume> volumes;
  TRY_ASSIGN(const offsite::View view, offsite::read_view(admin));
  for (const auto& [key, json] : view.record.data) {
    if (!key.starts_with(kMovingPrefix)) continue;
    TRY_ASSIGN(PersistentVolume volume, api::decode_json<PersistentVolume>(json));
    if (!api::local_path_directory(volume).empty() &&
        volume.metadata.annotations.get(api::kLocalPathNode) == request.to) {
      volume.metadata.annotations.erase(api::kLocalPathNode);  // So that it counts as not placed.
      volumes[key.substr(kMovingPrefix.size())] = std::move(volume);
    }
  }
  for (const offsite::Item& item : view.volumes) {
    if (item.entry.node != request.from || volumes.contains(item.volume)) continue;
    TRY_ASSIGN(volumes[item.volume], admin.get<PersistentVolume>("", item.volume));
  }
  return volumes;
}

}  // namespace

Result<std::string> obstacle_on_node(client::Client admin, const std::string& name) {
  const auto node = admin.get<api::corev1::Node>("", name);
  if (!node.status().is(Reason::kNotFound)) TRY(node.status());
  if (!node.ok() || !has_ready_condition(*node)) return fmt::format("node {} is not Ready", name);
  return check_has_copier(*node).message();
}

Result<Names> restore_claim(const Runner& runner, client::Client admin, const ClaimRestore& request) {
  const size_t slash = request.claim.find('/');
  const auto claim = admin.get<PersistentVolumeClaim>(request.claim.substr(0, slash), request.claim.substr(slash + 1));
  if (!claim.status().is(Reason::kNotFound)) TRY(claim.status());
  TRY_ASSIGN(const offsite::View view, offsite::read_view(admin));
  const std::string bound = claim.ok() ? claim->spec.volume_name : "";
  const auto target = std::ranges::find_if(view.volumes, [&](const offsite::Item& item) {
    return bound.empty() ? item.is_awaiting_claim && item.entry.claim == request.claim : item.volume == bound;
  });
  if (!bound.empty() && target == view.volumes.end())
    return Status::bad_request(fmt::format("the volume of {} is not one of local-path", request.claim));
  RestoreOrder order =
      RestoreOrder::make(RestoreOrder::Mode::kMoved, request.source, {request.copy.id}, runner.host.clock->now());
  std::string volume;
  std::string node;
  Step step{fmt::format("restore {} from the copy of {} ({})", request.claim, request.copy.time.to_string(),
                        offsite::describe(request.copy.verdict))};
  if (target == view.volumes.end()) {
    TRY_ASSIGN(PersistentVolume created,
               volume_for_claim(admin, request, view, claim.ok() ? std::optional(*claim) : std::nullopt));
    set_order(created, order);
    volume = created.metadata.name;
    node = created.metadata.annotations.get(api::kLocalPathNode);
    step.run = [&admin, created] { return admin.create(created).status(); };
  } else {
    volume = target->volume;
    node = target->entry.node;
    if (!request.node.empty() && request.node != node)
      return Status::bad_request(fmt::format("flag --to: {} has a volume on node {}", request.claim, node));
    TRY(check_pods_can_restart(admin, request.claim));
    // A volume that is waiting for its data must continue to wait after a failure.
    if (!target->restore || target->restore->mode == RestoreOrder::Mode::kReplace)
      order.mode = RestoreOrder::Mode::kReplace;
    const bool is_under_way = offsite::View::is_restore_due(*target, runner.host.clock->now()) &&
                              target->restore->choice.id == request.copy.id;
    if (is_under_way) order = *target->restore;
    step.run = [&] { return offsite::order_restore(admin, volume, order); };
  }
  TRY_ASSIGN(const bool is_ready, is_node_ready(admin, node));
  if (!is_ready) {
    return Status::unavailable(fmt::format(
        "node {0} is not Ready. If it is lost: `trireme offsite restore-node {0} --to NODE`, or --to for a new claim",
        node));
  }
  TRY(node_with_volumes(admin, node).status());
  TRY(runner.run({.command = "trireme offsite restore",
                  .steps = {step, {"", [&] { return offsite::wake_node(admin, node, order.id); }}},
                  .verify = [&] { return verify_placed(admin, {volume}, node); }}));
  return runner.dry_run ? Names() : Names{volume};
}

Result<Names> restore_node(const Runner& runner, client::Client admin, const NodeRestore& request) {
  TRY_ASSIGN(const auto node, node_with_volumes(admin, request.to));
  TRY_ASSIGN(const bool is_ready, is_node_ready(admin, request.from));
  if (is_ready && request.from != request.to) {
    return Status(Reason::kConflict, fmt::format("node {0} is Ready, and its data may be newer than the copies. If it "
                                                 "is lost, run `kubectl delete node {0}` first",
                                                 request.from));
  }
  TRY_ASSIGN(const auto volumes, volumes_to_restore(admin, request));
  if (volumes.empty()) {
    if (!runner.dry_run) host::Journal::forget(runner.host.data, "trireme offsite restore-node");
    return Status::not_found(
        fmt::format("node {} has no local volumes; `trireme offsite list` shows all", request.from));
  }
  const auto mode =
      request.from == request.to || request.is_renamed ? RestoreOrder::Mode::kIfMissing : RestoreOrder::Mode::kMoved;
  Names names;
  Plan plan{.command = "trireme offsite restore-node",
            .verify = [&] { return verify_placed(admin, names, request.to); }};
  for (const auto& [name, old] : volumes) {
    names.push_back(name);
    // An order that is pending knows which copy was meant, and whether a directory is outdated.
    const std::optional<RestoreOrder> pending = offsite::item_of(old, {}).restore;
    RestoreOrder order = RestoreOrder::make(mode, name, {.before = request.before}, runner.host.clock->now());
    if (pending) order.source = pending->source;
    if (pending && !request.before) order.choice = pending->choice;
    if (pending && pending->mode == RestoreOrder::Mode::kMoved && !request.is_renamed) order.mode = pending->mode;
    PersistentVolume volume = moved_to(old, node);
    set_order(volume, order);
    const bool stays =
        old.metadata.annotations.get(api::kLocalPathNode) == request.to &&
        old.spec.persistent_volume_source.local->path == volume.spec.persistent_volume_source.local->path;
    plan.steps.push_back({fmt::format("restore {} on node {}", offsite::item_of(old, {}).name(), request.to),
                          [&admin, volume, order, stays] {
                            return stays ? offsite::order_restore(admin, volume.metadata.name, order)
                                         : recreate(admin, volume);
                          }});
  }
  plan.steps.push_back({"", [&] { return offsite::wake_node(admin, request.to, api::new_uuid(api::system_random)); }});
  TRY(runner.run(std::move(plan)));
  return runner.dry_run ? Names() : names;
}

Status await_restores(const client::Client& admin, Names volumes, Clock& clock) {
  size_t failures = 0;
  for (WaitNotice notice(clock); !volumes.empty(); clock.sleep_for(std::chrono::milliseconds(500), {})) {
    TRY_ASSIGN(const offsite::View view, offsite::read_view(admin));
    // The view's record is older than its volumes, so it may lack the result of an order that is already withdrawn.
    TRY_ASSIGN(const api::corev1::ConfigMap record, offsite::read_record(admin));
    for (const std::string& volume : Names(volumes)) {
      const auto item = std::ranges::find(view.volumes, volume, &offsite::Item::volume);
      if (item == view.volumes.end()) return Status::not_found(fmt::format("the volume {} was deleted", volume));
      const offsite::Attempt attempt = offsite::Entry::parse(record.data.get(offsite::key_of_volume(volume))).restore;
      if (item->restore && (attempt.id != item->restore->id || attempt.error.empty())) {
        TRY_ASSIGN(const bool is_ready, is_node_ready(admin, item->entry.node));
        if (!is_ready)
          return Status::unavailable(
              fmt::format("node {} is not Ready; it restores its volumes when it returns", item->entry.node));
        notice.show(fmt::format("node {} is restoring, and continues without this command", item->entry.node));
        continue;
      }
      log::print(
          fmt::format("{}: {}\n", item->name(), attempt.error.empty() ? attempt.note : "failed: " + attempt.error));
      failures += attempt.error.empty() ? 0 : 1;
      std::erase(volumes, volume);
    }
  }
  return failures == 0 ? Status() : Status::internal(fmt::format("{} of the volumes could not be restored", failures));
}

}  // namespace trireme::operations
