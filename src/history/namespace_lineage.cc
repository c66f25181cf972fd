#include "history/namespace_lineage.h"

#include <fmt/format.h>

#include <algorithm>

#include "backup/stored_object.h"
#include "base/text.h"
#include "history/object_name.h"

namespace trireme::history {
namespace {

/// The uids of the deleted namespaces that a namespace continues, separated by commas.
constexpr std::string_view kSuccessorOf = "trireme.dev/successor-of";
constexpr int64_t kNamespaceVersionsRead = 200;

std::string_view predecessors_of(const api::Value& ns) { return ns.text_at({"metadata", "annotations", kSuccessorOf}); }

std::string with_predecessor(const api::Value& ns, const std::string& uid) {
  return predecessors_of(ns).empty() ? uid : fmt::format("{},{}", predecessors_of(ns), uid);
}

}  // namespace

void mark_as_successor(api::Value& revived, const std::string& old_uid) {
  const std::string uids = with_predecessor(revived, old_uid);
  revived["metadata"]["annotations"][kSuccessorOf] = uids;
}

Status NamespaceLineage::check(const api::Value& object, store::Revision revision) {
  const std::string name = text_at(object, {"metadata", is_namespace(object) ? "name" : "namespace"});
  if (name.empty()) return {};
  if (!versions_.contains(name)) {
    TRY_ASSIGN(versions_[name], past_.versions("/registry/namespaces/" + name, kNamespaceVersionsRead));
  }
  const std::vector<store::PastVersion>& versions = versions_[name];
  if (versions.empty() || versions.back().ended != 0) return {};
  TRY_ASSIGN(const api::Value living, backup::stored_object(*versions.back().value));
  // The store keeps a limited number of versions, so the deletion may be known only by the times of creation.
  std::string old_uid = "unknown";
  const auto deletion =
      std::ranges::find_if(versions, [&](const auto& each) { return each.deleted && each.ended > revision; });
  if (deletion != versions.end()) {
    TRY_ASSIGN(const api::Value old, backup::stored_object(*deletion->value));
    old_uid = text_at(old, {"metadata", "uid"});
  } else if (versions.front().revision < revision ||
             living.text_at({"metadata", "creationTimestamp"}) <= object.text_at({"metadata", "creationTimestamp"})) {
    return {};
  }
  if (old_uid == living.text_at({"metadata", "uid"}) ||
      std::ranges::count(split_list(predecessors_of(living)), old_uid) > 0)
    return {};
  return {
      Reason::kConflict,
      fmt::format("the namespace {0} was deleted and created again, and may now belong to another team. To undelete "
                  "into it anyway, first run: kubectl annotate --overwrite namespace {0} {1}={2}",
                  name, kSuccessorOf, with_predecessor(living, old_uid))};
}

}  // namespace trireme::history
