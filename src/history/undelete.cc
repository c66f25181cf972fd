#include "history/undelete.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "api/types/corev1.h"
#include "backup/stored_object.h"
#include "base/text.h"
#include "base/wait_notice.h"
#include "client/discovery.h"
#include "history/namespace_lineage.h"
#include "history/object_versions.h"

namespace trireme::history {
namespace {

using api::Value;
using store::PastVersion;

constexpr int64_t kVersionsRead = 200;
// A definition that was just created is served a moment later.
constexpr auto kDefinitionPause = std::chrono::milliseconds(100);
constexpr int kDefinitionTries = 100;

/// Recreates objects, and remembers which uid replaced which.
class Reviver {
 public:
  Reviver(client::RawClient& server, const Undeletion& request) : server_(server), request_(request) {}

  void replaced(const std::string& old_uid, const std::string& new_uid) { uids_[old_uid] = new_uid; }

  bool has_revived(const Value& old) const { return uids_.contains(old.text_at({"metadata", "uid"})); }

  /// Owners that still exist are owners again.
  void keep_living_owners(const Value& object) {
    const Value* owners = object.at_path({"metadata", "ownerReferences"});
    if (owners == nullptr || !owners->is_array()) return;
    for (const Value& owner : owners->as_array()) {
      const auto resource = client::resource_of_kind(server_, text_at(owner, {"apiVersion"}), text_at(owner, {"kind"}));
      if (!resource.ok()) continue;
      const auto living = server_.get(**resource, text_at(object, {"metadata", "namespace"}), text_at(owner, {"name"}));
      const auto value = living.ok() ? api::parse_value(*living) : Result<Value>(living.status());
      const std::string uid = text_at(owner, {"uid"});
      if (value.ok() && text_at(*value, {"metadata", "uid"}) == uid) uids_[uid] = uid;
    }
  }

  /// AlreadyExists when there is an object of this name.
  Status create(const Value& old) {
    if (request_.dry_run) {
      request_.report(object_text(old) + " would be undeleted");
      replaced(text_at(old, {"metadata", "uid"}), "new");
      report_left_out(left_out_of(old, as_new_object(old, uids_)));
      return {};
    }
    TRY_ASSIGN(const api::ResourceInfo* resource, resource_of(old));
    Value object = as_new_object(old, uids_);
    if (is_namespace(old)) mark_as_successor(object, text_at(old, {"metadata", "uid"}));
    const std::string ns = text_at(object, {"metadata", "namespace"});
    const bool is_claim = resource == &api::resource_of<api::corev1::PersistentVolumeClaim>();
    TRY_ASSIGN(const bool has_volume, is_claim ? reserve_retained_volume(old) : Result<bool>(false));
    if (has_volume) object["spec"]["volumeName"] = text_at(old, {"spec", "volumeName"});
    auto created = server_.create(*resource, ns, api::to_json(object));
    if (created.status().is(Reason::kAlreadyExists) && resource->kind == "ServiceAccount") {
      created = replace_blank_account(*resource, object, created.status());
    }
    if (created.status().is(Reason::kInvalid) && resource->kind == "Service") {
      forget_allocations(object);
      created = server_.create(*resource, ns, api::to_json(object));
      if (created.ok()) request_.report(object_text(object) + " gets another address: its old one is taken");
    }
    TRY(created.status());
    TRY_ASSIGN(const Value answer, api::parse_value(*created));
    replaced(text_at(old, {"metadata", "uid"}), text_at(answer, {"metadata", "uid"}));
    request_.report(object_text(object) + " undeleted");
    std::vector<std::string> left_out = left_out_of(old, object);
    if (const Status restored = restore_managers(*resource, old); !restored.ok())
      left_out.push_back(fmt::format("its field managers ({})", restored.message()));
    report_left_out(left_out);
    if (has_volume)
      request_.report(fmt::format("  It gets its retained volume {} again", text_at(object, {"spec", "volumeName"})));
    if (is_claim && !has_volume) request_.report("  It gets a new volume: data is not part of the state");
    return {};
  }

  void expect_new_kinds() { tries_ = kDefinitionTries; }

 private:
  void report_left_out(const std::vector<std::string>& parts) const {
    if (!parts.empty()) request_.report("  Left out: " + join_texts(parts, ", "));
  }

