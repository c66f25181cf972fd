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
    kMap,    ///< Keys and values in turn.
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
};

inline constexpr size_t kMaxExpressionLength = 10 * 1024;

/// BadRequest, with upstream's words and the place, for a text that is no expression.
Result<Expression> parse(std::string_view text);

/// BadRequest when the expression uses a variable or function that does not exist. `methods`: those of the
/// variables' own (LazyMap::call).
Status check_names(const Expression& expression, const std::vector<std::string_view>& variables,
                   std::span<const std::string_view> methods = {});

}  // namespace trireme::cel
