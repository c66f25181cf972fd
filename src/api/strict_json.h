#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/decode_budget.h"
#include "api/type_info.h"
#include "base/result.h"

namespace trireme::api {

/// Which fault is reported of a document that has several.
enum class FirstFault : uint8_t {
  kOfDocument,  ///< As Go's decoder: a text that its type cannot read, else the first value of a wrong type.
  kOfFields,    ///< The first in the order of the types' fields, as upstream's decoder of strategic patches.
};

/// parse_json (api/codec.h) for `fieldValidation=Strict|Warn`: `problems` gets the unknown and the repeated fields in
/// the document's order, such as `unknown field "spec.foo"` and `duplicate field "spec.bar"`.
Status parse_json_strictly(const TypeInfo& type, std::string_view json, void* object,
                           std::vector<std::string>& problems, FirstFault first = FirstFault::kOfDocument,
                           DecodeBudget* budget = nullptr);

}  // namespace trireme::api
