#include "api/validation/webhook_client.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/validation/meta.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

bool is_letter(char c) { return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z'); }
bool is_plain(char c) { return is_letter(c) || is_digit(c) || std::string_view("-_.~").contains(c); }
bool is_ascii(char c) { return static_cast<unsigned char>(c) < 0x80; }

int hex_value(char c) {
  if (is_digit(c)) return c - '0';
  const char lower = static_cast<char>(c | 0x20);
  return lower >= 'a' && lower <= 'f' ? lower - 'a' + 10 : -1;
}

/// The first "%XY" of `text` that is no escape, cut at the end; in a host name only bytes beyond ASCII, and "%25"
/// before a zone, may be escaped. Empty when all are fine.
std::string_view bad_escape(std::string_view text, bool in_host) {
  for (size_t i = text.find('%'); i != std::string_view::npos; i = text.find('%', i + 3)) {
    const std::string_view escape = text.substr(i, 3);
    if (escape.size() < 3 || hex_value(escape[1]) < 0 || hex_value(escape[2]) < 0) return escape;
    if (in_host && hex_value(escape[1]) < 8 && escape != "%25") return escape;
  }
  return {};
}

/// "NAME:PASSWORD" as Go prints it: escaped where it has to be, and nowhere else.
std::string printed_user(std::string_view given) {
  std::string out;
  const size_t colon = given.find(':');
  for (size_t i = 0; i < given.size(); ++i) {
    char c = given[i];
    if (c == '%') {
      c = static_cast<char>(hex_value(given[i + 1]) * 16 + hex_value(given[i + 2]));
      i += 2;
    } else if (i == colon) {
      out += c;
      continue;
    }
    if (is_plain(c) || std::string_view("$&+,;=").contains(c)) {
      out += c;
    } else {
      out += fmt::format("%{:02X}", static_cast<unsigned char>(c));
    }
  }
  return out;
}

/// A URL in its parts.
struct WebUrl {
  std::string scheme;
  std::string user;
  std::string_view host;
  std::string_view query;
  std::string_view fragment;

  /// What is wrong; empty when the parts are read.
  std::string read(std::string_view text);

 private:
  std::string read_authority(std::string_view authority);
};

std::string WebUrl::read(std::string_view text) {
  const auto wrong = [](std::string_view url, std::string_view why) {
    return fmt::format("parse {}: {}", go_quote(url), why);
  };
  const auto wrong_escape = [](std::string_view escape) { return "invalid URL escape " + go_quote(escape); };
  const size_t hash = text.find('#');
  const std::string_view url = text.substr(0, hash);
  if (std::ranges::any_of(url, [](char c) { return (is_ascii(c) && c < ' ') || c == '\x7f'; })) {
    return wrong(url, "net/url: invalid control character in URL");
  }
  std::string_view rest = url;
  const size_t end = url.find_first_not_of("abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-.");
  if (end != std::string_view::npos && url[end] == ':') {
    if (end == 0) return wrong(url, "missing protocol scheme");
    if (is_letter(url[0])) {
      scheme = lowered(url.substr(0, end));
      rest.remove_prefix(end + 1);
    }
  }
  if (const size_t mark = rest.find('?'); mark != std::string_view::npos) {
    query = rest.substr(mark + 1);
    rest = rest.substr(0, mark);
  }
  if (!rest.starts_with('/')) {
    if (scheme.empty() && rest.substr(0, rest.find('/')).contains(':')) {
      return wrong(url, "first path segment in URL cannot contain colon");
    }
    if (!scheme.empty()) rest = {};  // "mailto:x": nothing that is of interest here
  }
  if (rest.starts_with("//") && (!scheme.empty() || !rest.starts_with("///"))) {
    rest.remove_prefix(2);
    const size_t slash = std::min(rest.find('/'), rest.size());
    if (const std::string problem = read_authority(rest.substr(0, slash)); !problem.empty()) return wrong(url, problem);
    rest.remove_prefix(slash);
  }
  if (const auto escape = bad_escape(rest, false); !escape.empty()) return wrong(url, wrong_escape(escape));
  if (hash == std::string_view::npos) return {};
  fragment = text.substr(hash + 1);
  const auto escape = bad_escape(fragment, false);
  return escape.empty() ? "" : wrong(text, wrong_escape(escape));
}

std::string WebUrl::read_authority(std::string_view authority) {
  const size_t at = authority.rfind('@');
  host = at == std::string_view::npos ? authority : authority.substr(at + 1);
  // What follows the name, a port and nothing else.
  size_t name_end = std::min(host.rfind(':'), host.size());
  if (host.starts_with('[')) {
    const size_t bracket = host.rfind(']');
    if (bracket == std::string_view::npos) return "missing ']' in host";
    name_end = bracket + 1;
  }
  const std::string_view port = host.substr(name_end);
  if (!port.empty() && !(port[0] == ':' && std::ranges::all_of(port.substr(1), is_digit))) {
    return fmt::format("invalid port {} after host", go_quote(port));
  }
  if (const auto escape = bad_escape(host, true); !escape.empty()) return "invalid URL escape " + go_quote(escape);
  const auto odd = std::ranges::find_if(
      host, [](char c) { return is_ascii(c) && !is_plain(c) && !std::string_view("!$&'()*+,;=:[]<>\"%").contains(c); });
  if (odd != host.end()) return fmt::format("invalid character {} in host name", go_quote(std::string(1, *odd)));
  if (at == std::string_view::npos) return {};
  const std::string_view given = authority.substr(0, at);
  if (!std::ranges::all_of(given,
                           [](char c) { return is_plain(c) || std::string_view(":!$&'()*+,;=%@").contains(c); })) {
    return "net/url: invalid userinfo";
  }
  if (const auto escape = bad_escape(given, false); !escape.empty()) return "invalid URL escape " + go_quote(escape);
  user = printed_user(given);
  return {};
}

}  // namespace

