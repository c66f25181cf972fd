#include "api/managed/managers.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <tuple>
#include <utility>

#include "api/managed/created.h"
#include "api/managed/merging.h"

namespace trireme::api::managed {
namespace {

constexpr std::string_view kApply = "Apply";
constexpr std::string_view kUpdate = "Update";
constexpr std::string_view kFieldsV1 = "FieldsV1";
/// More managers by updates than these are merged, the oldest first.
constexpr size_t kMostUpdaters = 10;
constexpr const char* kAncient = "ancient-changes";
constexpr const char* kBeforeFirstApply = "before-first-apply";
constexpr std::string_view kKubectl = "kubectl";
constexpr std::string_view kLastApplied = "kubectl.kubernetes.io/last-applied-configuration";

/// Appliers are the same whatever version they apply.
struct ManagerId {
  std::string operation;
  std::string name;
  std::string api_version;
  std::string subresource;
  auto operator<=>(const ManagerId&) const = default;
};

struct Owned {
  FieldSet fields;
  std::string api_version;
  std::optional<Time> time;
};

using Managers = std::map<ManagerId, Owned>;

ManagerId id_of(std::string_view operation, std::string name, const std::string& api_version, std::string subresource) {
  return {std::string(operation), std::move(name), operation == kApply ? "" : api_version, std::move(subresource)};
}

Result<Managers> read(const Entries& entries) {
  Managers out;
  for (const metav1::ManagedFieldsEntry& entry : entries) {
    const bool known = entry.operation == kApply || entry.operation == kUpdate;
    if (!known || entry.api_version.empty() || entry.fields_type != kFieldsV1) {
      return Status::bad_request("an entry of managedFields is not complete");
    }
    TRY_ASSIGN(FieldSet fields, FieldSet::parse(entry.fields_v_1 ? entry.fields_v_1->text : "{}"));
    out[id_of(entry.operation, entry.manager, entry.api_version, entry.subresource)] = {std::move(fields),
                                                                                        entry.api_version, entry.time};
  }
  return out;
}

/// The managers of a stored object, whose definition may have made a map or a list atomic since they wrote.
Result<Managers> read_stored(const Entries& entries, const Write& write) {
  TRY_ASSIGN(Managers managers, read(entries));
  if (!write.shape.is_custom()) return managers;
  for (auto& [id, owned] : managers) {
    if (owned.api_version == write.api_version) {
      owned.fields = with_atomic_owned_whole(owned.fields, write.shape);
    } else if (const auto other = write.other_version ? write.other_version(owned.api_version) : std::nullopt) {
      owned.fields = with_atomic_owned_whole(owned.fields, other->shape);
    }
  }
  return managers;
}

int64_t seconds(const std::optional<Time>& time) { return time ? time->unix_seconds() : 0; }

Entries write_entries(const Managers& managers) {
  Entries out;
  for (const auto& [id, owned] : managers) {
    metav1::ManagedFieldsEntry& entry = out.emplace_back();
    entry.manager = id.name;
    entry.operation = id.operation;
    entry.api_version = owned.api_version;
    entry.time = owned.time;
    entry.fields_type = kFieldsV1;
    entry.fields_v_1 = RawJson{owned.fields.to_json()};
    entry.subresource = id.subresource;
  }
  std::ranges::sort(out, {}, [](const metav1::ManagedFieldsEntry& entry) {
    return std::tuple(std::string_view(entry.operation), seconds(entry.time), std::string_view(entry.manager),
                      std::string_view(entry.api_version), std::string_view(entry.subresource));
  });
  return out;
}

/// What every object has and the server decides.
const FieldSet& never_managed() {
  static const FieldSet kFields = [] {
    FieldSet fields;
    for (const char* name : {"f:apiVersion", "f:kind", "f:metadata"}) fields.insert({name});
    for (const char* name : {"f:name", "f:namespace", "f:creationTimestamp", "f:selfLink", "f:uid", "f:clusterName",
                             "f:generation", "f:managedFields", "f:resourceVersion"}) {
      fields.insert({"f:metadata", name});
    }
    return fields;
  }();
  return kFields;
}

void drop_empty(Managers& managers) {
  std::erase_if(managers, [](const auto& each) { return each.second.fields.empty(); });
}

/// Two states of an object in every version that managers have used.
class Change {
 public:
  Change(const Value& before, const Value& after, const Write& write)
      : before_(before), after_(after), write_(write), own_(compare(before, after, write.shape)) {}

