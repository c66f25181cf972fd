#include "recovery/undelete.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/time.h"
#include "backup/stored_object.h"
#include "history/undelete.h"
#include "process/table.h"
#include "recovery/cluster_state.h"
#include "recovery/object_arguments.h"
#include "recovery/state_keys.h"

namespace trireme::recovery {
namespace {

using history::object_text;
using history::text_at;

Status list_deleted(const config::DataFolder& data, const std::string& ns, const std::string& format) {
  std::vector<std::pair<store::Revision, std::array<std::string, 3>>> lines;
  TRY_ASSIGN(const auto unreadable, past_of(data).deletions([&](const store::PastVersion& version) {
    const auto object = backup::stored_object(*version.value);
    if (!object.ok() || history::returns_by_itself(*object)) return;
    const std::string own = text_at(*object, {"metadata", "namespace"});
    if (!ns.empty() && own != ns) return;
    lines.push_back({version.ended, {api::Time::from_unix(version.ended_at).to_string(), own, object_text(*object)}});
  }));
  for (const std::string& key : unreadable) fmt::print(stderr, "{} was deleted, and no key decrypts it\n", key);
  if (lines.empty() && format != "json") {
    fmt::print("Nothing was deleted in the last day that would not return by itself.\n");
    return {};
  }
  std::ranges::sort(lines, std::greater<>());
  process::Table table({"DELETED", "NAMESPACE", "OBJECT"});
  for (const auto& [revision, cells] : lines) table.add(std::vector<api::Value>(cells.begin(), cells.end()));
  fmt::print("{}", table.in_format(format));
  return {};
}

}  // namespace

Status undelete_object(const config::DataFolder& data, const std::vector<std::string>& arguments,
                       const UndeleteOptions& options) {
  TRY(check_embedded(data));
  if (arguments.empty()) return list_deleted(data, options.ns, options.output);
  if (options.output == "json") return Status::bad_request("flag --output: only the list of deleted objects has JSON");
  TRY_ASSIGN(const auto server, connect_as_administrator(data, options.access));
  TRY_ASSIGN(const history::ObjectName object,
             object_argument(arguments, options.ns.empty() ? "default" : options.ns, server.get()));
  const history::Undeletion request{.object = object,
                                    .revision = options.revision,
                                    .with_dependents = options.with_dependents,
                                    .dry_run = options.dry_run,
                                    .report = [](const std::string& line) { fmt::print("{}\n", line); },
                                    .warn = [](const std::string& line) { fmt::print(stderr, "{}\n", line); }};
  TRY_ASSIGN(const std::vector<api::Value> dependents, history::undelete(past_of(data), *server, request));
  if (dependents.empty()) return {};
  fmt::print("{} objects were deleted with it:\n", dependents.size());
  for (const api::Value& each : dependents) {
    const std::string ns = text_at(each, {"metadata", "namespace"});
    fmt::print("  {}{}\n", object_text(each), ns.empty() ? "" : " in " + ns);
  }
  fmt::print("To bring them back, too: trireme undelete {}{} --with-dependents\n", object.text(),
             object.ns.empty() ? "" : " -n " + object.ns);
  return {};
}

}  // namespace trireme::recovery
