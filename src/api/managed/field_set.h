#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/value.h"
#include "base/result.h"

/// Who owns which fields of an object: what `metadata.managedFields` notes, and server-side apply merges by.
/// https://kubernetes.io/docs/reference/using-api/server-side-apply/
namespace trireme::api::managed {

struct FieldNode;

/// A set of fields, as FieldsV1 notes it: a tree whose branches are "f:NAME" (a member), `k:{"name":"a"}` (an element
/// by its keys), `v:"a"` (an element by its value) and "i:0" (an element by its place).
class FieldSet {
 public:
  FieldSet();
  FieldSet(const FieldSet&);
  FieldSet(FieldSet&&) noexcept;
  FieldSet& operator=(const FieldSet&);
  FieldSet& operator=(FieldSet&&) noexcept;
  ~FieldSet();

  /// BadRequest when the text is no FieldsV1.
  static Result<FieldSet> parse(std::string_view json);
  std::string to_json() const;

  bool empty() const { return nodes_.empty(); }
  const std::vector<FieldNode>& nodes() const { return nodes_; }
  const FieldNode* find(std::string_view branch) const;

  /// Adds a branch with what is below it, unless neither it nor anything below it belongs to the set.
  void attach(std::string_view branch, bool member, FieldSet below);
  /// `{"f:metadata", "f:labels"}`
  void insert(std::initializer_list<std::string_view> path);

  friend bool operator==(const FieldSet&, const FieldSet&);
  friend FieldSet united(FieldSet a, FieldSet b);
  friend FieldSet without(FieldSet a, const FieldSet& b);
  friend FieldSet without_trees(FieldSet a, const FieldSet& b);

 private:
  /// Calls `change(mine, theirs)` with each branch that both sets have, and drops those with nothing left.
  template <typename Change>
  void change_shared(const FieldSet& other, Change change);

  std::vector<FieldNode> nodes_;  ///< By branch.
};

struct FieldNode {
  std::string branch;
  bool member = false;  ///< The field itself belongs to the set, not only what is below it.
  FieldSet below;
  friend bool operator==(const FieldNode&, const FieldNode&) = default;
};

/// The branch of a member of a struct or map.
inline std::string member_branch(std::string_view name) {
  std::string branch = "f:";
  branch += name;
  return branch;
}

// A set that is moved in is changed in place.
FieldSet united(FieldSet a, FieldSet b);
FieldSet common(const FieldSet& a, const FieldSet& b);
/// `a` without the fields of `b`; what is below them stays.
FieldSet without(FieldSet a, const FieldSet& b);
/// `a` without the fields of `b` and all that is below them.
FieldSet without_trees(FieldSet a, const FieldSet& b);

/// Calls `use` with each field as users read it: `.spec.containers[name="a"].image`.
template <typename Use>
void each_path(const FieldSet& set, const std::string& prefix, Use use);
std::string readable(std::string_view branch);

template <typename Use>
void each_path(const FieldSet& set, const std::string& prefix, Use use) {
  for (const FieldNode& node : set.nodes()) {
    if (node.member) use(prefix + readable(node.branch));
  }
  for (const FieldNode& node : set.nodes()) each_path(node.below, prefix + readable(node.branch), use);
}

}  // namespace trireme::api::managed