  /// The creation has made this client the manager of all fields, with which the next server-side apply would conflict.
  Status restore_managers(const api::ResourceInfo& resource, const Value& old) {
    Value patch;
    const Value managers = managers_of(old);
    // A list with one empty entry removes all.
    patch["metadata"]["managedFields"] = managers.as_array().empty() ? Value(Value::Array{Value::Map()}) : managers;
    return server_
        .patch(resource, text_at(old, {"metadata", "namespace"}), text_at(old, {"metadata", "name"}),
               client::PatchType::kMerge, api::to_json(patch))
        .status();
  }

  /// If the old claim's volume was retained and still names that claim, lets it bind to a new claim of the same name.
  Result<bool> reserve_retained_volume(const Value& claim) {
    const api::ResourceInfo& volumes = api::resource_of<api::corev1::PersistentVolume>();
    const std::string name = text_at(claim, {"spec", "volumeName"});
    if (name.empty()) return false;
    const auto found = server_.get(volumes, "", name);
    // The admin of a namespace may not read volumes. The claim then gets a new one, and a retained one stays as it is.
    if (found.status().is(Reason::kNotFound) || found.status().is(Reason::kForbidden)) return false;
    TRY(found.status());
    TRY_ASSIGN(const Value volume, api::parse_value(*found));
    const auto names_claim = [&](std::string_view field) {
      return volume.text_at({"spec", "claimRef", field}) == claim.text_at({"metadata", field});
    };
    // A run that was interrupted has already removed the uid.
    const bool is_its_own = names_claim("namespace") && names_claim("name") &&
                            (names_claim("uid") || volume.text_at({"spec", "claimRef", "uid"}).empty());
    if (!is_its_own || volume.text_at({"spec", "persistentVolumeReclaimPolicy"}) != "Retain") return false;
    TRY(server_
            .patch(volumes, "", name, client::PatchType::kMerge,
                   R"({"spec":{"claimRef":{"uid":null,"resourceVersion":null}}})")
            .status());
    return true;
  }

  /// A controller makes the account "default" as soon as its namespace is back. Any other keeps the `refusal`.
  Result<std::string> replace_blank_account(const api::ResourceInfo& accounts, const Value& account,
                                            const Status& refusal) {
    const std::string ns = text_at(account, {"metadata", "namespace"});
    const std::string name = text_at(account, {"metadata", "name"});
    TRY_ASSIGN(const std::string json, server_.get(accounts, ns, name));
    TRY_ASSIGN(const Value present, api::parse_value(json));
    if (!returns_by_itself(present)) return refusal;
    return server_.patch(accounts, ns, name, client::PatchType::kMerge, api::to_json(account));
  }

  Result<const api::ResourceInfo*> resource_of(const Value& object) {
    const std::string version = text_at(object, {"apiVersion"});
    const std::string kind = text_at(object, {"kind"});
    auto found = client::resource_of_kind(server_, version, kind);
    const auto clock = real_clock();
    for (WaitNotice notice(*clock); found.status().is(Reason::kNotFound) && tries_ > 0; --tries_) {
      notice.show(found.status().message());
      clock->sleep_for(kDefinitionPause, {});
      found = client::resource_of_kind(server_, version, kind);
    }
    return found;
  }

  client::RawClient& server_;
  const Undeletion& request_;
  std::map<std::string, std::string, std::less<>> uids_;
  int tries_ = 0;
};

/// The object that the user named, and what tells its dependents.
struct Root {
  Value object;
  store::Revision revision = 0;
  store::Revision deletion_began = 0;  ///< What was deleted before did not go with it.
  store::Revision deletion_ended = 0;
};

bool may_read(const Undeletion& request, const Value& object, store::Revision revision) {
  return !request.may_read || request.may_read(object, revision);
}

bool has_owner_among(const Value& object, const std::set<std::string>& uids) {
  const Value* owners = object.at_path({"metadata", "ownerReferences"});
  return owners != nullptr && owners->is_array() && std::ranges::any_of(owners->as_array(), [&](const Value& owner) {
           return uids.contains(text_at(owner, {"uid"}));
         });
}

/// Objects that were deleted because `root` was, in an order in which they can be created.
class Dependents {
 public:
  Dependents(const Past& past, const Root& root, const Undeletion& request)
      : past_(past), root_(root), request_(request), lineage_(past) {
    owners_.insert(text_at(root.object, {"metadata", "uid"}));
  }

