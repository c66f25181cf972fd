#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <charconv>
#include <map>
#include <utility>

#include "base/text.h"
#include "cel/expression.h"
#include "cel/signatures.h"

namespace trireme::cel {
namespace {

constexpr int kMaxDepth = 60;
/// Bounds the recursion of all that walks a tree.
constexpr size_t kMaxHeight = 250;
/// Words that name no variable or function.
constexpr std::array<std::string_view, 21> kReserved = {
    "true", "false",  "null", "in",   "as",      "break",     "const",  "continue", "else", "for",  "function",
    "if",   "import", "let",  "loop", "package", "namespace", "return", "var",      "void", "while"};

size_t height_of(Expression& node) {
  if (node.height > 0) return node.height;
  for (Expression& part : node.parts) node.height = std::max(node.height, height_of(part));
  return ++node.height;
}

/// "a.b.c" for such an expression; empty for others.
std::string dotted_name(const Expression& node) {
  if (node.kind == Expression::Kind::kName) return node.name;
  if (node.kind != Expression::Kind::kSelect || node.optional) return "";
  const std::string prefix = dotted_name(node.parts[0]);
  return prefix.empty() ? "" : prefix + "." + node.name;
}

bool starts_name(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_'; }
bool continues_name(char c) { return starts_name(c) || is_digit(c); }

/// How members are written whose names are no identifiers: "__dash__" for "-".
std::string unescaped(std::string_view name) {
  constexpr std::pair<std::string_view, std::string_view> kEscapes[] = {
      {"__underscores__", "__"}, {"__dot__", "."}, {"__dash__", "-"}, {"__slash__", "/"}};
  for (const std::string_view word : kReserved) {
    if (name.size() == word.size() + 4 && name.starts_with("__") && name.ends_with("__") &&
        name.substr(2, word.size()) == word) {
      return std::string(word);
    }
  }
  std::string out;
  while (!name.empty()) {
    const auto escape = std::ranges::find_if(kEscapes, [&](const auto& each) { return name.starts_with(each.first); });
    if (escape != std::end(kEscapes)) {
      out += escape->second;
      name.remove_prefix(escape->first.size());
    } else {
      out += name[0];
      name.remove_prefix(1);
    }
  }
  return out;
}

void append_utf8(uint32_t code, std::string& out) {
  if (code < 0x80) {
    out += static_cast<char>(code);
  } else if (code < 0x800) {
    out += static_cast<char>(0xc0 | (code >> 6));
    out += static_cast<char>(0x80 | (code & 0x3f));
  } else if (code < 0x10000) {
    out += static_cast<char>(0xe0 | (code >> 12));
    out += static_cast<char>(0x80 | ((code >> 6) & 0x3f));
    out += static_cast<char>(0x80 | (code & 0x3f));
  } else {
    out += static_cast<char>(0xf0 | (code >> 18));
    out += static_cast<char>(0x80 | ((code >> 12) & 0x3f));
    out += static_cast<char>(0x80 | ((code >> 6) & 0x3f));
    out += static_cast<char>(0x80 | (code & 0x3f));
  }
}

class Parser {
 public:
  explicit Parser(std::string_view text) : text_(text) {}

  Result<Expression> run() {
    TRY_ASSIGN(Expression whole, ternary());
    skip_space();
    if (at_ != text_.size()) return unexpected();
    return whole;
  }

 private:
  // Characters

  void skip_space() {
    while (at_ < text_.size()) {
      if (std::string_view(" \t\r\n\f").contains(text_[at_])) {
        ++at_;
      } else if (text_.substr(at_).starts_with("//")) {
        at_ = std::min(text_.find('\n', at_), text_.size());
      } else {
        return;
      }
    }
  }
  char peek() {
    skip_space();
    return at_ < text_.size() ? text_[at_] : '\0';
  }
  /// Takes an operator, unless it is the beginning of a longer one.
  bool take(std::string_view symbol, std::string_view not_before = "") {
    skip_space();
    if (!text_.substr(at_).starts_with(symbol)) return false;
    const size_t end = at_ + symbol.size();
    if (end < text_.size() && not_before.contains(text_[end])) return false;
    at_ = end;
    return true;
  }
  bool take_word(std::string_view word) {
    skip_space();
    const size_t end = at_ + word.size();
    if (!text_.substr(at_).starts_with(word) || (end < text_.size() && continues_name(text_[end]))) return false;
    at_ = end;
    return true;
  }
  Status error(size_t at, std::string_view problem) const {
    return Status::bad_request(located_error(text_, at, problem));
  }
  Status unexpected() {
    skip_space();
    if (at_ >= text_.size()) return error(at_, "Syntax error: unexpected end of the expression");
    return error(at_, fmt::format("Syntax error: unexpected '{}'", text_.substr(at_, 1)));
  }
  Status limit_height(Expression& node) const {
    return height_of(node) > kMaxHeight ? error(node.position, "expression recursion limit exceeded") : Status();
  }
  Status expect(std::string_view symbol) { return take(symbol) ? Status() : unexpected(); }

  std::string name() {
    skip_space();
    const size_t begin = at_;
    if (at_ < text_.size() && starts_name(text_[at_])) {
      while (at_ < text_.size() && continues_name(text_[at_])) ++at_;
    }
    return std::string(text_.substr(begin, at_ - begin));
  }

  // Operators, the weakest first

  static Expression call(std::string name, size_t position, std::vector<Expression> parts) {
    Expression out;
    out.kind = Expression::Kind::kCall;
    out.name = std::move(name);
    out.position = position;
    out.parts = std::move(parts);
    return out;
  }
  static std::vector<Expression> both(Expression a, Expression b) {
    std::vector<Expression> out;
    out.push_back(std::move(a));
    out.push_back(std::move(b));
    return out;
  }

  Result<Expression> ternary() {
    if (++depth_ > kMaxDepth) return error(at_, "expression recursion limit exceeded");
    TRY_ASSIGN(Expression condition, binary(0));
    skip_space();
    const size_t position = at_;
    if (take("?", ".")) {
      TRY_ASSIGN(Expression then, binary(0));
      TRY(expect(":"));
      TRY_ASSIGN(Expression otherwise, ternary());
      std::vector<Expression> parts = both(std::move(condition), std::move(then));
      parts.push_back(std::move(otherwise));
      condition = call("_?_:_", position, std::move(parts));
    }
    --depth_;
    return condition;
  }

  struct Operator {
    std::string_view symbol, function, not_before;
  };
  const Operator* operator_at(int level) {
    static constexpr Operator kOperators[][7] = {
        {{"||", "_||_", ""}},
        {{"&&", "_&&_", ""}},
        {{"==", "_==_", ""},
         {"!=", "_!=_", ""},
         {"<=", "_<=_", ""},
         {">=", "_>=_", ""},
         {"<", "_<_", ""},
         {">", "_>_", ""}},
        {{"+", "_+_", ""}, {"-", "_-_", ""}},
        {{"*", "_*_", ""}, {"/", "_/_", "/"}, {"%", "_%_", ""}},
    };
    static constexpr Operator kIn = {"in", "@in", ""};
    if (level == 2 && take_word("in")) return &kIn;
    for (const Operator& each : kOperators[level]) {
      if (!each.symbol.empty() && take(each.symbol, each.not_before)) return &each;
    }
    return nullptr;
  }

  Result<Expression> binary(int level) {
    constexpr int kStrongest = 4;
    if (level > kStrongest) return unary();
    TRY_ASSIGN(Expression left, binary(level + 1));
    for (;;) {
      skip_space();
      const size_t position = at_;
      const Operator* found = operator_at(level);
      if (found == nullptr) return left;
      TRY_ASSIGN(Expression right, binary(level + 1));
      if (level < 2 && left.name == found->function) {  // a chain of && or || is one node
        left.height = std::max(height_of(left), height_of(right) + 1);
        left.parts.push_back(std::move(right));
      } else {
        left = call(std::string(found->function), position, both(std::move(left), std::move(right)));
      }
      TRY(limit_height(left));
    }
  }

  Result<Expression> unary() {
    const char next = peek();
    const size_t position = at_;
    if (next == '!') {
      ++at_;
      if (++depth_ > kMaxDepth) return error(at_, "expression recursion limit exceeded");
      TRY_ASSIGN(Expression inner, unary());
      --depth_;
      std::vector<Expression> parts;
      parts.push_back(std::move(inner));
      return call("!_", position, std::move(parts));
    }
    if (next == '-') {
      ++at_;
      // The least int64 has no positive counterpart.
      if (at_ < text_.size() && (is_digit(text_[at_]) || text_[at_] == '.')) {
        TRY_ASSIGN(Expression literal, number(position));
        return members(std::move(literal));
      }
      if (++depth_ > kMaxDepth) return error(at_, "expression recursion limit exceeded");
      TRY_ASSIGN(Expression inner, unary());
      --depth_;
      std::vector<Expression> parts;
      parts.push_back(std::move(inner));
      return call("-_", position, std::move(parts));
    }
    TRY_ASSIGN(Expression first, primary());
    return members(std::move(first));
  }

  /// `.name`, `.name(…)` and `[…]` behind an expression.
  Result<Expression> members(Expression target) {
    for (;;) {
      TRY(limit_height(target));
      skip_space();
      const size_t position = at_;
      if (take(".")) {
        const bool optional = take("?");
        std::string member = quoted_name();
        if (member.empty()) member = name();
        if (member.empty()) return unexpected();
        if (!optional && peek() == '(') {
          TRY_ASSIGN(target, method(std::move(target), std::move(member), at_));
          continue;
        }
        Expression select;
        select.kind = Expression::Kind::kSelect;
        select.name = unescaped(member);
        select.optional = optional;
        select.position = position;
        select.parts.push_back(std::move(target));
        target = std::move(select);
        if (std::string dotted = dotted_name(target); is_type_name(dotted)) {
          target = {.kind = Expression::Kind::kName, .name = std::move(dotted), .position = position};
        }
      } else if (take("[")) {
        Expression index;
        index.kind = Expression::Kind::kIndex;
        index.optional = take("?");
        index.position = position;
        TRY_ASSIGN(Expression key, ternary());
        TRY(expect("]"));
        index.parts = both(std::move(target), std::move(key));
        target = std::move(index);
      } else if (std::string type = peek() == '{' ? dotted_name(target) : ""; !type.empty()) {
        TRY_ASSIGN(target, map(position, std::move(type)));
      } else {
        return target;
      }
    }
  }

  /// `foo-bar` in backquotes; empty when there is none.
  std::string quoted_name() {
    if (peek() != '`') return "";
    const size_t end = text_.find('`', at_ + 1);
    if (end == std::string_view::npos) return "";
    std::string out(text_.substr(at_ + 1, end - at_ - 1));
    at_ = end + 1;
    return out;
  }

  Result<std::vector<Expression>> arguments() {
    TRY(expect("("));
    std::vector<Expression> out;
    if (take(")")) return out;
    do {
      TRY_ASSIGN(Expression argument, ternary());
      out.push_back(std::move(argument));
    } while (take(","));
    TRY(expect(")"));
    return out;
  }

  Result<Expression> method(Expression target, std::string function, size_t position) {
    TRY_ASSIGN(std::vector<Expression> given, arguments());
    if (function == "bind" && given.size() == 3 && target.kind == Expression::Kind::kName && target.name == "cel") {
      // cel.bind(name, value, body) is parsed as the macro value.bind(name, body).
      target = std::move(given[1]);
      given.erase(given.begin() + 1);
      function = "cel.bind";
    }
    if (target.kind == Expression::Kind::kName && !signatures_of(target.name + "." + function).empty()) {
      return call(target.name + "." + function, position, std::move(given));
    }
    const int variables = macro_variables(function, given.size());
    Expression out;
    out.kind = variables > 0 ? Expression::Kind::kMacro : Expression::Kind::kCall;
    out.name = std::move(function);
    out.method = true;
    out.position = position;
    out.parts.push_back(std::move(target));
    for (size_t i = 0; i < given.size(); ++i) {
      if (i < static_cast<size_t>(variables)) {
        if (given[i].kind != Expression::Kind::kName) return error(given[i].position, "argument must be a simple name");
        out.variables.push_back(std::move(given[i].name));
      } else {
        out.parts.push_back(std::move(given[i]));
      }
    }
    return out;
  }

  /// How many of the arguments name variables; 0: it is no macro.
  static int macro_variables(std::string_view function, size_t arguments) {
    struct Macro {
      std::string_view name;
      size_t arguments;
      int variables;
    };
    constexpr Macro kMacros[] = {
        {"all", 2, 1},
        {"exists", 2, 1},
        {"exists_one", 2, 1},
        {"filter", 2, 1},
        {"map", 2, 1},
        {"map", 3, 1},
        {"sortBy", 2, 1},
        {"optMap", 2, 1},
        {"optFlatMap", 2, 1},
        {"all", 3, 2},
        {"exists", 3, 2},
        {"existsOne", 3, 2},
        {"transformList", 3, 2},
        {"transformList", 4, 2},
        {"transformMap", 3, 2},
        {"transformMap", 4, 2},
        {"cel.bind", 2, 1},
        {"exists_one", 3, 2},
        {"transformMapEntry", 3, 2},
        {"transformMapEntry", 4, 2},
    };
    for (const Macro& each : kMacros) {
      if (each.name == function && each.arguments == arguments) return each.variables;
    }
    return 0;
  }

  Result<Expression> primary() {
    const char next = peek();
    const size_t position = at_;
    if (next == '(') {
      ++at_;
      TRY_ASSIGN(Expression inner, ternary());
      TRY(expect(")"));
      return inner;
    }
    if (next == '[') return list(position);
    if (next == '{') return map(position);
    if (is_digit(next)) return number(position);
    if (next == '.' && at_ + 1 < text_.size() && is_digit(text_[at_ + 1])) return number(position);
    if (auto text = string_literal()) {
      TRY(text->status());
      Expression out;
      out.literal = std::move(**text);
      out.position = position;
      return out;
    }
    if (next == '.') ++at_;  // a name from the root
    const std::string word = name();
    if (word.empty()) return unexpected();
    Expression out;
    out.position = position;
    if (word == "true" || word == "false") {
      out.literal = word == "true";
      return out;
    }
    if (word == "null") return out;
    if (word == "in") return error(position, "Syntax error: unexpected 'in'");
    if (std::ranges::count(kReserved, word) > 0) return error(position, "reserved identifier: " + word);
    if (peek() != '(') {
      out.kind = Expression::Kind::kName;
      out.name = word;
      return out;
    }
    const size_t parenthesis = at_;
    TRY_ASSIGN(std::vector<Expression> given, arguments());
    if (word == "has") {
      if (given.size() != 1 || given[0].kind != Expression::Kind::kSelect || given[0].optional) {
        return error(given.size() == 1 ? given[0].position : parenthesis, "invalid argument to has() macro");
      }
      given[0].kind = Expression::Kind::kHas;
      given[0].position = parenthesis;
      return std::move(given[0]);
    }
    return call(word, parenthesis, std::move(given));
  }

  Result<Expression> list(size_t position) {
    ++at_;
    Expression out;
    out.kind = Expression::Kind::kList;
    out.position = position;
    while (!take("]")) {
      out.optional_parts.push_back(take("?"));
      TRY_ASSIGN(Expression element, ternary());
      out.parts.push_back(std::move(element));
      if (!take(",") && peek() != ']') return unexpected();
    }
    return out;
  }

  /// The name of a field before its colon, as a string literal.
  Result<Expression> field_name() {
    skip_space();
    Expression out;
    out.position = at_;
    std::string field = quoted_name();
    if (field.empty()) field = name();
    if (field.empty()) return unexpected();
    out.literal = unescaped(field);
    return out;
  }

  /// A map literal or, with a `type`, an object.
  Result<Expression> map(size_t position, std::string type = {}) {
    ++at_;
    Expression out;
    out.kind = Expression::Kind::kMap;
    out.name = std::move(type);
    out.position = position;
    while (!take("}")) {
      out.optional_parts.push_back(take("?"));
      TRY_ASSIGN(Expression key, out.name.empty() ? ternary() : field_name());
      TRY(expect(":"));
      TRY_ASSIGN(Expression value, ternary());
      out.parts.push_back(std::move(key));
      out.parts.push_back(std::move(value));
      if (!take(",") && peek() != '}') return unexpected();
    }
    return out;
  }

  /// `position` is that of the sign, if there is one.
  Result<Expression> number(size_t position) {
    const bool negative = text_[position] == '-';
    const bool hex = text_.substr(at_).starts_with("0x") || text_.substr(at_).starts_with("0X");
    const size_t begin = at_ + (hex ? 2 : 0);
    size_t end = begin;
    bool real = false;
    while (end < text_.size()) {
      const char c = text_[end];
      const bool exponent = !hex && (c == 'e' || c == 'E');
      const bool sign = real && (c == '+' || c == '-') && (text_[end - 1] == 'e' || text_[end - 1] == 'E');
      const bool point = !hex && !real && c == '.' && end + 1 < text_.size() && is_digit(text_[end + 1]);
      const bool digit = is_digit(c) || (hex && ((c >= 'a' && c <= 'f') || (c >= 'A' && c <= 'F')));
      if (!digit && !exponent && !sign && !point) break;
      real |= exponent || point;
      ++end;
    }
    const std::string digits = (negative ? "-" : "") + std::string(text_.substr(begin, end - begin));
    const char* last = digits.data() + digits.size();
    Expression out;
    out.position = position;
    at_ = end;
    const auto parsed = [&](auto number, auto... format) -> Status {
      const auto result = std::from_chars(digits.data(), last, number, format...);
      if (result.ec != std::errc() || result.ptr != last) return error(position, "invalid number literal");
      out.literal = number;
      return {};
    };
    const int base = hex ? 16 : 10;
    if (real) {
      // from_chars refuses a number that is too small, as it does one that is too large.
      out.literal = std::strtod(digits.c_str(), nullptr);
      if (*out.literal.as<double>() != 0 || !is_digit(digits.back())) TRY(parsed(double{}));
    } else if (end < text_.size() && (text_[end] == 'u' || text_[end] == 'U')) {
      ++at_;
      TRY(parsed(uint64_t{}, base));
    } else {
      TRY(parsed(int64_t{}, base));
    }
    return out;
  }

  /// Null when no text begins here.
  std::optional<Result<Value>> string_literal() {
    size_t begin = at_;
    bool raw = false;
    bool bytes = false;
    for (; begin < text_.size() && begin < at_ + 2; ++begin) {
      const char c = text_[begin];
      if ((c == 'r' || c == 'R') && !raw) {
        raw = true;
      } else if ((c == 'b' || c == 'B') && !bytes) {
        bytes = true;
      } else {
        break;
      }
    }
    if (begin >= text_.size() || (text_[begin] != '"' && text_[begin] != '\'')) return std::nullopt;
    const std::string one(1, text_[begin]);
    const std::string three = one + one + one;
    const std::string quote = text_.substr(begin).starts_with(three) ? three : one;
    std::string out;
    size_t i = begin + quote.size();
    while (!text_.substr(std::min(i, text_.size())).starts_with(quote)) {
      if (i >= text_.size() || (quote.size() == 1 && text_[i] == '\n')) {
        return error(begin, "Syntax error: a text has no end");
      }
      if (raw || text_[i] != '\\') {
        out += text_[i++];
      } else if (Status escaped = escape(i, bytes, out); !escaped.ok()) {
        return escaped;
      }
    }
    at_ = i + quote.size();
    return bytes ? Result<Value>(Bytes{std::move(out)}) : Result<Value>(std::move(out));
  }

  Status escape(size_t& i, bool bytes, std::string& out) const {
    constexpr std::string_view kNames = "abfnrtv\\?\"'`";
    constexpr std::string_view kValues = "\a\b\f\n\r\t\v\\?\"'`";
    const size_t begin = i++;
    if (i >= text_.size()) return error(begin, "Syntax error: a text has no end");
    const char c = text_[i];
    if (const size_t simple = kNames.find(c); simple != std::string_view::npos) {
      out += kValues[simple];
      ++i;
      return {};
    }
    const bool octal = c >= '0' && c <= '3';
    const size_t length = octal ? 3 : c == 'x' || c == 'X' ? 2 : c == 'u' ? 4 : c == 'U' ? 8 : 0;
    if (!octal) ++i;
    const std::string_view digits = text_.substr(std::min(i, text_.size()), length);
    uint32_t code = 0;
    const auto [end, error_code] = std::from_chars(digits.data(), digits.data() + digits.size(), code, octal ? 8 : 16);
    if (length == 0 || digits.size() != length || error_code != std::errc() || end != digits.data() + digits.size() ||
        code > 0x10ffff) {
      return error(begin, "Syntax error: an unknown escape sequence");
    }
    i += length;
    if (bytes && (octal || length == 2)) {
      out += static_cast<char>(code);
    } else {
      append_utf8(code, out);
    }
    return {};
  }

  const std::string_view text_;
  size_t at_ = 0;
  int depth_ = 0;
};

}  // namespace

Result<Expression> parse(std::string_view text) {
  if (text.size() > kMaxExpressionLength) {
    return Status::bad_request(
        fmt::format("expression code point size exceeds limit: size: {}, limit {}", text.size(), kMaxExpressionLength));
  }
  return Parser(text).run();
}

bool mentions(const Expression& expression, std::string_view variable) {
  if (expression.kind == Expression::Kind::kName && expression.name == variable) return true;
  return std::ranges::any_of(expression.parts, [&](const Expression& part) { return mentions(part, variable); });
}

std::string located_error(std::string_view text, size_t position, std::string_view problem) {
  constexpr size_t kLongestLine = 16'384;
  const std::string_view before = text.substr(0, position);
  const size_t begin = before.rfind('\n') + 1;  // 0 in the first line
  std::string line(text.substr(begin, text.find('\n', before.size()) - begin));
  std::ranges::replace(line, '\t', ' ');
  const size_t column = Value(std::string(before.substr(begin))).size();
  const std::string head =
      fmt::format("ERROR: <input>:{}:{}: {}", std::ranges::count(before, '\n') + 1, column + 1, problem);
  return line.size() > kLongestLine ? head : fmt::format("{}\n | {}\n | {}^", head, line, std::string(column, '.'));
}

}  // namespace trireme::cel
