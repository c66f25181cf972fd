#include "net/session.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <ctime>

namespace trireme::net {

std::string_view reason_phrase(int status) {
  switch (status) {
    case 100:
      return "Continue";
    case 101:
      return "Switching Protocols";
    case 200:
      return "OK";
    case 201:
      return "Created";
    case 202:
      return "Accepted";
    case 204:
      return "No Content";
    case 206:
      return "Partial Content";
    case 301:
      return "Moved Permanently";
    case 302:
      return "Found";
    case 303:
      return "See Other";
    case 304:
      return "Not Modified";
    case 307:
      return "Temporary Redirect";
    case 308:
      return "Permanent Redirect";
    case 400:
      return "Bad Request";
    case 401:
      return "Unauthorized";
    case 403:
      return "Forbidden";
    case 404:
      return "Not Found";
    case 405:
      return "Method Not Allowed";
    case 406:
      return "Not Acceptable";
    case 408:
      return "Request Timeout";
    case 409:
      return "Conflict";
    case 410:
      return "Gone";
    case 413:
      return "Request Entity Too Large";
    case 415:
      return "Unsupported Media Type";
    case 422:
      return "Unprocessable Entity";
    case 429:
      return "Too Many Requests";
    case 431:
      return "Request Header Fields Too Large";
    case 500:
      return "Internal Server Error";
    case 501:
      return "Not Implemented";
    case 502:
      return "Bad Gateway";
    case 503:
      return "Service Unavailable";
    case 504:
      return "Gateway Timeout";
    case 505:
      return "HTTP Version Not Supported";
    default:
      return "Unknown";
  }
}

std::string_view http_date() {
  static thread_local std::time_t cached = 0;
  static thread_local char text[32];
  static constexpr const char* kDays[] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
  static constexpr const char* kMonths[] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                            "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
  const std::time_t now = std::time(nullptr);
  if (now != cached) {
    std::tm utc{};
    gmtime_r(&now, &utc);
    *fmt::format_to_n(text, sizeof text - 1, "{}, {:02} {} {:04} {:02}:{:02}:{:02} GMT", kDays[utc.tm_wday],
                      utc.tm_mday, kMonths[utc.tm_mon], utc.tm_year + 1900, utc.tm_hour, utc.tm_min, utc.tm_sec)
         .out = '\0';
    cached = now;
  }
  return text;
}

bool valid_field(std::string_view name, std::string_view value) {
  static constexpr auto kTokenCharacters = [] {
    std::array<bool, 256> allowed{};
    for (int c = '0'; c <= '9'; ++c) allowed[c] = true;
    for (int c = 'a'; c <= 'z'; ++c) allowed[c] = allowed[c - 'a' + 'A'] = true;
    for (const char mark : std::string_view("!#$%&'*+-.^_`|~")) allowed[mark] = true;
    return allowed;
  }();
  const auto token = [](char c) { return kTokenCharacters[static_cast<unsigned char>(c)]; };
  const auto printable = [](char c) { return c == '\t' || (static_cast<unsigned char>(c) >= 0x20 && c != 0x7f); };
  return !name.empty() && std::all_of(name.begin(), name.end(), token) &&
         std::all_of(value.begin(), value.end(), printable);
}

Response refusal(int status, const ServerOptions& options) {
  if (status == 413) {
    return {.status = status,
            .headers = {{"Content-Type", "application/json"}},
            .body = fmt::format(R"({{"kind":"Status","apiVersion":"v1","metadata":{{}},"status":"Failure","message":)"
                                R"("Request entity too large: limit is {}","reason":"RequestEntityTooLarge",)"
                                R"("code":413}})",
                                options.max_body_bytes)};
  }
  if (status == 429) {
    return {.status = status,
            .headers = {{"Content-Type", "application/json"}, {"Retry-After", "1"}},
            .body = R"({"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"Too many )"
                    R"(requests are being received, please try again later.","reason":"TooManyRequests",)"
                    R"("details":{"retryAfterSeconds":1},"code":429})"};
  }
  return {.status = status,
          .headers = {{"Content-Type", "text/plain; charset=utf-8"}},
          .body = fmt::format("{} {}", status, reason_phrase(status))};
}

}  // namespace trireme::net