  Status find() {
    // What a dependent owned goes with it: again, until nothing is added.
    for (std::size_t before = 0; before != owners_.size();) {
      before = owners_.size();
      found_.clear();
      refusals_.clear();
      TRY_ASSIGN(unreadable_, past_.deletions([&](const PastVersion& version) {
        auto object = backup::stored_object(*version.value);
        if (!object.ok() || !is_contemporary(version) || !belongs(*object)) return;
        if (returns_by_itself(*object) || !may_read(request_, *object, version.revision)) return;
        if (const Status allowed = lineage_.check(*object, version.revision); !allowed.ok()) {
          refusals_.push_back(allowed.with_context(object_text(*object)));
          return;
        }
        owners_.insert(text_at(*object, {"metadata", "uid"}));
        found_.push_back(*std::move(object));
      }));
    }
    if (is_namespace(root_.object)) add_default_account();
    // Pods start when what they read is there.
    std::stable_partition(found_.begin(), found_.end(), [](const Value& object) {
      const std::string version = text_at(object, {"apiVersion"});
      return !version.starts_with("apps/") && !version.starts_with("batch/") && text_at(object, {"kind"}) != "Pod";
    });
    return {};
  }

  const std::vector<Value>& found() const { return found_; }
  /// The keys of deleted objects that may be dependents, too.
  const std::vector<std::string>& unreadable() const { return unreadable_; }
  /// One for each dependent that may not return to its namespace.
  const std::vector<Status>& refusals() const { return refusals_; }

 private:
  /// A version that was written in a namespace after its deletion belongs to a later namespace of that name.
  bool is_contemporary(const PastVersion& version) const {
    const bool is_later = is_namespace(root_.object) && version.revision > root_.deletion_ended;
    return version.ended >= root_.deletion_began && !is_later;
  }

  /// A controller makes a blank one as soon as the namespace is back, so its key does not count as deleted.
  void add_default_account() {
    const std::string key =
        fmt::format("/registry/serviceaccounts/{}/default", text_at(root_.object, {"metadata", "name"}));
    for (const PastVersion& version : past_.versions(key, kVersionsRead).value_or({})) {
      auto account = backup::stored_object(*version.value);
      if (!version.deleted || !is_contemporary(version) || !account.ok() || returns_by_itself(*account) ||
          !may_read(request_, *account, version.revision))
        continue;
      if (owners_.insert(text_at(*account, {"metadata", "uid"})).second) found_.push_back(*std::move(account));
    }
  }

  bool belongs(const Value& object) const {
    const std::string kind = text_at(root_.object, {"kind"});
    if (text_at(object, {"metadata", "uid"}) == text_at(root_.object, {"metadata", "uid"})) return false;
    if (is_namespace(root_.object) &&
        text_at(object, {"metadata", "namespace"}) == text_at(root_.object, {"metadata", "name"})) {
      return true;
    }
    if (kind == "CustomResourceDefinition" &&
        text_at(object, {"kind"}) == text_at(root_.object, {"spec", "names", "kind"}) &&
        text_at(object, {"apiVersion"}).starts_with(text_at(root_.object, {"spec", "group"}) + "/")) {
      return true;
    }
    return has_owner_among(object, owners_);
  }

