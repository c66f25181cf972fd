#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"
#include "cel/value.h"

namespace trireme::cel {

/// `pattern.format(arguments)`, with the clauses %s, %d, %f, %e, %b, %o, %x and %X.
Result<std::string> format_text(std::string_view pattern, const Value& arguments);

/// Whether the clauses of `pattern` match arguments of these types in number and kind. The type "dyn" fits any clause.
Status check_format(std::string_view pattern, const std::vector<std::string>& types);

/// A value as %s shows it. `nested`: as an element of a list or map, where a string has quotes.
Result<std::string> format_value(const Value& value, bool nested);

}  // namespace trireme::cel
