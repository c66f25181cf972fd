#include "api/managed/field_set.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "api/key_tree.h"
#include "base/appender.h"

namespace trireme::api::managed {
namespace {

constexpr std::string_view kSelf = ".";

class SetReader final : public KeyTreeVisitor {
 public:
  void enter() override { open_.emplace_back(); }

  Status leave(std::string_view branch) override {
    Open closed = std::move(open_.back());
    open_.pop_back();
    if (branch == kSelf) {
      open_.back().has_self = true;
      return {};
    }
    if (branch.size() < 2 || branch[1] != ':' || !std::string_view("fkvi").contains(branch[0])) {
      return Status::bad_request(fmt::format("\"{}\" is not a branch of fieldsV1", branch));
    }
    const bool member = closed.has_self || closed.set.empty();  // {} means the field itself
    open_.back().set.attach(branch, member, std::move(closed.set));
    return {};
  }

  FieldSet take() { return std::move(open_.front().set); }

 private:
  struct Open {
    FieldSet set;
    bool has_self = false;
  };
  std::vector<Open> open_ = std::vector<Open>(1);
};

void write_set(const FieldSet& set, bool self, Appender& out) {
  out += self && !set.empty() ? R"({".":{},)" : "{";
  for (const FieldNode& node : set.nodes()) {
    if (&node != set.nodes().data()) out.push_back(',');
    append_quoted(node.branch, out, append_json_string);
    out.push_back(':');
    write_set(node.below, node.member, out);
  }
  out.push_back('}');
}

}  // namespace

FieldSet::FieldSet() = default;
FieldSet::FieldSet(const FieldSet&) = default;
FieldSet::FieldSet(FieldSet&&) noexcept = default;
FieldSet& FieldSet::operator=(const FieldSet&) = default;
FieldSet& FieldSet::operator=(FieldSet&&) noexcept = default;
FieldSet::~FieldSet() = default;

bool operator==(const FieldSet& a, const FieldSet& b) { return a.nodes_ == b.nodes_; }

Result<FieldSet> FieldSet::parse(std::string_view json) {
  SetReader reader;
  TRY(read_key_tree(json, reader));
  return reader.take();
}

std::string FieldSet::to_json() const {
  std::string json;
  {
    Appender out(json);
    write_set(*this, false, out);
  }
  return json;
}

const FieldNode* FieldSet::find(std::string_view branch) const {
  const auto at = std::ranges::lower_bound(nodes_, branch, {}, &FieldNode::branch);
  return at != nodes_.end() && at->branch == branch ? &*at : nullptr;
}

template <typename Change>
void FieldSet::change_shared(const FieldSet& other, Change change) {
  for (const FieldNode& theirs : other.nodes_) {
    const auto mine = std::ranges::lower_bound(nodes_, theirs.branch, {}, &FieldNode::branch);
    if (mine == nodes_.end() || mine->branch != theirs.branch) continue;
    change(*mine, theirs);
    if (!mine->member && mine->below.empty()) nodes_.erase(mine);
  }
}

void FieldSet::attach(std::string_view branch, bool member, FieldSet below) {
  if (!member && below.empty()) return;
  if (nodes_.empty()) nodes_.reserve(4);
  // As a rule branches come in their order.
  if (nodes_.empty() || nodes_.back().branch < branch) {
    nodes_.push_back({std::string(branch), member, std::move(below)});
    return;
  }
  const auto at = std::ranges::lower_bound(nodes_, branch, {}, &FieldNode::branch);
  if (at == nodes_.end() || at->branch != branch) {
    nodes_.insert(at, {std::string(branch), member, std::move(below)});
    return;
  }
  at->member |= member;
  at->below = united(std::move(at->below), std::move(below));
}

void FieldSet::insert(std::initializer_list<std::string_view> path) {
  FieldSet below;
  bool member = true;
  for (auto step = std::rbegin(path); step != std::rend(path); ++step) {
    FieldSet outer;
    outer.attach(*step, std::exchange(member, false), std::move(below));
    below = std::move(outer);
  }
  *this = united(std::move(*this), std::move(below));
}

FieldSet united(FieldSet a, FieldSet b) {
  if (a.empty()) return b;
  for (FieldNode& node : b.nodes_) a.attach(node.branch, node.member, std::move(node.below));
  return a;
}

FieldSet common(const FieldSet& a, const FieldSet& b) {
  FieldSet out;
  for (const FieldNode& mine : a.nodes()) {
    const FieldNode* theirs = b.find(mine.branch);
    if (theirs != nullptr) out.attach(mine.branch, mine.member && theirs->member, common(mine.below, theirs->below));
  }
  return out;
}

FieldSet without(FieldSet a, const FieldSet& b) {
  a.change_shared(b, [](FieldNode& mine, const FieldNode& theirs) {
    mine.member &= !theirs.member;
    mine.below = without(std::move(mine.below), theirs.below);
  });
  return a;
}

FieldSet without_trees(FieldSet a, const FieldSet& b) {
  a.change_shared(b, [](FieldNode& mine, const FieldNode& theirs) {
    mine.member &= !theirs.member;
    mine.below = theirs.member ? FieldSet() : without_trees(std::move(mine.below), theirs.below);
  });
  return a;
}

std::string readable(std::string_view branch) {
  const std::string_view rest = branch.substr(2);
  if (branch[0] == 'f') return fmt::format(".{}", rest);
  if (branch[0] == 'i') return fmt::format("[{}]", rest);
  if (branch[0] == 'v') return fmt::format("[={}]", rest);
  std::string keys;
  const auto value = parse_value(rest);
  if (value.ok() && value->is_object()) {
    for (const auto& [name, key] : value->as_object()) {
      keys += fmt::format("{}{}={}", keys.empty() ? "" : ",", name, to_json(key));
    }
  }
  return fmt::format("[{}]", keys);
}

}  // namespace trireme::api::managed
