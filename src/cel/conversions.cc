#include "cel/conversions.h"

#include <fmt/format.h>
#include <simdjson.h>

#include <charconv>
#include <cmath>
#include <limits>

#include "api/time.h"
#include "base/duration.h"

namespace trireme::cel {
namespace {

Outcome inconvertible(std::string_view type) {
  return Status::bad_request(fmt::format("type conversion error from 'string' to '{}'", type));
}

std::string printed(double number) {
  if (std::isnan(number)) return "NaN";
  if (std::isinf(number)) return number > 0 ? "+Inf" : "-Inf";
  // Go's %g has an exponent from 21 digits on.
  return std::abs(number) >= 1e16 && std::abs(number) < 1e21 ? fmt::format("{:.0f}", number)
                                                             : fmt::format("{}", number);
}

std::string printed(Duration duration) { return fmt::format("{}s", std::chrono::duration<double>(duration).count()); }

/// RFC 3339, with as many digits of a fraction as it has.
std::string printed(const Timestamp& time) {
  std::string fraction = fmt::format(".{:09}", time.nanos);
  fraction.erase(fraction.find_last_not_of(".0") + 1);
  std::string text = api::Time::from_unix(time.seconds).to_string();
  return text.insert(text.size() - 1, fraction);
}

}  // namespace

Outcome to_int(const Value& value) {
  if (const auto* x = value.as<int64_t>()) return *x;
  if (const auto* x = value.as<uint64_t>()) {
    if (*x > static_cast<uint64_t>(std::numeric_limits<int64_t>::max())) return Status::bad_request("integer overflow");
    return static_cast<int64_t>(*x);
  }
  if (const auto* x = value.as<double>()) {
    constexpr double kLimit = 9223372036854775807.0;
    if (!(*x > -kLimit && *x < kLimit)) return Status::bad_request("integer overflow");
    return static_cast<int64_t>(*x);
  }
  if (const auto* x = value.as<Timestamp>()) return x->seconds;
  if (const auto* x = value.as<Duration>()) {
    return static_cast<int64_t>(std::chrono::duration_cast<std::chrono::nanoseconds>(*x).count());
  }
  if (const std::string* x = value.as<std::string>()) {
    int64_t out = 0;
    const auto [end, error] = std::from_chars(x->data(), x->data() + x->size(), out);
    if (error != std::errc() || end != x->data() + x->size() || x->empty()) {
      return inconvertible("int");
    }
    return out;
  }
  return no_overload();
}

Outcome to_uint(const Value& value) {
  if (const auto* x = value.as<uint64_t>()) return *x;
  TRY_ASSIGN(const Value number, to_int(value));
  if (*number.as<int64_t>() < 0) return Status::bad_request("unsigned integer overflow");
  return static_cast<uint64_t>(*number.as<int64_t>());
}

Outcome to_double(const Value& value) {
  if (const auto* x = value.as<double>()) return *x;
  if (const auto* x = value.as<int64_t>()) return static_cast<double>(*x);
  if (const auto* x = value.as<uint64_t>()) return static_cast<double>(*x);
  if (const std::string* x = value.as<std::string>()) {
    double out = 0;
    const auto [end, error] = std::from_chars(x->data(), x->data() + x->size(), out);
    if (error != std::errc() || end != x->data() + x->size() || x->empty()) {
      return inconvertible("double");
    }
    return out;
  }
  return no_overload();
}

Outcome to_text(const Value& value) {
  if (const std::string* x = value.as<std::string>()) return *x;
  if (const auto* x = value.as<bool>()) return std::string(*x ? "true" : "false");
  if (const auto* x = value.as<int64_t>()) return fmt::to_string(*x);
  if (const auto* x = value.as<uint64_t>()) return fmt::to_string(*x);
  if (const auto* x = value.as<double>()) return printed(*x);
  if (const auto* x = value.as<Bytes>()) {
    if (simdjson::validate_utf8(x->data)) return x->data;
    return Status::bad_request("invalid UTF-8 in bytes, cannot convert to string");
  }
  if (const auto* x = value.as<Timestamp>()) return printed(*x);
  if (const auto* x = value.as<Duration>()) return printed(*x);
  if (const auto* x = value.as<IpAddress>()) return x->to_string();
  if (const auto* x = value.as<IpPrefix>()) return x->to_string();
  return no_overload();
}

Outcome to_bool(const Value& value) {
  if (const auto* x = value.as<bool>()) return *x;
  const std::string* x = value.as<std::string>();
  if (x == nullptr) return no_overload();
  for (const char* yes : {"true", "True", "TRUE", "t", "1"}) {
    if (*x == yes) return true;
  }
  for (const char* no : {"false", "False", "FALSE", "f", "0"}) {
    if (*x == no) return false;
  }
  return inconvertible("bool");
}

Outcome to_timestamp(const Value& value) {
  if (value.as<Timestamp>() != nullptr) return value;
  if (const auto* seconds = value.as<int64_t>()) {
    TRY_ASSIGN(const Timestamp time, Timestamp::of(*seconds, 0));
    return time;
  }
  if (value.as<std::string>() == nullptr) return no_overload();
  const auto time = Timestamp::parse(*value.as<std::string>());
  return time.ok() ? Outcome(*time) : inconvertible("google.protobuf.Timestamp");
}

Outcome to_duration(const Value& value) {
  if (value.as<Duration>() != nullptr) return value;
  if (value.as<std::string>() == nullptr) return no_overload();
  const auto duration = parse_duration(*value.as<std::string>());
  return duration.ok() ? Outcome(*duration) : inconvertible("google.protobuf.Duration");
}

}  // namespace trireme::cel
