#include "console/last_change.h"

#include "api/time.h"
#include "explain/suspects.h"
#include "history/managing_tool.h"
#include "history/revert.h"

namespace trireme::console {
namespace {

constexpr int kMostObjectsSearched = 20;
constexpr auto kRecentChange = std::chrono::hours(6);

/// The server's own writes have no user.
bool is_controller(std::string_view user) {
  if (user.empty()) return true;
  return user.starts_with("system:") && user != "system:admin" &&
         (!user.starts_with("system:serviceaccount:") || user.starts_with("system:serviceaccount:kube-system:"));
}

api::Value last_change(Timeline& timeline, const explain::Explanation& explanation, WallTime now) {
  api::Value newest;
  store::Revision after = 0;
  int searched = 0;
  for (const explain::Suspect& suspect : explanation.suspects) {
    if (++searched > kMostObjectsSearched) break;
    const api::Time trouble_start = suspect.until ? suspect.until : explanation.since;
    const auto fits = [&](const history::ObjectChange& change) {
      const api::Time time = api::Time::from_unix(change.time);
      if (is_controller(change.user) || now - time.wall() > kRecentChange || (trouble_start && time > trouble_start) ||
          time <= suspect.cleared)
        return false;
      return explain::can_have_caused(
          suspect, change.before, change.kind == history::ObjectChange::Kind::kDeleted ? api::Value() : change.object);
    };
    const explain::ObjectName& object = suspect.object;
    api::Value found = timeline.newest_change({object.resource, object.ns, object.name, after}, fits).value_or({});
    if (found.is_null()) continue;
    after = found["revision"].as_int();
    newest = std::move(found);
    if (!suspect.next_step.empty()) newest["nextStep"] = suspect.next_step;
  }
  return newest;
}

/// Empty if the revert may be offered.
std::string reason_against_revert(Timeline& timeline, const api::Value& change) {
  const auto part = [&](std::string_view name) { return history::text_at(change, {"object", name}); };
  const auto revert =
      timeline.plan_revert({part("resource"), part("namespace"), part("name")}, change.find("revision")->as_int());
  if (!revert.ok()) return std::string(revert.status().message());
  if (revert->reverted.is_null()) return "it would delete the object";
  if (revert->reverted == revert->current) return "it would change nothing";
  const std::string risk(history::risk_of_revert(revert->current, revert->reverted));
  const std::string tool = history::managing_tool(revert->current.is_null() ? revert->reverted : revert->current);
  return risk + (risk.empty() || tool.empty() ? "" : ". ") + tool;
}

}  // namespace

void add_last_change(Timeline& timeline, const explain::Explanation& explanation, WallTime now, api::Value& answer) {
  api::Value change = last_change(timeline, explanation, now);
  if (change.is_null()) return;
  const std::string reason = reason_against_revert(timeline, change);
  if (!reason.empty()) change["reason"] = reason;
  answer[reason.empty() ? "change" : "changeWithoutRevert"] = std::move(change);
}

}  // namespace trireme::console
