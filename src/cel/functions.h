#pragma once

#include <string_view>
#include <vector>

#include "base/result.h"
#include "cel/value.h"

namespace trireme::cel {

/// Calls a function that needs nothing but its arguments; operators have names as "_+_". BadRequest "no such overload"
/// for arguments that it does not take.
Outcome call(std::string_view function, const std::vector<Value>& arguments);

/// What `call` costs, in the steps of a Budget: at least 1, and about 1 for ten bytes or one element that it handles.
uint64_t cost_of_call(std::string_view function, const std::vector<Value>& arguments);

}  // namespace trireme::cel
