#pragma once

#include <string_view>

namespace trireme {

/// The position of the quote that closes the JSON string whose opening quote is at `open`, or npos.
inline size_t json_string_end(std::string_view text, size_t open) {
  size_t end = text.find('"', open + 1);
  while (end != std::string_view::npos && (end - 1 - text.find_last_not_of('\\', end - 1)) % 2 == 1)
    end = text.find('"', end + 1);
  return end;
}

}  // namespace trireme
