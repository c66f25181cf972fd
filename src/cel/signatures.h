#pragma once

#include <span>
#include <string_view>
#include <vector>

#include "cel/type.h"

namespace trireme::cel {

/// One overload of a function. A and B are type parameters.
struct Signature {
  bool method = false;   ///< Called on its first parameter.
  bool generic = false;  ///< It mentions A.
  std::vector<Type> parameters;
  Type result;
};

/// Empty for a name that is no function. Operators have names such as "_+_".
std::span<const Signature> signatures_of(std::string_view function);

/// Whether a name such as "int" or "net.IP" denotes a type.
bool is_type_name(std::string_view name);

}  // namespace trireme::cel
