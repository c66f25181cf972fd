#pragma once

#include <cstdint>

#include "cel/checker.h"

namespace trireme::cel {

/// The most that an evaluation can cost, in upstream's units and by its rules, so that both accept the same
/// expressions. `self` is the type of the variables, with the sizes of its schema. The largest number means unbounded.
/// `sizes_entries`: `map.key` has the size of the map's values, as in selectors of devices; otherwise it is unbounded.
uint64_t estimate_cost(const Typed& expression, const Type& self, bool sizes_entries = false);

/// Sum and product that stop at the largest number.
uint64_t saturating_add(uint64_t a, uint64_t b);
uint64_t saturating_multiply(uint64_t a, uint64_t b);

}  // namespace trireme::cel
