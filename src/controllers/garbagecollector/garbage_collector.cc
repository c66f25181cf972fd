#include "controllers/garbagecollector/garbage_collector.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <utility>

#include "api/value.h"
#include "api/version_number.h"
#include "base/first_failure.h"
#include "base/log.h"
#include "controllers/support/ownership.h"

namespace trireme::controllers {
namespace {

using api::metav1::ObjectMeta;
using api::metav1::OwnerReference;

/// Not a UID: asks for a look at what the server serves.
constexpr std::string_view kDiscover = "discover";
constexpr Duration kUnseenDelay = std::chrono::seconds(1);
// A deletion in the foreground waits no longer than this for a new kind that the server cannot list.
constexpr Duration kFirstListTime = std::chrono::seconds(5);
// An owner that lets its dependents go waits no longer than this for a kind that the server cannot list.
constexpr Duration kListPatience = std::chrono::seconds(30);
// Further owners wait until the kind can be listed.
constexpr size_t kMaxOrphanedUnseen = 10'000;

bool has_verb(const api::ResourceInfo& resource, std::string_view verb) {
  return std::ranges::find(resource.verbs, verb) != resource.verbs.end();
}

bool collectable(const api::ResourceInfo& resource) {
  return has_verb(resource, "list") && has_verb(resource, "watch") && has_verb(resource, "delete") &&
         !api::is_event(resource);
}

bool same_owners(const ObjectMeta& a, const ObjectMeta& b) {
  return std::ranges::equal(a.owner_references, b.owner_references, [](const auto& x, const auto& y) {
    return x.uid == y.uid && x.block_owner_deletion == y.block_owner_deletion;
  });
}

const OwnerReference* find_reference(const ObjectMeta& metadata, const std::string& uid) {
  const auto found = std::ranges::find(metadata.owner_references, uid, &OwnerReference::uid);
  return found == metadata.owner_references.end() ? nullptr : &*found;
}

bool drop_owners(ObjectMeta& metadata, const std::vector<std::string>& uids) {
  return std::erase_if(metadata.owner_references, [&](const OwnerReference& owner) {
           return std::ranges::find(uids, owner.uid) != uids.end();
         }) > 0;
}

bool drop_finalizer(ObjectMeta& metadata, std::string_view finalizer) {
  return std::erase(metadata.finalizers, finalizer) > 0;
}

/// Whether it is the object that was not found, and not its whole kind, which may come back with all its objects.
bool says_absent(const Status& status) {
  return status.is(Reason::kNotFound) && !status.details().name.empty() && status.details().causes.empty();
}

/// What identifies an absent owner to the dependents in `ns`, in whatever version they name it.
std::string coordinates(std::string_view group, std::string_view kind, std::string_view ns, std::string_view name,
                        std::string_view uid) {
  return fmt::format("{}|{}|{}|{}|{}", group, kind, ns, name, uid);
}

Result<std::string> metadata_patch(const ObjectMeta& metadata) {
  api::Value patch = api::Value::object();
  api::Value& body = patch["metadata"];
  body["uid"] = metadata.uid;
  body["resourceVersion"] = metadata.resource_version;
  api::Value::Array owners;
  for (const OwnerReference& owner : metadata.owner_references) {
    TRY_ASSIGN(api::Value value, api::to_value(api::type_info<OwnerReference>(), &owner));
    owners.push_back(std::move(value));
  }
  api::Value::Array finalizers;
  for (const std::string& finalizer : metadata.finalizers) finalizers.push_back(finalizer);
  body["ownerReferences"] = owners.empty() ? api::Value() : api::Value(std::move(owners));
  body["finalizers"] = finalizers.empty() ? api::Value() : api::Value(std::move(finalizers));
  return api::to_json(patch);
}

}  // namespace

GarbageCollector::GarbageCollector(const ControllerContext& context)
    : Controller(context, "garbage-collector-controller", context.options.concurrent_gc_syncs),
      events_(context.events->recorder("garbage-collector-controller")),
      discovery_errors_("garbagecollector_controller_resources_sync_error_total",
                        "Number of garbage collector resources sync errors"),
      custom_(context, collectable, [this](Duration delay) {
        is_discovery_due_ = true;
        enqueue_after(std::string(kDiscover), delay);
      }) {
  std::set<std::pair<std::string, std::string>> seen;
  for (const api::ResourceInfo& resource : api::resources()) {
    if (collectable(resource) && seen.emplace(resource.group, resource.resource).second) {
      follow(context.informers->metadata(resource));
    }
  }
}

void GarbageCollector::follow(const std::shared_ptr<client::Reflector>& reflector) {
  size_t index = 0;
  {
    const std::lock_guard lock(mutex_);
    index = followed_.size();
    followed_.push_back(Followed{&reflector->resource(), reflector, clock().monotonic()});
  }
  reflector->add_handler(
      [this, index, &from = *reflector](const client::AnyPointer& before, const client::AnyPointer& after) {
        const auto metadata = [&](const client::AnyPointer& object) {
          return object ? MetadataPointer(object, &from.metadata(object)) : nullptr;
        };
        on_change(index, metadata(before), metadata(after));
      });
}

void GarbageCollector::unfollow(const CustomKinds::Gone& gone) {
  const client::Reflector& reflector = *gone.reflector;
  size_t index = 0;
  Followed heir{};
  size_t heir_index = 0;
  {
    const std::lock_guard lock(mutex_);
    const auto found =
        std::ranges::find_if(followed_, [&](const Followed& each) { return each.reflector.get() == &reflector; });
    if (found == followed_.end()) return;
    index = static_cast<size_t>(found - followed_.begin());
    found->reflector = nullptr;
    const api::ResourceInfo& old = *found->resource;
    for (size_t i = 0; i < followed_.size(); ++i) {
      const Followed& each = followed_[i];
      if (!each.reflector || each.resource->group != old.group || each.resource->resource != old.resource) continue;
      heir = each;
      heir_index = i;
    }
  }
  const auto shown = [&](const ObjectMeta& metadata) -> MetadataPointer {
    if (!heir.reflector) return nullptr;
    const client::AnyPointer object = heir.reflector->cache().get(metadata.namespace_, metadata.name);
    if (!object || heir.reflector->metadata(object).uid != metadata.uid) return nullptr;
    return {object, &heir.reflector->metadata(object)};
  };
  for (const client::AnyPointer& object : reflector.cache().list("")) {
    const ObjectMeta& metadata = reflector.metadata(object);
    const auto known = graph_.find(metadata.uid);
    if (!known || known->resource != index) continue;
    if (MetadataPointer current = shown(metadata)) graph_.update(heir_index, std::move(current));
    // Also when its deletion came in between.
    if (shown(metadata)) continue;
    // What had finalizers may still be stored: a definition can be forced to go before its objects, and bring them
    // back.
    if (gone.undefined && metadata.finalizers.empty()) {
      on_deleted(reflector.resource(), metadata);
    } else {
      forget(metadata);
    }
  }
}

void GarbageCollector::on_deleted(const api::ResourceInfo& resource, const ObjectMeta& metadata) {
  graph_.set_absent(metadata.uid,
                    coordinates(resource.group, resource.kind, metadata.namespace_, metadata.name, metadata.uid));
  forget(metadata);
}

void GarbageCollector::forget(const ObjectMeta& metadata) {
  graph_.remove(metadata.uid);
  enqueue_dependents(metadata.uid);
  for (const OwnerReference& owner : metadata.owner_references) release_owner(owner.uid);
}

void GarbageCollector::begin() { enqueue(std::string(kDiscover)); }

GarbageCollector::Followed GarbageCollector::followed(size_t resource) const {
  const std::lock_guard lock(mutex_);
  return followed_[resource];
}

Result<CustomKinds::Change> GarbageCollector::follow_served_kinds() {
  is_discovery_due_ = false;
  Result<CustomKinds::Change> change = custom_.look();
  if (!change.ok()) {
    is_discovery_due_ = true;
    return change;
  }
  for (const auto& reflector : change->fresh) follow(reflector);
  custom_.start();
  for (const CustomKinds::Gone& gone : change->gone) unfollow(gone);
  return change;
}

Status GarbageCollector::catch_up_with_kinds() {
  const std::lock_guard lock(discovery_mutex_);
  return is_discovery_due_ ? follow_served_kinds().status() : Status();
}

Result<Outcome> GarbageCollector::discover() {
  const std::lock_guard lock(discovery_mutex_);
  TRY_ASSIGN(const CustomKinds::Change change, follow_served_kinds());
  TRY(change.incomplete);
  return Outcome::again_after(change.look_again);
}

bool GarbageCollector::names(const OwnerReference& reference, const ObjectMeta& dependent,
                             const Observed& owner) const {
  const api::ResourceInfo& resource = *followed(owner.resource).resource;
  return group_of(reference.api_version) == resource.group && reference.kind == resource.kind &&
         reference.name == owner.metadata->name &&
         (owner.metadata->namespace_.empty() || owner.metadata->namespace_ == dependent.namespace_);
}

void GarbageCollector::report_other_namespace(const Observed& dependent, const OwnerReference& reference,
                                              const Observed& owner) {
  const ObjectMeta& metadata = *dependent.metadata;
  if (owner.metadata->namespace_.empty() || owner.metadata->namespace_ == metadata.namespace_) return;
  const api::ResourceInfo& resource = *followed(dependent.resource).resource;
  api::corev1::ObjectReference about;
  about.kind = resource.kind;
  about.api_version = resource.api_version();
  about.namespace_ = metadata.namespace_;
  about.name = metadata.name;
  about.uid = metadata.uid;
  events_.warning(about, "OwnerRefInvalidNamespace",
                  fmt::format("ownerRef [{}/{}, namespace: {}, name: {}, uid: {}] does not exist in namespace \"{}\"",
                              reference.api_version, reference.kind, metadata.namespace_, reference.name, reference.uid,
                              metadata.namespace_));
}

void GarbageCollector::on_change(size_t resource, const MetadataPointer& before, const MetadataPointer& after) {
  if (!after) return on_deleted(*followed(resource).resource, *before);
  // First the graph, then the looks at it: an owner that goes at the same time sees the dependent, or is seen gone.
  graph_.update(resource, after);
  const Observed object{resource, after};
  const bool owners_changed = !before || !same_owners(*before, *after);
  bool needed = deletes_dependents(*after) || orphans_dependents(*after);
  for (const OwnerReference& reference : after->owner_references) {
    if (!owners_changed) break;
    if (known(*after, reference) != Presence::kSolid) needed = true;
    if (before && find_reference(*before, reference.uid)) continue;
    if (const auto owner = graph_.find(reference.uid)) report_other_namespace(object, reference, *owner);
  }
  if (needed) enqueue(after->uid);
  if (before && owners_changed) {
    for (const OwnerReference& owner : before->owner_references) {
      if (!find_reference(*after, owner.uid) || !blocks(*after, owner.uid)) release_owner(owner.uid);
    }
  }
  if (!before) {
    for (const Observed& dependent : graph_.dependents(after->uid)) {
      const OwnerReference* reference = find_reference(*dependent.metadata, after->uid);
      if (!reference || names(*reference, *dependent.metadata, object)) continue;
      report_other_namespace(dependent, *reference, object);
      enqueue(dependent.metadata->uid);
    }
  }
  const bool began = (deletes_dependents(*after) && (!before || !deletes_dependents(*before))) ||
                     (orphans_dependents(*after) && (!before || !orphans_dependents(*before)));
  if (began) enqueue_dependents(after->uid);
}

void GarbageCollector::enqueue_dependents(const std::string& uid) {
  for (const Observed& dependent : graph_.dependents(uid)) enqueue(dependent.metadata->uid);
}

void GarbageCollector::release_owner(const std::string& uid) {
  const auto owner = graph_.find(uid);
  if (owner && (deletes_dependents(*owner->metadata) || orphans_dependents(*owner->metadata))) enqueue(uid);
}

std::optional<GarbageCollector::Presence> GarbageCollector::known(const ObjectMeta& dependent,
                                                                  const OwnerReference& reference) {
  if (const auto owner = graph_.find(reference.uid)) {
    // Another object's UID says nothing about the one that is named.
    if (!names(reference, dependent, *owner)) return std::nullopt;
    if (orphans_dependents(*owner->metadata)) return Presence::kOrphaning;
    return deletes_dependents(*owner->metadata) ? Presence::kWaiting : Presence::kSolid;
  }
  if (const std::lock_guard lock(mutex_); orphaned_unseen_.contains(reference.uid)) return Presence::kOrphaning;
  for (const std::string_view ns : {std::string_view(), std::string_view(dependent.namespace_)}) {
    const std::string owner =
        coordinates(group_of(reference.api_version), reference.kind, ns, reference.name, reference.uid);
    if (graph_.absent(reference.uid, owner)) return Presence::kAbsent;
  }
  return std::nullopt;
}

Status GarbageCollector::look_up(const ObjectMeta& dependent, const OwnerReference& reference, Owners& owners) {
  api::ResourceInfo resource;
  if (const api::ResourceInfo* built_in = api::find_kind(reference.api_version, reference.kind)) {
    resource = *built_in;
  } else {
    // Any version will do: all show the same objects. The one that was found last is the surest to be served.
    const std::lock_guard lock(mutex_);
    const auto found = std::find_if(followed_.rbegin(), followed_.rend(), [&](const Followed& each) {
      return each.reflector && each.resource->kind == reference.kind &&
             each.resource->group == group_of(reference.api_version);
    });
    if (found == followed_.rend()) {
      return {Reason::kNotFound,
              fmt::format("no resource is known for the owner's kind {} in {}", reference.kind, reference.api_version)};
    }
    resource = *found->resource;
  }
  if (resource.namespaced && dependent.namespace_.empty()) {
    owners.invalid = true;
    return {};
  }
  const std::string ns = resource.namespaced ? dependent.namespace_ : "";
  const auto found = client().raw().get_metadata(resource, ns, reference.name);
  if (!found.ok() && !says_absent(found.status())) return found.status();
  if (!found.ok() || found->metadata.uid != reference.uid) {
    graph_.set_absent(reference.uid,
                      coordinates(group_of(reference.api_version), reference.kind, ns, reference.name, reference.uid));
    owners.dangling.push_back(reference.uid);
    return {};
  }
  (deletes_dependents(found->metadata) ? owners.waiting : owners.solid).push_back(reference.uid);
  owners.unseen = owners.unseen || (collectable(resource) && !graph_.find(reference.uid));
  return {};
}

Result<GarbageCollector::Owners> GarbageCollector::classify(const Observed& object) {
  Owners owners;
  for (const OwnerReference& reference : object.metadata->owner_references) {
    const auto presence = known(*object.metadata, reference);
    if (!presence) {
      TRY(look_up(*object.metadata, reference, owners));
    } else if (*presence == Presence::kSolid || *presence == Presence::kOrphaning) {
      // One that has just begun to let its dependents go had them queued again: until then nothing may happen to them.
      owners.solid.push_back(reference.uid);
    } else if (*presence == Presence::kWaiting) {
      owners.waiting.push_back(reference.uid);
    } else {
      owners.dangling.push_back(reference.uid);
    }
  }
  return owners;
}

Status GarbageCollector::edit(const Observed& object, const std::function<bool(ObjectMeta&)>& change) {
  const api::ResourceInfo& resource = *followed(object.resource).resource;
  const std::string& ns = object.metadata->namespace_;
  const std::string& name = object.metadata->name;
  auto fresh = client().raw().get_metadata(resource, ns, name);
  if (fresh.status().is(Reason::kNotFound)) return {};
  if (!fresh.ok()) return fresh.status();
  if (fresh->metadata.uid != object.metadata->uid || !change(fresh->metadata)) return {};
  TRY_ASSIGN(std::string patch, metadata_patch(fresh->metadata));
  const auto written = client().raw().patch(resource, ns, name, client::PatchType::kMerge, std::move(patch));
  if (written.ok() || written.status().is(Reason::kNotFound)) return {};
  return written.status();
}

Result<Outcome> GarbageCollector::finish_foreground(const Observed& object) {
  const std::string& uid = object.metadata->uid;
  TRY_ASSIGN(const std::vector<Observed> unseen, unseen_dependents(object, /*only_new_kinds=*/true));
  if (std::ranges::any_of(unseen, [&](const Observed& each) { return blocks(*each.metadata, uid); }))
    return Outcome::again_after(kUnseenDelay);
  if (const auto blocking = graph_.blocking_dependent(uid)) {
    // All were queued when the deletion began, and the last one's end brings this object back here.
    if (!deletes_dependents(*blocking->metadata)) enqueue(blocking->metadata->uid);
    return Outcome::done();
  }
  TRY(edit(object,
           [](ObjectMeta& metadata) { return drop_finalizer(metadata, api::metav1::kFinalizerDeleteDependents); }));
  return Outcome::done();
}

Result<std::vector<Observed>> GarbageCollector::unseen_dependents(const Observed& owner, bool only_new_kinds) {
  TRY(catch_up_with_kinds());
  const ObjectMeta& metadata = *owner.metadata;
  const uint64_t version = api::version_number(metadata.resource_version);
  std::vector<Observed> out;
  size_t count = 0;
  {
    const std::lock_guard lock(mutex_);
    count = followed_.size();
  }
  for (size_t i = 0; i < count; ++i) {
    const Followed each = followed(i);
    if (!each.reflector) continue;
    if (only_new_kinds && (each.reflector->synced() || clock().monotonic() - each.since > kFirstListTime)) continue;
    if (each.reflector->version() >= version || (!each.resource->namespaced && !metadata.namespace_.empty())) continue;
    using List = api::metav1::PartialObjectMetadataList;
    client::ListOptions options;
    options.metadata_only = true;
    const Result<std::string> body = client().raw().list(*each.resource, metadata.namespace_, options);
    // No longer served: nobody can delete them either. Unless it is only this version that has gone.
    if (body.status().is(Reason::kNotFound) && !custom_.is_defined(*each.resource)) continue;
    if (is_given_up(i, body.status(), owner)) continue;
    TRY(body.status());
    TRY_ASSIGN(List list, body->starts_with(std::string_view("k8s\0", 4)) ? api::decode_proto<List>(*body)
                                                                          : api::decode_json<List>(*body));
    for (auto& item : list.items) {
      if (!find_reference(item.metadata, metadata.uid)) continue;
      out.push_back({i, std::make_shared<const ObjectMeta>(std::move(item.metadata))});
    }
  }
  return out;
}

bool GarbageCollector::is_given_up(size_t resource, const Status& listed, const Observed& owner) {
  // If the server cannot return the owner either, the kind is not to blame.
  const bool to_blame = !listed.ok() && client()
                                            .raw()
                                            .get_metadata(*followed(owner.resource).resource,
                                                          owner.metadata->namespace_, owner.metadata->name)
                                            .ok();
  const std::lock_guard lock(mutex_);
  if (!to_blame) {
    failing_.erase(resource);
    return false;
  }
  const Duration now = clock().monotonic();
  Failures& failures = failing_.emplace(resource, Failures{now, now}).first->second;
  // Two failures far apart do not make a row.
  if (now - std::exchange(failures.last, now) > 2 * kListPatience) failures.first = now;
  if (now - failures.first < kListPatience || orphaned_unseen_.size() >= kMaxOrphanedUnseen) return false;
  if (orphans_dependents(*owner.metadata)) orphaned_unseen_.insert(owner.metadata->uid);
  log::warning("Orphaning without the dependents of a kind that cannot be listed",
               {{"resource", followed_[resource].resource->resource}, {"error", listed}});
  return true;
}

Status GarbageCollector::orphan(const Observed& owner) {
  const std::string& uid = owner.metadata->uid;
  const auto let_go = [&uid](ObjectMeta& metadata) { return drop_owners(metadata, {uid}); };
  // Those that are known were queued when the deletion began, so that all workers share them; the last one that lets go
  // brings the owner back here.
  if (const auto dependent = graph_.any_dependent(uid)) {
    enqueue(dependent->metadata->uid);
    return {};
  }
  TRY_ASSIGN(const std::vector<Observed> unseen, unseen_dependents(owner, /*only_new_kinds=*/false));
  FirstFailure failure;
  for (const Observed& dependent : unseen) failure.note(edit(dependent, let_go));
  // A watch that has just caught up was not listed.
  for (const Observed& dependent : graph_.dependents(uid)) failure.note(edit(dependent, let_go));
  TRY(failure.status());
  return edit(owner,
              [](ObjectMeta& metadata) { return drop_finalizer(metadata, api::metav1::kFinalizerOrphanDependents); });
}

Status GarbageCollector::remove(const Observed& object, const std::string& policy, const std::string& version) {
  const api::ResourceInfo& resource = *followed(object.resource).resource;
  const ObjectMeta& metadata = *object.metadata;
  client::DeleteOptions options;
  options.uid = metadata.uid;
  // Only in the very version that was looked at; if there is a newer one, its event leads back here.
  options.resource_version = version;
  options.propagation_policy = policy;
  log::debug("Deleting an object without owners",
             {{"resource", resource.resource}, {"namespace", metadata.namespace_}, {"name", metadata.name}});
  const Status removed = client().raw().remove(resource, metadata.namespace_, metadata.name, options);
  return removed.is(Reason::kNotFound) ? Status() : removed;
}

Result<Outcome> GarbageCollector::collect(const Observed& object) {
  const ObjectMeta& metadata = *object.metadata;
  TRY_ASSIGN(const Owners owners, classify(object));
  if (owners.invalid) return Outcome::done();
  const Outcome outcome = owners.unseen ? Outcome::again_after(kUnseenDelay) : Outcome::done();
  if (!owners.solid.empty()) {
    std::vector<std::string> useless = owners.dangling;
    useless.insert(useless.end(), owners.waiting.begin(), owners.waiting.end());
    if (!useless.empty()) TRY(edit(object, [&](ObjectMeta& fresh) { return drop_owners(fresh, useless); }));
    return outcome;
  }
  if (!owners.waiting.empty() && graph_.any_dependent(metadata.uid)) {
    // Its own dependents go first, too. In a circle of owners each would wait for the other: break it.
    const bool circle = std::ranges::any_of(graph_.dependents(metadata.uid),
                                            [](const Observed& each) { return deletes_dependents(*each.metadata); });
    if (circle) {
      TRY(edit(object, [](ObjectMeta& fresh) {
        bool changed = false;
        for (OwnerReference& owner : fresh.owner_references) {
          changed = changed || owner.block_owner_deletion.value_or(false);
          owner.block_owner_deletion = false;
        }
        return changed;
      }));
    }
    TRY(remove(object, "Foreground", circle ? "" : metadata.resource_version));
    return outcome;
  }
  std::string policy = "Background";
  if (has_finalizer(metadata, api::metav1::kFinalizerOrphanDependents)) {
    policy = "Orphan";
  } else if (has_finalizer(metadata, api::metav1::kFinalizerDeleteDependents)) {
    policy = "Foreground";
  }
  TRY(remove(object, policy, metadata.resource_version));
  return outcome;
}

Result<Outcome> GarbageCollector::reconcile(const std::string& key) {
  if (key == kDiscover) {
    Result<Outcome> outcome = discover();
    if (!outcome.ok()) discovery_errors_.add({});
    return outcome;
  }
  const auto object = graph_.find(key);
  if (!object) return Outcome::done();
  const ObjectMeta& metadata = *object->metadata;
  std::vector<std::string> orphaning;
  for (const OwnerReference& reference : metadata.owner_references) {
    if (known(metadata, reference) == Presence::kOrphaning) orphaning.push_back(reference.uid);
  }
  if (!orphaning.empty()) {
    TRY(edit(*object, [&](ObjectMeta& fresh) { return drop_owners(fresh, orphaning); }));
    return Outcome::done();
  }
  if (orphans_dependents(metadata)) {
    TRY(orphan(*object));
  } else if (deletes_dependents(metadata)) {
    return finish_foreground(*object);
  } else if (!metadata.deletion_timestamp && !metadata.owner_references.empty()) {
    return collect(*object);
  }
  return Outcome::done();
}

}  // namespace trireme::controllers
