#pragma once

#include <functional>
#include <vector>

#include "base/result.h"
#include "policy/ruleset.h"

namespace trireme::policy {

/// Where the rules come into force: the kernel, or a test's table. Called by one thread at a time.
class Applier {
 public:
  virtual ~Applier() = default;

  /// Whatever was there gives way to `everything`, in one step: at no time do other rules hold, or none.
  virtual Status replace(const Changes& everything) = 0;
  /// All or nothing. After a failure what is in force may not be what was thought: `replace` it.
  virtual Status apply(const Changes& changes) = 0;
  /// Nothing is left; nothing being there is fine.
  virtual Status remove() = 0;
  /// This node has a pod with these addresses, whatever policies there are: from now on, while rules are in force, it
  /// and its neighbours on the same link reach each other by the addresses that policies know, and by no others.
  virtual Status guard_link(const std::vector<Address>& pod) = 0;
  /// A second set of rules, which holds beside the first (offline_rules.h). An applier may lack it.
  virtual Status replace_offline(const Changes& /*everything*/) { return Status::unavailable("no offline rules"); }
  virtual Status remove_offline() { return {}; }
  /// Whether the first set, perhaps that of an earlier run, isolates one of the addresses.
  virtual bool isolates(const std::vector<Address>& /*pod*/) { return false; }
  /// Follows a successful `apply`. An applier that saves its rules calls `everything` when it needs a new snapshot.
  virtual void compact(const std::function<Changes()>& /*everything*/) {}
};

}  // namespace trireme::policy
