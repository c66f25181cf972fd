#include "console/timeline.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/names.h"
#include "api/time.h"
#include "client/discovery.h"
#include "explain/explanation.h"
#include "explain/reader.h"
#include "history/revert.h"
#include "history/undelete.h"
#include "history/write_revert.h"

namespace trireme::console {
namespace {

using api::Value;
using history::ObjectChange;
using history::ObjectName;

constexpr size_t kChangesOfPage = 100;
constexpr size_t kFieldsShown = 4;
/// How many writes of a kind one page examines, among all kinds and alone. Writes of a status do not count.
constexpr int64_t kWritesOfEachKind = 300;
constexpr int64_t kWritesOfOneKind = 3000;

/// Kinds that are not stored, such as pods.metrics.k8s.io, would name the keys of others. The store keeps no past of
/// events and leases.
bool has_past(const api::ResourceInfo& resource) {
  const bool owns_its_keys = resource.type != nullptr || resource.group.contains('.');
  return owns_its_keys && std::ranges::count(resource.verbs, "watch") > 0 && !api::is_event(resource) &&
         !(resource.group == "coordination.k8s.io" && resource.resource == "leases");
}

store::WriteRange range_of(const ObjectName& scope) {
  const std::string key = scope.key();
  return {.start = key, .end = scope.name.empty() ? store::prefix_end(key) : key + '\0'};
}

Value entry_of(const api::ResourceInfo& resource, const ObjectChange& change, const std::vector<std::string>& fields) {
  return Value::Map{
      {"revision", change.revision},
      {"time", change.time == 0 ? "" : api::Time::from_unix(change.time).to_string()},
      {"change", history::to_string(change.kind)},
      {"by", change.by},
      {"user", change.user},
      {"fields", Value::Array(fields.begin(), fields.end())},
      {"object", explain::as_value(explain::ObjectName{api::GroupResource(resource).to_string(), resource.kind,
                                                       std::string(change.object.text_at({"metadata", "namespace"})),
                                                       std::string(change.object.text_at({"metadata", "name"}))})}};
}

}  // namespace

Result<ObjectName> Timeline::scope_of(const TimelineQuery& query) {
  ObjectName scope{.name = query.name};
  TRY_ASSIGN(scope.resource, client::resource_called(query.resource, &user_));
  if (!has_past(scope.resource))
    return Status(Reason::kMethodNotAllowed, fmt::format("no history is kept of {}", scope.resource.resource));
  if (scope.resource.namespaced) scope.ns = query.ns;
  if (!query.name.empty() && !api::check_path_segment(query.name).empty())
    return Status::bad_request("name: not the name of an object");
  if (scope.resource.namespaced && scope.ns.empty() && !scope.name.empty())
    return Status::bad_request("namespace: required with a name");
  return scope;
}

Result<std::vector<ObjectName>> Timeline::scopes_of(const TimelineQuery& query) {
  std::vector<ObjectName> scopes;
  if (!query.resource.empty()) {
    TRY_ASSIGN(scopes.emplace_back(), scope_of(query));
    TRY(check_access(scopes.back()));
    return scopes;
  }
  TRY_ASSIGN(client::DiscoveredResources served, client::discover(user_));
  for (api::ResourceInfo& resource : served.resources) {
    if (has_past(resource) && (resource.namespaced || query.ns.empty()))
      scopes.push_back({std::move(resource), query.ns, {}});
  }
  return scopes;
}

Result<ObjectName> Timeline::object_of(const TimelineQuery& query) {
  if (query.name.empty()) return Status::bad_request("name: required");
  TRY_ASSIGN(ObjectName scope, scope_of(query));
  TRY(check_access(scope));
  TRY(check_kept());
  return scope;
}

Status Timeline::check_kept() const {
  if (past_) return {};
  return {Reason::kMethodNotAllowed,
          "this cluster keeps its objects in etcd, and only the embedded store keeps a history"};
}

Status Timeline::check_access(const ObjectName& scope) {
  const auto [known, is_new] = access_.try_emplace(scope.key());
  if (!is_new) return known->second;
  if (scope.name.empty()) {
    known->second = user_
                        .list(scope.resource, scope.ns,
                              {.field_selector = explain::kWholeObjects, .limit = 1, .metadata_only = true})
                        .status();
  } else if (const Status read = user_.get_metadata(scope.resource, scope.ns, scope.name).status();
             !read.is(Reason::kNotFound)) {
    known->second = read;
  }
  return known->second;
}

bool Timeline::may_see(const ObjectName& scope, store::Revision revision) {
  if (!check_access(scope).ok()) return false;
  const std::string& ns =
      scope.resource.group.empty() && scope.resource.resource == "namespaces" ? scope.name : scope.ns;
  if (ns.empty()) return true;
  const auto [creation, is_new] = creations_.try_emplace(ns, std::numeric_limits<store::Revision>::max());
  if (is_new) {
    if (const auto stored = store_.get("/registry/namespaces/" + ns); stored.ok())
      creation->second = stored->create_revision;
  }
  return revision >= creation->second || check_access({scope.resource, {}, {}}).ok();
}

Result<Value> Timeline::changes(const TimelineQuery& query) {
  // Read first, so that a write during this call is in the answer to the next one.
  TRY_ASSIGN(const store::Revision current, store_.current_revision());
  TRY_ASSIGN(const std::vector<ObjectName> scopes, scopes_of(query));
  TRY(check_kept());
  std::map<store::Revision, Value, std::greater<>> entries;
  for (const ObjectName& scope : scopes) {
    store::WriteRange range = range_of(scope);
    range.after = entries.size() > kChangesOfPage ? entries.rbegin()->first : query.after;
    range.before = query.before > 0 ? query.before : current + 1;
    range.limit = scopes.size() == 1 ? kWritesOfOneKind : kWritesOfEachKind;
    TRY(past_->changes(range, [&](const ObjectChange& change) {
      if (!may_see(scope, change.revision)) return false;
      if (query.resource.empty() && history::returns_by_itself(change.object)) return true;
      std::vector<std::string> fields;
      if (change.kind == ObjectChange::Kind::kChanged) {
        if (change.before.is_null()) return true;
        fields = history::changed_fields(change.before, change.object, kFieldsShown);
        if (fields.empty()) return true;
      }
      entries.emplace(change.revision, entry_of(scope.resource, change, fields));
      // One more than a page tells that there is a next one.
      if (entries.size() > kChangesOfPage + 1) entries.erase(std::prev(entries.end()));
      return entries.size() <= kChangesOfPage || change.revision > entries.rbegin()->first;
    }));
  }
  Value page = Value::array();
  for (auto& entry : entries) {
    if (page.as_array().size() < kChangesOfPage) page.push_back(std::move(entry.second));
  }
  return Value(
      Value::Map{{"changes", std::move(page)}, {"more", entries.size() > kChangesOfPage}, {"revision", current}});
}

Result<Value> Timeline::newest_change(const TimelineQuery& query,
                                      const std::function<bool(const ObjectChange&)>& fits) {
  TRY_ASSIGN(const ObjectName scope, object_of(query));
  store::WriteRange range = range_of(scope);
  range.after = query.after;
  Value entry;
  TRY(past_->changes(range, [&](const ObjectChange& change) {
    const bool is_edit = change.kind == ObjectChange::Kind::kChanged;
    if (!may_see(scope, change.revision) || (is_edit && change.before.is_null())) return false;
    if (!fits(change)) return is_edit;
    entry = entry_of(scope.resource, change,
                     history::changed_fields(change.before, change.object, is_edit ? kFieldsShown : 0));
    return false;
  }));
  return entry;
}

Result<ObjectChange> Timeline::change_at(const ObjectName& scope, store::Revision revision) {
  store::WriteRange range = range_of(scope);
  range.after = revision - 1;
  range.before = revision + 1;
  std::optional<ObjectChange> found;
  TRY(past_->changes(range, [&](ObjectChange change) {
    found = std::move(change);
    return false;
  }));
  if (!found || !may_see(scope, revision))
    return Status::not_found(fmt::format("{} has no revision {} that is still known", scope.text(), revision));
  return *std::move(found);
}

Result<Timeline::Revert> Timeline::plan_revert(const TimelineQuery& query, store::Revision revision) {
  TRY_ASSIGN(ObjectName scope, object_of(query));
  TRY_ASSIGN(ObjectChange found, change_at(scope, revision));
  if (found.kind == ObjectChange::Kind::kDeleted) return Revert{.reverted = std::move(found.object)};
  TRY_ASSIGN(Value current, history::read_in_version_of(user_, scope, found.object));
  if (found.kind == ObjectChange::Kind::kCreated) return Revert{.current = std::move(current)};
  if (found.before.is_null()) return Status::not_found("the version before this change is no longer kept");
  TRY_ASSIGN(Value reverted, history::without_change(found.before, found.object, current));
  return Revert{std::move(current), std::move(reverted)};
}

Result<Value> Timeline::revert(const TimelineQuery& query, store::Revision revision, bool dry_run) {
  TRY_ASSIGN(const ObjectName scope, object_of(query));
  TRY_ASSIGN(const ObjectChange found, change_at(scope, revision));
  if (found.kind != ObjectChange::Kind::kChanged || found.before.is_null())
    return Status::bad_request("revision: not a change whose earlier version is kept");
  const history::RevertRequest request{
      .object = scope, .before = found.before, .after = found.object, .dry_run = dry_run};
  TRY_ASSIGN(const history::RevertOutcome outcome, history::write_revert(user_, request));
  return Value(Value::Map{{"before", history::yaml_without_status(outcome.previous)},
                          {"after", history::yaml_without_status(outcome.stored)},
                          {"warnings", Value::Array(outcome.warnings.begin(), outcome.warnings.end())}});
}

Result<Value> Timeline::change(const TimelineQuery& query, store::Revision revision, bool reveal) {
  TRY_ASSIGN(const ObjectName scope, object_of(query));
  TRY_ASSIGN(ObjectChange found, change_at(scope, revision));
  const std::string api_version(found.object.text_at({"apiVersion"}));
  if (found.kind == ObjectChange::Kind::kDeleted) found.object = Value();
  const bool hides = !reveal && scope.resource.group.empty() && scope.resource.resource == "secrets";
  if (hides) history::hide_secret_values(found.before, found.object);
  return Value(Value::Map{{"managersBefore", history::managers_of(found.before)},
                          {"before", history::yaml_without_status(std::move(found.before))},
                          {"after", history::yaml_without_status(std::move(found.object))},
                          {"change", history::to_string(found.kind)},
                          {"apiVersion", api_version},
                          {"hidden", hides}});
}

Result<Value> Timeline::undelete(const TimelineQuery& query, store::Revision revision, bool dry_run) {
  TRY_ASSIGN(const ObjectName scope, object_of(query));
  Value notes = Value::array();
  const auto note = [&](const std::string& line) { notes.push_back(line); };
  const auto may_read = [&](const Value& object, store::Revision written) {
    const auto resource = client::resource_of_group_kind(user_, history::text_at(object, {"apiVersion"}),
                                                         history::text_at(object, {"kind"}));
    return resource.ok() && may_see({**resource, history::text_at(object, {"metadata", "namespace"}),
                                     history::text_at(object, {"metadata", "name"})},
                                    written);
  };
  const Status done = history::undelete(*past_, user_,
                                        {.object = scope,
                                         .revision = revision,
                                         .with_dependents = true,
                                         .dry_run = dry_run,
                                         .may_read = may_read,
                                         .report = note,
                                         .warn = note})
                          .status();
  if (notes.as_array().empty()) TRY(done);
  if (!done.ok()) note(done.message());
  return Value(Value::Map{{"notes", std::move(notes)}, {"complete", done.ok()}});
}

}  // namespace trireme::console
