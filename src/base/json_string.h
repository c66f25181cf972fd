#pragma once

#include <string>
#include <string_view>

#include "base/appender.h"

namespace trireme {

/// `text` as a quoted JSON string. Invalid UTF-8 becomes U+FFFD.
void append_json_string(std::string_view text, std::string& out);

/// How many bytes at the front of `text` are ASCII that no JSON encoder escapes, not even for HTML.
size_t plain_json_length(std::string_view text);

/// Appends `text` as a quoted string. Only text that is not plain goes through `quote`.
inline void append_quoted(std::string_view text, Appender& out, void (*quote)(std::string_view, std::string&)) {
  if (plain_json_length(text) != text.size()) return out.with_string([&](std::string& whole) { quote(text, whole); });
  out.push_back('"');
  out += text;
  out.push_back('"');
}

}  // namespace trireme
