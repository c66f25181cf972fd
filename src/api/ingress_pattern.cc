#include "api/ingress_pattern.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cctype>

namespace trireme::api {
namespace {

/// A worker serves no other host while it matches. This many steps take a few milliseconds.
constexpr std::string_view kBacktrackingLimit = "(*LIMIT_MATCH=200000)";
constexpr size_t kLongestQuotedPattern = 4000;  // nginx reads words of 4,095 characters.
constexpr int kDeepestPatternGroup = 50;
constexpr int kMostPatternRepeats = 65535;

class IngressPatternParser {
 public:
  explicit IngressPatternParser(std::string_view source) : rest_(source.data(), source.size()) {}

  Result<IngressPattern> run() {
    TRY(read_alternatives(0));
    if (!rest_.empty()) return unexpected();
    if (out_.size() + static_cast<size_t>(std::ranges::count(out_, '\\')) > kLongestQuotedPattern)
      return Status::bad_request("the regular expression is too long");
    return IngressPattern{std::move(out_), has_alternatives_};
  }

 private:
  Status unexpected() const {
    if (rest_.empty()) return Status::bad_request("the regular expression is incomplete");
    return Status::bad_request(fmt::format("the regular expression is invalid or not supported at {:?}",
                                           std::string_view(rest_.data(), rest_.size()).substr(0, 12)));
  }

  bool next_is(std::string_view characters) const { return !rest_.empty() && characters.contains(rest_[0]); }

  /// Moves the next character to the output if it is one of `characters`.
  bool accept(std::string_view characters) {
    if (!next_is(characters)) return false;
    out_ += rest_[0];
    rest_.remove_prefix(1);
    return true;
  }

  /// The same for an operator of several characters.
  bool accept_operator(const RE2& operators) {
    const char* start = rest_.data();
    if (!RE2::Consume(&rest_, operators)) return false;
    out_.append(start, rest_.data());
    return true;
  }

  Status read_alternatives(int depth) {
    static const RE2 kAnchorOrFlags(R"([$^]|\\[bBAzZ]|\(\?-?[ims]{1,3}\))");
    if (depth > kDeepestPatternGroup) return unexpected();
    while (!rest_.empty() && !next_is(")")) {
      if (accept("|")) {
        has_alternatives_ = has_alternatives_ || depth == 0;
      } else if (!accept_operator(kAnchorOrFlags)) {
        TRY(read_atom(depth));
        TRY(read_repetition());
      }
    }
    return {};
  }

  Status read_atom(int depth) {
    static const RE2 kAnyOfAKind(R"(\.|\\[dDsSwW])");
    static const RE2 kRepetition(R"(^([*+?]|\{\d+(,\d*)?\}))");
    if (accept("(")) return read_group(depth);
    if (accept("[")) return read_class();
    if (accept_operator(kAnyOfAKind)) return {};
    if (RE2::PartialMatch(rest_, kRepetition)) return unexpected();
    return read_literal().status();
  }

  Status read_group(int depth) {
    static const RE2 kName(R"(\?(?:P?<\w+>|'\w+'))");
    static const RE2 kKind(R"(\?(?:<?[=!]|>|(?:-?[ims]{1,3})?:))");
    if (!RE2::Consume(&rest_, kName)) accept_operator(kKind);
    TRY(read_alternatives(depth + 1));
    return accept(")") ? Status() : unexpected();
  }

  Status read_repetition() {
    static const RE2 kCounts(R"(\{(0|[1-9]\d{0,4})(?:(,)(0|[1-9]\d{0,4})?)?\})");
    int least = 0;
    std::string comma, most;
    if (re2::StringPiece after = rest_; RE2::Consume(&after, kCounts, &least, &comma, &most)) {
      const int highest = most.empty() ? least : std::stoi(most);
      if (highest < least || highest > kMostPatternRepeats) return unexpected();
      out_ += fmt::format("{{{}{}{}}}", least, comma, most);
      rest_ = after;
    } else if (!accept("*+?")) {
      return {};
    }
    accept("?+");
    return {};
  }

  Status read_class() {
    static const RE2 kNamedSet(
        R"(\\[dDsSwW]|\[:\^?(?:alnum|alpha|ascii|blank|cntrl|digit|graph|lower|print|punct|space|upper|word|xdigit):\])");
    accept("^");
    do {
      if (accept_operator(kNamedSet)) continue;
      if (rest_.size() > 1 && rest_[0] == '[' && rest_[1] == ':') return unexpected();
      TRY_ASSIGN(const int first, read_literal());
      if (rest_.size() < 2 || rest_[1] == ']' || !accept("-")) continue;
      TRY_ASSIGN(const int last, read_literal());
      if (last < first) return Status::bad_request("a range of the regular expression is out of order");
    } while (!accept("]"));
    return {};
  }

  /// Writes one byte in a form that is no operator in any place, and returns its value.
  Result<int> read_literal() {
    TRY_ASSIGN(const int byte, read_byte());
    if (byte <= ' ' || byte > '~' || byte == '"' || byte == '\'') {
      out_ += fmt::format("\\x{:02x}", byte);
    } else {
      if (std::isalnum(byte) == 0 && byte != '/' && byte != '_') out_ += '\\';
      out_ += static_cast<char>(byte);
    }
    return byte;
  }

  Result<int> read_byte() {
    static const RE2 kHexadecimal(R"(\\x([0-9A-Fa-f]{2}))");
    int byte = 0;
    if (RE2::Consume(&rest_, kHexadecimal, RE2::Hex(&byte))) return byte;
    const size_t length = next_is("\\") ? 2 : 1;
    if (rest_.size() < length) return unexpected();
    byte = static_cast<unsigned char>(rest_[length - 1]);
    if (length == 2 && std::isalnum(byte) != 0) {
      const size_t control = std::string_view("tnrf").find(rest_[1]);
      if (control == std::string_view::npos) return unexpected();
      byte = "\t\n\r\f"[control];
    }
    rest_.remove_prefix(length);
    return byte;
  }

  re2::StringPiece rest_;
  std::string out_;
  bool has_alternatives_ = false;
};

}  // namespace

Result<IngressPattern> IngressPattern::parse(std::string_view source) { return IngressPatternParser(source).run(); }

std::string IngressPattern::anywhere(bool ignores_case) const {
  // The expression is anchored, because PCRE would reset the limit at each position.
  return fmt::format("{}^(?s:.*?)(?{}:{})", kBacktrackingLimit, ignores_case ? "i" : "", text);
}

std::string IngressPattern::at_start() const {
  return has_alternatives ? IngressPattern{"^" + text}.anywhere() : fmt::format("{}^{}", kBacktrackingLimit, text);
}

}  // namespace trireme::api
