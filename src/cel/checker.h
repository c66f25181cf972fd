#pragma once

#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"
#include "cel/expression.h"
#include "cel/signatures.h"
#include "cel/type.h"

namespace trireme::cel {

/// The variables that an expression may use. The macro `cel.bind` must be declared, too.
using Declarations = std::vector<std::pair<std::string, Type>>;

/// A node of an expression with its type. Refers to the node.
struct Typed {
  const Expression* expression = nullptr;
  Type type;
  std::vector<const Signature*> overloads;  ///< Of a call: those that its arguments may select.
  std::vector<Typed> parts;
};

/// Finds the types of `expression`, which was parsed from `text`. BadRequest lists the errors in upstream's words, each
/// with its place in the text.
Result<Typed> check(const Expression& expression, std::string_view text, const Declarations& variables);

/// Parses and checks a text, and returns the type of its value.
Result<Type> check_text(std::string_view text, const Declarations& variables);

}  // namespace trireme::cel
