#include "api/managed/merging.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace trireme::api::managed {
namespace {

using Merge = Shape::Merge;

bool is_empty(const Value* value) {
  if (value == nullptr || value->is_null()) return true;
  return (value->is_object() && value->as_object().empty()) || (value->is_array() && value->as_array().empty());
}

/// Whether a value is of the kind that merges in this way.
bool fits(Merge merge, const Value& value) {
  if (merge == Merge::kWhole || value.is_null()) return true;
  return merge == Merge::kMap ? value.is_object() : value.is_array();
}

std::vector<std::string> branches_of(const Shape& list, const Value* value) {
  std::vector<std::string> out;
  if (value == nullptr || !value->is_array()) return out;
  for (const Value& element : value->as_array()) out.push_back(list.branch_or_index(element, out.size()));
  return out;
}

/// Compares one place of two objects. Null: there is nothing on that side.
class Comparer {
 public:
  static void run(const std::string& branch, const Value* before, const Value* after, const Shape& shape,
                  Comparison& out) {
    if (before == nullptr && after == nullptr) return;
    const bool gone = after == nullptr || (after->is_null() && before != nullptr);
    const Merge merge = shape.merge(gone ? *before : *after);
    Comparison below;
    // What is empty on both sides is a field of its own, since empty and absent differ.
    const bool leaf = merge == Merge::kWhole || (is_empty(before) && is_empty(after)) ||
                      (before != nullptr && !fits(merge, *before)) || (after != nullptr && !fits(merge, *after));
    if (!leaf && merge == Merge::kMap) members(before, after, shape, below);
    if (!leaf && merge != Merge::kMap) elements(before, after, shape, below);
    // A map that takes the place of another kind of value, or gives way to one, brings or takes its members.
    if (leaf && before != nullptr && after != nullptr && before->is_object() != after->is_object() &&
        shape.merge(before->is_object() ? *before : *after) == Merge::kMap) {
      members(before, after, shape, below);
    }
    const bool changed = leaf && before != nullptr && after != nullptr && !(*before == *after);
    out.added.attach(branch, before == nullptr, std::move(below.added));
    out.removed.attach(branch, after == nullptr, std::move(below.removed));
    out.modified.attach(branch, changed, std::move(below.modified));
  }

  static void members(const Value* before, const Value* after, const Shape& shape, Comparison& out) {
    static const Value::Map kNone;
    const Value::Map& old = before != nullptr && before->is_object() ? before->as_object() : kNone;
    const Value::Map& now = after != nullptr && after->is_object() ? after->as_object() : kNone;
    auto left = old.begin();
    auto right = now.begin();
    while (left != old.end() || right != now.end()) {
      const int order = left == old.end() ? 1 : right == now.end() ? -1 : left->first.compare(right->first);
      const std::string& name = order <= 0 ? left->first : right->first;
      run(member_branch(name), order <= 0 ? &left->second : nullptr, order >= 0 ? &right->second : nullptr,
          shape.member(name), out);
      if (order <= 0) ++left;
      if (order >= 0) ++right;
    }
  }

