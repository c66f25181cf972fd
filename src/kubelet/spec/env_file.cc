#include "kubelet/spec/env_file.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"

namespace trireme::kubelet {

Result<std::optional<std::string>> find_in_env_file(std::string_view text, std::string_view key) {
  constexpr std::string_view kBlanks = " \t";
  const auto line_end = [&](size_t from) { return std::min(text.find('\n', from), text.size()); };
  const auto says_nothing = [&](size_t from) {
    const std::string_view rest = trimmed(text.substr(from, line_end(from) - from));
    return rest.empty() || rest.starts_with('#');
  };
  size_t at = text.starts_with("\xEF\xBB\xBF") ? 3 : 0;
  const auto malformed = [&](std::string_view why) {
    return Status::bad_request(fmt::format("invalid environment variable format at line {}: {}",
                                           std::ranges::count(text.substr(0, at), '\n') + 1, why));
  };
  for (; at < text.size(); at = line_end(at) + 1) {
    if (says_nothing(at)) continue;
    at = text.find_first_not_of(kBlanks, at);
    const size_t equals = text.find('=', at);
    if (equals >= line_end(at)) return malformed("missing '='");
    const std::string_view name = text.substr(at, equals - at);
    if (name.empty()) return malformed("empty variable name");
    if (kBlanks.contains(name.back())) return malformed("whitespace before '=' is not allowed");
    const std::string_view rest = text.substr(equals + 1);
    std::string_view value;
    // As in a shell, a blank after the sign makes the value empty.
    if (rest.empty() || !kBlanks.contains(rest.front())) {
      if (!rest.starts_with('\'')) return malformed("value must be enclosed in single quotes");
      const size_t closing = rest.find('\'', 1);
      if (closing == std::string_view::npos) return malformed("unclosed single quote");
      value = rest.substr(1, closing - 1);
      at = equals + 1 + closing + 1;
      if (!says_nothing(at)) return malformed("unexpected content after closing quote");
    }
    if (name == key) return value.empty() ? std::nullopt : std::optional<std::string>(value);
  }
  return std::optional<std::string>();
}

}  // namespace trireme::kubelet
