#include "controllers/attachdetach/attach_detach_controller.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "api/codec.h"
#include "api/volumes.h"
#include "base/first_failure.h"
#include "base/log.h"
#include "base/text.h"
#include "client/csi_names.h"
#include "controllers/persistentvolume/persistent_volume_binder.h"
#include "controllers/support/end_of_pass.h"
#include "controllers/support/nodes.h"

namespace trireme::controllers {

using api::corev1::Node;
using api::corev1::PersistentVolume;
using api::corev1::PersistentVolumeClaim;
using api::corev1::Pod;
using api::storagev1::CSIDriver;
using api::storagev1::VolumeAttachment;

namespace {

constexpr std::string_view kByNode = "node";
constexpr std::string_view kByVolume = "volume";
// A node that does not answer holds a volume no longer than this (upstream's maxWaitForUnmountDuration).
constexpr Duration kMaxHold = std::chrono::minutes(6);

bool may_be_shared(const PersistentVolume& volume) {
  return std::ranges::any_of(volume.spec.access_modes, [](const std::string& mode) {
    return mode == api::corev1::kReadWriteMany || mode == api::corev1::kReadOnlyMany;
  });
}

bool is_managed(const Node& node) { return node.metadata.annotations.get(api::kManagedAttach) == "true"; }

/// As upstream's metrics name a driver.
std::string plugin_name(std::string_view driver) { return fmt::format("kubernetes.io/csi:{}", driver); }

bool any_runs(const std::vector<api::corev1::ContainerStatus>& containers) {
  return std::ranges::any_of(containers,
                             [](const auto& each) { return !each.state.terminated && !each.state.waiting; });
}

/// The pod needs no volume any more: it has finished, or is being deleted and none of its containers runs.
bool is_over(const Pod& pod) {
  if (is_finished(pod)) return true;
  const auto& status = pod.status;
  return pod.metadata.deletion_timestamp && !any_runs(status.init_container_statuses) &&
         !any_runs(status.container_statuses) && !any_runs(status.ephemeral_container_statuses);
}

}  // namespace

AttachDetachController::AttachDetachController(const ControllerContext& context)
    : Controller(context, "persistentvolume-attach-detach-controller"),
      pods_(context.informers->informer<Pod>()),
      claims_(context.informers->informer<Claim>()),
      volumes_(context.informers->informer<Volume>()),
      nodes_(context.informers->informer<Node>()),
      attachments_(context.informers->informer<Attachment>()),
      drivers_(context.informers->informer<CSIDriver>()),
      events_(context.events->recorder("attachdetach-controller")),
      forced_("attach_detach_controller_attachdetach_controller_forced_detaches",
              "Number of times the A/D Controller performed a forced detach", {"reason"}) {
  index_by_node(pods_);
  index_by_claim(pods_);
  attachments_.add_index(std::string(kByNode),
                         [](const Attachment& each) -> std::vector<std::string> { return {each.spec.node_name}; });
  attachments_.add_index(std::string(kByVolume), [](const Attachment& each) -> std::vector<std::string> {
    if (!each.spec.source.persistent_volume_name) return {};
    return {*each.spec.source.persistent_volume_name};
  });
  pods_.add_handler([this](const PodPointer& before, const PodPointer& after) {
    const bool bound = after && (!before || before->spec.node_name != after->spec.node_name);
    const bool ended = !after || (before && is_over(*before) != is_over(*after));
    if (bound || ended) enqueue_node_of(after ? *after : *before);
  });
  claims_.add_handler([this](const auto& before, const auto& after) {
    if (!after || after->spec.volume_name.empty()) return;
    if (before && before->status.phase == after->status.phase) return;
    enqueue_users_of(after->metadata.namespace_, after->metadata.name);
  });
  volumes_.add_handler([this](const auto& before, const auto& after) {
    const auto& volume = after ? after : before;
    if (before && after) return;
    if (!volume->spec.persistent_volume_source.csi || !volume->spec.claim_ref) return;
    enqueue_users_of(volume->spec.claim_ref->namespace_, volume->spec.claim_ref->name);
  });
  nodes_.add_handler(
      [this](const auto& before, const auto& after) { enqueue((after ? after : before)->metadata.name); });
  attachments_.add_handler([this](const AttachmentPointer& before, const AttachmentPointer& after) {
    const Attachment& attachment = after ? *after : *before;
    enqueue(attachment.spec.node_name);
    if (after || !attachment.spec.source.persistent_volume_name) return;
    // Another node may have waited for it.
    const auto volume = volumes_.get("", *attachment.spec.source.persistent_volume_name);
    if (volume && volume->spec.claim_ref) {
      enqueue_users_of(volume->spec.claim_ref->namespace_, volume->spec.claim_ref->name);
    }
  });
}

void AttachDetachController::enqueue_node_of(const Pod& pod) {
  const bool concerned =
      std::ranges::any_of(pod.spec.volumes, [&](const auto& volume) { return !api::claim_name(pod, volume).empty(); });
  if (concerned && !pod.spec.node_name.empty()) enqueue(pod.spec.node_name);
}

void AttachDetachController::enqueue_users_of(const std::string& ns, const std::string& claim) {
  for (const PodPointer& pod : pods_.by_index(kPodsByClaim, fmt::format("{}/{}", ns, claim))) enqueue_node_of(*pod);
}

std::shared_ptr<const PersistentVolume> AttachDetachController::attachable(const Pod& pod,
                                                                           const api::corev1::Volume& volume) const {
  const std::string name = api::claim_name(pod, volume);
  if (name.empty()) return nullptr;
  const auto claim = claims_.get(pod.metadata.namespace_, name);
  if (!claim || claim->status.phase != api::corev1::kClaimBound) return nullptr;
  if (volume.volume_source.ephemeral && !api::check_ephemeral_owner(pod, *claim).ok()) return nullptr;
  auto found = volumes_.get("", claim->spec.volume_name);
  if (!found || !found->spec.persistent_volume_source.csi || !api::is_bound_to(*found, *claim)) return nullptr;
  const auto driver = drivers_.get("", found->spec.persistent_volume_source.csi->driver);
  if (driver && !driver->spec.attach_required.value_or(true)) return nullptr;
  return found;
}

std::map<std::string, AttachDetachController::Wanted> AttachDetachController::wanted_on(const std::string& node) const {
  std::map<std::string, Wanted> wanted;
  for (const PodPointer& pod : pods_.by_index(kPodsByNode, node)) {
    if (is_over(*pod)) continue;
    for (const auto& volume : pod->spec.volumes) {
      auto found = attachable(*pod, volume);
      if (!found) continue;
      const auto& source = *found->spec.persistent_volume_source.csi;
      Wanted& entry = wanted[client::attachment_name(source.volume_handle, source.driver, node)];
      entry.volume = std::move(found);
      entry.pods.push_back(pod);
    }
  }
  return wanted;
}

bool AttachDetachController::is_taken(const std::string& node, const Wanted& wanted) {
  const std::string& name = wanted.volume->metadata.name;
  if (may_be_shared(*wanted.volume)) return false;
  std::set<std::string> holders;
  for (const AttachmentPointer& each : attachments_.by_index(kByVolume, name)) {
    if (each->spec.node_name != node) holders.insert(each->spec.node_name);
  }
  if (holders.empty()) return false;
  std::vector<std::string> users;
  const auto& claim = wanted.volume->spec.claim_ref;
  for (const PodPointer& pod : pods_.by_index(kPodsByClaim, fmt::format("{}/{}", claim->namespace_, claim->name))) {
    if (holders.contains(pod->spec.node_name) && !is_over(*pod)) users.push_back(pod->metadata.name);
  }
  const std::string why = users.empty()
                              ? "Volume is already exclusively attached to one node and can't be attached to another"
                              : fmt::format("Volume is already used by pod(s) {}", join_texts(users, ", "));
  for (const PodPointer& pod : wanted.pods) {
    events_.warning(*pod, "FailedAttachVolume", fmt::format("Multi-Attach error for volume \"{}\" {}", name, why));
  }
  return true;
}

Status AttachDetachController::attach(const std::string& node, const std::string& name, const Wanted& wanted) {
  if (is_taken(node, wanted)) return {};  // The other attachment's end calls again.
  Attachment attachment;
  attachment.metadata.name = name;
  attachment.spec.attacher = wanted.volume->spec.persistent_volume_source.csi->driver;
  attachment.spec.node_name = node;
  attachment.spec.source.persistent_volume_name = wanted.volume->metadata.name;
  const Status made = client().create(attachment).status();
  return made.is(Reason::kAlreadyExists) ? Status() : made;
}

std::string AttachDetachController::own_volume(const Attachment& attachment, const Node* node) const {
  const auto& spec = attachment.spec;
  if (!spec.source.persistent_volume_name) return {};
  const auto volume = volumes_.get("", *spec.source.persistent_volume_name);
  if (volume && volume->spec.persistent_volume_source.csi) {
    const auto& source = *volume->spec.persistent_volume_source.csi;
    const bool own =
        client::attachment_name(source.volume_handle, source.driver, spec.node_name) == attachment.metadata.name;
    return own ? client::unique_volume_name(source) : std::string();
  }
  if (!node) return {};
  // The PersistentVolume is deleted, but the node's status still has the handle.
  const std::string prefix = fmt::format("kubernetes.io/csi/{}^", spec.attacher);
  for (const auto& each : node->status.volumes_attached) {
    if (!each.name.starts_with(prefix)) continue;
    const std::string_view handle = std::string_view(each.name).substr(prefix.size());
    if (client::attachment_name(handle, spec.attacher, spec.node_name) == attachment.metadata.name) return each.name;
  }
  return {};
}

AttachDetachController::Hold AttachDetachController::hold(const Node* node, const Attachment& attachment,
                                                          const std::string& unique_name) {
  if (node && std::ranges::count(node->status.volumes_in_use, unique_name) == 0) return {};
  if (node && is_out_of_service(*node)) return {.left = {}, .forced_by = "out-of-service"};
  if (context().options.disable_force_detach_on_timeout) return {.left = Duration::zero(), .forced_by = {}};
  const Duration now = clock().monotonic();
  const Duration since = unwanted_since_.emplace(attachment.metadata.name, now).first->second;
  const Duration left = since + kMaxHold - now;
  // A healthy node lets go by itself and says so.
  if (node && is_ready(*node)) return {.left = Duration::zero(), .forced_by = {}};
  // The machine of a deleted Node may still write, like that of a silent one.
  if (left > Duration::zero()) return {.left = left, .forced_by = {}};
  log::warning("Detaching a volume by force", {{"node", attachment.spec.node_name}, {"volume", unique_name}});
  return {.left = {}, .forced_by = "timeout"};
}

Status AttachDetachController::show_attached(const Node& node, const std::map<std::string, std::string>& attached,
                                             const std::map<std::string, Wanted>& wanted) {
  api::corev1::NodeStatus shown;
  for (const auto& [unique_name, attachment] : attached) {
    shown.volumes_attached.emplace_back().name = unique_name;
  }
  const auto& present = node.status.volumes_attached;
  const auto same_name = [](const auto& a, const auto& b) { return a.name == b.name; };
  if (std::ranges::equal(present, shown.volumes_attached, same_name)) return {};
  std::string list = "[";
  for (const auto& each : shown.volumes_attached) list += (list.size() > 1 ? "," : "") + api::encode_json(each);
  const Status written = client()
                             .patch<Node>("", node.metadata.name, client::PatchType::kStrategicMerge,
                                          "{\"status\":{\"volumesAttached\":" + list + "]}}", "status")
                             .status();
  if (!written.ok()) return written;
  for (const auto& [unique_name, attachment] : attached) {
    const bool news =
        std::ranges::none_of(present, [&name = unique_name](const auto& each) { return each.name == name; });
    const auto found = wanted.find(attachment);
    if (!news || found == wanted.end()) continue;
    for (const PodPointer& pod : found->second.pods) {
      events_.normal(
          *pod, "SuccessfulAttachVolume",
          fmt::format("AttachVolume.Attach succeeded for volume \"{}\" ", found->second.volume->metadata.name));
    }
  }
  return {};
}

Result<Outcome> AttachDetachController::reconcile(const std::string& key) {
  const auto node = nodes_.get("", key);
  if (node && !is_managed(*node)) return Outcome::done();  // Its kubelet attaches and detaches.
  // Pods keep their volumes while they exist, also when their Node is deleted.
  const auto wanted = wanted_on(key);

  std::map<std::string, std::string> attached;                            // Unique name to attachment.
  std::vector<std::pair<AttachmentPointer, std::string_view>> to_detach;  // and what forces it
  std::set<std::string> present;
  Duration again = Duration::zero();
  for (const AttachmentPointer& each : attachments_.by_index(kByNode, key)) {
    const std::string& name = each->metadata.name;
    present.insert(name);
    const auto found = wanted.find(name);
    if (found != wanted.end()) unwanted_since_.erase(name);
    if (each->metadata.deletion_timestamp) continue;
    const std::string unique_name = own_volume(*each, node.get());
    if (unique_name.empty()) continue;  // Another client made it, and looks after it.
    if (found == wanted.end()) {
      const Hold held = hold(node.get(), *each, unique_name);
      if (!held.left) {
        to_detach.emplace_back(each, held.forced_by);
        continue;
      }
      if (*held.left > Duration::zero() && (again == Duration::zero() || *held.left < again)) again = *held.left;
    } else if (each->status.attach_error && !each->status.attached) {
      for (const PodPointer& pod : found->second.pods) {
        events_.warning(*pod, "FailedAttachVolume",
                        fmt::format("AttachVolume.Attach failed for volume \"{}\" : {}",
                                    found->second.volume->metadata.name, each->status.attach_error->message));
      }
    }
    if (each->status.attached) attached.emplace(unique_name, name);
  }

  // The node must not start to use what is about to go: it is told first.
  FirstFailure failure;
  if (node) failure.note(show_attached(*node, attached, wanted));
  if (!failure.status().ok()) to_detach.clear();
  for (const auto& [each, forced_by] : to_detach) {
    const Status removed = client().remove<Attachment>("", each->metadata.name);
    if (!removed.ok() && !removed.is(Reason::kNotFound)) {
      failure.note(removed);
      continue;
    }
    if (removed.ok() && !forced_by.empty()) forced_.add({std::string(forced_by)});
    unwanted_since_.erase(each->metadata.name);
  }
  for (const auto& [name, entry] : wanted) {
    if (node && !present.contains(name)) failure.note(attach(key, name, entry));
  }
  return end_of_pass(*this, key, failure.status(), again);
}

void AttachDetachController::print_metrics(std::string& out) const {
  std::map<metrics::Labels, size_t> in_use;
  std::map<metrics::Labels, size_t> total;
  for (const auto& node : nodes_.list()) {
    for (const auto& [attachment, wanted] : wanted_on(node->metadata.name)) {
      const std::string plugin = plugin_name(wanted.volume->spec.persistent_volume_source.csi->driver);
      in_use[{node->metadata.name, plugin}] += wanted.pods.size();
      if (is_managed(*node)) ++total[{plugin, "desired_state_of_world"}];
    }
  }
  for (const AttachmentPointer& each : attachments_.list()) {
    if (each->status.attached) ++total[{plugin_name(each->spec.attacher), "actual_state_of_world"}];
  }
  const auto gauge = [&](std::string_view name, std::string_view help, const metrics::Labels& labels,
                         const std::map<metrics::Labels, size_t>& values) {
    metrics::print_head(out, name, "gauge", help);
    for (const auto& [each, value] : values)
      out += fmt::format("{}{} {}\n", name, metrics::label_text(labels, each), value);
  };
  gauge("storage_count_attachable_volumes_in_use", "Measure number of volumes in use", {"node", "volume_plugin"},
        in_use);
  gauge("attachdetach_controller_total_volumes", "Number of volumes in A/D Controller", {"plugin_name", "state"},
        total);
  forced_.print(out);
}

}  // namespace trireme::controllers