 private:
  static void elements(const Value* before, const Value* after, const Shape& shape, Comparison& out) {
    std::map<std::string, std::pair<std::vector<const Value*>, std::vector<const Value*>>> all;
    const std::vector<std::string> old = branches_of(shape, before);
    for (size_t i = 0; i < old.size(); ++i) all[old[i]].first.push_back(&before->as_array()[i]);
    const std::vector<std::string> now = branches_of(shape, after);
    for (size_t i = 0; i < now.size(); ++i) all[now[i]].second.push_back(&after->as_array()[i]);
    const Shape element = shape.element();
    for (const auto& [branch, sides] : all) {
      const auto& [mine, theirs] = sides;
      if (mine.size() <= 1 && theirs.size() <= 1) {
        run(branch, mine.empty() ? nullptr : mine.front(), theirs.empty() ? nullptr : theirs.front(), element, out);
        continue;
      }
      // Elements with the same key are one field, which is another than that of a single element.
      if (mine.size() == 1) run(branch, mine.front(), nullptr, element, out);
      if (theirs.size() == 1) run(branch, nullptr, theirs.front(), element, out);
      if (mine.size() <= 1) {
        out.added.attach(branch, true, {});
      } else if (theirs.size() <= 1) {
        out.removed.attach(branch, true, {});
      } else if (!std::ranges::equal(mine, theirs, [](const Value* a, const Value* b) { return *a == *b; })) {
        out.modified.attach(branch, true, {});
      }
    }
  }
};

std::optional<Value> merge_place(const Value* live, const Value* applied, const Shape& shape);

/// The elements of both lists, each once.
std::optional<Value> merge_elements(const Value* live, const Value* applied, const Shape& shape) {
  const std::vector<std::string> old = branches_of(shape, live);
  const std::vector<std::string> wanted = branches_of(shape, applied);
  const auto index = [](const std::vector<std::string>& list) {
    std::map<std::string_view, size_t> out;
    for (size_t i = 0; i < list.size(); ++i) out.emplace(list[i], i);
    return out;
  };
  const auto in_live = index(old);
  const auto in_applied = index(wanted);
  const Shape element = shape.element();
  Value::Array out;
  const auto add = [&](const Value* mine, const Value* theirs) {
    if (auto value = merge_place(mine, theirs, element)) out.push_back(std::move(*value));
  };
  const auto take_applied = [&](size_t i) {
    const auto found = in_live.find(wanted[i]);
    add(found == in_live.end() ? nullptr : &live->as_array()[found->second], &applied->as_array()[i]);
  };
  // Elements of `live` alone keep their place before the next shared element.
  size_t next = 0;
  for (size_t i = 0; i < old.size(); ++i) {
    const auto shared = in_applied.find(old[i]);
    if (shared == in_applied.end()) {
      add(&live->as_array()[i], nullptr);
    } else {
      while (next <= shared->second) take_applied(next++);
    }
  }
  while (next < wanted.size()) take_applied(next++);
  if (out.empty()) return std::nullopt;
  return Value(std::move(out));
}

std::optional<Value> merge_members(const Value* live, const Value* applied, const Shape& shape) {
  Value::Map out;
  const auto find = [](const Value* map, const std::string& name) {
    return map != nullptr ? map->find(name) : nullptr;
  };
  const auto add_all = [&](const Value* from) {
    if (from == nullptr || !from->is_object()) return;
    for (const auto& [name, value] : from->as_object()) {
      if (out.contains(name)) continue;
      if (auto result = merge_place(find(live, name), find(applied, name), shape.member(name))) {
        out.emplace(name, std::move(*result));
      }
    }
  };
  add_all(live);
  add_all(applied);
  if (out.empty()) return std::nullopt;
  return Value(std::move(out));
}

std::optional<Value> merge_place(const Value* live, const Value* applied, const Shape& shape) {
  if (live == nullptr && applied == nullptr) return std::nullopt;
  const bool has_value = applied != nullptr && (live == nullptr || !applied->is_null());
  const Merge merge = shape.merge(has_value ? *applied : *live);
  if (has_value && live != nullptr && !fits(merge, *live)) live = nullptr;
  if (merge == Merge::kWhole || (is_empty(live) && is_empty(applied))) return applied != nullptr ? *applied : *live;
  return merge == Merge::kMap ? merge_members(live, applied, shape) : merge_elements(live, applied, shape);
}

std::optional<Value> reduce_place(const Value& value, const FieldSet& fields, const Shape& shape) {
  const Merge merge = shape.merge(value);
  if (merge == Merge::kWhole) return value;
  if (value.is_object() && merge == Merge::kMap) {
    Value::Map out;
    for (const auto& [name, member] : value.as_object()) {
      const FieldNode* node = fields.find(member_branch(name));
      if (node != nullptr && node->member) continue;
      if (node == nullptr) {
        out.emplace(name, member);
      } else {
        out.emplace(name, reduce_place(member, node->below, shape.member(name)).value_or(Value()));
      }
    }
    if (out.empty()) return std::nullopt;
    return Value(std::move(out));
  }
  if (!value.is_array() || merge == Merge::kMap) return std::nullopt;
  Value::Array out;
  const std::vector<std::string> branches = branches_of(shape, &value);
  for (size_t i = 0; i < branches.size(); ++i) {
    const Value& element = value.as_array()[i];
    const FieldNode* node = fields.find(branches[i]);
    if (node != nullptr && node->member) continue;
    out.push_back(node == nullptr ? element : reduce_place(element, node->below, shape.element()).value_or(Value()));
  }
  if (out.empty()) return std::nullopt;
  return Value(std::move(out));
}

/// The shape behind a branch.
Shape below(const Shape& shape, std::string_view branch) {
  return branch[0] == 'f' ? shape.member(branch.substr(2)) : shape.element();
}

}  // namespace