  /// In the version of the request, with what its endpoint does not write.
  const Comparison& own() const { return own_; }
  /// The added and modified fields of `own()`.
  FieldSet written() && { return united(std::move(own_.modified), std::move(own_.added)); }

  /// Null when that version is not served any more.
  const Comparison* in(const std::string& api_version) {
    auto found = others_.find(api_version);
    if (found == others_.end()) found = others_.emplace(api_version, compare_in(api_version)).first;
    return found->second ? &*found->second : nullptr;
  }

 private:
  std::optional<Comparison> compare_in(const std::string& api_version) const {
    std::optional<Comparison> out;
    if (api_version == write_.api_version) {
      out = own_;
    } else if (const auto other = write_.other_version ? write_.other_version(api_version) : std::nullopt) {
      const auto before = other->convert(before_);
      const auto after = other->convert(after_);
      if (before.ok() && after.ok()) out = compare(*before, *after, other->shape);
    }
    if (out && !write_.reset.empty()) {
      for (FieldSet* set : {&out->added, &out->modified, &out->removed}) {
        *set = without_trees(std::move(*set), write_.reset);
      }
    }
    return out;
  }

  const Value& before_;
  const Value& after_;
  const Write& write_;
  Comparison own_;
  std::map<std::string, std::optional<Comparison>> others_;
};

using Conflicts = std::map<ManagerId, FieldSet>;

/// Takes what has changed from all managers but `writer`. With `conflicts` nothing is taken when somebody owns a field
/// that was given another value: it then tells who and which.
void take_changed(Managers& managers, const ManagerId* writer, Change& change, Conflicts* conflicts) {
  std::map<ManagerId, FieldSet> left;
  for (auto at = managers.begin(); at != managers.end();) {
    const auto& [id, owned] = *at;
    if (writer != nullptr && id == *writer) {
      ++at;
      continue;
    }
    const Comparison* changed = change.in(owned.api_version);
    if (changed == nullptr) {
      at = managers.erase(at);
      continue;
    }
    const FieldSet lost = common(owned.fields, united(changed->modified, changed->added));
    if (!lost.empty() && conflicts != nullptr) conflicts->emplace(id, lost);
    if (!lost.empty() || !changed->removed.empty()) {
      left.emplace(id, without(without(owned.fields, lost), changed->removed));
    }
    ++at;
  }
  if (conflicts != nullptr && !conflicts->empty()) return;
  for (auto& [id, fields] : left) managers[id].fields = std::move(fields);
  drop_empty(managers);
}

/// Merges the oldest updaters until few enough are left.
void limit_updaters(Managers& managers) {
  std::vector<ManagerId> updaters;
  for (const auto& [id, owned] : managers) {
    if (id.operation == kUpdate) updaters.push_back(id);
  }
  if (updaters.size() <= kMostUpdaters) return;
  std::ranges::stable_sort(updaters, {}, [&](const ManagerId& id) { return seconds(managers[id].time); });
  size_t count = updaters.size();
  std::map<std::string, ManagerId> first;  // of each version
  for (const ManagerId& id : updaters) {
    if (count <= kMostUpdaters) break;
    const std::string version = managers[id].api_version;
    const auto [oldest, is_first] = first.emplace(version, id);
    if (is_first) continue;
    const ManagerId bucket = id_of(kUpdate, kAncient, version, "");
    if (!managers.contains(bucket)) {
      managers[bucket] = std::move(managers[oldest->second]);
      managers.erase(oldest->second);
    }
    Owned& merged_into = managers[bucket];
    merged_into.fields = united(std::move(merged_into.fields), managers[id].fields);
    merged_into.time = managers[id].time;
    managers.erase(id);
    --count;
  }
}

/// Makes the updater `name` an owner of the fields that it has written.
void add_written(Managers& managers, FieldSet fields, const std::string& name, const Write& write) {
  fields = without(without_trees(std::move(fields), write.reset), never_managed());
  if (fields.empty()) return;
  Owned& owned = managers[id_of(kUpdate, name, write.api_version, write.subresource)];
  owned.fields = united(std::move(owned.fields), std::move(fields));
  owned.api_version = write.api_version;
  owned.time = Time(write.now);
}

void note_update(Managers& managers, const Value& before, const Value& after, const std::string& name,
                 const Write& write) {
  Change change(before, after, write);
  take_changed(managers, nullptr, change, nullptr);
  add_written(managers, std::move(change).written(), name, write);
  limit_updaters(managers);
}

/// Fields below their parents, for what may be taken away as a whole.
FieldSet whole(const FieldSet& fields, const Shape& shape) { return with_parents(fields, shape); }

/// The version of the request itself needs no conversion. Empty for a version that no longer exists.
std::optional<OtherVersion> version_named(const std::string& api_version, const Write& write) {
  if (api_version != write.api_version) return write.other_version ? write.other_version(api_version) : std::nullopt;
  const auto same = [](const Value& object) -> Result<Value> { return object; };
  return OtherVersion{write.shape, same, same};
}

/// `pruned`, with the `owned` fields of `merged` restored. All three are of the version that has `shape`.
Value with_owned(const Value& merged, const Value& pruned, const FieldSet& owned, const Shape& shape) {
  const FieldSet kept = united(whole(fields_of(pruned, shape), shape), whole(owned, shape));
  return reduced(merged, without(whole(fields_of(merged, shape), shape), kept), shape);
}

/// `merged` without what the manager has applied before and applies no longer, as far as no other manager owns it.
Result<Value> prune(Value merged, const Managers& managers, const Owned& last, const Write& write) {
  if (last.fields.empty()) return merged;
  const std::optional<OtherVersion> then = version_named(last.api_version, write);
  if (!then) return merged;
  const bool is_converted = last.api_version != write.api_version;
  Value converted;
  if (is_converted) {
    TRY_ASSIGN(converted, then->convert(merged));
  }
  const Value& before = is_converted ? converted : merged;
  const Shape& shape = then->shape;
  std::map<std::string, FieldSet> owned;
  for (const auto& [id, manager] : managers)
    owned[manager.api_version] = united(std::move(owned[manager.api_version]), manager.fields);
  const FieldSet applied = whole(last.fields, shape);
  Value pruned = with_owned(before, reduced(before, applied, shape), owned[last.api_version], shape);
  // A conversion may rename fields, so each manager's are restored in the version that it has used.
  for (const auto& [api_version, fields] : owned) {
    const auto other = api_version != last.api_version ? version_named(api_version, write) : std::nullopt;
    if (!other) continue;
    TRY_ASSIGN(const Value all, other->convert(merged));
    TRY_ASSIGN(pruned, then->convert_back(pruned));
    TRY_ASSIGN(pruned, other->convert(pruned));
    TRY_ASSIGN(pruned, other->convert_back(with_owned(all, pruned, fields, other->shape)));
    TRY_ASSIGN(pruned, then->convert(pruned));
  }
  // Only what was applied before may go; what is below it and was not stays.
  const FieldSet missing = without(whole(fields_of(before, shape), shape), whole(fields_of(pruned, shape), shape));
  pruned = reduced(before, common(missing, applied), shape);
  return is_converted ? then->convert_back(pruned) : pruned;
}

std::string printed(const ManagerId& id, const std::string& api_version) {
  std::string text = fmt::format("\"{}\"", id.name);
  if (!id.subresource.empty()) text += fmt::format(" with subresource \"{}\"", id.subresource);
  if (id.operation == kUpdate) text += fmt::format(" using {}", api_version);
  return text;
}

Status conflict_status(const Conflicts& conflicts) {
  StatusDetails details;
  std::string listed;
  std::map<std::string, const FieldSet*> by_name;
  for (const auto& [id, fields] : conflicts) by_name.emplace(printed(id, id.api_version), &fields);
  for (const auto& entry : by_name) {
    const std::string& manager = entry.first;
    listed += fmt::format("{}conflicts with {}:", listed.empty() ? "" : "\n", manager);
    each_path(*entry.second, "", [&](const std::string& path) {
      details.causes.push_back({"FieldManagerConflict", fmt::format("conflict with {}", manager), path});
      listed += fmt::format("\n- {}", path);
    });
  }
  const size_t count = details.causes.size();
  std::string message = count == 1 ? fmt::format("Apply failed with 1 conflict: {}: {}", details.causes[0].message,
                                                 details.causes[0].field)
                                   : fmt::format("Apply failed with {} conflicts: {}", count, listed);
  return Status(Reason::kConflict, std::move(message), std::move(details));
}

const Value* last_applied(const Value& object) {
  const Value* text = object.at_path({"metadata", "annotations"});
  text = text == nullptr ? nullptr : text->find(kLastApplied);
  return text != nullptr && !text->string_or_empty().empty() ? text : nullptr;
}

/// The fields that kubectl has applied by itself before, with the values that they still have: it may take them over.
FieldSet applied_by_client(const Value& live, const Write& write) {
  const Value* text = last_applied(live);
  if (text == nullptr) return {};
  const auto before = parse_value(text->as_string());
  const Value* version = before.ok() ? before->find("apiVersion") : nullptr;
  if (version == nullptr || version->string_or_empty() != write.api_version) return {};
  const Comparison changed = compare(*before, live, write.shape);
  FieldSet fields = fields_of(*before, write.shape);
  for (const FieldSet* set : {&changed.modified, &changed.added, &changed.removed}) fields = without(fields, *set);
  return fields;
}

/// One attempt. `conflicts` is null when fields may be taken from others.
Result<Applied> merge_applied(Managers managers, const Value& live, const Value& applied, const Write& write,
                              Conflicts* conflicts) {
  const ManagerId writer = id_of(kApply, write.manager, write.api_version, write.subresource);
  const Owned last = managers.contains(writer) ? managers[writer] : Owned();
  FieldSet fields = without_trees(fields_of(applied, write.shape), write.reset);
  managers[writer] = {fields, write.api_version, last.time};
  TRY_ASSIGN(Value object, prune(merged(live, applied, write.shape), managers, last, write));
  Change change(live, object, write);
  take_changed(managers, &writer, change, conflicts);
  if (conflicts != nullptr && !conflicts->empty()) return Applied();
  Applied out;
  out.changed = !change.own().same();
  if (const auto own = managers.find(writer); own != managers.end()) {
    own->second.fields = without(std::move(own->second.fields), never_managed());
    if (out.changed) own->second.time = Time(write.now);
  }
  drop_empty(managers);
  if (!out.changed) object = live;
  out.object = std::move(object);
  out.entries = write_entries(managers);
  return out;
}

}  // namespace

Entries after_update(const Entries& entries, const Value& before, const Value& after, bool created,
                     const Write& write) {
  Managers managers = read_stored(entries, write).value_or(Managers());
  if (managers.empty() && !created) return {};
  note_update(managers, before, after, write.manager, write);
  return write_entries(managers);
}

Entries after_create(const Object& object, const Write& write) {
  Managers managers;
  add_written(managers, created_fields(object), write.manager, write);
  return write_entries(managers);
}

Result<Applied> apply(const Entries& entries, const Value& live, const Value& applied, bool force, const Write& write) {
  TRY(check_applied(applied, write.shape));
  TRY_ASSIGN(Managers managers, read_stored(entries, write));
  // Somebody has set what is there, before anybody asked who.
  if (managers.empty()) note_update(managers, write.blank, live, kBeforeFirstApply, write);
  Conflicts conflicts;
  TRY_ASSIGN(Applied out, merge_applied(managers, live, applied, write, force ? nullptr : &conflicts));
  if (!conflicts.empty() && write.manager == kKubectl) {
    // `kubectl apply` has become `kubectl apply --server-side`: what it has applied before is its own.
    const FieldSet allowed = applied_by_client(live, write);
    for (auto& [id, fields] : conflicts) fields = without(fields, allowed);
    std::erase_if(conflicts, [](const auto& each) { return each.second.empty(); });
    if (conflicts.empty()) {
      TRY_ASSIGN(out, merge_applied(std::move(managers), live, applied, write, nullptr));
    }
  }
  if (!conflicts.empty()) return conflict_status(conflicts);
  if (write.manager == kKubectl && last_applied(out.object) != nullptr) {
    Value copy = applied;
    if (Value* metadata = copy.find("metadata"); metadata != nullptr && metadata->is_object()) {
      if (Value* annotations = metadata->find("annotations"); annotations != nullptr && annotations->is_object()) {
        annotations->erase(kLastApplied);
      }
    }
    out.object["metadata"]["annotations"][kLastApplied] = to_json(copy) + "\n";
  }
  return out;
}

bool asks_for_reset(const Entries& entries) {
  return entries.size() == 1 && entries[0].manager.empty() && entries[0].operation.empty() &&
         entries[0].api_version.empty() && !entries[0].time && entries[0].fields_type.empty() &&
         !entries[0].fields_v_1 && entries[0].subresource.empty();
}

bool are_complete(const Entries& entries) { return read(entries).ok(); }

bool same_but_for_times(const Entries& a, const Entries& b) {
  return std::ranges::equal(a, b, [](const auto& x, const auto& y) {
    return x.manager == y.manager && x.operation == y.operation && x.api_version == y.api_version &&
           x.subresource == y.subresource && x.fields_v_1 == y.fields_v_1;
  });
}

}  // namespace trireme::api::managed
