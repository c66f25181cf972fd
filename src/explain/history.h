#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/runs.h"
#include "explain/reader.h"

/// The history of a workload's runs, and what follows from it: the colour, the start of a trouble, and which changes
/// cannot be its cause. All functions but `history_of` are pure.
namespace trireme::explain {

/// Ordered by start.
using History = std::vector<api::Run>;

/// What the statuses of `pods` show, with what kubelets have `recorded`. Keeps the newest runs, the newest deaths and
/// the newest runs that went well, 32 of each.
History merge_runs(const Objects<api::corev1::Pod>& pods, History recorded, WallTime now);

/// With the records of the nodes that were fetched. The user must have read `pods`, and the workload that `key` names
/// (api::workload_key), which was `created` then.
History history_of(Reader& reader, const Objects<api::corev1::Pod>& pods, const std::string& key, api::Time created);

inline constexpr Duration kDeathsCountFor = std::chrono::hours(1);

/// The deaths that count against a workload now.
struct Deaths {
  api::Run last;
  api::RequestFailure times;  ///< Only the count and the times are set.
  bool is_trouble = false;    ///< Otherwise they are a note.
};

/// Two deaths in a row within ten minutes are a trouble, and so are three within an hour if the last is that recent.
/// These do not count: deaths of a template that no pod has any more, and crashes in pods that were deleted since.
/// Failed starts are only a note once a later run has gone well, and so are clean exits after a steady run.
std::optional<Deaths> recent_deaths(const History& history, const Objects<api::corev1::Pod>& pods, WallTime now);

/// Changes up to these times are not the cause of a pod's trouble, because a run has gone well with them.
struct Cleared {
  api::Time of_template;
  api::Time of_values;  ///< Of ConfigMaps and Secrets.
};

/// The pod's node has recorded its runs since `recorded_since`, which may be unset. A first run that is forgotten may
/// have gone well, so it clears the changes before it, too.
Cleared cleared_changes(const History& history, const api::corev1::Pod& failing, api::Time recorded_since);

/// When the pod was last ready in a run that went well. For a pod without such a run it is the creation, if the pod
/// keeps restarting, and else the last change of its readiness.
api::Time trouble_start(const History& history, const api::corev1::Pod& pod);

/// The newest ten runs, newest first, as `why` answers them.
api::Value runs_as_value(const History& history);

}  // namespace trireme::explain