FieldSet fields_of(const Value& value, const Shape& shape) {
  FieldSet out;
  if (value.is_object()) {
    for (const auto& [name, member] : value.as_object()) {
      const Shape inner = shape.member(name);
      const bool whole = inner.merge(member) == Merge::kWhole;
      // A map with nothing in it would otherwise leave no trace.
      const bool blank = member.is_null() || (member.is_object() && member.as_object().empty());
      out.attach(member_branch(name), whole || blank || !shape.declares(name),
                 whole ? FieldSet() : fields_of(member, inner));
    }
  } else if (value.is_array()) {
    const Shape inner = shape.element();
    const std::vector<std::string> branches = branches_of(shape, &value);
    for (size_t i = 0; i < branches.size(); ++i) {
      const Value& element = value.as_array()[i];
      const bool whole = inner.merge(element) == Merge::kWhole;
      out.attach(branches[i], true, whole ? FieldSet() : fields_of(element, inner));
    }
  }
  return out;
}

Comparison compare(const Value& before, const Value& after, const Shape& shape) {
  Comparison out;
  Comparer::members(&before, &after, shape, out);
  return out;
}

Value merged(const Value& live, const Value& applied, const Shape& shape) {
  return merge_place(&live, &applied, shape).value_or(Value::object());
}

Value reduced(const Value& value, const FieldSet& fields, const Shape& shape) {
  return reduce_place(value, fields, shape).value_or(Value::object());
}

FieldSet with_parents(const FieldSet& fields, const Shape& shape) {
  FieldSet out;
  for (const FieldNode& node : fields.nodes()) {
    const bool declared = node.branch[0] == 'f' && shape.declares(std::string_view(node.branch).substr(2));
    out.attach(node.branch, node.member || (declared && !node.below.empty()),
               with_parents(node.below, below(shape, node.branch)));
  }
  return out;
}

FieldSet with_atomic_owned_whole(const FieldSet& fields, const Shape& shape) {
  FieldSet out;
  for (const FieldNode& node : fields.nodes()) {
    const Shape inner = below(shape, node.branch);
    const bool whole = inner.merge(Value::object()) == Merge::kWhole;
    out.attach(node.branch, node.member || whole, whole ? FieldSet() : with_atomic_owned_whole(node.below, inner));
  }
  return out;
}

Status check_applied(const Value& applied, const Shape& shape, const std::string& path) {
  const Merge merge = shape.merge(applied);
  if (!fits(merge, applied)) {
    return Status::bad_request(fmt::format("{}: expected {}", path, merge == Merge::kMap ? "map" : "list"));
  }
  if (applied.is_object()) {
    for (const auto& [name, member] : applied.as_object()) {
      const std::string at = fmt::format("{}.{}", path, name);
      if (!shape.takes(name)) return Status::bad_request(fmt::format("{}: field not declared in schema", at));
      TRY(check_applied(member, shape.member(name), at));
    }
  }
  if (!applied.is_array()) return {};
  std::set<std::string> seen;
  for (size_t index = 0; index < applied.as_array().size(); ++index) {
    const Value& element = applied.as_array()[index];
    if (merge == Merge::kWhole) {
      TRY(check_applied(element, shape.element(), fmt::format("{}[{}]", path, index)));
      continue;
    }
    if (element.is_null()) return Status::bad_request(fmt::format("{}: element {} is null", path, index));
    const auto branch = shape.branch_of(element);
    if (!branch.ok()) return Status::bad_request(fmt::format("{}: {}", path, branch.status().message()));
    if (!seen.insert(*branch).second) {
      return Status::bad_request(fmt::format("{}: duplicate entries for key {}", path, readable(*branch)));
    }
    TRY(check_applied(element, shape.element(), path + readable(*branch)));
  }
  return {};
}

}  // namespace trireme::api::managed
