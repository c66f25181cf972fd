#include "cel/cost.h"

#include <algorithm>
#include <cmath>
#include <initializer_list>
#include <optional>

namespace trireme::cel {
namespace {

constexpr uint64_t kUnbounded = UINT64_MAX;
constexpr uint64_t kListLiteralCost = 10;
constexpr uint64_t kMapLiteralCost = 30;
constexpr uint64_t kAuthorizationCost = 350'000;
constexpr double kCostPerByte = 0.1;
constexpr double kCostPerPatternByte = 0.25;

uint64_t total(std::initializer_list<uint64_t> terms) {
  uint64_t sum = 0;
  for (const uint64_t term : terms) sum = saturating_add(sum, term);
  return sum;
}

uint64_t scaled(uint64_t size, double factor) {
  const double product = std::ceil(static_cast<double>(size) * factor);
  return product >= static_cast<double>(kUnbounded) ? kUnbounded : static_cast<uint64_t>(product);
}
uint64_t traversal(uint64_t bytes) { return scaled(bytes, kCostPerByte); }

bool is_among(std::string_view name, std::initializer_list<std::string_view> names) {
  return std::ranges::count(names, name) > 0;
}

bool is_scalar(const Type& type) {
  if (type.is("optional_type")) return is_scalar(type.parameters[0]);
  return is_among(type.name, {"bool", "int", "uint", "double", "duration", "timestamp"});
}

/// A place in the schema. The first step of a path leads to the schema's root, whatever its name is: upstream sizes
/// the elements of computed lists that way, and published definitions depend on it.
struct Place {
  bool rooted = false;
  const Type* type = nullptr;  ///< Null: the path leads nowhere.
};

/// The largest keys and values of a list or map that an expression builds.
struct Entries {
  bool of_list = true;
  uint64_t key = 0;
  uint64_t value = 0;
};

struct Estimate {
  uint64_t cost = 0;
  std::optional<uint64_t> size;  ///< The most elements or bytes of the value.
  Place place;
  std::optional<Entries> entries;

  uint64_t max_size() const { return size.value_or(kUnbounded); }
};

std::optional<Entries> largest(const std::optional<Entries>& a, const std::optional<Entries>& b) {
  if (!a || !b) return std::nullopt;
  return Entries{a->of_list, std::max(a->key, b->key), std::max(a->value, b->value)};
}

class Estimator {
 public:
  Estimator(const Type& root, bool sizes_entries) : root_(root), sizes_entries_(sizes_entries) {}

  Estimate visit(const Typed& typed) {
    Estimate estimate = of_node(typed);
    settle_size(estimate, typed.type);
    return estimate;
  }

 private:
  using Kind = Expression::Kind;
  using Parts = std::vector<Estimate>;

  static void settle_size(Estimate& estimate, const Type& type) {
    if (!estimate.size && estimate.place.type != nullptr) estimate.size = estimate.place.type->max_size;
    if (!estimate.size && is_scalar(type)) estimate.size = 1;
  }

  /// `name` is a field's, "@keys", "@indices" or "@values".
  Place step(const Place& from, std::string_view name) const {
    if (!from.rooted) return {true, &root_};
    if (from.type == nullptr) return from;
    const Type& type = *from.type;
    if (name == "@values" && !type.parameters.empty()) return {true, &type.parameters.back()};
    if (name == "@keys" && type.is("map")) return {true, &type.parameters.front()};
    if (sizes_entries_ && type.is("map")) return {true, &type.parameters.back()};
    if (!type.fields || !type.fields->contains(name)) return {true};
    return {true, &type.fields->find(name)->second};
  }

