#include "history/object_versions.h"

#include <fmt/format.h>

#include <array>
#include <cstdlib>
#include <optional>
#include <set>
#include <utility>

#include "api/scheme.h"
#include "api/time.h"
#include "api/value_lists.h"
#include "api/yaml.h"
#include "backup/stored_object.h"
#include "base/word_list.h"
#include "history/object_name.h"

namespace trireme::history {
namespace {

using api::Value;

/// The members of `value` that are objects, null on the way when one is missing.
Value* member(Value& value, std::initializer_list<std::string_view> path) {
  Value* found = &value;
  for (const std::string_view name : path) {
    if (found == nullptr) return nullptr;
    found = found->find(name);
  }
  return found != nullptr && found->is_object() ? found : nullptr;
}

void erase_members(Value* object, std::initializer_list<std::string_view> names) {
  if (object == nullptr) return;
  for (const std::string_view name : names) object->erase(name);
}

/// The manager whose entry is new in `after`; of several the newest.
std::string manager_of_change(const Value& after, const Value& before) {
  const Value* entries = after.at_path({"metadata", "managedFields"});
  if (entries == nullptr || !entries->is_array()) return {};
  std::string manager;
  std::string_view newest;
  for (const Value& entry : entries->as_array()) {
    // An entry also shrinks when another client removes one of its fields.
    const auto is_earlier_form = [&](const Value& old) {
      return old == entry || (old.text_at({"manager"}) == entry.text_at({"manager"}) &&
                              old.text_at({"operation"}) == entry.text_at({"operation"}) &&
                              old.text_at({"subresource"}) == entry.text_at({"subresource"}) &&
                              old.text_at({"time"}) == entry.text_at({"time"}) &&
                              api::to_json(old).size() > api::to_json(entry).size());
    };
    if (std::ranges::any_of(api::list_at(before, {"metadata", "managedFields"}), is_earlier_form)) continue;
    const std::string_view time = entry.text_at({"time"});
    if (!manager.empty() && time < newest) continue;
    newest = time;
    manager = entry.text_at({"manager"});
    if (const std::string_view part = entry.text_at({"subresource"}); !part.empty()) {
      manager.append(" (").append(part).append(")");
    }
  }
  return manager;
}

/// Whether a version is the first of its object. Times are in whole seconds, and the store writes a moment later.
bool is_first(const store::PastVersion& version, const Value& object) {
  const auto created = api::Time::parse(object.text_at({"metadata", "creationTimestamp"}));
  return created.ok() && version.written != 0 && std::abs(version.written - created->unix_seconds()) <= 1;
}

bool has_account_settings(const Value& account) {
  return account.find("imagePullSecrets") != nullptr || account.find("automountServiceAccountToken") != nullptr ||
         account.find("secrets") != nullptr || account.at_path({"metadata", "annotations"}) != nullptr ||
         account.at_path({"metadata", "labels"}) != nullptr;
}

bool may_have_rolled_out(const Value& object) {
  const std::string kind = group_kind(object);
  const std::string_view revision = object.text_at({"metadata", "annotations", "deployment.kubernetes.io/revision"});
  if (kind == "Deployment.apps") return !revision.empty() && revision != "1";
  const Value* generation = object.at_path({"metadata", "generation"});
  return is_among("StatefulSet.apps DaemonSet.apps", kind) && generation != nullptr && *generation != Value(1);
}

bool is_bookkeeping(std::string_view path) {
  constexpr std::array<std::string_view, 6> kPaths = {"status",
                                                      "metadata.managedFields",
                                                      "metadata.resourceVersion",
                                                      "metadata.generation",
                                                      "metadata.annotations.deployment.kubernetes.io/revision",
                                                      "metadata.annotations.deprecated.daemonset.template.generation"};
  return std::ranges::find(kPaths, path) != kPaths.end();
}

void add_differences(const Value& before, const Value& after, const std::string& path, size_t most,
                     std::vector<std::string>& paths) {
  static const Value kAbsent;
  if (paths.size() >= most || is_bookkeeping(path) || before == after) return;
  const auto is_map = [](const Value& value) { return value.is_object() || value.is_null(); };
  if (before.is_array() && after.is_array() && before.as_array().size() == after.as_array().size()) {
    for (size_t i = 0; i < after.as_array().size(); ++i)
      add_differences(before.as_array()[i], after.as_array()[i], path + "[" + std::to_string(i) + "]", most, paths);
  } else if (is_map(before) && is_map(after)) {
    std::set<std::string> names;
    for (const Value* side : {&before, &after}) {
      if (side->is_null()) continue;
      for (const auto& entry : side->as_object()) names.insert(entry.first);
    }
    // An empty map may have a meaning, as in `emptyDir: {}`.
    if (names.empty()) paths.push_back(path);
    const std::string prefix = path.empty() ? "" : path + ".";
    for (const std::string& name : names) {
      const Value* old_member = before.find(name);
      const Value* new_member = after.find(name);
      add_differences(old_member != nullptr ? *old_member : kAbsent, new_member != nullptr ? *new_member : kAbsent,
                      prefix + name, most, paths);
    }
  } else {
    paths.push_back(path);
  }
}

}  // namespace

std::string_view to_string(ObjectChange::Kind kind) {
  switch (kind) {
    case ObjectChange::Kind::kCreated:
      return "created";
    case ObjectChange::Kind::kChanged:
      return "changed";
    case ObjectChange::Kind::kDeleted:
      return "deleted";
  }
  return "";
}

Result<std::vector<ObjectChange>> object_changes(const std::vector<store::PastVersion>& versions) {
  std::vector<ObjectChange> changes;
  const store::PastVersion* previous = nullptr;
  std::optional<std::string> deleter;  // A controller only ends a deletion that finalizers or a grace period held up.
  for (const store::PastVersion& version : versions) {
    TRY_ASSIGN(Value object, backup::stored_object(*version.value));
    const bool follows = previous != nullptr && previous->ended == version.revision && !previous->deleted;
    const bool created = previous != nullptr ? previous->deleted && !version.note.is_status
                                             : !version.note.is_status && is_first(version, object);
    ObjectChange change{.kind = created ? ObjectChange::Kind::kCreated : ObjectChange::Kind::kChanged,
                        .revision = version.revision,
                        .time = version.written,
                        .by = {},
                        .object = object,
                        .before = follows ? changes.back().object : Value(),
                        .user = version.note.author};
    if (object.text_at({"metadata", "deletionTimestamp"}).empty()) {
      deleter.reset();
    } else if (!deleter) {
      deleter = version.note.is_status ? "" : version.note.author;
    }
    change.by = manager_of_change(object, change.before);
    changes.push_back(std::move(change));
    if (version.deleted) {
      changes.push_back({ObjectChange::Kind::kDeleted,
                         version.ended,
                         version.ended_at,
                         {},
                         object,
                         object,
                         deleter.value_or(version.ended_by)});
      deleter.reset();
    }
    previous = &version;
  }
  return changes;
}

std::vector<std::string> changed_fields(const Value& before, const Value& after, size_t most) {
  std::vector<std::string> paths;
  add_differences(before, after, "", most, paths);
  return paths;
}

void hide_secret_values(Value& before, Value& after) {
  const auto hide = [](Value* old_values, Value* new_values) {
    if (new_values != nullptr) {
      for (auto& [key, value] : new_values->as_object()) {
        const Value* old_value = old_values == nullptr ? nullptr : old_values->find(key);
        value = old_value == nullptr || *old_value == value ? "(hidden)" : "(hidden, changed)";
      }
    }
    if (old_values == nullptr) return;
    for (auto& entry : old_values->as_object()) entry.second = "(hidden)";
  };
  hide(member(before, {"data"}), member(after, {"data"}));
  // kubectl and other tools copy the whole Secret into an annotation.
  hide(member(before, {"metadata", "annotations"}), member(after, {"metadata", "annotations"}));
}

std::string readable_yaml(Value object) {
  erase_members(member(object, {"metadata"}), {"managedFields", "resourceVersion"});
  return api::to_yaml(object);
}

std::string yaml_without_status(Value object) {
  if (object.is_null()) return {};
  object.erase("status");
  erase_members(member(object, {"metadata"}), {"generation"});
  return readable_yaml(std::move(object));
}

Value as_new_object(Value object, const std::map<std::string, std::string, std::less<>>& new_uids) {
  object.erase("status");
  Value* metadata = member(object, {"metadata"});
  if (metadata == nullptr) return object;
  erase_members(metadata, {"uid", "resourceVersion", "generation", "creationTimestamp", "deletionTimestamp",
                           "deletionGracePeriodSeconds", "selfLink", "managedFields", "finalizers"});
  Value owners = Value::array();
  if (const Value* old = metadata->find("ownerReferences"); old != nullptr && old->is_array()) {
    for (Value owner : old->as_array()) {
      const auto uid = new_uids.find(owner.text_at({"uid"}));
      if (uid == new_uids.end()) continue;
      owner["uid"] = uid->second;
      owners.push_back(std::move(owner));
    }
  }
  metadata->erase("ownerReferences");
  if (!owners.as_array().empty()) (*metadata)["ownerReferences"] = std::move(owners);

  const std::string kind = group_kind(object);
  if (kind == "Namespace") object.erase("spec");
  Value* annotations = member(object, {"metadata", "annotations"});
  Value* spec = member(object, {"spec"});
  if (kind == "Pod") erase_members(spec, {"nodeName", "ephemeralContainers"});
  if (kind == "PersistentVolumeClaim") {
    erase_members(spec, {"volumeName"});
    erase_members(annotations, {"pv.kubernetes.io/bind-completed", "pv.kubernetes.io/bound-by-controller",
                                "volume.kubernetes.io/selected-node"});
  }
  if (kind == "PersistentVolume") erase_members(member(object, {"spec", "claimRef"}), {"uid", "resourceVersion"});
  if (kind == "Secret" && object.text_at({"type"}) == "kubernetes.io/service-account-token") {
    erase_members(annotations, {"kubernetes.io/service-account.uid"});
    object.erase("data");
  }
  const Value* manual = spec == nullptr ? nullptr : spec->find("manualSelector");
  if (kind == "Job.batch" && (manual == nullptr || !manual->is_bool() || !manual->as_bool())) {
    erase_members(spec, {"selector"});
    for (Value* labels :
         {member(object, {"metadata", "labels"}), member(object, {"spec", "template", "metadata", "labels"})}) {
      erase_members(
          labels, {"controller-uid", "batch.kubernetes.io/controller-uid", "job-name", "batch.kubernetes.io/job-name"});
    }
  }
  return object;
}

std::vector<std::string> left_out_of(const Value& old, const Value& revived) {
  std::vector<std::string> parts;
  for (const Value& finalizer : api::list_at(old, {"metadata", "finalizers"})) {
    const std::string_view name = finalizer.string_or_empty();
    if (name.contains('/') && !name.contains("kubernetes.io/")) parts.push_back(fmt::format("the finalizer {}", name));
  }
  for (const Value& owner : api::list_at(old, {"metadata", "ownerReferences"})) {
    const auto is_same = [&](const Value& each) { return each.text_at({"name"}) == owner.text_at({"name"}); };
    if (!is_claim_of_stateful_set(old) &&
        std::ranges::none_of(api::list_at(revived, {"metadata", "ownerReferences"}), is_same))
      parts.push_back(fmt::format("the owner {} {}", owner.text_at({"kind"}), owner.text_at({"name"})));
  }
  if (const std::string_view node = old.text_at({"spec", "nodeName"}); node != revived.text_at({"spec", "nodeName"}))
    parts.push_back(fmt::format("the node {}", node));
  if (api::list_at(old, {"spec", "ephemeralContainers"}) != api::list_at(revived, {"spec", "ephemeralContainers"}))
    parts.emplace_back("its debug containers");
  if (may_have_rolled_out(old)) parts.emplace_back("its rollout history");
  return parts;
}

Value managers_of(const Value& old) {
  Value::Array entries = api::list_at(old, {"metadata", "managedFields"});
  std::erase_if(entries, [](const Value& entry) { return entry.text_at({"subresource"}) == "status"; });
  return entries;
}

void set_managers(Value& object, Value::Array entries) {
  // The server ignores an empty list, and takes one empty entry for none.
  if (entries.empty()) entries.push_back(Value::object());
  object["metadata"]["managedFields"] = std::move(entries);
}

std::string defined_kind(const Value& object) {
  if (group_kind(object) != "CustomResourceDefinition.apiextensions.k8s.io") return {};
  return fmt::format("{}.{}", object.text_at({"spec", "names", "kind"}), object.text_at({"spec", "group"}));
}

std::string_view account_of_token(const Value& object) {
  if (group_kind(object) != "Secret" || object.text_at({"type"}) != "kubernetes.io/service-account-token") return {};
  return object.text_at({"metadata", "annotations", "kubernetes.io/service-account.name"});
}

bool is_claim_of_stateful_set(const Value& object) {
  return group_kind(object) == "PersistentVolumeClaim" &&
         std::ranges::any_of(api::list_at(object, {"metadata", "ownerReferences"}),
                             [](const Value& owner) { return group_kind(owner) == "StatefulSet.apps"; });
}

void forget_allocations(Value& service) {
  Value* spec = member(service, {"spec"});
  if (spec == nullptr) return;
  if (spec->text_at({"clusterIP"}) != "None") erase_members(spec, {"clusterIP", "clusterIPs"});
  erase_members(spec, {"healthCheckNodePort"});
  Value* ports = spec->find("ports");
  if (ports == nullptr || !ports->is_array()) return;
  for (Value& port : ports->as_array()) port.erase("nodePort");
}

bool had_finished(const Value& object) {
  const std::string kind = group_kind(object);
  if (kind == "Pod") {
    // A pod that always restarts gets such a phase from its deletion.
    const std::string_view phase = object.text_at({"status", "phase"});
    return object.text_at({"spec", "restartPolicy"}) != "Always" && (phase == "Succeeded" || phase == "Failed");
  }
  const Value* conditions = object.at_path({"status", "conditions"});
  if (kind != "Job.batch" || conditions == nullptr) return false;
  return conditions->is_array() && std::ranges::any_of(conditions->as_array(), [](const Value& condition) {
           const std::string_view type = condition.text_at({"type"});
           return (type == "Complete" || type == "Failed") && condition.text_at({"status"}) == "True";
         });
}

bool returns_by_itself(const Value& object) {
  const std::string kind = group_kind(object);
  const std::string_view name = object.text_at({"metadata", "name"});
  if (is_among("Event Event.events.k8s.io Lease.coordination.k8s.io ControllerRevision.apps", kind)) return true;
  if (kind == "EndpointSlice.discovery.k8s.io")
    return object.text_at({"metadata", "labels", "endpointslice.kubernetes.io/managed-by"})
        .ends_with("controller.k8s.io");
  if (kind == "Endpoints") {
    return object.text_at({"metadata", "labels", "endpoints.kubernetes.io/managed-by"}) == "endpoint-controller" ||
           object.text_at({"metadata", "managedFields", "0", "manager"}) == "kube-controller-manager";
  }
  if (is_claim_of_stateful_set(object)) return false;
  if (kind == "ConfigMap" && name == "kube-root-ca.crt") return true;
  if (kind == "ServiceAccount" && name == "default") return !has_account_settings(object);
  const Value* owners = object.at_path({"metadata", "ownerReferences"});
  if (owners == nullptr || !owners->is_array()) return false;
  // Built-in controllers make their objects again; what an operator does is its own.
  return std::ranges::any_of(owners->as_array(), [](const Value& owner) {
    const Value* controller = owner.find("controller");
    return controller != nullptr && controller->is_bool() && controller->as_bool() &&
           api::find_kind(owner.text_at({"apiVersion"}), owner.text_at({"kind"})) != nullptr;
  });
}

}  // namespace trireme::history
