#pragma once

#include <map>
#include <string>
#include <vector>

#include "history/past.h"

namespace trireme::history {

/// Annotates `revived`, the Namespace that an undelete is about to create, as the successor of the one with `old_uid`.
void mark_as_successor(api::Value& revived, const std::string& old_uid);

/// Keeps deleted objects out of a later namespace of the same name, which may belong to another tenant.
/// Each namespace's history is read once.
class NamespaceLineage {
 public:
  explicit NamespaceLineage(const Past& past) : past_(past) {}

  /// Conflict if the namespace that `object` was in at `revision` has been replaced by one that is not its successor.
  /// A Namespace counts as being in itself.
  Status check(const api::Value& object, store::Revision revision);

 private:
  const Past& past_;
  std::map<std::string, std::vector<store::PastVersion>> versions_;
};

}  // namespace trireme::history
