#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

/// What is wrong with a machine's parts: the one source of `status`, `doctor`, metrics, events and the console.
namespace trireme::health {

/// The condition of a part that is not healthy.
struct Problem {
  std::string machine;  ///< The node's name.
  std::string part;     ///< "runtime"
  std::string cause;
  std::string remedy;  ///< May be empty.

  /// "runtime on pi: CAUSE. REMEDY"
  std::string text() const;
  bool operator==(const Problem&) const = default;
};

/// JSON of at most kLongestReport bytes, without the machine's name. Long texts are cut.
std::string encode_problems(const std::vector<Problem>& problems);
inline constexpr size_t kLongestReport = 16 << 10;

/// The texts come from another machine, so they are cut, and control characters become blanks.
Result<std::vector<Problem>> decode_problems(std::string_view json, const std::string& machine);

/// Keeps the problems of the running process where this machine's commands find them without an API server. The file
/// has a fixed size and is overwritten in place, so that it can still be written on a full disk.
Status write_problems_file(const std::string& path, const std::vector<Problem>& problems);
Result<std::vector<Problem>> read_problems_file(const std::string& path, const std::string& machine);

}  // namespace trireme::health
