#pragma once

#include <string>
#include <string_view>

#include "base/result.h"
#include "cel/value.h"

namespace trireme::cel {

/// `pattern.format(arguments)`, with the clauses %s, %d, %f, %e, %b, %o, %x and %X.
Result<std::string> format_text(std::string_view pattern, const Value& arguments);

/// A value as %s shows it. `nested`: as an element of a list or map, where a string has quotes.
Result<std::string> format_value(const Value& value, bool nested);

}  // namespace trireme::cel
