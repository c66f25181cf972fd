#include "net/url.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

#include "base/text.h"
#include "net/client_connection.h"
#include "net/http.h"

namespace trireme::net {
namespace {

/// Sets path and query from what follows the authority.
void set_target(Url& url, std::string_view text) {
  std::string escaped;
  for (const char each : text.substr(0, text.find('#')))
    escaped += each > ' ' && each <= '~' ? std::string(1, each) : percent_encode({&each, 1});
  const size_t mark = std::min(escaped.find('?'), escaped.size());
  url.path = escaped.substr(0, mark);
  url.query = escaped.substr(mark);
}

/// RFC 3986, 5.2.4. `path` begins with a slash.
std::string without_dot_segments(std::string_view path, bool keep_empty) {
  const std::vector<std::string_view> segments = split(path.substr(1), '/');
  std::vector<std::string_view> kept;
  for (const std::string_view segment : segments) {
    if (segment == ".." && !kept.empty()) kept.pop_back();
    if (segment != "." && segment != ".." && (keep_empty || !segment.empty())) kept.push_back(segment);
  }
  if (keep_empty && !segments.empty() && (segments.back() == "." || segments.back() == "..")) kept.emplace_back();
  return fmt::format("/{}", join_texts(kept, "/"));
}

}  // namespace

Result<Url> Url::parse(std::string_view text) {
  constexpr std::string_view kSeparator = "://";
  const size_t separator = text.find(kSeparator);
  Url url{.scheme = lowered(text.substr(0, separator)), .authority = {}};
  if (separator == std::string_view::npos || (url.scheme != "http" && url.scheme != "https"))
    return Status::bad_request(fmt::format("\"{}\" is not an http or https URL", text));
  text.remove_prefix(separator + kSeparator.size());
  const size_t end = std::min(text.find_first_of("/?#"), text.size());
  url.authority = text.substr(0, end);
  if (url.authority.contains('@')) return Status::bad_request("a URL may not have a user name");
  TRY(parse_base_url(url.origin()).status());
  set_target(url, text.substr(end));
  if (url.path.empty()) url.path = "/";
  return url;
}

Result<Url> Url::resolve(std::string_view reference) const {
  Url next = *this;
  if (reference.starts_with("//")) {
    TRY_ASSIGN(next, parse(scheme + ":" + std::string(reference)));
  } else if (reference.substr(0, reference.find_first_of("/?#")).contains(':')) {
    TRY_ASSIGN(next, parse(reference));
  } else {
    set_target(next, reference);
    if (next.path.empty()) {
      next.path = path;
      if (next.query.empty()) next.query = query;
    }
    if (!next.path.starts_with('/')) next.path.insert(0, path, 0, path.rfind('/') + 1);
  }
  next.path = without_dot_segments(next.path, /*keep_empty=*/true);
  return next;
}

Url Url::cleaned() const { return {scheme, authority, without_dot_segments(path, /*keep_empty=*/false), query}; }

std::string Url::host() const {
  return lowered(authority.substr(0, authority.starts_with('[') ? authority.find(']') + 1 : authority.find(':')));
}

bool Url::has_origin_of(const Url& other) const {
  const auto port_of = [](const Url& url) { return parse_base_url(url.origin()).value_or({}).port; };
  return scheme == other.scheme && host() == other.host() && port_of(*this) == port_of(other);
}

}  // namespace trireme::net