  const Past& past_;
  const Root& root_;
  const Undeletion& request_;
  NamespaceLineage lineage_;
  std::vector<Status> refusals_;
  std::set<std::string> owners_;
  std::vector<Value> found_;
  std::vector<std::string> unreadable_;
};

/// The version to bring back: the one asked for, else the last before the last deletion.
Result<Root> choose(const std::vector<PastVersion>& versions, const ObjectName& object, int64_t revision) {
  const PastVersion* last = nullptr;
  const PastVersion* chosen = nullptr;
  for (const PastVersion& each : versions) {
    if (each.deleted) last = &each;
    if (revision == each.revision || (each.deleted && revision == each.ended)) chosen = &each;
  }
  const std::string where = object.ns.empty() ? "" : " in the namespace " + object.ns;
  if (last == nullptr) {
    return Status::not_found(
        fmt::format("{}{} was not deleted in the last day: `trireme undelete` lists what was", object.text(), where));
  }
  if (revision != 0 && chosen == nullptr) {
    return Status::not_found(fmt::format("{}{} has no revision {} that is still known: see `trireme history {}`",
                                         object.text(), where, revision, object.text()));
  }
  Root root;
  root.deletion_began = root.deletion_ended = last->ended;
  if (chosen == nullptr) chosen = last;
  root.revision = chosen->revision;
  TRY_ASSIGN(root.object, backup::stored_object(*chosen->value));
  for (const PastVersion& each : versions) {
    const auto value = backup::stored_object(*each.value);
    if (!value.ok() || text_at(*value, {"metadata", "uid"}) != text_at(root.object, {"metadata", "uid"})) continue;
    if (each.deleted) {
      root.deletion_ended = each.ended;
      root.deletion_began = std::min(root.deletion_began, each.ended);
    }
    if (text_at(*value, {"metadata", "deletionTimestamp"}).empty()) continue;
    root.deletion_began = std::min(root.deletion_began, each.revision);
  }
  return root;
}

/// Owners first, since a dependent needs its owner's new uid.
std::vector<Value> owners_first(std::vector<Value> objects) {
  std::vector<Value> ordered;
  while (!objects.empty()) {
    std::set<std::string> waiting;
    for (const Value& each : objects) waiting.insert(text_at(each, {"metadata", "uid"}));
    const auto owned = std::stable_partition(objects.begin(), objects.end(), [&](const Value& each) {
      return is_claim_of_stateful_set(each) || !has_owner_among(each, waiting);
    });
    const auto end = owned == objects.begin() ? objects.end() : owned;  // owners in a circle
    std::move(objects.begin(), end, std::back_inserter(ordered));
    objects.erase(objects.begin(), end);
  }
  return ordered;
}

Status revive_dependents(Reviver& reviver, const Dependents& dependents, const Undeletion& request) {
  for (const Status& refusal : dependents.refusals()) request.warn(refusal.message());
  size_t failed = dependents.refusals().size();
  const size_t total = failed + dependents.found().size();
  for (const Value& each : owners_first(dependents.found())) {
    if (reviver.has_revived(each)) continue;
    if (had_finished(each)) {
      request.report(fmt::format("{0} had finished and is left out; this runs it again: trireme undelete {0} -n {1}",
                                 object_text(each), text_at(each, {"metadata", "namespace"})));
      continue;
    }
    const Status created = reviver.create(each);
    if (created.ok()) continue;
    if (created.is(Reason::kAlreadyExists)) {
      request.report(object_text(each) + " exists and was left alone");
      continue;
    }
    ++failed;
    request.warn(fmt::format("{}: {}", object_text(each), created.message()));
  }
  if (failed == 0) return {};
  return Status::unavailable(fmt::format("{} of {} dependents did not come back", failed, total));
}

}  // namespace

Result<std::vector<Value>> undelete(const Past& past, client::RawClient& server, const Undeletion& request) {
  const ObjectName& object = request.object;
  const auto living = server.get(object.resource, object.ns, object.name);
  if (!living.ok() && !living.status().is(Reason::kNotFound)) return living.status();
  TRY_ASSIGN(const auto versions, past.versions(object.key(), kVersionsRead));
  if (living.ok() && !request.with_dependents) {
    return Status(Reason::kAlreadyExists,
                  fmt::format("{} exists: `trireme history {}` shows how it was before", object.text(), object.text()));
  }
  TRY_ASSIGN(const Root root, choose(versions, object, request.revision));
  if (!may_read(request, root.object, root.revision))
    return Status(Reason::kForbidden, fmt::format("this version of {} may not be read", object.text()));
  TRY(NamespaceLineage(past).check(root.object, root.revision));
  Reviver reviver(server, request);
  Dependents dependents(past, root, request);
  TRY(dependents.find());
  if (request.with_dependents && object.resource.kind == "StatefulSet") {
    // A failure is reported with the other dependents, when the claim is tried again.
    for (const Value& each : dependents.found()) {
      if (is_claim_of_stateful_set(each)) static_cast<void>(reviver.create(each));
    }
  }
  if (living.ok()) {
    TRY_ASSIGN(const Value value, api::parse_value(*living));
    reviver.replaced(text_at(root.object, {"metadata", "uid"}), text_at(value, {"metadata", "uid"}));
  } else {
    reviver.keep_living_owners(root.object);
    TRY(reviver.create(root.object));
  }
  if (!request.with_dependents) return dependents.found();
  // The keys name objects of all namespaces.
  if (!request.may_read) {
    for (const std::string& key : dependents.unreadable()) request.warn(key + " was deleted, and no key decrypts it");
  }
  if (object.resource.kind == "CustomResourceDefinition") reviver.expect_new_kinds();
  TRY(revive_dependents(reviver, dependents, request));
  return std::vector<Value>();
}

}  // namespace trireme::history
