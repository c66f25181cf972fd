// The formats of texts that upstream checks, and how it reads them.
#include <re2/re2.h>

#include <algorithm>
#include <map>

#include "api/names.h"
#include "api/structural/validate.h"
#include "api/time.h"
#include "base/text.h"

namespace trireme::api::structural {
namespace {

bool is_date(std::string_view text) { return Time::parse(std::string(text) + "T00:00:00Z").ok(); }

bool is_date_time(std::string_view text) {
  // Upstream asks for a date and a time of day, in either case, without looking at the offset's size.
  static const re2::RE2 kTime(R"((?i)T([01]\d|2[0-3]):[0-5]\d:[0-5]\d(.\d+)?(z|[+-]\d\d:\d\d))");
  constexpr size_t kDate = 10;
  if (text.size() <= kDate || !is_date(text.substr(0, kDate))) return false;
  return re2::RE2::FullMatch(re2::StringPiece(text.data() + kDate, text.size() - kDate), kTime);
}

/// Go's durations, and any text with a count and its unit ("3 hours").
bool is_duration(std::string_view text) {
  static const re2::RE2 kCount(
      R"((?i)\d+\s*((ns|us|ms|s|m|h|hr|d|w|wk|µs)([^a-zµ]|$)|nano|micro|milli|sec|min|hour|day|week))");
  return GoDuration::parse(text).ok() || re2::RE2::PartialMatch(re2::StringPiece(text.data(), text.size()), kCount);
}

/// Of `size` digits, of which the last may be an X in the old form.
bool is_isbn(std::string_view text, size_t size) {
  if (text.find_first_not_of("0123456789X- \t\n\v\f\r") != std::string_view::npos) return false;
  std::string digits;
  std::ranges::copy_if(text, std::back_inserter(digits), [](char c) { return is_digit(c) || c == 'X'; });
  const size_t x = digits.find('X');
  if (digits.size() != size || (x != std::string::npos && (size == 13 || x != size - 1))) return false;
  size_t sum = 0;
  for (size_t i = 0; i < size; ++i) {
    const auto digit = static_cast<size_t>(digits[i] == 'X' ? 10 : digits[i] - '0');
    sum += digit * (size == 13 ? (i % 2 == 0 ? 1 : 3) : i + 1);
  }
  return sum % (size == 13 ? 10 : 11) == 0;
}

bool is_credit_card(std::string_view text) {
  static const re2::RE2 kIssuers(
      R"(4\d{12}(\d{3})?|5[1-5]\d{14}|6(011|5\d\d)\d{12}|3[47]\d{13}|3(0[0-5]|[68]\d)\d{11}|(2131|1800|35\d{3})\d{11})");
  std::string digits;
  std::ranges::copy_if(text, std::back_inserter(digits), is_digit);
  if (!re2::RE2::FullMatch(digits, kIssuers)) return false;
  int sum = 0;
  for (size_t i = 0; i < digits.size(); ++i) {
    const int digit = digits[digits.size() - 1 - i] - '0';
    sum += i % 2 == 0 ? digit : digit * 2 % 10 + digit * 2 / 10;
  }
  return sum % 10 == 0;
}

/// Letters, digits and symbols of any alphabet: what is beyond ASCII is taken for one.
bool is_label_character(char c) {
  return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (static_cast<unsigned char>(c) & 0x80) != 0;
}
/// A name with a top-level domain of letters, or a single label, which may have a dash as its second character only.
bool is_hostname(std::string_view text) {
  constexpr size_t kMost = 255;
  constexpr size_t kMostOfLabel = 63;
  auto may_have_dashes = [](std::string_view label) {
    return std::ranges::all_of(label, [](char c) { return c == '-' || is_label_character(c); });
  };
  const auto labels = split(text, '.');
  if (labels.size() == 1) {
    std::string label(text);
    if (label.size() > 1 && label[1] == '-') label.erase(1, 1);
    return !label.empty() && label.size() <= kMostOfLabel && std::ranges::all_of(label, is_label_character);
  }
  const std::string_view top = labels.back();
  return text.size() <= kMost && top.size() > 1 &&
         std::ranges::none_of(top, [](char c) { return c == '-' || is_digit(c); }) &&
         std::ranges::all_of(labels, [&](std::string_view label) {
           return !label.empty() && label.size() <= kMostOfLabel && label.front() != '-' && label.back() != '-' &&
                  may_have_dashes(label);
         });
}

bool is_all(std::string_view text, const re2::RE2& pattern) {
  // Its own type of text is not always the standard one.
  return re2::RE2::FullMatch(re2::StringPiece(text.data(), text.size()), pattern);
}

using Check = bool (*)(std::string_view text);
/// Expressions are compiled when the first text is checked with them.
const std::map<std::string_view, Check>& checks() {
  static const std::map<std::string_view, Check> kChecks{
      {"date", is_date},
      {"datetime", is_date_time},
      {"duration", is_duration},
      {"hostname", is_hostname},
      {"ipv4", [](std::string_view text) { return check_ipv4(text).empty(); }},
      {"ipv6", [](std::string_view text) { return check_ip(text).empty() && text.contains(':'); }},
      {"cidr", [](std::string_view text) { return check_cidr(text).empty(); }},
      {"isbn10", [](std::string_view text) { return is_isbn(text, 10); }},
      {"isbn13", [](std::string_view text) { return is_isbn(text, 13); }},
      {"isbn", [](std::string_view text) { return is_isbn(text, 10) || is_isbn(text, 13); }},
      {"creditcard", is_credit_card},
      {"password", [](std::string_view) { return true; }},
      {"bsonobjectid",
       [](std::string_view text) {
         static const re2::RE2 kPattern("[0-9a-fA-F]{24}");
         return is_all(text, kPattern);
       }},
      {"byte",
       [](std::string_view text) {
         static const re2::RE2 kPattern("([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{4}|[A-Za-z0-9+/]{3}=|[A-Za-z0-9+/]{2}==)");
         return is_all(text, kPattern);
       }},
      {"email",
       [](std::string_view text) {
         static const re2::RE2 kPattern(R"([^@\s<>]+@[^@\s<>]+|[^<>]*<[^@\s<>]+@[^@\s<>]+>)");
         return is_all(text, kPattern);
       }},
      {"hexcolor",
       [](std::string_view text) {
         static const re2::RE2 kPattern("#?([0-9a-fA-F]{3}|[0-9a-fA-F]{6})");
         return is_all(text, kPattern);
       }},
      {"mac",
       [](std::string_view text) {
         static const re2::RE2 kPattern(
             "(?i)[0-9a-f]{2}((:[0-9a-f]{2}){5}(:[0-9a-f]{2}:[0-9a-f]{2})?|(-[0-9a-f]{2}){5}(-[0-9a-f]{2}-[0-9a-f]{2})?"
             ")|"
             R"([0-9a-f]{4}(\.[0-9a-f]{4}){2,3})");
         return is_all(text, kPattern);
       }},
      {"rgbcolor",
       [](std::string_view text) {
         static const re2::RE2 kPattern(
             R"(rgb\(\s*(0|[1-9]\d?|1\d\d|2[0-4]\d|25[0-5])\s*,\s*(0|[1-9]\d?|1\d\d|2[0-4]\d|25[0-5])\s*,\s*(0|[1-9]\d?|1\d\d|2[0-4]\d|25[0-5])\s*\))");
         return is_all(text, kPattern);
       }},
      {"ssn",
       [](std::string_view text) {
         static const re2::RE2 kPattern(R"(\d{3}[- ]\d{2}[- ]\d{4})");
         return is_all(text, kPattern);
       }},
      {"uri",
       [](std::string_view text) {
         static const re2::RE2 kPattern(R"([A-Za-z][A-Za-z0-9+.-]*:[^\s]*|/[^\s]*)");
         return is_all(text, kPattern);
       }},
      {"uuid",
       [](std::string_view text) {
         static const re2::RE2 kPattern("(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{4}-?[0-9a-f]{12}");
         return is_all(text, kPattern);
       }},
      {"uuid3",
       [](std::string_view text) {
         static const re2::RE2 kPattern("(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?3[0-9a-f]{3}-?[0-9a-f]{4}-?[0-9a-f]{12}");
         return is_all(text, kPattern);
       }},
      {"uuid4",
       [](std::string_view text) {
         static const re2::RE2 kPattern("(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?4[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}");
         return is_all(text, kPattern);
       }},
      {"uuid5",
       [](std::string_view text) {
         static const re2::RE2 kPattern("(?i)[0-9a-f]{8}-?[0-9a-f]{4}-?5[0-9a-f]{3}-?[89ab][0-9a-f]{3}-?[0-9a-f]{12}");
         return is_all(text, kPattern);
       }},
  };
  return kChecks;
}

/// "date-time" and "datetime" are the same.
std::string without_dashes(std::string_view format) {
  std::string name(format);
  std::erase(name, '-');
  return name;
}

}  // namespace

bool is_known_format(std::string_view format) { return !format.empty() && checks().contains(without_dashes(format)); }

bool has_format(std::string_view format, std::string_view text) {
  const auto check = checks().find(without_dashes(format));
  return check == checks().end() || check->second(text);
}

}  // namespace trireme::api::structural
