#pragma once

#include "console/timeline.h"
#include "explain/explanation.h"

namespace trireme::console {

/// Adds to `answer` the newest change of the last hours that a user has made before the trouble began, and that one of
/// the explanation's suspects accepts as a cause. It has the form of an entry of the timeline, and a "nextStep"
/// if the revert alone does not reach the pods.
///
/// Clients of every release offer to revert the member "change". So a change whose revert could do harm becomes
/// "changeWithoutRevert", with a "reason".
void add_last_change(Timeline& timeline, const explain::Explanation& explanation, WallTime now, api::Value& answer);

}  // namespace trireme::console
