#include "cel/unifier.h"

#include <algorithm>

namespace trireme::cel {
namespace {

bool is_open(const Type& type) { return type.is("dyn") || type.variable >= 0; }

bool is_at_most_as_specific(const Type& a, const Type& b) {
  if (is_open(a) || is_open(b)) return is_open(a);
  return a.name == b.name && (a.is("type") || std::ranges::equal(a.parameters, b.parameters, is_at_most_as_specific));
}

bool may_be_null(const Type& type) {
  constexpr std::string_view kNever[] = {"bool", "int", "uint", "double", "string", "bytes", "list", "map", "type"};
  return std::ranges::count(kNever, type.name) == 0;
}

}  // namespace

Type Unifier::new_variable() {
  bindings_.emplace_back();
  return {.name = "_var", .variable = static_cast<int>(bindings_.size()) - 1};
}

bool Unifier::unify(std::span<const Type> given, std::span<const Type> wanted) {
  replaced_.clear();
  if (all_fit(given, wanted)) return true;
  for (auto each = replaced_.rbegin(); each != replaced_.rend(); ++each)
    bindings_[each->first] = std::move(each->second);
  return false;
}

bool Unifier::all_fit(std::span<const Type> given, std::span<const Type> wanted) {
  return std::ranges::equal(given, wanted, [this](const Type& a, const Type& b) { return fits(a, b); });
}

bool Unifier::fits(const Type& given, const Type& wanted) {
  if (--steps_left_ <= 0) return false;
  if (wanted.variable >= 0) {
    const bool was_bound = bindings_[static_cast<size_t>(wanted.variable)].has_value();
    if (bind(wanted, given)) return true;
    if (was_bound) return false;
  }
  if (given.variable >= 0) return bind(given, wanted);
  if (given.is("dyn") || wanted.is("dyn") || given.is(kErrorType) || wanted.is(kErrorType)) return true;
  if (given.is("null") || wanted.is("null")) return may_be_null(given) && may_be_null(wanted);
  return given.name == wanted.name && (given.is("type") || all_fit(given.parameters, wanted.parameters));
}

bool Unifier::bind(const Type& variable, const Type& type) {
  if (variable == type) return true;
  const auto number = static_cast<size_t>(variable.variable);
  std::optional<Type> before = bindings_[number];
  if (before && !fits(type, *before)) return false;
  Type bound = before ? most_general(type, *before) : type;
  if (occurs(variable, bound)) return before.has_value();
  replaced_.emplace_back(number, std::exchange(bindings_[number], std::move(bound)));
  return true;
}

bool Unifier::occurs(const Type& variable, const Type& within) {
  if (--steps_left_ <= 0 || variable == within) return true;
  if (within.variable >= 0) {
    const auto& bound = bindings_[static_cast<size_t>(within.variable)];
    return bound && occurs(variable, *bound);
  }
  return std::ranges::any_of(within.parameters, [&](const Type& each) { return occurs(variable, each); });
}

const Type& Unifier::most_general(const Type& a, const Type& b) { return is_at_most_as_specific(a, b) ? a : b; }

Type Unifier::resolve(const Type& type, bool finally) const {
  int parts_left = 64;
  return resolve(type, finally, parts_left);
}

Type Unifier::resolve(const Type& type, bool finally, int& parts_left) const {
  if (--parts_left < 0) return {};
  if (type.variable >= 0) {
    const auto& bound = bindings_[static_cast<size_t>(type.variable)];
    if (bound) return resolve(*bound, finally, parts_left);
    return finally ? Type() : type;
  }
  Type resolved = type;
  for (Type& each : resolved.parameters) each = resolve(each, finally, parts_left);
  return resolved;
}

}  // namespace trireme::cel
