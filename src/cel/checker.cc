#include "cel/checker.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>

#include "base/text.h"
#include "cel/format.h"
#include "cel/functions.h"
#include "cel/unifier.h"

namespace trireme::cel {
namespace {

Type error_type() { return {std::string(kErrorType)}; }
Type optional_of(Type type) { return {"optional_type", {std::move(type)}}; }

Type literal_type(const Value& literal) {
  return {literal.as<Null>() != nullptr ? "null" : std::string(literal.type_name())};
}

/// `type` with the type variables A and B of a signature replaced.
Type instantiated(const Type& type, const std::array<Type, 2>& variables) {
  if (type.is("A") || type.is("B")) return variables[type.is("A") ? 0 : 1];
  Type instance = type;
  for (Type& each : instance.parameters) each = instantiated(each, variables);
  return instance;
}

class Checker {
 public:
  Checker(std::string_view text, Declarations variables) : text_(text), variables_(std::move(variables)) {}

  Result<Typed> run(const Expression& expression) {
    Typed typed = visit(expression);
    if (unifier_.exhausted()) return Status::bad_request(located_error(text_, 0, "expression is too complex"));
    finish(typed, /*validate=*/errors_.empty());
    if (errors_.empty()) return typed;
    std::ranges::stable_sort(errors_, {}, &std::pair<size_t, std::string>::first);
    std::vector<std::string> lines;
    lines.reserve(errors_.size());
    for (const auto& [position, problem] : errors_) lines.push_back(located_error(text_, position, problem));
    return Status::bad_request(join_texts(lines, "\n"));
  }

 private:
  using Kind = Expression::Kind;

  Type report(const Expression& at, std::string problem) {
    constexpr size_t kMaxErrors = 20;
    if (errors_.size() < kMaxErrors) errors_.emplace_back(at.position, std::move(problem));
    return error_type();
  }
  Type report_undeclared(const Expression& at) {
    return report(at, fmt::format("undeclared reference to '{}' (in container '')", at.name));
  }
  Type report_mismatch(const Expression& at, const Type& expected, const Type& found) {
    return report(at, fmt::format("expected type '{}' but found '{}'", expected.to_string(), found.to_string()));
  }

  Typed visit(const Expression& node) {
    Typed typed{.expression = &node};
    if (node.kind == Kind::kMacro) {
      typed.type = macro(typed);
      return typed;
    }
    typed.parts.reserve(node.parts.size());
    for (const Expression& part : node.parts) typed.parts.push_back(visit(part));
    if (node.kind == Kind::kLiteral) typed.type = literal_type(node.literal);
    if (node.kind == Kind::kName) typed.type = variable(node);
    if (node.kind == Kind::kSelect || node.kind == Kind::kHas) typed.type = select(node, typed.parts[0].type);
    if (node.kind == Kind::kHas) typed.type = {"bool"};
    if (node.kind == Kind::kIndex) typed.type = call(typed, node.optional ? "_[?_]" : "_[_]");
    if (node.kind == Kind::kCall) typed.type = call(typed, node.name);
    if (node.kind == Kind::kList) typed.type = {"list", {joined(typed, 0, 1)}};
    if (node.kind == Kind::kMap) {
      typed.type = node.name.empty() ? Type{"map", {joined(typed, 0, 2), joined(typed, 1, 2)}} : object(typed);
    }
    typed.type = unifier_.resolve(typed.type);
    return typed;
  }

  Type variable(const Expression& node) {
    for (auto each = variables_.rbegin(); each != variables_.rend(); ++each) {
      if (each->first == node.name) return each->second;
    }
    if (node.name == "list") return Type::parse("type(list(dyn))");
    if (node.name == "map") return Type::parse("type(map(dyn, dyn))");
    return is_type_name(node.name) ? Type{"type", {{node.name}}} : report_undeclared(node);
  }

  /// `Name{field: value}`. A variable of type `type(Name)` declares the type. If the type lists no fields it may
  /// have any, and it declares the types `Name.a.b` of nested objects, too.
  Type object(const Typed& typed) {
    const Expression& node = *typed.expression;
    const std::string root = node.name.substr(0, node.name.find('.'));
    const auto declared = std::ranges::find(variables_, root, &Declarations::value_type::first);
    if (declared == variables_.end() || !declared->second.is("type")) return report_undeclared(node);
    const Type type = declared->second.parameters[0];
    if (!type.fields) return {.name = node.name, .any_fields = true};
    if (node.name != root) return report_undeclared(node);
    for (size_t i = 0; i < typed.parts.size(); i += 2) {
      const std::string& name = *node.parts[i].literal.as<std::string>();
      const auto field = type.fields->find(name);
      if (field == type.fields->end()) {
        report(node.parts[i], fmt::format("undefined field '{}'", name));
      } else if (!unifier_.unify(field->second, entry_type(typed, i + 1))) {
        report(node.parts[i], fmt::format("expected type of field '{}' is '{}' but provided type is '{}'", name,
                                          field->second.to_string(), entry_type(typed, i + 1).to_string()));
      }
    }
    return type;
  }

