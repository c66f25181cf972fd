#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/result.h"

namespace trireme::net {

/// The decoded query of a request, with upstream's reading of values.
class Query {
 public:
  Query() = default;
  explicit Query(std::string_view encoded);

  bool has(std::string_view name) const { return find(name) != nullptr; }
  /// The first value, or empty.
  const std::string& get(std::string_view name) const;
  std::vector<std::string> all(std::string_view name) const;
  /// Anything but "false" and "0" is true; false when missing.
  bool flag(std::string_view name) const;
  /// BadRequest when it is there but no number.
  Result<std::optional<int64_t>> number(std::string_view name) const;
  const std::vector<std::pair<std::string, std::string>>& pairs() const { return pairs_; }

 private:
  const std::string* find(std::string_view name) const;
  std::vector<std::pair<std::string, std::string>> pairs_;
};

}  // namespace trireme::net
