#include "cel/functions.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <array>
#include <cmath>
#include <limits>
#include <map>
#include <utility>

#include "api/names.h"
#include "api/status_convert.h"
#include "api/time.h"
#include "base/base64.h"
#include "base/text.h"
#include "cel/calendar.h"
#include "cel/conversions.h"
#include "cel/evaluate.h"
#include "cel/format.h"
#include "cel/lists.h"

namespace trireme::cel {
namespace {

using Arguments = std::vector<Value>;
using Function = Outcome (*)(const Arguments& a);

Status failure(std::string_view why) { return Status::bad_request(std::string(why)); }

const std::string* text(const Value& value) { return value.as<std::string>(); }

/// Calls `use` with the texts of all arguments.
template <size_t N, typename Use>
Outcome with_texts(const Arguments& a, Use use) {
  std::array<const std::string*, N> texts{};
  if (a.size() != N) return no_overload();
  for (size_t i = 0; i < N; ++i) {
    texts[i] = text(a[i]);
    if (texts[i] == nullptr) return no_overload();
  }
  return std::apply([&](const auto*... each) -> Outcome { return use(*each...); }, texts);
}

template <Outcome (*Convert)(const Value&)>
Outcome unary(const Arguments& a) {
  return Convert(a[0]);
}

// Arithmetic

template <typename IntOp, typename DoubleOp>
Outcome arithmetic(const Arguments& a, IntOp checked, DoubleOp real) {
  if (const auto* x = a[0].as<int64_t>(), *y = a[1].as<int64_t>(); x != nullptr && y != nullptr) {
    int64_t out = 0;
    if (checked(*x, *y, &out)) return failure("integer overflow");
    return out;
  }
  if (const auto* x = a[0].as<uint64_t>(), *y = a[1].as<uint64_t>(); x != nullptr && y != nullptr) {
    uint64_t out = 0;
    if (checked(*x, *y, &out)) return failure("unsigned integer overflow");
    return out;
  }
  if (const auto* x = a[0].as<double>(), *y = a[1].as<double>(); x != nullptr && y != nullptr) return real(*x, *y);
  return no_overload();
}

Outcome moved(Duration start, Duration by, bool backwards) {
  int64_t nanos = 0;
  const bool overflows = backwards ? __builtin_sub_overflow(int64_t{start.count()}, int64_t{by.count()}, &nanos)
                                   : __builtin_add_overflow(int64_t{start.count()}, int64_t{by.count()}, &nanos);
  return overflows ? Outcome(failure("integer overflow")) : Outcome(Duration(nanos));
}

Outcome moved(const Timestamp& start, Duration by, bool backwards) {
  const int64_t nanos = by.count();
  const int64_t sign = backwards ? -1 : 1;
  TRY_ASSIGN(const Timestamp end, Timestamp::of(start.seconds + sign * (nanos / std::nano::den),
                                                start.nanos + sign * (nanos % std::nano::den)));
  return end;
}

Outcome between(const Timestamp& start, const Timestamp& end) {
  int64_t nanos = 0;
  if (__builtin_mul_overflow(end.seconds - start.seconds, std::nano::den, &nanos)) return failure("integer overflow");
  return moved(Duration(nanos), Duration(end.nanos - start.nanos), false);
}

Outcome add(const Arguments& a) {
  if (const auto* x = text(a[0]), *y = text(a[1]); x != nullptr && y != nullptr) return *x + *y;
  if (const auto* x = a[0].as<Bytes>(), *y = a[1].as<Bytes>(); x != nullptr && y != nullptr) {
    return Bytes{x->data + y->data};
  }
  if (a[0].is_list() && a[1].is_list()) return concatenated(a[0], a[1]);
  if (const auto* x = a[0].as<Duration>(), *y = a[1].as<Duration>(); x != nullptr && y != nullptr)
    return moved(*x, *y, false);
  if (const auto* x = a[0].as<Timestamp>(); x != nullptr && a[1].as<Duration>() != nullptr) {
    return moved(*x, *a[1].as<Duration>(), false);
  }
  if (const auto* y = a[1].as<Timestamp>(); y != nullptr && a[0].as<Duration>() != nullptr) {
    return moved(*y, *a[0].as<Duration>(), false);
  }
  return arithmetic(
      a, [](auto x, auto y, auto* out) { return __builtin_add_overflow(x, y, out); },
      [](double x, double y) { return x + y; });
}

Outcome subtract(const Arguments& a) {
  if (const auto* x = a[0].as<Timestamp>()) {
    if (const auto* y = a[1].as<Timestamp>()) return between(*y, *x);
    if (const auto* y = a[1].as<Duration>()) return moved(*x, *y, true);
  }
  if (const auto* x = a[0].as<Duration>(), *y = a[1].as<Duration>(); x != nullptr && y != nullptr)
    return moved(*x, *y, true);
  return arithmetic(
      a, [](auto x, auto y, auto* out) { return __builtin_sub_overflow(x, y, out); },
      [](double x, double y) { return x - y; });
}

Outcome multiply(const Arguments& a) {
  return arithmetic(
      a, [](auto x, auto y, auto* out) { return __builtin_mul_overflow(x, y, out); },
      [](double x, double y) { return x * y; });
}

bool is_zero(const Value& value) {
  return (value.as<int64_t>() != nullptr && *value.as<int64_t>() == 0) ||
         (value.as<uint64_t>() != nullptr && *value.as<uint64_t>() == 0);
}

/// Of the least integer and -1, whose result does not fit.
template <typename T>
bool overflows(T x, T y) {
  return std::is_signed_v<T> && x == std::numeric_limits<T>::min() && y == static_cast<T>(-1);
}

Outcome divide(const Arguments& a) {
  if (is_zero(a[1])) return failure("division by zero");
  return arithmetic(
      a,
      [](auto x, auto y, auto* out) {
        if (overflows(x, y)) return true;
        *out = x / y;
        return false;
      },
      [](double x, double y) { return x / y; });
}

Outcome modulo(const Arguments& a) {
  if (is_zero(a[1])) return failure("modulus by zero");
  if (a[0].as<double>() != nullptr) return no_overload();
  return arithmetic(
      a,
      [](auto x, auto y, auto* out) {
        if (overflows(x, y)) return true;
        *out = x % y;
        return false;
      },
      [](double x, double) { return x; });
}

Outcome negate(const Arguments& a) {
  if (const auto* x = a[0].as<double>()) return -*x;
  const auto* x = a[0].as<int64_t>();
  if (x == nullptr) return no_overload();
  if (*x == std::numeric_limits<int64_t>::min()) return failure("integer overflow");
  return -*x;
}

template <typename Holds>
Outcome ordered(const Arguments& a, Holds holds) {
  TRY_ASSIGN(const int order, compare(a[0], a[1]));
  return holds(order);
}

Outcome is_in(const Arguments& a) {
  if (a[1].as<LazyMapPointer>() != nullptr) return std::ranges::count(a[1].keys(), a[0]) > 0;
  if (a[1].is_map()) return a[1].member(a[0]).value != nullptr;
  if (!a[1].is_list()) return no_overload();
  for (size_t i = 0; i < a[1].size(); ++i) {
    if (a[1].element(i) == a[0]) return true;
  }
  return false;
}

// Texts. Places are counted in characters.

std::vector<std::string> characters(std::string_view given) {
  std::vector<std::string> out;
  for (const char c : given) {
    if (!starts_character(c) && !out.empty()) {
      out.back() += c;
    } else {
      out.emplace_back(1, c);
    }
  }
  return out;
}

std::string joined(const std::vector<std::string>& parts, size_t begin, size_t end) {
  std::string out;
  for (size_t i = begin; i < end; ++i) out += parts[i];
  return out;
}

Result<size_t> place(const Value& value, size_t limit) {
  const auto* at = value.as<int64_t>();
  if (at == nullptr) return no_overload();
  if (*at < 0 || static_cast<uint64_t>(*at) > limit) return failure(fmt::format("index out of range: {}", *at));
  return static_cast<size_t>(*at);
}

Outcome index_of(const Arguments& a, bool last) {
  if (a[0].is_list()) {
    int64_t found = -1;
    for (size_t i = 0; i < a[0].size(); ++i) {
      if (a[0].element(i) == a[1]) found = static_cast<int64_t>(i);
      if (found >= 0 && !last) break;
    }
    return found;
  }
  if (text(a[0]) == nullptr || text(a[1]) == nullptr) return no_overload();
  const std::string& whole = *text(a[0]);
  size_t from = last ? std::string::npos : 0;
  if (a.size() == 3) {
    const std::vector<std::string> all = characters(whole);
    TRY_ASSIGN(const size_t begin, place(a[2], all.size()));
    from = joined(all, 0, begin).size();
  }
  const size_t found = last ? whole.rfind(*text(a[1]), from) : whole.find(*text(a[1]), from);
  if (found == std::string::npos) return int64_t{-1};
  return static_cast<int64_t>(characters(std::string_view(whole).substr(0, found)).size());
}

Outcome substring(const Arguments& a) {
  if (text(a[0]) == nullptr) return no_overload();
  const std::vector<std::string> all = characters(*text(a[0]));
  TRY_ASSIGN(const size_t begin, place(a[1], all.size()));
  size_t end = all.size();
  if (a.size() == 3) {
    TRY_ASSIGN(end, place(a[2], all.size()));
  }
  if (end < begin) return failure(fmt::format("invalid substring range. start: {}, end: {}", begin, end));
  return joined(all, begin, end);
}

Outcome replace(const Arguments& a) {
  if (a.size() < 3 || text(a[0]) == nullptr || text(a[1]) == nullptr || text(a[2]) == nullptr) return no_overload();
  if (a.size() == 4 && a[3].as<int64_t>() == nullptr) return no_overload();
  int64_t left = a.size() == 4 ? *a[3].as<int64_t>() : -1;
  std::string out;
  std::string_view rest = *text(a[0]);
  const std::string& old = *text(a[1]);
  if (old.empty()) {  // It is found before each character, and at the end.
    for (const std::string& each : characters(rest)) {
      if (left != 0) out += *text(a[2]);
      left -= left > 0 ? 1 : 0;
      out += each;
    }
    return left != 0 ? out + *text(a[2]) : out;
  }
  while (left != 0) {
    const size_t found = rest.find(old);
    if (found == std::string_view::npos) break;
    out += rest.substr(0, found);
    out += *text(a[2]);
    rest.remove_prefix(found + old.size());
    left -= left > 0 ? 1 : 0;
  }
  return out + std::string(rest);
}

Outcome split_text(const Arguments& a) {
  if (text(a[0]) == nullptr || text(a[1]) == nullptr) return no_overload();
  if (a.size() == 3 && a[2].as<int64_t>() == nullptr) return no_overload();
  int64_t limit = a.size() == 3 ? std::max<int64_t>(*a[2].as<int64_t>(), -1) : -1;
  std::vector<Value> out;
  if (limit == 0) return Value::list({});
  std::string_view rest = *text(a[0]);
  const std::string& separator = *text(a[1]);
  if (separator.empty()) {
    const std::vector<std::string> all = characters(rest);
    const size_t parts = limit < 0 ? all.size() : std::min(all.size(), static_cast<size_t>(limit));
    for (size_t i = 0; i < parts; ++i) out.emplace_back(joined(all, i, i + 1 < parts ? i + 1 : all.size()));
    return Value::list(std::move(out));
  }
  for (size_t found = 0; limit != 1 && (found = rest.find(separator)) != std::string_view::npos; --limit) {
    out.emplace_back(std::string(rest.substr(0, found)));
    rest.remove_prefix(found + separator.size());
  }
  out.emplace_back(std::string(rest));
  return Value::list(std::move(out));
}

/// Of Unicode, at both ends.
std::string without_spaces(const std::string& given) {
  static const RE2 kInner(R"((?s)[\s\v\x{85}\p{Z}]*(.*?)[\s\v\x{85}\p{Z}]*)");
  std::string inner;
  return RE2::FullMatch(given, kInner, &inner) ? inner : given;
}

Outcome join(const Arguments& a) {
  if (!a[0].is_list()) return no_overload();
  const std::string separator = a.size() == 2 && text(a[1]) != nullptr ? *text(a[1]) : "";
  std::string out;
  for (size_t i = 0; i < a[0].size(); ++i) {
    const Value element = a[0].element(i);
    if (text(element) == nullptr) return no_overload();
    out += (i == 0 ? "" : separator) + *text(element);
  }
  return out;
}

template <typename Use>
Outcome with_pattern(const std::string& pattern, Use use) {
  RE2::Options options;
  options.set_log_errors(false);
  options.set_max_mem(1 << 20);
  const RE2 compiled(pattern, options);
  if (!compiled.ok()) return failure(fmt::format("error parsing regexp: {}", compiled.error()));
  return use(compiled);
}

Outcome find_all(const Arguments& a) {
  if (text(a[0]) == nullptr || text(a[1]) == nullptr) return no_overload();
  const int64_t limit = a.size() == 3 && a[2].as<int64_t>() != nullptr ? *a[2].as<int64_t>() : -1;
  return with_pattern(*text(a[1]), [&](const RE2& pattern) -> Outcome {
    std::vector<Value> out;
    const std::string& whole = *text(a[0]);
    re2::StringPiece match;
    for (size_t at = 0; at <= whole.size() && (limit < 0 || out.size() < static_cast<size_t>(limit));) {
      if (!pattern.Match(whole, at, whole.size(), RE2::UNANCHORED, &match, 1)) break;
      out.emplace_back(std::string(match.data(), match.size()));
      const size_t end = static_cast<size_t>(match.data() - whole.data()) + match.size();
      at = match.empty() ? end + 1 : end;
    }
    return Value::list(std::move(out));
  });
}

// Lists

Outcome sum(const Arguments& a) {
  if (!a[0].is_list()) return no_overload();
  if (a[0].size() == 0) return int64_t{0};
  Value total = a[0].element(0);
  for (size_t i = 1; i < a[0].size(); ++i) {
    TRY_ASSIGN(total, add({total, a[0].element(i)}));
  }
  return total;
}

Outcome extreme(const Arguments& a, int sign) {
  if (!a[0].is_list()) return no_overload();
  if (a[0].size() == 0) return failure(sign < 0 ? "min called on empty list" : "max called on empty list");
  Value best = a[0].element(0);
  for (size_t i = 1; i < a[0].size(); ++i) {
    const Value element = a[0].element(i);
    TRY_ASSIGN(const int order, compare(element, best));
    if (order * sign > 0) best = element;
  }
  return best;
}

Outcome is_sorted(const Arguments& a) {
  if (!a[0].is_list()) return no_overload();
  for (size_t i = 1; i < a[0].size(); ++i) {
    TRY_ASSIGN(const int order, compare(a[0].element(i - 1), a[0].element(i)));
    if (order > 0) return false;
  }
  return true;
}

Outcome set_contains(const Arguments& a) {
  if (!a[0].is_list() || !a[1].is_list()) return no_overload();
  for (const Value& each : a[1].elements()) {
    TRY_ASSIGN(const Value found, is_in({each, a[0]}));
    if (!*found.as<bool>()) return false;
  }
  return true;
}

Outcome set_intersects(const Arguments& a) {
  if (!a[0].is_list() || !a[1].is_list()) return no_overload();
  for (const Value& each : a[1].elements()) {
    TRY_ASSIGN(const Value found, is_in({each, a[0]}));
    if (*found.as<bool>()) return true;
  }
  return false;
}

// Times

template <int Calendar::*Part, int Plus = 0>
Outcome part_of_time(const Arguments& a) {
  const auto* time = a[0].as<Timestamp>();
  if (time == nullptr || (a.size() == 2 && text(a[1]) == nullptr)) return no_overload();
  TRY_ASSIGN(const Calendar calendar, calendar_in(*time, a.size() == 2 ? *text(a[1]) : "UTC"));
  return int64_t{calendar.*Part + Plus};
}

/// Of a timestamp the part, of a duration the whole in that unit.
template <int Calendar::*Part, typename Unit>
Outcome time_or_duration(const Arguments& a) {
  if (const auto* duration = a[0].as<Duration>()) {
    return static_cast<int64_t>(std::chrono::duration_cast<Unit>(*duration).count());
  }
  return part_of_time<Part>(a);
}

// Kubernetes' own

Outcome quantity(const Arguments& a) {
  return with_texts<1>(a, [](const std::string& given) -> Outcome {
    TRY_ASSIGN(const Quantity parsed, Quantity::parse(given));
    return parsed;
  });
}

/// The other side of a quantity's method: a quantity or a whole number.
std::optional<Quantity> amount(const Value& value) {
  if (const auto* given = value.as<Quantity>()) return *given;
  if (const auto* number = value.as<int64_t>()) return Quantity::of(*number);
  return std::nullopt;
}

template <typename Use>
Outcome of_quantities(const Arguments& a, Use use) {
  const auto* left = a[0].as<Quantity>();
  const auto right = amount(a[1]);
  if (left == nullptr || !right) return no_overload();
  return use(*left, *right);
}

/// Calls `use` with -1, 0 or 1 for two quantities or two versions.
template <typename Use>
Outcome compared(const Arguments& a, Use use) {
  const auto of = [&](const auto& x, const auto& y) -> Outcome { return use(x < y ? -1 : x > y ? 1 : 0); };
  if (const auto* x = a[0].as<Semver>(), *y = a[1].as<Semver>(); x != nullptr && y != nullptr) return of(*x, *y);
  return of_quantities(a, of);
}

/// Without a leading "v" and leading zeros, and with all three numbers.
std::string normalized_version(const std::string& given) {
  static const RE2 kVersion(R"(v?0*(\d+)(?:\.0*(\d+)(?:\.0*(\d+)(.*))?)?)");
  std::array<std::string, 4> parts;
  if (!RE2::FullMatch(given, kVersion, parts.data(), &parts[1], &parts[2], &parts[3])) return given;
  return fmt::format("{}.{:0>1}.{:0>1}{}", parts[0], parts[1], parts[2], parts[3]);
}

Outcome semver(const Arguments& a) {
  const bool lenient = a.size() == 2 && a[1] == Value(true);
  return with_texts<1>({a[0]}, [&](const std::string& given) -> Outcome {
    if (auto version = Semver::parse(lenient ? normalized_version(given) : given)) return std::move(*version);
    return failure(fmt::format("\"{}\" is not a semantic version", given));
  });
}

template <uint64_t Semver::*Part>
Outcome part_of_version(const Arguments& a) {
  const auto* version = a[0].as<Semver>();
  return version == nullptr ? Outcome(no_overload()) : Outcome(static_cast<int64_t>(version->*Part));
}

Outcome as_integer(const Arguments& a) {
  const auto* given = a[0].as<Quantity>();
  if (given == nullptr) return no_overload();
  if (!(Quantity::of(given->value()) == *given)) return failure("cannot convert value to integer");
  return int64_t{given->value()};
}

template <std::string Url::*Part>
Outcome part_of_url(const Arguments& a) {
  const auto* url = a[0].as<Url>();
  return url == nullptr ? Outcome(no_overload()) : Outcome(url->*Part);
}

Outcome url_query(const Arguments& a) {
  const auto* url = a[0].as<Url>();
  if (url == nullptr) return no_overload();
  std::vector<std::pair<Value, Value>> out;
  out.reserve(url->query.size());
  for (const auto& [name, values] : url->query) {
    out.emplace_back(name, Value::list(std::vector<Value>(values.begin(), values.end())));
  }
  return Value::map(std::move(out));
}

Outcome to_ip(const Arguments& a) {
  if (const auto* cidr = a[0].as<IpPrefix>()) return cidr->address;
  return with_texts<1>(a, [](const std::string& given) -> Outcome {
    const auto address = IpAddress::parse(given);
    if (!address) return failure(fmt::format("IP Address \"{}\" parse error during conversion from string", given));
    if (given.contains(':') && (!address->is_ipv6() || address->to_string().starts_with("::ffff:"))) {
      return failure(fmt::format("IPv4-mapped IPv6 address \"{}\" is not allowed", given));
    }
    return *address;
  });
}

Outcome to_cidr(const Arguments& a) {
  return with_texts<1>(a, [](const std::string& given) -> Outcome {
    const auto network = IpPrefix::parse(given);
    if (!network)
      return failure(fmt::format("network address parse error during conversion from string: \"{}\"", given));
    return *network;
  });
}

/// Whether a conversion of a text succeeds.
template <Function Convert>
Outcome converts(const Arguments& a) {
  if (text(a[0]) == nullptr) return no_overload();
  return Convert(a).ok();
}

template <typename Holds>
Outcome of_address(const Arguments& a, Holds holds) {
  const auto* address = a[0].as<IpAddress>();
  return address == nullptr ? Outcome(no_overload()) : Outcome(holds(*address));
}

bool in_network(const IpAddress& address, std::string_view ipv4, std::string_view ipv6) {
  return IpPrefix::parse(address.is_ipv6() ? ipv6 : ipv4)->contains(address);
}

Outcome contains_address(const Arguments& a) {
  const auto* network = a[0].as<IpPrefix>();
  if (network == nullptr) return no_overload();
  TRY_ASSIGN(const Value other, to_ip({a[1]}));
  return network->contains(*other.as<IpAddress>());
}

Outcome contains_network(const Arguments& a) {
  const auto* network = a[0].as<IpPrefix>();
  if (network == nullptr) return no_overload();
  Value other = a[1];
  if (text(other) != nullptr) {
    TRY_ASSIGN(other, to_cidr({a[1]}));
  }
  return other.as<IpPrefix>() == nullptr ? Outcome(no_overload()) : Outcome(network->contains(*other.as<IpPrefix>()));
}

using Check = api::NameErrors (*)(std::string_view);
template <Check Rule>
api::NameErrors prefix_problems(std::string_view given) {
  std::string whole(given);
  if (whole.ends_with('-')) whole.back() = 'a';  // more is to come
  return Rule(whole);
}

api::NameErrors matches(std::string_view given, const char* pattern, std::string_view problem) {
  return RE2::FullMatch(re2::StringPiece(given.data(), given.size()), pattern) ? api::NameErrors()
                                                                               : api::NameErrors{std::string(problem)};
}

const std::map<std::string_view, Check>& formats() {
  static const std::map<std::string_view, Check> kFormats = {
      {"dns1123Label", api::check_dns1123_label},
      {"dns1123Subdomain", api::check_dns1123_subdomain},
      {"dns1035Label", api::check_dns1035_label},
      {"qualifiedName", api::check_qualified_name},
      {"dns1123LabelPrefix", prefix_problems<api::check_dns1123_label>},
      {"dns1123SubdomainPrefix", prefix_problems<api::check_dns1123_subdomain>},
      {"dns1035LabelPrefix", prefix_problems<api::check_dns1035_label>},
      {"labelValue", api::check_label_value},
      {"uri",
       [](std::string_view given) {
         return Url::parse(std::string(given)).ok() ? api::NameErrors() : api::NameErrors{"invalid URI"};
       }},
      {"uuid",
       [](std::string_view given) {
         return matches(given, "(?i)[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}",
                        "does not match the UUID format");
       }},
      {"byte",
       [](std::string_view given) {
         return base64_decode(given).ok() ? api::NameErrors() : api::NameErrors{"invalid base64"};
       }},
      {"date",
       [](std::string_view given) {
         return api::Time::parse(std::string(given) + "T00:00:00Z").ok() ? api::NameErrors()
                                                                         : api::NameErrors{"invalid date"};
       }},
      {"datetime",
       [](std::string_view given) {
         return api::MicroTime::parse(given).ok() ? api::NameErrors() : api::NameErrors{"invalid datetime"};
       }},
  };
  return kFormats;
}

Outcome validate(const Arguments& a) {
  const auto* format = a[0].as<NamedFormat>();
  if (format == nullptr || text(a[1]) == nullptr) return no_overload();
  const api::NameErrors problems = formats().at(format->name)(*text(a[1]));
  if (problems.empty()) return Optional();
  return Optional{std::make_shared<const Value>(Value::list(std::vector<Value>(problems.begin(), problems.end())))};
}

// Optional values

Outcome or_value(const Arguments& a) {
  const auto* given = a[0].as<Optional>();
  if (given == nullptr) return no_overload();
  return given->value ? *given->value : a[1];
}

Outcome of_non_zero(const Arguments& a) {
  const Value& value = a[0];
  const bool sized = value.is_list() || value.is_map() || text(value) != nullptr || value.as<Bytes>() != nullptr;
  const bool zero =
      sized ? value.size() == 0
            : value == Value() || value == Value(false) || value == Value(0.0) || value == Value(Duration());
  return zero ? Optional() : Optional{std::make_shared<const Value>(value)};
}

Outcome unwrap(const Arguments& a) {
  if (!a[0].is_list()) return no_overload();
  std::vector<Value> present;
  for (const Value& each : a[0].elements()) {
    const auto* optional = each.as<Optional>();
    if (optional == nullptr) return no_overload();
    if (optional->value) present.push_back(*optional->value);
  }
  return Value::list(std::move(present));
}

template <bool kLast>
Outcome end_of_list(const Arguments& a) {
  if (!a[0].is_list()) return no_overload();
  return a[0].size() == 0 ? Optional()
                          : Optional{std::make_shared<const Value>(a[0].element(kLast ? a[0].size() - 1 : 0))};
}

Outcome formatted(const Arguments& a) {
  if (text(a[0]) == nullptr || !a[1].is_list()) return no_overload();
  TRY_ASSIGN(std::string result, format_text(*text(a[0]), a[1]));
  return result;
}

struct Entry {
  std::string_view name;
  size_t least, most;  ///< Arguments, the target of a method among them.
  Function run;
};

#define PART(name, part, plus) \
  { name, 1, 2, part_of_time<&Calendar::part, plus> }
constexpr Entry kFunctions[] = {
    {"_+_", 2, 2, add},
    {"_-_", 2, 2, subtract},
    {"_*_", 2, 2, multiply},
    {"_/_", 2, 2, divide},
    {"_%_", 2, 2, modulo},
    {"-_", 1, 1, negate},
    {"_==_", 2, 2, [](const Arguments& a) -> Outcome { return a[0] == a[1]; }},
    {"_!=_", 2, 2, [](const Arguments& a) -> Outcome { return !(a[0] == a[1]); }},
    {"_<_", 2, 2, [](const Arguments& a) { return ordered(a, [](int order) { return order < 0; }); }},
    {"_<=_", 2, 2, [](const Arguments& a) { return ordered(a, [](int order) { return order <= 0; }); }},
    {"_>_", 2, 2, [](const Arguments& a) { return ordered(a, [](int order) { return order > 0; }); }},
    {"_>=_", 2, 2, [](const Arguments& a) { return ordered(a, [](int order) { return order >= 0; }); }},
    {"@in", 2, 2, is_in},
    {"size", 1, 1,
     [](const Arguments& a) -> Outcome {
       const bool sized = a[0].is_list() || a[0].is_map() || text(a[0]) != nullptr || a[0].as<Bytes>() != nullptr;
       return sized ? Outcome(static_cast<int64_t>(a[0].size())) : Outcome(no_overload());
     }},
    {"int", 1, 1, unary<to_int>},
    {"uint", 1, 1, unary<to_uint>},
    {"double", 1, 1, unary<to_double>},
    {"string", 1, 1, unary<to_text>},
    {"bool", 1, 1, unary<to_bool>},
    {"bytes", 1, 1,
     [](const Arguments& a) -> Outcome {
       if (a[0].as<Bytes>() != nullptr) return a[0];
       return with_texts<1>(a, [](const std::string& x) -> Outcome { return Bytes{x}; });
     }},
    {"dyn", 1, 1, [](const Arguments& a) -> Outcome { return a[0]; }},
    {"type", 1, 1, [](const Arguments& a) -> Outcome { return TypeName{std::string(a[0].type_name())}; }},
    {"timestamp", 1, 1, unary<to_timestamp>},
    {"duration", 1, 1, unary<to_duration>},
    {"contains", 2, 2,
     [](const Arguments& a) {
       return with_texts<2>(a, [](const std::string& x, const std::string& y) -> Outcome { return x.contains(y); });
     }},
    {"startsWith", 2, 2,
     [](const Arguments& a) {
       return with_texts<2>(a, [](const std::string& x, const std::string& y) -> Outcome { return x.starts_with(y); });
     }},
    {"endsWith", 2, 2,
     [](const Arguments& a) {
       return with_texts<2>(a, [](const std::string& x, const std::string& y) -> Outcome { return x.ends_with(y); });
     }},
    {"matches", 2, 2,
     [](const Arguments& a) {
       return with_texts<2>(a, [](const std::string& x, const std::string& y) {
         return with_pattern(y, [&](const RE2& pattern) -> Outcome { return RE2::PartialMatch(x, pattern); });
       });
     }},
    {"find", 2, 2,
     [](const Arguments& a) {
       return with_texts<2>(a, [](const std::string& x, const std::string& y) {
         return with_pattern(y, [&](const RE2& pattern) -> Outcome {
           re2::StringPiece match;
           const bool found = pattern.Match(x, 0, x.size(), RE2::UNANCHORED, &match, 1);
           return found ? std::string(match.data(), match.size()) : std::string();
         });
       });
     }},
    {"findAll", 2, 3, find_all},
    {"charAt", 2, 2,
     [](const Arguments& a) -> Outcome {
       if (text(a[0]) == nullptr) return no_overload();
       const std::vector<std::string> all = characters(*text(a[0]));
       TRY_ASSIGN(const size_t at, place(a[1], all.size()));
       return at == all.size() ? std::string() : all[at];
     }},
    {"indexOf", 2, 3, [](const Arguments& a) { return index_of(a, false); }},
    {"lastIndexOf", 2, 3, [](const Arguments& a) { return index_of(a, true); }},
    {"substring", 2, 3, substring},
    {"replace", 3, 4, replace},
    {"split", 2, 3, split_text},
    {"join", 1, 2, join},
    {"lowerAscii", 1, 1,
     [](const Arguments& a) { return with_texts<1>(a, [](const std::string& x) -> Outcome { return lowered(x); }); }},
    {"upperAscii", 1, 1,
     [](const Arguments& a) {
       return with_texts<1>(a, [](std::string x) -> Outcome {
         for (char& c : x) c = c >= 'a' && c <= 'z' ? static_cast<char>(c - 32) : c;
         return x;
       });
     }},
    {"trim", 1, 1,
     [](const Arguments& a) {
       return with_texts<1>(a, [](const std::string& x) -> Outcome { return without_spaces(x); });
     }},
    {"sum", 1, 1, sum},
    {"min", 1, 1, [](const Arguments& a) { return extreme(a, -1); }},
    {"max", 1, 1, [](const Arguments& a) { return extreme(a, 1); }},
    {"isSorted", 1, 1, is_sorted},
    {"lists.range", 1, 1, lists::range},
    {"slice", 3, 3, lists::slice},
    {"flatten", 1, 2, lists::flatten},
    {"reverse", 1, 1, lists::reverse},
    {"distinct", 1, 1, lists::distinct},
    {"sort", 1, 1, lists::sort},
    {"sets.contains", 2, 2, set_contains},
    {"sets.intersects", 2, 2, set_intersects},
    {"sets.equivalent", 2, 2,
     [](const Arguments& a) -> Outcome {
       TRY_ASSIGN(const Value there, set_contains(a));
       TRY_ASSIGN(const Value back, set_contains({a[1], a[0]}));
       return *there.as<bool>() && *back.as<bool>();
     }},
    PART("getFullYear", year, 0),
    PART("getMonth", month, 0),
    PART("getDate", day, 0),
    PART("getDayOfMonth", day, -1),
    PART("getDayOfWeek", weekday, 0),
    PART("getDayOfYear", day_of_year, 0),
    {"getHours", 1, 2, time_or_duration<&Calendar::hours, std::chrono::hours>},
    {"getMinutes", 1, 2, time_or_duration<&Calendar::minutes, std::chrono::minutes>},
    {"getSeconds", 1, 2, time_or_duration<&Calendar::seconds, std::chrono::seconds>},
    {"getMilliseconds", 1, 2, time_or_duration<&Calendar::milliseconds, std::chrono::milliseconds>},
    {"quantity", 1, 1, quantity},
    {"isQuantity", 1, 1, converts<quantity>},
    {"isInteger", 1, 1,
     [](const Arguments& a) -> Outcome {
       return a[0].as<Quantity>() == nullptr ? Outcome(no_overload()) : Outcome(as_integer(a).ok());
     }},
    {"asInteger", 1, 1, as_integer},
    {"asApproximateFloat", 1, 1,
     [](const Arguments& a) -> Outcome {
       const auto* x = a[0].as<Quantity>();
       return x == nullptr ? Outcome(no_overload()) : Outcome(x->to_double());
     }},
    {"sign", 1, 1,
     [](const Arguments& a) -> Outcome {
       const auto* x = a[0].as<Quantity>();
       return x == nullptr ? Outcome(no_overload()) : Outcome(int64_t{x->sign()});
     }},
    {"add", 2, 2,
     [](const Arguments& a) {
       return of_quantities(a, [](const Quantity& x, const Quantity& y) -> Outcome { return x + y; });
     }},
    {"sub", 2, 2,
     [](const Arguments& a) {
       return of_quantities(a, [](const Quantity& x, const Quantity& y) -> Outcome { return x - y; });
     }},
    {"isGreaterThan", 2, 2, [](const Arguments& a) { return compared(a, [](int order) { return order > 0; }); }},
    {"isLessThan", 2, 2, [](const Arguments& a) { return compared(a, [](int order) { return order < 0; }); }},
    {"compareTo", 2, 2, [](const Arguments& a) { return compared(a, [](int order) { return int64_t{order}; }); }},
    {"semver", 1, 2, semver},
    {"isSemver", 1, 2, converts<semver>},
    {"major", 1, 1, part_of_version<&Semver::major>},
    {"minor", 1, 1, part_of_version<&Semver::minor>},
    {"patch", 1, 1, part_of_version<&Semver::patch>},
    {"url", 1, 1,
     [](const Arguments& a) {
       return with_texts<1>(a, [](const std::string& x) -> Outcome {
         TRY_ASSIGN(Url url, Url::parse(x));
         return url;
       });
     }},
    {"isURL", 1, 1,
     [](const Arguments& a) {
       return with_texts<1>(a, [](const std::string& x) -> Outcome { return Url::parse(x).ok(); });
     }},
    {"getScheme", 1, 1, part_of_url<&Url::scheme>},
    {"getHost", 1, 1, part_of_url<&Url::host>},
    {"getHostname", 1, 1, part_of_url<&Url::hostname>},
    {"getPort", 1, 1, part_of_url<&Url::port>},
    {"getEscapedPath", 1, 1, part_of_url<&Url::path>},
    {"getQuery", 1, 1, url_query},
    {"ip", 1, 1, to_ip},
    {"isIP", 1, 1, converts<to_ip>},
    {"ip.isCanonical", 1, 1,
     [](const Arguments& a) -> Outcome {
       TRY_ASSIGN(const Value address, to_ip(a));
       return text(a[0]) != nullptr && address.as<IpAddress>()->to_string() == *text(a[0]);
     }},
    {"family", 1, 1,
     [](const Arguments& a) { return of_address(a, [](const IpAddress& x) { return int64_t{x.is_ipv6() ? 6 : 4}; }); }},
    {"isUnspecified", 1, 1,
     [](const Arguments& a) {
       return of_address(a, [](const IpAddress& x) { return in_network(x, "0.0.0.0/32", "::/128"); });
     }},
    {"isLoopback", 1, 1,
     [](const Arguments& a) {
       return of_address(a, [](const IpAddress& x) { return in_network(x, "127.0.0.0/8", "::1/128"); });
     }},
    {"isLinkLocalMulticast", 1, 1,
     [](const Arguments& a) {
       return of_address(a, [](const IpAddress& x) { return in_network(x, "224.0.0.0/24", "ff02::/16"); });
     }},
    {"isLinkLocalUnicast", 1, 1,
     [](const Arguments& a) {
       return of_address(a, [](const IpAddress& x) { return in_network(x, "169.254.0.0/16", "fe80::/10"); });
     }},
    {"isGlobalUnicast", 1, 1,
     [](const Arguments& a) { return of_address(a, [](const IpAddress& x) { return x.is_global_unicast(); }); }},
    {"cidr", 1, 1, to_cidr},
    {"isCIDR", 1, 1, converts<to_cidr>},
    {"containsIP", 2, 2, contains_address},
    {"containsCIDR", 2, 2, contains_network},
    {"masked", 1, 1,
     [](const Arguments& a) -> Outcome {
       const auto* x = a[0].as<IpPrefix>();
       return x == nullptr ? Outcome(no_overload()) : Outcome(x->masked());
     }},
    {"prefixLength", 1, 1,
     [](const Arguments& a) -> Outcome {
       const auto* x = a[0].as<IpPrefix>();
       return x == nullptr ? Outcome(no_overload()) : Outcome(int64_t{x->length});
     }},
    {"jsonpatch.escapeKey", 1, 1,
     [](const Arguments& a) {
       return with_texts<1>(a, [](const std::string& key) -> Outcome {
         std::string escaped;
         for (const char c : key) escaped += c == '~' ? "~0" : c == '/' ? "~1" : std::string(1, c);
         return escaped;
       });
     }},
    {"format.named", 1, 1,
     [](const Arguments& a) {
       return with_texts<1>(a, [](const std::string& name) -> Outcome {
         if (!formats().contains(name)) return Optional();
         return Optional{std::make_shared<const Value>(NamedFormat{name})};
       });
     }},
    {"validate", 2, 2, validate},
    {"optional.of", 1, 1, [](const Arguments& a) -> Outcome { return Optional{std::make_shared<const Value>(a[0])}; }},
    {"optional.none", 0, 0, [](const Arguments&) -> Outcome { return Optional(); }},
    {"hasValue", 1, 1,
     [](const Arguments& a) -> Outcome {
       const auto* x = a[0].as<Optional>();
       return x == nullptr ? Outcome(no_overload()) : Outcome(x->value != nullptr);
     }},
    {"value", 1, 1,
     [](const Arguments& a) -> Outcome {
       const auto* x = a[0].as<Optional>();
       if (x == nullptr) return no_overload();
       return x->value ? Outcome(*x->value) : Outcome(failure("optional.none() dereference"));
     }},
    {"orValue", 2, 2, or_value},
    {"optional.ofNonZeroValue", 1, 1, of_non_zero},
    {"optional.unwrap", 1, 1, unwrap},
    {"unwrapOpt", 1, 1, unwrap},
    {"first", 1, 1, end_of_list<false>},
    {"last", 1, 1, end_of_list<true>},
    {"format", 2, 2, formatted},
    {"strings.quote", 1, 1,
     [](const Arguments& a) {
       return with_texts<1>(a, [](const std::string& x) -> Outcome { return api::go_quote(x); });
     }},
    {"or", 2, 2,
     [](const Arguments& a) -> Outcome {
       const auto* x = a[0].as<Optional>();
       if (x == nullptr) return no_overload();
       return x->value ? a[0] : a[1];
     }},
};
#undef PART

const Entry* find_entry(std::string_view name) {
  static const std::map<std::string_view, const Entry*> kByName = [] {
    std::map<std::string_view, const Entry*> out;
    for (const Entry& each : kFunctions) out.emplace(each.name, &each);
    return out;
  }();
  const auto found = kByName.find(name);
  return found == kByName.end() ? nullptr : found->second;
}

}  // namespace

Outcome call(std::string_view function, const std::vector<Value>& arguments) {
  if (function.starts_with("format.") && arguments.empty() && formats().contains(function.substr(7))) {
    return NamedFormat{std::string(function.substr(7))};
  }
  const Entry* entry = find_entry(function);
  if (entry == nullptr || arguments.size() < entry->least || arguments.size() > entry->most) return no_overload();
  return entry->run(arguments);
}

uint64_t cost_of_call(std::string_view function, const std::vector<Value>& arguments) {
  const auto is_one_of = [&](std::initializer_list<std::string_view> names) {
    return std::ranges::count(names, function) > 0;
  };
  if (arguments.empty() || function.starts_with("optional.of") ||
      is_one_of({"size", "type", "dyn", "orValue", "first", "last"}))
    return 1;
  if (const auto* count = arguments[0].as<int64_t>(); count != nullptr && function == "lists.range")
    return 1 + static_cast<uint64_t>(std::max<int64_t>(*count, 0));
  if (function == "check") return 350'000;  // As upstream: an expression can ask the authorizer twice.
  if (function == "flatten") return lists::nested_size(arguments[0], kMaxExpressionCost);
  const uint64_t first = weight_of(arguments[0]);
  if (is_one_of({"sort", "distinct"}) && arguments[0].is_list()) return 1 + first * arguments[0].size();
  const uint64_t second = arguments.size() > 1 ? weight_of(arguments[1]) : 0;
  if (is_one_of({"_==_", "_!=_", "startsWith", "endsWith"})) return 1 + std::min(first, second);
  if (function == "@in" && arguments[1].is_map()) return 1;
  if (is_one_of({"matches", "find", "findAll"})) return (first + 1) * (2 * second + 1);
  if (function.starts_with("sets.") || function == "contains") return 1 + first + first * second;
  if (function == "join") return 1 + first * (second + 1);
  if (function == "replace" && arguments.size() > 2)
    return 1 + first + 10 * (first + 1) * weight_of(arguments[2]) / (10 * second + 1);
  return 1 + first + second;
}

}  // namespace trireme::cel