  Estimate of_node(const Typed& typed) {
    const Expression& node = *typed.expression;
    if (node.kind == Kind::kMacro) return of_macro(typed);
    if (node.kind == Kind::kName) return of_variable(node.name);
    if (node.kind == Kind::kLiteral)
      return {.size = is_among(typed.type.name, {"string", "bytes"}) ? node.literal.size() : 1};
    Parts parts;
    uint64_t operands = 0;
    for (const Typed& part : typed.parts) operands = saturating_add(operands, parts.emplace_back(visit(part)).cost);
    if (node.name == "_?_:_") {
      return {total({parts[0].cost, std::max(parts[1].cost, parts[2].cost)}),
              std::max(parts[1].max_size(), parts[2].max_size()),
              {},
              largest(parts[1].entries, parts[2].entries)};
    }
    Estimate estimate;
    if (node.kind == Kind::kSelect) estimate = of_selection(typed, parts[0]);
    if (node.kind == Kind::kIndex) estimate = of_index(typed, parts[0]);
    if (node.kind == Kind::kList || node.kind == Kind::kMap) estimate = of_literal(node.kind == Kind::kList, parts);
    if (node.kind == Kind::kCall) estimate = of_call(typed, parts);
    estimate.cost = saturating_add(estimate.cost, operands);
    return estimate;
  }

  Estimate of_variable(const std::string& name) const {
    for (auto each = locals_.rbegin(); each != locals_.rend(); ++each) {
      if (each->first != name) continue;
      Estimate estimate = each->second;
      estimate.cost = 1;
      if (estimate.place.type != nullptr) estimate.size.reset();
      return estimate;
    }
    return {.cost = 1, .place = step({}, name)};
  }

  Estimate of_selection(const Typed& typed, const Estimate& operand) const {
    if (typed.expression->optional) return {.cost = 1};
    const Type& target = typed.parts[0].type;
    return {.cost = target.fields || target.is("map") ? 1U : 0U, .place = step(operand.place, typed.expression->name)};
  }

  Estimate of_index(const Typed& typed, const Estimate& operand) const {
    Estimate estimate{.cost = 1};
    if (typed.expression->optional || typed.parts[0].type.is("optional_type")) return estimate;
    estimate.place = step(operand.place, "@values");
    if (operand.entries) estimate.size = operand.entries->value;
    return estimate;
  }

  static Estimate of_literal(bool is_list, const Parts& parts) {
    Entries entries{.of_list = is_list, .key = is_list ? 1U : 0U};
    for (size_t i = 0; i < parts.size(); ++i) {
      uint64_t& most = !is_list && i % 2 == 0 ? entries.key : entries.value;
      most = std::max(most, parts[i].max_size());
    }
    return {is_list ? kListLiteralCost : kMapLiteralCost, parts.size() / (is_list ? 1 : 2), {}, entries};
  }

  /// The most expensive of the overloads that may be called.
  Estimate of_call(const Typed& typed, const Parts& parts) const {
    if (typed.expression->name == "dyn") return {1, parts[0].size, {}, parts[0].entries};
    Estimate most;
    for (const Signature* overload : typed.overloads) {
      Estimate each = of_overload(typed, *overload, parts);
      settle_size(each, typed.type);
      most.cost = std::max(most.cost, each.cost);
      most.size = std::max(most.size, each.size);
      if (each.entries) most.entries = each.entries;
    }
    return most;
  }

