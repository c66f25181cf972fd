#pragma once

#include <string_view>

#include "api/value.h"
#include "base/result.h"

namespace trireme::backup {

/// An object from the bytes that the store has for it, with apiVersion and kind.
Result<api::Value> stored_object(std::string_view bytes);

/// False when the bytes can't be an object: a damaged disk may return anything. Kinds that this version does not know
/// count as whole, as do encrypted values.
bool is_whole_object(std::string_view bytes);

}  // namespace trireme::backup
