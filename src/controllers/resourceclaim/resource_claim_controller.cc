#include "controllers/resourceclaim/resource_claim_controller.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/name_prefix.h"
#include "api/resource_claims.h"
#include "api/volumes.h"
#include "base/first_failure.h"
#include "controllers/support/finalizers.h"
#include "controllers/support/ownership.h"
#include "controllers/support/pods.h"
#include "controllers/support/statuses.h"

namespace trireme::controllers {
namespace {

constexpr int kClaimWorkers = 5;
constexpr std::string_view kPodsByResourceClaim = "resource claim";
constexpr const char* kClaimsByOwner = "owning pod";
constexpr std::string_view kClaimOfPod = "pod:";
constexpr std::string_view kClaimItself = "claim:";

/// No container of the pod runs, and none will.
bool is_done(const api::corev1::Pod& pod) {
  return is_finished(pod) || (pod.metadata.deletion_timestamp && pod.spec.node_name.empty());
}

/// The keys of the claims that the pod uses, as far as their names are known.
std::vector<std::string> claim_keys(const api::corev1::Pod& pod) {
  std::vector<std::string> keys;
  for (const auto& entry : api::claim_entries(pod)) {
    const std::string name = api::resource_claim_name(pod, entry).value_or("");
    if (!name.empty()) keys.push_back(fmt::format("{}/{}", pod.metadata.namespace_, name));
  }
  return keys;
}

/// "POD-ENTRY-". Both parts are shortened alike, so that the generated name shows some of each.
std::string claim_prefix(std::string_view pod, std::string_view entry) {
  constexpr size_t kLongest = 57;
  const size_t size = pod.size() + entry.size() + 2;
  if (size <= kLongest) return fmt::format("{}-{}-", pod, entry);
  return fmt::format("{}-{}", api::name_prefix(pod, std::max<size_t>(pod.size() * kLongest / size, 1)),
                     entry.substr(0, entry.size() * kLongest / size));
}

bool is_claim_for(const api::resourcev1::ResourceClaim& claim, const api::corev1::Pod& pod, const std::string& entry) {
  return claim.metadata.annotations.get(api::resourcev1::kPodResourceClaimAnnotation) == entry &&
         api::is_generated_for(claim, pod);
}

}  // namespace

ResourceClaimController::ResourceClaimController(const ControllerContext& context)
    : Controller(context, "resourceclaim-controller", kClaimWorkers),
      pods_(context.informers->informer<Pod>()),
      claims_(context.informers->informer<Claim>()),
      templates_(context.informers->informer<api::resourcev1::ResourceClaimTemplate>()),
      events_(context.events->recorder("resource_claim")) {
  pods_.add_index(std::string(kPodsByResourceClaim), claim_keys);
  claims_.add_index(kClaimsByOwner, [](const Claim& claim) {
    const auto* owner = controller_of(claim.metadata);
    return owner != nullptr ? std::vector{owner->uid} : std::vector<std::string>();
  });
  pods_.add_handler(
      [this](const PodPointer& before, const PodPointer& after) { on_pod(after ? *after : *before, !after); });
  claims_.add_handler([this](const auto& before, const auto& after) {
    const std::string key = client::key_of((after ? after : before)->metadata);
    if (after) enqueue(std::string(kClaimItself) + key);
    for (const PodPointer& pod : pods_.by_index(kPodsByResourceClaim, key)) on_pod(*pod, false);
  });
  static constexpr std::string_view kByTemplate = "claim-template";
  pods_.add_index(std::string(kByTemplate), [](const Pod& pod) {
    std::vector<std::string> keys;
    for (const auto& entry : pod.spec.resource_claims) {
      const auto& name = entry.resource_claim_template_name;
      if (name) keys.push_back(pod.metadata.namespace_ + "/" + *name);
    }
    return keys;
  });
  templates_.add_handler([this](const auto& before, const auto& after) {
    if (before) return;
    for (const PodPointer& pod : pods_.by_index(kByTemplate, client::key_of(after->metadata))) on_pod(*pod, false);
  });
}

void ResourceClaimController::on_pod(const Pod& pod, bool deleted) {
  if (pod.spec.resource_claims.empty() && !pod.status.extended_resource_claim_status) return;
  if (!deleted && !is_done(pod)) return enqueue(std::string(kClaimOfPod) + client::key_of(pod.metadata));
  for (const std::string& key : claim_keys(pod)) enqueue(std::string(kClaimItself) + key);
  const std::lock_guard lock(mutex_);
  for (const auto& entry : pod.spec.resource_claims) attempted_.erase({pod.metadata.uid, entry.name});
}

Result<Outcome> ResourceClaimController::reconcile(const std::string& key) {
  if (key.starts_with(kClaimItself)) {
    if (const auto claim = claims_.get(key.substr(kClaimItself.size()))) TRY(sync_claim(*claim));
    return Outcome::done();
  }
  const PodPointer pod = pods_.get(key.substr(kClaimOfPod.size()));
  if (!pod || pod->metadata.deletion_timestamp || is_finished(*pod)) return Outcome::done();
  const Status synced = sync_pod(*pod);
  if (!synced.ok() && !namespace_is_ending(synced)) return synced;
  return Outcome::done();
}

Status ResourceClaimController::sync_pod(const Pod& pod) {
  Pod named = pod;
  FirstFailure failure;
  for (const auto& entry : pod.spec.resource_claims) {
    const auto name = api::resource_claim_name(pod, entry);
    if (name && name->empty()) continue;
    const auto claim = name ? claims_.get(pod.metadata.namespace_, *name) : nullptr;
    // The scheduler reserves claims; a pod that was created with a node name has not passed it.
    const bool usable = claim && (!entry.resource_claim_template_name || api::is_generated_for(*claim, pod));
    if (usable && claim->status.allocation && !pod.spec.node_name.empty() && !api::is_reserved_for(*claim, pod)) {
      Claim reserved = *claim;
      api::reserve_for(reserved, pod);
      failure.note(client().update_status(reserved).status());
    }
    if (claim || !entry.resource_claim_template_name) continue;
    const auto created = ensure_claim(pod, entry);
    if (!created.ok()) {
      events_.warning(pod, "FailedResourceClaimCreation",
                      fmt::format("PodResourceClaim {}: {}", entry.name, created.status().message()));
      failure.note(created.status());
      continue;
    }
    auto& statuses = named.status.resource_claim_statuses;
    std::erase_if(statuses, [&](const auto& status) { return status.name == entry.name; });
    statuses.emplace_back().name = entry.name;
    statuses.back().resource_claim_name = *created;
  }
  if (claim_keys(named) != claim_keys(pod)) failure.note(client().update_status(named).status());
  return failure.status();
}

Result<std::vector<api::resourcev1::ResourceClaim>> ResourceClaimController::possible_claims(const Pod& pod,
                                                                                             const std::string& entry) {
  for (const auto& claim : claims_.by_index(kClaimsByOwner, pod.metadata.uid)) {
    if (claim->metadata.namespace_ == pod.metadata.namespace_ && is_claim_for(*claim, pod, entry))
      return std::vector{*claim};
  }
  std::unique_lock lock(mutex_);
  const bool is_first_attempt = !attempted_.contains({pod.metadata.uid, entry});
  lock.unlock();
  if (is_first_attempt && pod.status.resource_claim_statuses.empty()) return std::vector<Claim>();
  // The cache may lack a claim that an earlier pass has just created.
  TRY_ASSIGN(auto stored, (client().list<Claim, api::resourcev1::ResourceClaimList>(pod.metadata.namespace_)));
  return std::move(stored.items);
}

Result<std::string> ResourceClaimController::ensure_claim(const Pod& pod, const api::corev1::PodResourceClaim& entry) {
  const std::string& ns = pod.metadata.namespace_;
  const auto pattern = templates_.get(ns, *entry.resource_claim_template_name);
  TRY_ASSIGN(const std::vector<Claim> existing, possible_claims(pod, entry.name));
  for (const Claim& claim : existing) {
    if (is_claim_for(claim, pod, entry.name)) return claim.metadata.name;
  }
  if (!pattern) {
    return Status(
        Reason::kConflict,
        fmt::format("resource claim template \"{0}\": resourceclaimtemplate.resource.k8s.io \"{0}\" not found",
                    *entry.resource_claim_template_name));
  }
  Claim claim;
  claim.metadata.namespace_ = ns;
  claim.metadata.generate_name = claim_prefix(pod.metadata.name, entry.name);
  claim.metadata.labels = pattern->spec.metadata.labels;
  claim.metadata.annotations = pattern->spec.metadata.annotations;
  claim.metadata.annotations[api::resourcev1::kPodResourceClaimAnnotation] = entry.name;
  claim.metadata.owner_references.push_back(api::claim_owner(pod));
  claim.spec = pattern->spec.spec;
  {
    const std::lock_guard lock(mutex_);
    if (pods_.get(ns, pod.metadata.name)) attempted_.emplace(pod.metadata.uid, entry.name);
  }
  TRY_ASSIGN(claim, client().create(claim));
  return claim.metadata.name;
}

Result<bool> ResourceClaimController::is_alive(const std::string& ns,
                                               const api::resourcev1::ResourceClaimConsumerReference& consumer) {
  if (!consumer.api_group.empty() || consumer.resource != "pods") return true;
  if (const PodPointer pod = pods_.get(ns, consumer.name); pod && pod->metadata.uid == consumer.uid)
    return !is_done(*pod);
  // The cache of pods may be behind that of claims.
  const auto pod = client().get<Pod>(ns, consumer.name);
  if (pod.status().is(Reason::kNotFound)) return false;
  TRY(pod.status());
  return pod->metadata.uid == consumer.uid && !is_done(*pod);
}

Status ResourceClaimController::sync_claim(Claim claim) {
  const std::string ns = claim.metadata.namespace_;
  std::vector<api::resourcev1::ResourceClaimConsumerReference> alive;
  for (const auto& consumer : claim.status.reserved_for) {
    TRY_ASSIGN(const bool keeps, is_alive(ns, consumer));
    if (keeps) alive.push_back(consumer);
  }
  // Only the scheduler's allocations, which have its finalizer, are taken back.
  const bool held = api::has_finalizer(claim.metadata, api::resourcev1::kFinalizer);
  const bool released = alive.size() < claim.status.reserved_for.size();
  const bool frees = held && alive.empty() && (released || claim.metadata.deletion_timestamp);
  if (released || (frees && claim.status.allocation)) {
    claim.status.reserved_for = alive;
    if (frees) claim.status = {};
    TRY_ASSIGN(claim, client().update_status(claim));
  }
  if (frees) TRY(set_finalizer(client(), claim, api::resourcev1::kFinalizer, false));
  // The garbage collector deletes the claims of deleted pods; those of finished pods are deleted here.
  const auto* owner = controller_of(claim.metadata);
  const PodPointer pod = owner != nullptr && owner->kind == "Pod" ? pods_.get(ns, owner->name) : nullptr;
  if (!alive.empty() || !pod || pod->metadata.uid != owner->uid || !is_done(*pod)) return {};
  const Status removed = client().remove<Claim>(ns, claim.metadata.name, {.uid = claim.metadata.uid});
  return removed.is(Reason::kNotFound) ? Status() : removed;
}

}  // namespace trireme::controllers
