#pragma once

#include <algorithm>
#include <string>
#include <string_view>

/// Memory for YAML is bounded by counting the marks that can begin a value (`count_yaml_values`), and a text such as
/// CSV has many that begin none. Those are replaced by bytes that UTF-8 does not use, before they are counted and
/// parsed. The parser never sees a mark that was not counted, so the bound holds even if a document misleads the
/// search.
namespace trireme::api {

/// The parser refuses more brackets and commas. It gets a document with fewer marks as it is.
inline constexpr size_t kMaxYamlMarks = 200'000;

class YamlMarks {
 public:
  /// `yaml` without the marks inside scalars and comments. Empty if it is not UTF-8.
  static std::string hide(std::string_view yaml) {
    if (std::ranges::any_of(yaml, [](unsigned char c) { return c == 0 || c >= kFirstStandIn; })) return {};
    YamlMarks search(yaml);
    while (search.at_ < yaml.size()) search.skip_token();
    return std::move(search.hidden_);
  }

  /// Puts the marks back into a scalar of such a document.
  static std::string restore(std::string scalar) {
    for (char& c : scalar) {
      if (const size_t index = static_cast<unsigned char>(c) - kFirstStandIn; index < kMarks.size()) c = kMarks[index];
    }
    return scalar;
  }

 private:
  static constexpr std::string_view kMarks = ",[{-:?";
  static constexpr size_t kFirstStandIn = 0xf8;
  static constexpr size_t kNoColumn = std::string_view::npos;

  explicit YamlMarks(std::string_view yaml) : yaml_(yaml), hidden_(yaml) {
    if (yaml.starts_with("\xEF\xBB\xBF")) at_ = line_start_ = 3;
  }

  static bool is_break(char c) { return c == '\n' || c == '\r'; }
  char peek(size_t ahead = 0) const { return at_ + ahead < yaml_.size() ? yaml_[at_ + ahead] : '\n'; }
  bool is_blank(size_t ahead = 0) const { return is_break(peek(ahead)) || peek(ahead) == ' ' || peek(ahead) == '\t'; }
  bool is_flow_mark() const { return flow_depth_ > 0 && std::string_view(",[]{}").contains(peek()); }

  void hide_one() {
    if (const size_t index = kMarks.find(peek()); index < kMarks.size())
      hidden_[at_] = static_cast<char>(kFirstStandIn + index);
    ++at_;
  }

  void hide_line() {
    while (!is_break(peek())) hide_one();
  }

  void skip_word() {
    do ++at_;
    while (!is_blank() && !is_flow_mark());
  }

  /// Moves from a line's end to the next text, if that is indented enough to continue a scalar.
  bool continue_scalar() {
    const size_t next = yaml_.find_first_not_of(" \r\n", at_);
    if (next == std::string_view::npos) return false;
    if (flow_depth_ == 0 && next - yaml_.find_last_of("\r\n", next) - 1 <= parent_column_) return false;
    at_ = next;
    return true;
  }

  void skip_token() {
    const char c = peek();
    const size_t column = at_ - line_start_;
    if (is_break(c)) {
      line_start_ = ++at_;
      node_column_ = kNoColumn;
    } else if (is_blank() || c == ',' || (c == ':' && flow_depth_ > 0)) {
      ++at_;
    } else if (c == '#') {
      hide_line();
    } else if (column == 0 && c == '%') {
      while (!is_break(peek())) ++at_;
    } else if (column == 0 && yaml_.substr(at_).starts_with("---") && is_blank(3)) {
      skip_word();
    } else if ((c == '-' || c == '?' || c == ':') && is_blank(1)) {
      parent_column_ = std::min(node_column_, column);
      node_column_ = kNoColumn;
      ++at_;
    } else {
      node_column_ = std::min(node_column_, column);
      skip_in_node(c);
    }
  }

  void skip_in_node(char first) {
    if (first == '[' || first == '{' || first == ']' || first == '}') {
      flow_depth_ += first == '[' || first == '{' ? 1 : -1;
      ++at_;
    } else if (first == '&' || first == '*' || first == '!') {
      skip_word();
    } else if (first == '"' || first == '\'') {
      // A doubled single quote reads as the start of another scalar, to the same effect.
      for (++at_; at_ < yaml_.size() && peek() != first; hide_one()) {
        if (first == '"' && peek() == '\\') ++at_;
      }
      ++at_;
    } else if (first == '|' || first == '>') {
      skip_word();
      do hide_line();
      while (continue_scalar());
    } else {
      skip_plain_scalar();
    }
  }

  void skip_plain_scalar() {
    for (++at_; !is_break(peek()) || continue_scalar();) {
      const bool is_comment = peek() == '#' && static_cast<unsigned char>(yaml_[at_ - 1]) <= ' ';
      if (is_comment || is_flow_mark() || (peek() == ':' && is_blank(1))) return;
      if (flow_depth_ > 0) {
        ++at_;
      } else {
        hide_one();
      }
    }
  }

  const std::string_view yaml_;
  std::string hidden_;
  size_t at_ = 0;
  size_t line_start_ = 0;
  size_t node_column_ = kNoColumn;  ///< Where the node began that a colon would make a key.
  size_t parent_column_ = 0;        ///< Of the last key or dash. Further lines of its scalar are indented more.
  int flow_depth_ = 0;
};

}  // namespace trireme::api
