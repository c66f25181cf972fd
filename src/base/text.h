#pragma once

#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace trireme {

/// The parts of `text` between the separators, empty ones too: one more than there are separators. The parts point into
/// `text`.
inline std::vector<std::string_view> split(std::string_view text, char separator) {
  std::vector<std::string_view> parts;
  for (;;) {
    const size_t end = text.find(separator);
    parts.push_back(text.substr(0, end));
    if (end == std::string_view::npos) return parts;
    text.remove_prefix(end + 1);
  }
}

/// The texts of `parts` with `separator` between them. Unlike fmt::join it costs the compiler next to nothing.
template <typename Texts>
std::string join_texts(Texts&& parts, std::string_view separator) {
  std::string text;
  std::string_view before;
  for (const auto& part : parts) {
    text.append(before).append(part);
    before = separator;
  }
  return text;
}

/// `text` without the blanks (and tabs and line ends) around it.
inline std::string_view trimmed(std::string_view text) {
  constexpr std::string_view kBlanks = " \t\r\n";
  const size_t first = text.find_first_not_of(kBlanks);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kBlanks) - first + 1);
}

inline bool is_digit(char c) { return c >= '0' && c <= '9'; }

/// Whether a byte of UTF-8 is the first of its character.
inline bool starts_character(char byte) { return (static_cast<unsigned char>(byte) & 0xc0) != 0x80; }

/// The number of characters in UTF-8 text.
inline size_t count_characters(std::string_view text) {
  return static_cast<size_t>(std::ranges::count_if(text, starts_character));
}

/// `text` with its ASCII letters in lower case.
inline std::string lowered(std::string_view text) {
  std::string out(text);
  for (char& c : out) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c;
  return out;
}

/// Whether two texts are the same but for the case of ASCII letters: names of header fields and tokens in them.
inline bool same_ignoring_case(std::string_view a, std::string_view b) {
  const auto lower = [](char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c + ('a' - 'A')) : c; };
  return std::equal(a.begin(), a.end(), b.begin(), b.end(), [&](char x, char y) { return lower(x) == lower(y); });
}

/// The parts without blanks around them, and without the empty ones: how lists in flags and annotations are read.
inline std::vector<std::string_view> split_list(std::string_view text, char separator = ',') {
  std::vector<std::string_view> parts;
  for (const std::string_view part : split(text, separator)) {
    if (const std::string_view word = trimmed(part); !word.empty()) parts.push_back(word);
  }
  return parts;
}

/// One line as lines of 80 columns, broken at blanks; the later ones begin with `indent` blanks. Ends with a newline.
inline std::string wrapped(std::string_view line, size_t indent = 0) {
  constexpr size_t kColumns = 80;
  std::string out;
  for (size_t room = kColumns; line.size() > room; room = kColumns - indent) {
    size_t end = line.rfind(' ', room);
    if (end == std::string_view::npos || (out.empty() && end < indent)) end = line.find(' ', room);
    if (end == std::string_view::npos) break;
    out.append(line.substr(0, end)).append("\n").append(indent, ' ');
    line.remove_prefix(end + 1);
  }
  return out.append(line) + '\n';
}

/// `text` with each `from`, which is not empty, replaced by `to`.
inline std::string replace_all(std::string text, std::string_view from, std::string_view to) {
  for (size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size())) {
    text.replace(at, from.size(), to);
  }
  return text;
}

}  // namespace trireme
