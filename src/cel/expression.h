#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cel/value.h"

namespace trireme::cel {

/// One node of an expression's tree. Immutable after parsing.
struct Expression {
  enum class Kind : uint8_t {
    kLiteral,
    kName,    ///< A variable.
    kSelect,  ///< parts[0].name
    kHas,     ///< has(parts[0].name)
    kIndex,   ///< parts[0][parts[1]]
    kCall,    ///< name(parts...) or, with `method`, parts[0].name(parts[1]...)
    kList,
    kMap,    ///< Keys and values in turn. With a `name`, an object of that type: name{field: value}.
    kMacro,  ///< parts[0].name(variables, parts[1]...): all, exists, exists_one, map, filter, …
  };
  Kind kind = Kind::kLiteral;
  Value literal;
  std::string name;
  bool method = false;
  bool optional = false;  ///< `?.name` and `[?index]`: none instead of an error.
  std::vector<std::string> variables;
  std::vector<Expression> parts;
  std::vector<bool> optional_parts;  ///< Of lists and maps: `[?x]`.
  size_t position = 0;               ///< In the text, in bytes.
  size_t height = 0;                 ///< Of the tree; 0 until the parser has needed it.
};

inline constexpr size_t kMaxExpressionLength = 100'000;

/// BadRequest, with upstream's words and the place, for a text that is no expression.
Result<Expression> parse(std::string_view text);

/// Whether an expression uses a variable of this name.
bool mentions(const Expression& expression, std::string_view variable);

/// An error at a byte of an expression's text, as upstream shows it: line and column, then the line with a mark.
std::string located_error(std::string_view text, size_t position, std::string_view problem);

}  // namespace trireme::cel
