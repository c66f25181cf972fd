#pragma once

#include <ctime>
#include <optional>
#include <string>

#include "base/clock.h"
#include "net/http.h"

namespace trireme::net {

/// The server's time by the header Date (RFC 9110, 5.6.7); nothing if that is missing or malformed.
inline std::optional<WallTime> date_of(const Response& response) {
  std::tm fields{};
  const std::string date(response.headers.get("Date"));
  // The names are read in English, because Trireme never leaves the C locale.
  if (::strptime(date.c_str(), "%a, %d %b %Y %H:%M:%S GMT", &fields) == nullptr) return std::nullopt;
  if (fields.tm_year < 70 || fields.tm_year > 300) return std::nullopt;
  return WallTime(Seconds(::timegm(&fields)));
}

}  // namespace trireme::net
