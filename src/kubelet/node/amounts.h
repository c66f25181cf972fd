#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "kubelet/options.h"

namespace trireme::kubelet {

/// The number that "100Mi" or "10%" of `capacity` means; nothing when the text is neither, or negative.
std::optional<uint64_t> parse_amount(std::string_view text, uint64_t capacity);

/// `parse_amount` of one entry; 0 when there is none.
uint64_t amount_of(const Amounts& amounts, const std::string& name, uint64_t capacity = 0);

}  // namespace trireme::kubelet
