#include "cel/evaluate.h"

#include <fmt/format.h>

#include <algorithm>

#include "cel/conversions.h"
#include "cel/format.h"
#include "cel/functions.h"
#include "cel/lists.h"
#include "cel/signatures.h"

namespace trireme::cel {
namespace {

using Kind = Expression::Kind;

Status bad(std::string why) { return Status::bad_request(std::move(why)); }

class Evaluator {
 public:
  Evaluator(Variables variables, Budget& budget) : variables_(std::move(variables)), budget_(budget) {}

  Outcome run(const Expression& node) {
    if (node.kind != Kind::kLiteral && node.kind != Kind::kCall) TRY(spend(1));
    switch (node.kind) {
      case Kind::kLiteral:
        return node.literal;
      case Kind::kName:
        return variable(node.name);
      case Kind::kSelect:
        return select(node);
      case Kind::kHas: {
        TRY_ASSIGN(const Value target, run(node.parts[0]));
        TRY_ASSIGN(const Optional found, lookup(target, node.name));
        return found.value != nullptr;
      }
      case Kind::kIndex:
        return index(node);
      case Kind::kCall:
        return call_function(node);
      case Kind::kList:
        return list(node);
      case Kind::kMap:
        return map(node);
      case Kind::kMacro:
        return macro(node);
    }
    return bad("an unknown expression");
  }

 private:
  Status spend(uint64_t steps) { return own_.spend(steps) && budget_.spend(steps) ? Status() : Budget::exceeded(); }

  Outcome variable(const std::string& name) const {
    // The innermost first.
    for (auto each = variables_.rbegin(); each != variables_.rend(); ++each) {
      if (each->first == name) return each->second;
    }
    if (is_type_name(name)) return TypeName{name};
    return bad(fmt::format("no such attribute: {}", name));
  }

  static Result<Optional> lookup(const Value& target, const std::string& name) {
    if (const auto* optional = target.as<Optional>()) {
      return optional->value ? lookup(*optional->value, name) : Result<Optional>(Optional());
    }
    if (const auto* lazy = target.as<LazyMapPointer>()) return (*lazy)->find(name);
    if (target.as<Null>() != nullptr) return Optional();
    if (!target.is_map()) return bad("no such overload");
    return target.member(name);
  }

  Outcome select(const Expression& node) {
    TRY_ASSIGN(const Value target, run(node.parts[0]));
    TRY_ASSIGN(const Optional found, lookup(target, node.name));
    // What comes from an optional value stays one.
    if (node.optional || target.as<Optional>() != nullptr) return found;
    return found.value ? Outcome(*found.value) : Outcome(bad(fmt::format("no such key: {}", node.name)));
  }

  Outcome index(const Expression& node) {
    TRY_ASSIGN(Value target, run(node.parts[0]));
    TRY_ASSIGN(const Value key, run(node.parts[1]));
    const bool chained = target.as<Optional>() != nullptr;
    if (chained) {
      if (!target.as<Optional>()->value) return target;
      target = Value(*target.as<Optional>()->value);
    }
    Optional found;
    std::string problem;
    if (target.is_map()) {
      found = target.member(key);
      if (!found.value) problem = "no such key: " + format_value(key, /*nested=*/false).value_or("");
    } else if (target.is_list()) {
      const Outcome whole = to_int(key);
      if (!whole.ok() || *whole != key) return bad("unsupported index in list");
      const int64_t at = *whole->as<int64_t>();
      if (at >= 0 && static_cast<uint64_t>(at) < target.size()) {
        found.value = std::make_shared<const Value>(target.element(static_cast<size_t>(at)));
      } else {
        problem = fmt::format("index out of bounds: {}", at);
      }
    } else {
      return bad("no such overload");
    }
    if (node.optional || chained) return found;
    return found.value ? Outcome(*found.value) : Outcome(bad(problem));
  }

  /// `a || b` holds when one of them does, whatever is wrong with the other; `decides` is what settles it.
  Outcome either(const Expression& node, bool decides) {
    Status failure;
    for (const Expression& side : node.parts) {
      const auto value = run(side);
      const bool* held = value.ok() ? value->as<bool>() : nullptr;
      if (held != nullptr && *held == decides) return decides;
      if (value.status().is(Reason::kForbidden)) return value;
      if (value.ok()) TRY(spend(1));
      if (held == nullptr && failure.ok()) failure = value.ok() ? bad("no such overload") : value.status();
    }
    return failure.ok() ? Outcome(!decides) : Outcome(failure);
  }