  Estimate of_overload(const Typed& typed, const Signature& overload, const Parts& parts) const {
    if (parts.empty()) return {.cost = 1};
    const std::string& name = typed.expression->name;
    const Type& taken = overload.parameters[0];
    const bool of_text = taken.is("string") || taken.is("bytes");
    const uint64_t first = parts[0].max_size();
    const uint64_t second = parts.size() > 1 ? parts[1].max_size() : 0;
    if (name == "_==_" && typed.parts[0].type == typed.parts[1].type && !typed.parts[0].type.fields &&
        typed.parts[0].type.name.contains('.')) {
      return {.cost = 1};  // quantities, addresses and the like
    }
    if (is_among(name, {"_==_", "_!=_"}) || (of_text && is_among(name, {"_<_", "_<=_", "_>_", "_>=_"}))) {
      return {.cost = traversal(std::min(first, second))};
    }
    if (name == "_+_" && (of_text || taken.is("list"))) {
      const uint64_t size = saturating_add(first, second);
      return {of_text ? traversal(size) : 1, size, {}, largest(parts[0].entries, parts[1].entries)};
    }
    if (name == "@in") return {.cost = overload.parameters[1].is("list") ? second : 1};
    if (name.starts_with("sets."))
      return {.cost = total({1, scaled(saturating_multiply(first, second), name == "sets.equivalent" ? 2 : 1)})};
    if (is_among(name, {"isSorted", "sum", "min", "max", "indexOf", "lastIndexOf"}))
      return of_search(typed.parts[0].type, parts[0]);
    if (is_among(name, {"lists.range", "slice", "flatten", "reverse", "distinct", "sort"}))
      return of_list_function(typed, taken, first);
    if (name == "join") {
      const uint64_t content =
          typed.parts[0].type.parameters.empty() ? 0 : saturating_multiply(first, element_size(parts[0]));
      const uint64_t size = total({content, saturating_multiply(second, std::max<uint64_t>(first, 1) - 1)});
      return {traversal(size), size};
    }
    if (name == "check") return {.cost = kAuthorizationCost};
    if (name == "validate") return {.cost = scaled(traversal(second), 32)};
    if (is_among(name, {"containsIP", "containsCIDR"})) {
      return {.cost =
                  total({name == "containsIP" ? 4U : 7U, overload.parameters[1].is("string") ? traversal(second) : 0})};
    }
    if (name == "string" && taken.is("bytes")) return {traversal(first), first};
    return taken.is("string") ? of_string_function(typed, parts) : Estimate{.cost = 1};
  }

  /// Upstream gives the result of `sort` and `distinct` the size of their comparisons, too.
  static Estimate of_list_function(const Typed& typed, const Type& list, uint64_t size) {
    const std::string& name = typed.expression->name;
    const auto literal = [&](size_t index, uint64_t otherwise) {
      const Expression& argument = *typed.parts[index].expression;
      const auto* number = argument.kind == Kind::kLiteral ? argument.literal.as<int64_t>() : nullptr;
      return number != nullptr ? static_cast<uint64_t>(std::max<int64_t>(*number, 0)) : otherwise;
    };
    double factor = 1;
    if (name == "lists.range") size = literal(0, kUnbounded);
    if (name == "slice") size = literal(2, size) - std::min(literal(1, 0), literal(2, size));
    if (name == "flatten" && typed.parts.size() > 1) factor = static_cast<double>(literal(1, kUnbounded));
    if (name == "sort" || name == "distinct") {
      size = saturating_multiply(size, size);
      factor = is_among(list.parameters.front().name, {"string", "bytes"}) ? 2.1 : 2;
    }
    return {total({scaled(size, factor), 1, kListLiteralCost}), size};
  }

  uint64_t element_size(const Estimate& list) const {
    const Type* element = list.place.rooted ? step(list.place, "@values").type : nullptr;
    return element != nullptr ? element->max_size : kUnbounded;
  }

  Estimate of_search(const Type& type, const Estimate& target) const {
    if (type.parameters.empty()) return {.cost = traversal(target.max_size())};
    const bool of_texts = is_among(type.parameters[0].name, {"string", "bytes"});
    return {.cost = saturating_multiply(target.max_size(), total({1, of_texts ? traversal(element_size(target)) : 0}))};
  }

  static Estimate of_string_function(const Typed& typed, const Parts& parts) {
    const Expression& node = *typed.expression;
    const std::string& name = node.name;
    const uint64_t size = parts[0].max_size();
    const uint64_t second = parts.size() > 1 ? parts[1].max_size() : 0;
    const uint64_t twice = scaled(size, 2 * kCostPerByte);
    const uint64_t search = saturating_multiply(traversal(total({size, 1})), scaled(second, kCostPerPatternByte));
    if (is_among(name, {"url", "lowerAscii", "upperAscii", "substring", "trim"})) return {traversal(size), size};
    if (is_among(name, {"format", "ip", "cidr", "isIP", "isCIDR", "quantity", "isQuantity", "semver", "isSemver"}))
      return {.cost = traversal(size)};
    if (is_among(name, {"startsWith", "endsWith"})) return {.cost = traversal(second)};
    if (is_among(name, {"find", "findAll"})) return {search, size};
    if (name == "matches" && node.method) return {.cost = search};
    if (name == "contains") return {.cost = saturating_multiply(traversal(size), traversal(second))};
    if (name == "bytes") return {traversal(size), saturating_multiply(size, 4)};
    if (name == "strings.quote") return {traversal(size), total({size, size, 2})};
    if (name == "ip.isCanonical") return {.cost = twice};
    if (name == "split") {
      const auto* limit = node.parts.size() > 2 ? node.parts[2].literal.as<int64_t>() : nullptr;
      return {twice, limit != nullptr ? static_cast<uint64_t>(*limit) : size};
    }
    if (name == "replace") return {twice, replaced_size(size, node.parts[1].literal.size(), parts[2].max_size())};
    return {.cost = 1};
  }

