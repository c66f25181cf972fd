#pragma once

#include <vector>

#include "cel/value.h"

/// The functions of CEL's extension for lists. https://pkg.go.dev/github.com/google/cel-go/ext#Lists
namespace trireme::cel::lists {

Outcome range(const std::vector<Value>& arguments);
Outcome slice(const std::vector<Value>& arguments);
Outcome flatten(const std::vector<Value>& arguments);
Outcome reverse(const std::vector<Value>& arguments);
Outcome distinct(const std::vector<Value>& arguments);
/// Sorts the first list by the elements of the last.
Outcome sort(const std::vector<Value>& arguments);

/// The number of elements that `flatten` visits, counted up to just above `limit`.
uint64_t nested_size(const Value& list, uint64_t limit);

}  // namespace trireme::cel::lists