  Type select(const Expression& node, const Type& operand) {
    const bool chained = operand.is("optional_type");
    const Type& target = chained ? operand.parameters[0] : operand;
    Type field;
    if (target.fields) {
      const auto found = target.fields->find(node.name);
      field =
          found != target.fields->end() ? found->second : report(node, fmt::format("undefined field '{}'", node.name));
    } else if (target.is("map")) {
      field = target.parameters[1];
    } else if (!target.any_fields && (!unifier_.unify(Type(), target) || !is_dynamic(target))) {
      report(node, fmt::format("type '{}' does not support field selection", target.to_string()));
    }
    return chained || node.optional ? optional_of(std::move(field)) : field;
  }

  static bool is_dynamic(const Type& type) { return type.is("dyn") || type.is(kErrorType) || type.variable >= 0; }

  Type require_bool(const Typed& operand) {
    const Type wanted{"bool"};
    return unifier_.unify(operand.type, wanted) ? wanted : report_mismatch(*operand.expression, wanted, operand.type);
  }

  Type call(Typed& typed, std::string_view function) {
    if (function == "_&&_" || function == "_||_") {
      bool valid = true;
      for (const Typed& operand : typed.parts) valid &= require_bool(operand).is("bool");
      return valid ? Type{"bool"} : error_type();
    }
    if (signatures_of(function).empty()) return report_undeclared(*typed.expression);
    std::vector<Type> arguments;
    arguments.reserve(typed.parts.size());
    for (const Typed& part : typed.parts) arguments.push_back(part.type);
    return resolve_overload(typed, function, typed.expression->method, arguments);
  }

  Type resolve_overload(Typed& typed, std::string_view function, bool method, const std::vector<Type>& arguments) {
    std::optional<Type> result;
    for (const Signature& signature : signatures_of(function)) {
      if (signature.method != method || signature.parameters.size() != arguments.size()) continue;
      std::array<Type, 2> variables;
      if (signature.generic) variables = {unifier_.new_variable(), unifier_.new_variable()};
      std::vector<Type> parameters;
      parameters.reserve(arguments.size());
      for (const Type& each : signature.parameters) parameters.push_back(instantiated(each, variables));
      if (!unifier_.unify(arguments, parameters)) continue;
      typed.overloads.push_back(&signature);
      Type own = unifier_.resolve(instantiated(signature.result, variables));
      result = !result || *result == own ? std::move(own) : Type();
    }
    if (result) return std::move(*result);
    std::vector<std::string> shown;
    shown.reserve(arguments.size());
    for (const Type& each : arguments) shown.push_back(unifier_.resolve(each, /*finally=*/true).to_string());
    return report(*typed.expression, fmt::format("found no matching overload for '{}' applied to '{}({})'", function,
                                                 method ? shown[0] + "." : "",
                                                 join_texts(std::span(shown).subspan(method ? 1 : 0), ", ")));
  }

  /// The type of an element, key or value of a literal; that of the content for `[?x]`.
  static const Type& entry_type(const Typed& literal, size_t index) {
    const Type& type = literal.parts[index].type;
    return is_optional_entry(literal, index) && type.is("optional_type") ? type.parameters[0] : type;
  }
  static bool is_optional_entry(const Typed& literal, size_t index) {
    const Expression& node = *literal.expression;
    return node.kind == Kind::kList ? node.optional_parts[index] : index % 2 == 1 && node.optional_parts[index / 2];
  }

  /// The common type of every `stride`th part of a literal.
  Type joined(const Typed& literal, size_t first, size_t stride) {
    std::optional<Type> common;
    for (size_t i = first; i < literal.parts.size(); i += stride) {
      const Typed& part = literal.parts[i];
      if (is_optional_entry(literal, i) && !part.type.is("optional_type") && !part.type.is("dyn")) {
        report_mismatch(*part.expression, optional_of(part.type), part.type);
      }
      const Type& type = entry_type(literal, i);
      if (!common) common = type;
      common = unifier_.unify(*common, type) ? Type(Unifier::most_general(*common, type)) : Type();
    }
    return common ? std::move(*common) : unifier_.new_variable();
  }

  /// The types of a macro's variables.
  std::vector<Type> loop_variables(Typed& typed) {
    const Expression& node = *typed.expression;
    const Type range = typed.parts[0].type;
    if (node.name == "cel.bind") {
      if (std::ranges::find(variables_, node.name, &Declarations::value_type::first) == variables_.end())
        report_undeclared(node);
      return {range};
    }
    if (node.name.starts_with("opt")) return {resolve_overload(typed, "value", /*method=*/true, {range})};
    if (range.is("map")) return range.parameters;
    if (range.is("list"))
      return node.variables.size() == 1 ? range.parameters : std::vector{Type{"int"}, range.parameters[0]};
    if (!range.is_any && unifier_.unify(Type(), range) && is_dynamic(range)) return {Type(), Type()};
    const Type failed =
        report(node.parts[0],
               fmt::format("expression of type '{}' cannot be range of a comprehension (must be list, map, or dynamic)",
                           range.to_string()));
    return {failed, failed};
  }

