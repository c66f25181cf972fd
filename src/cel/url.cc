#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <cctype>
#include <charconv>
#include <map>

#include "base/text.h"
#include "cel/value.h"

namespace trireme::cel {
namespace {

/// Null when an escape is malformed.
std::optional<std::string> query_unescaped(std::string_view text) {
  std::string plain;
  for (size_t i = 0; i < text.size(); ++i) {
    unsigned byte = text[i] == '+' ? ' ' : static_cast<unsigned char>(text[i]);
    if (text[i] == '%') {
      if (i + 2 >= text.size() || std::from_chars(&text[i + 1], &text[i + 2] + 1, byte, 16).ptr != &text[i + 2] + 1)
        return std::nullopt;
      i += 2;
    }
    plain += static_cast<char>(byte);
  }
  return plain;
}

std::string path_escaped(std::string_view path) {
  constexpr std::string_view kKept = "-_.~$&+,/:;=@!'()*[]%";
  std::string escaped;
  for (const char c : path) {
    const auto byte = static_cast<unsigned char>(c);
    escaped += std::isalnum(byte) != 0 || kKept.contains(c) ? std::string(1, c) : fmt::format("%{:02X}", byte);
  }
  return escaped;
}

void read_query(std::string_view query, Url& url) {
  std::map<std::string, std::vector<std::string>> values;
  for (const std::string_view pair : split(query, '&')) {
    const size_t equals = std::min(pair.find('='), pair.size());
    const auto name = query_unescaped(pair.substr(0, equals));
    const auto value = query_unescaped(pair.substr(std::min(equals + 1, pair.size())));
    if (!pair.empty() && name && value) values[*name].push_back(*value);
  }
  url.query.assign(values.begin(), values.end());
}

}  // namespace

Result<Url> Url::parse(const std::string& given) {
  // A scheme with an authority, a scheme with an opaque part, or neither; then path, query and fragment.
  static const RE2 kUrl(
      R"((?:([A-Za-z][A-Za-z0-9+.-]*):(?://(?:[^/?# ]*@)?((?:\[[^\]]*\]|[^/?#:\[\] ]*)(?::\d*)?)|[^/?#][^?#]*)?)?)"
      R"((/[^?#]*)?(?:\?([^#]*))?(?:#.*)?)");
  Url url{.text = given};
  std::string query;
  const bool printable = std::ranges::none_of(given, [](unsigned char c) { return c < ' ' || c == 0x7f; });
  if (!printable || !RE2::FullMatch(given, kUrl, &url.scheme, &url.host, &url.path, &query) ||
      (url.scheme.empty() && url.path.empty()) || !query_unescaped(url.path)) {
    return Status::bad_request(
        fmt::format("URL parse error during conversion from string: parse \"{}\": invalid URI for request", given));
  }
  url.scheme = lowered(url.scheme);
  url.path = path_escaped(url.path);
  const size_t colon = url.host.ends_with(']') ? std::string::npos : url.host.rfind(':');
  url.port = colon == std::string::npos ? "" : url.host.substr(colon + 1);
  url.hostname = url.host.substr(0, colon);
  if (url.hostname.starts_with('[')) url.hostname = url.hostname.substr(1, url.hostname.size() - 2);
  read_query(query, url);
  return url;
}

}  // namespace trireme::cel
