#pragma once

#include <fmt/format.h>

#include <iterator>
#include <string>
#include <string_view>
#include <utility>

namespace trireme::ingress {

/// `text` as one word of nginx's configuration, whatever it holds. Some directives still expand variables in it.
inline std::string in_quotes(std::string_view text) {
  std::string out = "\"";
  for (const char c : text) {
    if (c == '"' || c == '\\') out += '\\';
    // Others (and the line's end, which quotes do not mind) cannot come so far; a zero byte would end the file.
    if (static_cast<unsigned char>(c) < 0x20 || c == 0x7f) continue;
    out += c;
  }
  return out + '"';
}

/// The regular expression that matches `text`.
inline std::string regex_for(std::string_view text) {
  std::string out;
  for (const char c : text) {
    if (std::string_view("\\^$.|?*+()[]{}").contains(c)) out += '\\';
    out += c;
  }
  return out;
}

/// Lines of nginx's configuration, indented by their blocks.
class NginxText {
 public:
  explicit NginxText(size_t depth = 0) : depth_(depth) {}

  template <typename... T>
  void line(fmt::format_string<T...> format, T&&... arguments) {
    text_.append(2 * depth_, ' ');
    fmt::format_to(std::back_inserter(text_), format, std::forward<T>(arguments)...);
    text_ += '\n';
  }
  void open(std::string_view head) {
    line("{} {{", head);
    ++depth_;
  }
  void close() {
    --depth_;
    line("}}");
  }
  void append(std::string_view lines) { text_ += lines; }
  const std::string& text() const { return text_; }

 private:
  size_t depth_;
  std::string text_;
};

}  // namespace trireme::ingress