  Result<bool> condition(const Expression& node) {
    TRY_ASSIGN(const Value value, run(node));
    if (const bool* held = value.as<bool>()) return *held;
    return bad("no such overload");
  }

  Outcome call_function(const Expression& node) {
    if (node.name == "_&&_") return either(node, false);
    if (node.name == "_||_") return either(node, true);
    if (node.name == "!_") {
      TRY_ASSIGN(const bool held, condition(node.parts[0]));
      return !held;
    }
    if (node.name == "_?_:_") {
      TRY_ASSIGN(const bool held, condition(node.parts[0]));
      return run(node.parts[held ? 1 : 2]);
    }
    std::vector<Value> arguments;
    for (const Expression& part : node.parts) {
      TRY_ASSIGN(arguments.emplace_back(), run(part));
      const auto* optional = arguments[0].as<Optional>();
      const bool is_fallback = node.name == "or" || node.name == "orValue";
      if (is_fallback && optional != nullptr && optional->value)
        return node.name == "or" ? arguments[0] : *optional->value;
    }
    TRY(spend(cost_of_call(node.name, arguments)));
    if (const auto* object = node.method ? arguments[0].as<LazyMapPointer>() : nullptr) {
      TRY_ASSIGN(const Optional result, (*object)->call(node.name, std::span(arguments).subspan(1)));
      if (result.value) return *result.value;
    }
    return call(node.name, arguments);
  }

  /// A value that becomes part of a list or a map. It is paid for as a whole, which bounds what an expression can
  /// build.
  Outcome entry(const Expression& node) {
    TRY_ASSIGN(Value value, run(node));
    TRY(spend(1 + (value.as<Json>() != nullptr ? 0 : weight_of(value))));
    return value;
  }

  Outcome list(const Expression& node) {
    std::vector<Value> out;
    for (size_t i = 0; i < node.parts.size(); ++i) {
      TRY_ASSIGN(Value element, entry(node.parts[i]));
      if (!node.optional_parts[i]) {
        out.push_back(std::move(element));
      } else if (const auto* optional = element.as<Optional>(); optional == nullptr) {
        return bad("cannot initialize optional list element from non-optional value");
      } else if (optional->value) {
        out.push_back(*optional->value);
      }
    }
    return Value::list(std::move(out));
  }

  Outcome map(const Expression& node) {
    std::vector<std::pair<Value, Value>> out;
    for (size_t i = 0; i < node.parts.size(); i += 2) {
      TRY_ASSIGN(Value key, entry(node.parts[i]));
      TRY_ASSIGN(Value value, entry(node.parts[i + 1]));
      if (node.optional_parts[i / 2]) {
        const auto* optional = value.as<Optional>();
        if (optional == nullptr) return bad("cannot initialize optional entry from non-optional value");
        if (!optional->value) continue;
        value = Value(*optional->value);
      }
      out.emplace_back(std::move(key), std::move(value));
    }
    return Value::map(std::move(out));
  }

  /// A variable as long as it exists.
  class Scope {
   public:
    Scope(Variables& variables, std::string_view name, Value value) : variables_(variables) {
      variables_.emplace_back(name, std::move(value));
    }
    ~Scope() { variables_.pop_back(); }
    Scope(const Scope&) = delete;
    Scope& operator=(const Scope&) = delete;

   private:
    Variables& variables_;
  };

  /// Calls `use` for the elements of a list or the keys of a map, with the macro's variables set, until it returns
  /// false.
  template <typename Use>
  Status each(const Expression& node, const Value& range, Use use) {
    if (!range.is_list() && !range.is_map()) return bad("no such overload");
    const std::vector<Value> keys = range.is_map() ? range.keys() : std::vector<Value>();
    TRY(spend(keys.size() / 10));
    for (size_t i = 0, count = range.size(); i < count; ++i) {
      TRY(spend(1));
      const Value item = range.is_map() ? keys[i] : range.element(i);
      Result<bool> further = true;
      if (node.variables.size() == 1) {
        const Scope scope(variables_, node.variables[0], item);
        further = use(item);
      } else {
        const Value first = range.is_map() ? item : Value(static_cast<int64_t>(i));
        const Scope outer(variables_, node.variables[0], first);
        const Scope inner(variables_, node.variables[1], range.is_map() ? *range.member(item).value : item);
        further = use(first);
      }
      TRY(further.status());
      if (!*further) return {};
    }
    return {};
  }