  /// `found` is 0 when the text to replace is no literal.
  static uint64_t replaced_size(uint64_t size, uint64_t found, uint64_t replacement) {
    if (found == 0) return total({size, saturating_multiply(total({size, 1}), replacement)});
    return replacement <= found ? size
                                : saturating_multiply(scaled(size, 1.0 / static_cast<double>(found)), replacement);
  }

  void declare_loop_variables(const Typed& typed, const Estimate& range) {
    const Expression& node = *typed.expression;
    if (node.name == "cel.bind" || node.name.starts_with("opt")) {
      locals_.emplace_back(node.variables[0], node.name == "cel.bind" ? range : Estimate());
      return;
    }
    const bool is_list = range.entries ? range.entries->of_list : typed.parts[0].type.is("list");
    Estimate key{.place = step(range.place, is_list ? "@indices" : "@keys")};
    Estimate value{.place = step(range.place, "@values")};
    if (range.entries) {
      key.size = range.entries->key;
      value.size = range.entries->value;
    }
    locals_.emplace_back(node.variables[0], is_list && node.variables.size() == 1 ? value : key);
    if (node.variables.size() == 2) locals_.emplace_back(node.variables[1], value);
  }

  /// The constants are the costs of the loops into which upstream expands the macros.
  Estimate of_macro(const Typed& typed) {
    const Expression& node = *typed.expression;
    const Estimate range = visit(typed.parts[0]);
    declare_loop_variables(typed, range);
    Estimate last;
    uint64_t body = 0;
    for (size_t i = 1; i < typed.parts.size(); ++i) body = saturating_add(body, (last = visit(typed.parts[i])).cost);
    if (node.name == "filter") {
      last = of_variable(node.variables[0]);
      settle_size(last, typed.type.parameters.empty() ? Type() : typed.type.parameters[0]);
    }
    locals_.resize(locals_.size() - node.variables.size());
    const auto loop = [&](uint64_t once, uint64_t each) {
      return total({range.cost, once, saturating_multiply(range.max_size(), total({each, body}))});
    };
    if (node.name == "cel.bind") return {total({range.cost, kListLiteralCost, body}), last.size, {}, last.entries};
    if (node.name.starts_with("opt"))
      return {.cost = total({range.cost, range.cost, kListLiteralCost, body, node.name == "optMap" ? 3U : 2U})};
    if (node.name == "all" || node.name == "exists") return {loop(1, node.name == "all" ? 3 : 4), 1};
    if (node.name.starts_with("exists")) return {loop(2, 2), 1};
    if (node.name.starts_with("transformMap"))
      return {loop(kMapLiteralCost + 1, node.name == "transformMap" ? 3 : 2), range.max_size()};
    return {loop(kListLiteralCost + 1, kListLiteralCost + (node.name == "filter" ? 3 : 2)),
            range.max_size(),
            {},
            Entries{.key = 1, .value = last.max_size()}};
  }

  const Type& root_;
  const bool sizes_entries_;
  std::vector<std::pair<std::string_view, Estimate>> locals_;  ///< The innermost last.
};

}  // namespace

uint64_t saturating_add(uint64_t a, uint64_t b) { return b > kUnbounded - a ? kUnbounded : a + b; }

uint64_t saturating_multiply(uint64_t a, uint64_t b) { return a != 0 && b > kUnbounded / a ? kUnbounded : a * b; }

uint64_t estimate_cost(const Typed& expression, const Type& self, bool sizes_entries) {
  return Estimator(self, sizes_entries).visit(expression).cost;
}

}  // namespace trireme::cel