void check_url(std::string_view text, const Path& at, ErrorList& errors) {
  constexpr std::string_view kForm = "; desired format: https://host[/path]";
  WebUrl url;
  if (const std::string problem = url.read(text); !problem.empty()) {
    return errors.required(at, fmt::format("url must be a valid URL: {}{}", problem, kForm));
  }
  if (url.scheme != "https") {
    errors.invalid(at, url.scheme, fmt::format("'https' is the only allowed URL scheme{}", kForm));
  }
  if (url.host.empty()) errors.invalid(at, "", fmt::format("host must be specified{}", kForm));
  if (!url.user.empty()) errors.invalid(at, url.user, "user information is not permitted in the URL");
  if (!url.fragment.empty()) errors.invalid(at, url.fragment, "fragments are not permitted in the URL");
  if (!url.query.empty()) errors.invalid(at, url.query, "query parameters are not permitted in the URL");
}

bool knows_review_version(const std::vector<std::string>& versions) {
  return std::ranges::any_of(versions, [](const std::string& each) { return each == "v1" || each == "v1beta1"; });
}

void check_review_versions(const std::vector<std::string>& versions, bool known, const Path& at, ErrorList& errors) {
  if (versions.empty()) return errors.required(at, "must specify one of v1, v1beta1");
  std::set<std::string_view> seen;
  for (size_t i = 0; i < versions.size(); ++i) {
    if (!seen.insert(versions[i]).second) {
      errors.invalid(at.index(i), versions[i], "duplicate version");
    } else {
      errors.invalid_each(at.index(i), versions[i], name_problems(NameRule::kLabel1035, versions[i]));
    }
  }
  if (known && !knows_review_version(versions)) {
    errors.invalid(at, versions, "must include at least one of v1, v1beta1");
  }
}

void check_service_path(std::string_view path, const Path& at, ErrorList& errors) {
  if (path.empty() || path == "/") return;
  if (path == "//") return errors.invalid(at, path, "segment[0] may not be empty");
  if (!path.starts_with('/')) errors.invalid(at, path, "must start with a '/'");
  std::string_view rest = path.substr(1);
  if (rest.ends_with('/')) rest.remove_suffix(1);
  const std::vector<std::string_view> segments = split(rest, '/');
  for (size_t i = 0; i < segments.size(); ++i) {
    if (segments[i].empty()) {
      errors.invalid(at, path, fmt::format("segment[{}] may not be empty", i));
      continue;
    }
    for (const std::string& problem : name_problems(NameRule::kSubdomain, segments[i])) {
      errors.invalid(at, path, fmt::format("segment[{}]: {}", i, problem));
    }
  }
}

}  // namespace trireme::api::validation
