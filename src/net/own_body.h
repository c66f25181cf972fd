#pragma once

#include <string>
#include <utility>
#include <vector>

#include "base/bytes.h"

namespace trireme::net {

/// A body that Exchange::count_unsent counts. `{share(text)}` would look shared, because the initializer list keeps a
/// second reference during the call.
inline std::vector<SharedBytes> own_body(std::string text) {
  std::vector<SharedBytes> body;
  body.push_back(share(std::move(text)));
  return body;
}

}  // namespace trireme::net