  Type macro(Typed& typed) {
    const Expression& node = *typed.expression;
    typed.parts.push_back(visit(node.parts[0]));
    const std::vector<Type> own = loop_variables(typed);
    for (size_t i = 0; i < node.variables.size(); ++i) variables_.emplace_back(node.variables[i], own[i]);
    for (size_t i = 1; i < node.parts.size(); ++i) typed.parts.push_back(visit(node.parts[i]));
    variables_.resize(variables_.size() - node.variables.size());
    return unifier_.resolve(macro_result(typed, own[0]));
  }

  /// Upstream expands macros into loops, and reports a condition of another type as a fault of that expansion.
  Type macro_result(Typed& typed, const Type& first_variable) {
    const std::string& name = typed.expression->name;
    const Type last = typed.parts.back().type;
    const auto if_chosen = [&](const Type& accumulator) {
      resolve_overload(typed, "_?_:_", /*method=*/false, {typed.parts[1].type, accumulator, accumulator});
      return accumulator;
    };
    if (name == "cel.bind") return last;
    if (name == "optMap") return optional_of(last);
    if (name == "optFlatMap")
      return resolve_overload(typed, "_?_:_", false, {{"bool"}, last, optional_of(unifier_.new_variable())});
    if (name == "sortBy") {
      resolve_overload(typed, "sort", /*method=*/true, {{"list", {last}}});
      return {"list", {first_variable}};
    }
    if (name == "filter") return if_chosen({"list", {first_variable}});
    if (name == "all" || name == "exists") require_bool(typed.parts[1]);
    if (name == "exists_one" || name == "existsOne") if_chosen({"int"});
    if (name == "all" || name.starts_with("exists")) return {"bool"};
    Type result = name == "transformMap" ? Type{"map", {first_variable, last}} : Type{"list", {last}};
    if (name == "transformMapEntry") {
      result = {"map", {unifier_.new_variable(), unifier_.new_variable()}};
      if (!unifier_.unify(last, result))
        return report_mismatch(*typed.parts.back().expression, Type::parse("map(dyn, dyn)"), last);
    }
    return typed.parts.size() == 3 ? if_chosen(result) : result;
  }

  /// Replaces type variables, and checks literals when there was no other error.
  void finish(Typed& typed, bool validate, bool mixed_allowed = false) {
    const Expression& node = *typed.expression;
    typed.type = unifier_.resolve(typed.type, /*finally=*/true);
    mixed_allowed |= node.kind == Kind::kCall && node.name == "format";
    for (Typed& part : typed.parts) finish(part, validate, mixed_allowed);
    if (!validate) return;
    if (node.kind == Kind::kList && !mixed_allowed) require_one_type(typed, 0, 1);
    if (node.kind == Kind::kMap && node.name.empty() && !mixed_allowed) {
      require_one_type(typed, 0, 2);
      require_one_type(typed, 1, 2);
    }
    if (node.kind == Kind::kCall) check_literal_argument(node);
    if (node.kind == Kind::kCall && node.name == "format") check_literal_format(typed);
  }

  void require_one_type(const Typed& literal, size_t first, size_t stride) {
    for (size_t i = first; i < literal.parts.size(); i += stride) {
      if (entry_type(literal, i) == entry_type(literal, first)) continue;
      report_mismatch(*literal.parts[i].expression, entry_type(literal, first), entry_type(literal, i));
      return;
    }
  }

  void check_literal_argument(const Expression& node) {
    const bool takes_pattern = node.name == "matches" || node.name == "find" || node.name == "findAll";
    if (!takes_pattern && node.name != "duration" && node.name != "timestamp") return;
    const Expression& argument = node.parts[takes_pattern ? 1 : 0];
    if (argument.kind != Kind::kLiteral) return;
    std::vector<Value> arguments{argument.literal};
    if (takes_pattern) arguments.insert(arguments.begin(), Value(std::string()));
    if (!cel::call(node.name, arguments).ok()) report(argument, fmt::format("invalid {} argument", node.name));
  }

  void check_literal_format(const Typed& call) {
    const Expression& pattern = call.expression->parts.front();
    const Typed& list = call.parts.back();
    if (pattern.kind != Kind::kLiteral || list.expression->kind != Kind::kList) return;
    std::vector<std::string> types;
    types.reserve(list.parts.size());
    for (const Typed& part : list.parts) types.push_back(part.type.name);
    if (const Status fits = check_format(*pattern.literal.as<std::string>(), types); !fits.ok())
      report(*call.expression, fits.message());
  }

  const std::string_view text_;
  Declarations variables_;  ///< The innermost last.
  Unifier unifier_;
  std::vector<std::pair<size_t, std::string>> errors_;
};

}  // namespace

Result<Typed> check(const Expression& expression, std::string_view text, const Declarations& variables) {
  return Checker(text, variables).run(expression);
}

Result<Type> check_text(std::string_view text, const Declarations& variables) {
  TRY_ASSIGN(const Expression expression, parse(text));
  TRY_ASSIGN(Typed typed, check(expression, text, variables));
  return std::move(typed.type);
}

}  // namespace trireme::cel
