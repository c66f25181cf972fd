#include "cel/format.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <functional>

#include "api/status_convert.h"
#include "base/text.h"
#include "cel/conversions.h"

namespace trireme::cel {
namespace {

/// Patterns can repeat large parts of an object, whose inside costs nothing.
constexpr size_t kMaxFormatted = 4 * 1024 * 1024;

Status unfit(char clause, std::string_view type) {
  return Status::bad_request(fmt::format("error during formatting: clause %{} cannot be used on {}", clause, type));
}

Result<std::string> format_collection(const Value& value) {
  std::vector<std::string> parts;
  size_t size = 0;
  for (const Value& each : value.is_map() ? value.keys() : value.elements()) {
    TRY_ASSIGN(std::string part, format_value(each, /*nested=*/true));
    if (value.is_map()) {
      TRY_ASSIGN(const std::string member, format_value(*value.member(each).value, /*nested=*/true));
      part += ":" + member;
    }
    if ((size += part.size()) > kMaxFormatted) return Status::bad_request("the formatted text is too long");
    parts.push_back(std::move(part));
  }
  if (value.is_list()) return fmt::format("[{}]", join_texts(parts, ", "));
  std::ranges::sort(parts);
  return fmt::format("{{{}}}", join_texts(parts, ", "));
}

/// "1.234500×10⁰³", as upstream's locale has it. Upstream takes a clause's precision for the width of the text.
std::string scientific(double number, int width) {
  if (std::isnan(number)) return fmt::format("{:>{}}", "NaN", width);
  if (std::isinf(number)) return fmt::format("{:>{}}", number < 0 ? "-∞" : "∞", width);
  constexpr std::string_view kSuperscripts[] = {"⁰", "¹", "²", "³", "⁴", "⁵", "⁶", "⁷", "⁸", "⁹"};
  const std::string plain = fmt::format("{:.6e}", number == 0 ? 0.0 : number);  // Zero has no sign.
  const size_t mark = plain.find('e');
  std::string text = plain.substr(0, mark) + "×10";
  if (plain[mark + 1] == '-') text += "⁻";
  for (const char digit : plain.substr(mark + 2)) text += kSuperscripts[digit - '0'];
  return fmt::format("{:>{}}", text, width);
}

/// With commas between the thousands, as upstream's locale has them.
std::string fixed_point(double number, int precision) {
  if (!std::isfinite(number)) return scientific(number, 0);
  std::string text = fmt::format("{:.{}f}", number, precision);
  const size_t first = text.starts_with('-') ? 1 : 0;
  for (size_t end = std::min(text.find('.'), text.size()); end > first + 3; end -= 3) text.insert(end - 3, ",");
  return text;
}

Result<std::string> format_clause(char clause, int precision, const Value& value) {
  if (clause == 's') return format_value(value, /*nested=*/false);
  if (const auto* real = value.as<double>()) {
    if (clause == 'f') return fixed_point(*real, precision);
    if (clause == 'e') return scientific(*real, precision);
  }
  if (const auto* truth = value.as<bool>(); truth != nullptr && clause == 'b') return std::string(*truth ? "1" : "0");
  if (!std::string_view("dboxX").contains(clause)) return unfit(clause, value.type_name());
  const std::string form = fmt::format("{{:{}}}", clause);
  if (const auto* whole = value.as<int64_t>()) return fmt::format(fmt::runtime(form), *whole);
  if (const auto* whole = value.as<uint64_t>()) return fmt::format(fmt::runtime(form), *whole);
  const std::string* bytes = value.as<Bytes>() != nullptr ? &value.as<Bytes>()->data : value.as<std::string>();
  if (bytes == nullptr || (clause != 'x' && clause != 'X')) return unfit(clause, value.type_name());
  std::string digits;
  for (const char byte : *bytes)
    digits += fmt::format(fmt::runtime(clause == 'x' ? "{:02x}" : "{:02X}"), static_cast<unsigned char>(byte));
  return digits;
}

bool accepts(char clause, std::string_view type) {
  std::string_view clauses = "s";
  if (type == "dyn") clauses = "sdboxXfe";
  if (type == "int" || type == "uint") clauses = "sdboxX";
  if (type == "double") clauses = "sfe";
  if (type == "bool") clauses = "sb";
  if (type == "bytes") clauses = "sxX";
  if (type == "string") clauses = "sxXfe";  // Upstream takes "NaN" and "Infinity" for numbers.
  return clauses.contains(clause);
}

/// Replaces each clause of `pattern` by what `replace` returns for it and the index of its argument.
Result<std::string> expand(
    std::string_view pattern, size_t argument_count,
    const std::function<Result<std::string>(char clause, int precision, size_t index)>& replace) {
  constexpr int kMaxPrecision = 100;
  std::string text;
  size_t used = 0;
  for (size_t i = 0; i < pattern.size(); ++i) {
    if (pattern[i] != '%' || (++i < pattern.size() && pattern[i] == '%')) {
      text += pattern[i];
      continue;
    }
    int precision = 6;
    if (pattern.substr(i).starts_with('.')) {
      for (precision = 0; ++i < pattern.size() && is_digit(pattern[i]);)
        precision = std::min(kMaxPrecision, precision * 10 + pattern[i] - '0');
    }
    if (i >= pattern.size()) return Status::bad_request("unexpected end of string");
    if (used == argument_count) return Status::bad_request(fmt::format("index {} out of range", used));
    TRY_ASSIGN(const std::string part, replace(pattern[i], precision, used++));
    text += part;
    if (text.size() > kMaxFormatted) return Status::bad_request("the formatted text is too long");
  }
  return text;
}

}  // namespace

Result<std::string> format_value(const Value& value, bool nested) {
  if (value.is_list() || value.is_map()) return format_collection(value);
  if (value.as<Null>() != nullptr) return std::string("null");
  if (const auto* type = value.as<TypeName>()) return type->name;
  if (const auto* real = value.as<double>(); real != nullptr && nested && std::isfinite(*real))
    return fmt::format("{:f}", *real);
  const Outcome converted = to_text(value);
  if (!converted.ok()) return unfit('s', value.type_name());
  const std::string& text = *converted->as<std::string>();
  if (!nested) return text;
  if (value.as<Timestamp>() != nullptr) return fmt::format("timestamp(\"{}\")", text);
  if (value.as<Duration>() != nullptr) return fmt::format("duration(\"{}\")", text);
  if (value.as<Bytes>() != nullptr) return "b" + api::go_quote(text);
  return value.as<std::string>() != nullptr || value.as<double>() != nullptr ? api::go_quote(text) : text;
}

Result<std::string> format_text(std::string_view pattern, const Value& arguments) {
  return expand(pattern, arguments.size(), [&](char clause, int precision, size_t index) {
    return format_clause(clause, precision, arguments.element(index));
  });
}

Status check_format(std::string_view pattern, const std::vector<std::string>& types) {
  size_t used = 0;
  const auto check_clause = [&](char clause, int /*precision*/, size_t index) -> Result<std::string> {
    ++used;
    if (!accepts(clause, types[index])) return unfit(clause, types[index]);
    return std::string();
  };
  TRY(expand(pattern, types.size(), check_clause).status());
  if (used == types.size()) return {};
  return Status::bad_request(
      fmt::format("too many arguments supplied to string.format (expected {}, got {})", used, types.size()));
}

}  // namespace trireme::cel
