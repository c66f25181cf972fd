#include "history/write_revert.h"

#include <fmt/format.h>

#include <algorithm>
#include <functional>

#include "api/managed/field_set.h"
#include "api/value_lists.h"
#include "base/text.h"
#include "history/managing_tool.h"
#include "history/object_versions.h"
#include "history/revert.h"
#include "history/write_client.h"

namespace trireme::history {
namespace {

using api::Value;
using api::managed::FieldSet;

constexpr const char* kRevertManager = "trireme-revert";
/// The rollout that a revert starts writes the object's status many times in a row.
constexpr int kMaxWriteConflicts = 50;

Result<Value> version_to_restore(const RevertRequest& request, const Value& current) {
  if (!request.keep_later && !request.shown.is_null() && !changed_fields(request.shown, current, 1).empty())
    return Status(Reason::kConflict, "the object has changed since the diff was shown; run the command again");
  Result<Value> restored = request.keep_later ? without_change(request.before, request.after, current) : request.before;
  if (!restored.ok())
    return Status(Reason::kConflict,
                  fmt::format("{}; correct the object with `kubectl edit`", restored.status().message()));
  if (deletes_claims(current, *restored) && !deletes_claims(request.after, request.before))
    return Status(Reason::kConflict,
                  fmt::format("because of later changes, this would delete volume claims; {}revert those changes first",
                              request.keep_later ? "" : "add --keep-later, or "));
  Value& metadata = (*restored)["metadata"];
  for (const char* field : {"resourceVersion", "ownerReferences", "finalizers", "managedFields"}) {
    metadata.erase(field);
    if (const Value* kept = current.at_path({"metadata", field})) metadata[field] = *kept;
  }
  if (const Value* status = current.find("status")) (*restored)["status"] = *status;
  return restored;
}

FieldSet managed_by(const Value& entry) {
  const Value* fields = entry.find("fieldsV1");
  return fields == nullptr ? FieldSet() : FieldSet::parse(api::to_json(*fields)).value_or({});
}

bool is_same_manager(const Value& a, const Value& b) {
  const auto same = [&](std::string_view key) { return a.text_at({key}) == b.text_at({key}); };
  return same("manager") && same("operation") && same("subresource") &&
         (same("apiVersion") || a.text_at({"operation"}) == "Apply");
}

/// Moves the fields that the revert has written to their managers in `before`. They keep the time of the revert,
/// because `why` learns from that time that a pod has outdated values.
Value with_earlier_managers(Value object, const Value& before) {
  Value::Array entries = api::list_at(object, {"metadata", "managedFields"});
  const auto own =
      std::ranges::find(entries, kRevertManager, [](const Value& each) { return each.text_at({"manager"}); });
  if (own == entries.end()) return object;
  const FieldSet written = managed_by(*own);
  const std::string time(own->text_at({"time"}));
  entries.erase(own);
  for (const Value& earlier : api::list_at(before, {"metadata", "managedFields"})) {
    FieldSet fields = common(managed_by(earlier), written);
    if (fields.empty()) continue;
    const auto found = std::ranges::find_if(entries, [&](const Value& each) { return is_same_manager(each, earlier); });
    if (found != entries.end()) fields = united(std::move(fields), managed_by(*found));
    Value& entry = found != entries.end() ? *found : entries.emplace_back(earlier);
    entry["fieldsV1"] = api::parse_value(fields.to_json()).value_or({});
    if (!time.empty()) entry["time"] = time;
  }
  set_managers(object, std::move(entries));
  return object;
}

Result<RevertOutcome> read_and_update(client::RawClient& server, RevertRequest& request,
                                      const std::function<Result<Value>(const Value&)>& change) {
  ObjectName& object = request.object;
  for (int conflicts = 0;; ++conflicts) {
    TRY_ASSIGN(Value current, read_in_version_of(server, object, request.before));
    TRY_ASSIGN(const Value wanted, change(current));
    const auto written = server.update(object.resource, object.ns, object.name, api::to_json(wanted));
    if (written.status().is(Reason::kConflict) && conflicts < kMaxWriteConflicts) continue;
    TRY(written.status());
    TRY_ASSIGN(Value stored, api::parse_value(*written));
    return RevertOutcome{std::move(current), std::move(stored)};
  }
}

std::vector<std::string> warnings_about(const RevertRequest& request, const RevertOutcome& outcome) {
  constexpr size_t kMaxFieldsNamed = 8;
  std::vector<std::string> warnings;
  const Value wanted = version_to_restore(request, outcome.previous).value_or({});
  if (const auto fields = changed_fields(wanted, outcome.stored, kMaxFieldsNamed); !fields.empty())
    warnings.push_back("defaults or admission change " + join_texts(fields, ", "));
  if (!request.keep_later && !changed_fields(request.after, outcome.previous, 1).empty())
    warnings.emplace_back("this takes back later changes, too; --keep-later keeps them");
  if (deletes_claims(outcome.previous, outcome.stored)) warnings.emplace_back("this deletes volume claims");
  if (std::string tool = managing_tool(outcome.previous); !tool.empty()) warnings.push_back(std::move(tool));
  return warnings;
}

}  // namespace

Result<RevertOutcome> write_revert(client::RawClient& server, RevertRequest request) {
  client::RawClient writer = write_client(server, kRevertManager, request.dry_run);
  const auto restore_values = [&](const Value& current) { return version_to_restore(request, current); };
  const auto restore_managers = [&](const Value& current) { return with_earlier_managers(current, request.before); };
  TRY_ASSIGN(RevertOutcome outcome, read_and_update(writer, request, restore_values));
  outcome.warnings = warnings_about(request, outcome);
  if (request.dry_run || restore_managers(outcome.stored) == outcome.stored) return outcome;
  TRY(read_and_update(writer, request, restore_managers)
          .status()
          .with_context("the values are reverted, but not their field managers; repeat the revert"));
  return outcome;
}

}  // namespace trireme::history