  Outcome macro(const Expression& node) {
    TRY_ASSIGN(const Value range, run(node.parts[0]));
    const std::string& name = node.name;
    if (name == "cel.bind") {
      const Scope scope(variables_, node.variables[0], range);
      return run(node.parts[1]);
    }
    if (name == "optMap" || name == "optFlatMap") {
      const auto* optional = range.as<Optional>();
      if (optional == nullptr) return bad("no such overload");
      if (!optional->value) return range;
      const Scope scope(variables_, node.variables[0], *optional->value);
      TRY_ASSIGN(const Value mapped, run(node.parts[1]));
      return name == "optMap" ? Value(Optional{std::make_shared<const Value>(mapped)}) : mapped;
    }
    if (name == "all" || name == "exists") return quantified(node, range, name == "exists");
    if (name == "exists_one" || name == "existsOne") {
      int64_t count = 0;
      TRY(each(node, range, [&](const Value&) -> Result<bool> {
        TRY_ASSIGN(const bool held, condition(node.parts[1]));
        count += held ? 1 : 0;
        return true;
      }));
      return count == 1;
    }
    return transformed(node, range);
  }

  /// An error of one element does not matter when another one decides.
  Outcome quantified(const Expression& node, const Value& range, bool decides) {
    Status failure;
    bool decided = false;
    TRY(each(node, range, [&](const Value&) -> Result<bool> {
      const auto held = condition(node.parts[1]);
      if (held.status().is(Reason::kForbidden)) return held.status();
      if (!held.ok() && failure.ok()) failure = held.status();
      decided = held.ok() && *held == decides;
      return !decided;
    }));
    if (decided) return decides;
    return failure.ok() ? Outcome(!decides) : Outcome(failure);
  }

  Status add_entries(const Value& added, std::vector<std::pair<Value, Value>>& map) {
    if (!added.is_map()) return bad("no such overload");
    for (const Value& key : added.keys()) {
      TRY(spend(map.size() / 10));
      if (std::ranges::count(map, key, &std::pair<Value, Value>::first) > 0) {
        return bad(
            fmt::format("insert failed: key {} already exists", format_value(key, /*nested=*/false).value_or("")));
      }
      map.emplace_back(key, *added.member(key).value);
    }
    return {};
  }

  /// filter, map, sortBy, transformList, transformMap and transformMapEntry.
  Outcome transformed(const Expression& node, const Value& range) {
    const bool filters = node.name == "filter";
    const bool maps = node.name.starts_with("transformMap");
    const Expression* chosen = filters || node.parts.size() == 3 ? &node.parts[1] : nullptr;
    const Expression* result = filters ? nullptr : &node.parts.back();
    std::vector<Value> list;
    std::vector<std::pair<Value, Value>> map;
    TRY(each(node, range, [&](const Value& item) -> Result<bool> {
      if (chosen != nullptr) {
        TRY_ASSIGN(const bool held, condition(*chosen));
        if (!held) return true;
      }
      Value value = item;
      if (result != nullptr) {
        TRY_ASSIGN(value, entry(*result));
      }
      if (node.name == "transformMapEntry") {
        TRY(add_entries(value, map));
      } else if (maps) {
        map.emplace_back(item, std::move(value));
      } else {
        list.push_back(std::move(value));
      }
      return true;
    }));
    if (node.name == "sortBy") {
      const std::vector<Value> arguments = {range, Value::list(std::move(list))};
      TRY(spend(cost_of_call("sort", {arguments.back()})));
      return lists::sort(arguments);
    }
    return maps ? Value::map(std::move(map)) : Value::list(std::move(list));
  }

  Variables variables_;
  Budget& budget_;
  Budget own_{kMaxExpressionCost};
};

}  // namespace

Outcome evaluate(const Expression& expression, const Variables& variables, Budget& budget) {
  return Evaluator(variables, budget).run(expression);
}

}  // namespace trireme::cel
