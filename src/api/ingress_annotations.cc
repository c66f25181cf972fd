#include "api/ingress_annotations.h"

#include <fmt/format.h>
#include <re2/re2.h>

#include <algorithm>
#include <mutex>

#include "api/ingress_guards.h"
#include "api/ingress_pattern.h"
#include "api/names.h"
#include "base/ip_address.h"
#include "base/text.h"

namespace trireme::api {
namespace {

enum class Syntax : uint8_t {
  kBool,
  kChoice,   ///< One of the words of `pattern`, in any case.
  kPattern,  ///< Matches `pattern`.
  kList,     ///< Each element matches `pattern`.
  kNumber,
  kSeconds,
  kSize,
  kBuffer,  ///< A size that nginx allocates for each request.
  kRanges,
  kSecret,
  kText,
  kRegex,
  kTemplate,  ///< Text with variables, which matches `pattern` if there is one.
  kSearch,    ///< The same, but nginx takes a first word that begins with '~' for a regular expression.
  kAuthUrl,
};

struct AnnotationRule {
  std::string_view names;  ///< Separated by blanks.
  Syntax syntax;
  std::string_view pattern = {};
};

constexpr std::string_view kHeaderName = "[A-Za-z0-9_-]+";
constexpr std::string_view kCookieName = "[A-Za-z0-9_.-]+";
constexpr std::string_view kRedirectUrl = R"((https?://|\$\{scheme\}://|/)\S*)";
constexpr std::string_view kHostName = R"([a-z0-9]([a-z0-9.-]*[a-z0-9])?)";

constexpr AnnotationRule kAnnotationRules[] = {
    // Sizes, buffers and timeouts.
    {"proxy-body-size", Syntax::kSize},
    {"proxy-max-temp-file-size", Syntax::kPattern, R"(\d{1,6}[kKmM]?)"},
    {"client-body-buffer-size proxy-buffer-size proxy-busy-buffers-size", Syntax::kBuffer},
    {"proxy-buffers-number", Syntax::kPattern, R"([3-9]|[1-9]\d|[12]\d\d)"},
    {"proxy-buffering proxy-request-buffering proxy-ssl-verify proxy-ssl-server-name", Syntax::kChoice, "on off"},
    {"proxy-connect-timeout proxy-read-timeout proxy-send-timeout proxy-next-upstream-timeout", Syntax::kSeconds},
    {"proxy-next-upstream-tries", Syntax::kNumber},
    {"proxy-next-upstream", Syntax::kPattern,
     "off|( *(error|timeout|invalid_header|non_idempotent|http_(500|502|503|504|403|404|429)))+"},
    // Redirects and rewrites.
    {"ssl-redirect force-ssl-redirect from-to-www-redirect use-regex", Syntax::kBool},
    {"preserve-trailing-slash session-cookie-change-on-failure", Syntax::kChoice, "true"},
    {"permanent-redirect temporal-redirect auth-signin auth-tls-error-page", Syntax::kTemplate, kRedirectUrl},
    {"permanent-redirect-code temporal-redirect-code", Syntax::kChoice, "301 302 303 307 308"},
    {"app-root", Syntax::kTemplate, R"(/\S+)"},
    {"rewrite-target x-forwarded-prefix upstream-vhost upstream-hash-by auth-request-redirect", Syntax::kTemplate},
    {"proxy-redirect-from", Syntax::kSearch, R"(\S+)"},
    {"proxy-redirect-to", Syntax::kTemplate, R"(\S+)"},
    {"proxy-cookie-path proxy-cookie-domain", Syntax::kSearch, R"(off|\S+ +\S.*)"},
    {"server-alias", Syntax::kList, R"((\*\.)?[a-z0-9]([a-z0-9.-]*[a-z0-9])?)"},
    // Authentication and source ranges.
    {"auth-type", Syntax::kChoice, "basic"},
    {"auth-secret auth-tls-secret proxy-ssl-secret", Syntax::kSecret},
    {"auth-secret-type", Syntax::kChoice, "auth-file auth-map"},
    {"auth-realm", Syntax::kText},
    {"auth-url", Syntax::kAuthUrl},
    {"auth-method", Syntax::kChoice, "GET HEAD POST PUT PATCH DELETE OPTIONS"},
    {"auth-signin-redirect-param canary-by-header", Syntax::kPattern, kHeaderName},
    {"auth-response-headers", Syntax::kList, kHeaderName},
    {"auth-always-set-cookie auth-tls-pass-certificate-to-upstream", Syntax::kBool},
    {"auth-tls-verify-client", Syntax::kChoice, "on off optional optional_no_ca"},
    {"auth-tls-verify-depth proxy-ssl-verify-depth", Syntax::kNumber},
    {"auth-tls-match-cn canary-by-header-pattern", Syntax::kRegex},
    {"satisfy", Syntax::kChoice, "all any"},
    {"whitelist-source-range allowlist-source-range denylist-source-range limit-whitelist limit-allowlist",
     Syntax::kRanges},
    // Rate limits.
    {"limit-rps limit-rpm limit-burst-multiplier limit-rate limit-rate-after", Syntax::kNumber},
    {"limit-connections", Syntax::kPattern,
     R"(0|[1-9]\d{0,3}|[1-5]\d{4}|6[0-4]\d{3}|65[0-4]\d\d|655[0-2]\d|6553[0-5])"},
    // CORS.
    {"enable-cors cors-allow-credentials", Syntax::kBool},
    {"cors-allow-origin", Syntax::kList, R"(\*|null|[a-z][a-z0-9+.-]*://(\*\.)?[A-Za-z0-9.-]+(:\d+)?)"},
    {"cors-allow-methods cors-allow-headers cors-expose-headers", Syntax::kList, R"(\*|[A-Za-z0-9_-]+)"},
    {"cors-max-age", Syntax::kNumber},
    // Affinity and canaries.
    {"affinity", Syntax::kChoice, "cookie"},
    {"affinity-mode", Syntax::kChoice, "balanced persistent"},
    {"affinity-canary-behavior", Syntax::kChoice, "sticky"},
    {"session-cookie-name canary-by-cookie", Syntax::kPattern, kCookieName},
    {"session-cookie-path", Syntax::kPattern, R"(/[^\s;$]*)"},
    {"session-cookie-domain", Syntax::kPattern, R"([A-Za-z0-9.-]+)"},
    {"session-cookie-samesite", Syntax::kChoice, "None Lax Strict"},
    {"session-cookie-max-age session-cookie-expires canary-weight canary-weight-total", Syntax::kNumber},
    {"session-cookie-secure canary", Syntax::kBool},
    {"canary-by-header-value", Syntax::kPattern, "[^$]+"},
    // Backends.
    {"backend-protocol", Syntax::kChoice, "HTTP HTTPS GRPC GRPCS"},
    {"proxy-http-version", Syntax::kChoice, "1.0 1.1"},
    {"proxy-ssl-name", Syntax::kPattern, kHostName},
    {"connection-proxy-header", Syntax::kPattern, "[A-Za-z, -]+"},
    {"load-balance", Syntax::kChoice, "round_robin ewma"},
    {"service-upstream ssl-passthrough enable-global-auth enable-access-log", Syntax::kBool},
};

/// These have the words of guards, but only make an authentication faster.
constexpr std::string_view kAuthTuning =
    "auth-cache-key auth-cache-duration auth-keepalive auth-keepalive-requests auth-keepalive-timeout "
    "auth-keepalive-share-vars";

constexpr size_t kLongestAnnotation = 2000;  // nginx reads words of 4,095 characters, and quoting may double one.

bool has_name(std::string_view names, std::string_view name) { return std::ranges::count(split(names, ' '), name) > 0; }

/// Each of the table's patterns is compiled once.
bool matches_pattern(std::string_view text, std::string_view pattern) {
  static std::mutex mutex;
  static std::map<std::string_view, RE2> compiled;
  const std::lock_guard lock(mutex);
  return RE2::FullMatch(std::string(text), compiled.try_emplace(pattern, std::string(pattern)).first->second);
}

Status expected(std::string_view what) { return Status::bad_request(fmt::format("expected {}", what)); }

Result<std::string> checked_pattern(std::string_view value, std::string_view pattern, std::string_view what = {}) {
  if (matches_pattern(value, pattern)) return std::string(value);
  return expected(what.empty() ? fmt::format("text that matches {}", pattern) : std::string(what));
}

/// The variable as it is written into the configuration. Only variables that describe the request are permitted.
Result<std::string> permitted_variable(std::string_view name, std::string_view ns) {
  if (name == "namespace") return std::string(ns);
  if (name == "best_http_host") name = "http_host";
  if (name == "pass_access_scheme") name = "scheme";
  if (name == "req_id") name = "request_id";
  constexpr std::string_view kPermitted =
      "host scheme request_uri escaped_request_uri uri args is_args query_string remote_addr binary_remote_addr "
      "request_id request_method server_port service_name service_port";
  if (has_name(kPermitted, name) || matches_pattern(name, "(http|cookie|arg)_[A-Za-z0-9_]+"))
    return fmt::format("${{{}}}", name);
  return Status::bad_request(fmt::format("the variable ${} is not supported", name));
}

Result<std::string> checked_template(std::string_view value, std::string_view ns) {
  static const RE2 kVariable(R"(\$(?:([1-9])|\{(\w+)\}|(\w*)))");
  std::string out;
  for (size_t dollar = value.find('$'); dollar != std::string_view::npos; dollar = value.find('$')) {
    out += value.substr(0, dollar);
    re2::StringPiece rest(value.data() + dollar, value.size() - dollar);
    std::string capture, braced, bare;
    RE2::Consume(&rest, kVariable, &capture, &braced, &bare);
    TRY_ASSIGN(const std::string variable, capture.empty() ? permitted_variable(braced + bare, ns) : "$" + capture);
    out += variable;
    value = {rest.data(), rest.size()};
  }
  return out.append(value);
}

Result<std::string> checked_search(std::string_view value, std::string_view ns) {
  if (!value.starts_with('~')) return checked_template(value, ns);
  const bool ignores_case = value.starts_with("~*");
  const std::string_view word = value.substr(0, value.find(' '));
  TRY_ASSIGN(const IngressPattern pattern, IngressPattern::parse(word.substr(ignores_case ? 2 : 1)));
  TRY_ASSIGN(const std::string rest, checked_template(value.substr(word.size()), ns));
  return "~" + pattern.anywhere(ignores_case) + rest;
}

/// nginx runs in the node's network, so the URL must not name the node's own services or let a client choose the host.
Result<std::string> checked_auth_url(std::string_view value, const networkingv1::Ingress& ingress) {
  TRY_ASSIGN(const std::string url, checked_template(value, ingress.metadata.namespace_));
  static const RE2 kUrl(R"((https?|\$\{scheme\})://(\$\{(?:http_)?host\}|[A-Za-z0-9.-]+)(:\d+)?([/?]\S*)?)");
  std::string scheme, host, port, path;
  if (!RE2::FullMatch(url, kUrl, &scheme, &host, &port, &path)) return expected("an http or https URL");
  if (host.starts_with('$')) {
    const auto has_no_host = [](const auto& rule) { return rule.host.empty(); };
    if (ingress.spec.default_backend || std::ranges::any_of(ingress.spec.rules, has_no_host))
      return Status::bad_request("$host needs a host in every rule, and no default backend");
    host = "${host}";
  }
  const auto address = IpAddress::parse(host);
  const bool is_numeric = host.find_first_not_of("0123456789.") == std::string::npos;
  if (lowered(host) == "localhost" || (is_numeric && !(address && address->is_global_unicast())))
    return Status::bad_request("loopback and link-local addresses are not allowed");
  return fmt::format("{}://{}{}{}{}", scheme, host, port, path.starts_with('/') ? "" : "/", path);
}

Result<std::string> checked_buffer(std::string_view value) {
  constexpr int64_t kLargest = int64_t{16} << 20;
  TRY_ASSIGN(const std::string size, checked_pattern(value, R"([1-9]\d{0,8}[kKmMgG]?)", "a size such as 16k"));
  const size_t unit = std::string_view(" kmg").find(lowered(size).back());
  return fmt::to_string(
      std::min<int64_t>(kLargest, std::stoll(size) << (unit == std::string_view::npos ? 0 : 10 * unit)));
}

Result<std::string> checked_list(std::string_view value, const AnnotationRule& rule) {
  std::vector<std::string> elements;
  for (const std::string_view element : split_list(value)) {
    if (rule.syntax == Syntax::kList) {
      if (!matches_pattern(element, rule.pattern))
        return Status::bad_request(fmt::format("\"{}\" is not valid", element));
      elements.emplace_back(element);
      continue;
    }
    const auto address = IpAddress::parse(element);
    const auto range = address ? IpPrefix::host(*address) : IpPrefix::parse(element);
    if (!range) return Status::bad_request(fmt::format("\"{}\" is not an address or a CIDR range", element));
    elements.push_back(range->masked().to_string());
  }
  if (elements.empty()) return expected("a list");
  return join_texts(elements, ",");
}

Result<std::string> checked_value(const AnnotationRule& rule, std::string_view value,
                                  const networkingv1::Ingress& ingress) {
  const std::string& ns = ingress.metadata.namespace_;
  // Lists may be long and span lines, and their elements are checked.
  if (rule.syntax == Syntax::kRanges || (rule.syntax == Syntax::kList && value.size() <= kLongestAnnotation))
    return checked_list(value, rule);
  if (value.size() > kLongestAnnotation || !matches_pattern(value, R"([^\x00-\x1f\x7f]+)"))
    return expected(fmt::format("one line of at most {} characters", kLongestAnnotation));
  switch (rule.syntax) {
    case Syntax::kBool:
      if (has_name("true t 1", lowered(value))) return std::string("true");
      if (has_name("false f 0", lowered(value))) return std::string("false");
      return expected("true or false");
    case Syntax::kChoice:
      for (const std::string_view choice : split(rule.pattern, ' ')) {
        if (same_ignoring_case(choice, value)) return std::string(choice);
      }
      return expected(join_texts(split(rule.pattern, ' '), " or "));
    case Syntax::kSeconds:
      if (value.ends_with('s')) value.remove_suffix(1);
      return checked_pattern(value, R"(\d{1,9})", "a number of seconds");
    case Syntax::kNumber:
      return checked_pattern(value, R"(0|[1-9]\d{0,8})", "a number");
    case Syntax::kSize:
      return checked_pattern(value, R"(\d{1,12}|\d{1,9}[kKmMgG])", "a size such as 100m");
    case Syntax::kBuffer:
      return checked_buffer(value);
    case Syntax::kSecret:
      if (value.starts_with(ns + "/")) value.remove_prefix(ns.size() + 1);
      if (is_dns1123_subdomain(value)) return std::string(value);
      return expected("the name of a secret in the Ingress's namespace");
    case Syntax::kText:
      return replace_all(std::string(value), "$", "${dollar}");
    case Syntax::kRegex: {
      TRY_ASSIGN(const IngressPattern pattern, IngressPattern::parse(value));
      return pattern.anywhere();
    }
    case Syntax::kSearch: {
      TRY_ASSIGN(const std::string text, checked_search(value, ns));
      return checked_pattern(text, rule.pattern);
    }
    case Syntax::kTemplate: {
      TRY_ASSIGN(const std::string text, checked_template(value, ns));
      return rule.pattern.empty() ? text : checked_pattern(text, rule.pattern);
    }
    case Syntax::kAuthUrl:
      return checked_auth_url(value, ingress);
    default:
      return checked_pattern(value, rule.pattern);
  }
}

/// Guards that are valid each, but lack what enforces them.
void check_completeness(IngressAnnotations& read) {
  const IngressSettings& settings = read.settings;
  const auto need = [&](bool asked, std::string_view name, std::string_view other) {
    if (asked && !settings.has(other) && read.guards.empty())
      read.guards.push_back(fmt::format("{}{} without {}", kNginxAnnotations, name, other));
  };
  need(settings.has("auth-type"), "auth-type", "auth-secret");
  need(settings.has("auth-secret"), "auth-secret", "auth-type");
  need(settings.has("auth-signin"), "auth-signin", "auth-url");
  need(settings.get("auth-tls-verify-client", "off") != "off", "auth-tls-verify-client", "auth-tls-secret");
  need(settings.has("auth-tls-match-cn"), "auth-tls-match-cn", "auth-tls-secret");
  need(settings.get("proxy-ssl-verify") == "on", "proxy-ssl-verify", "proxy-ssl-secret");
  if (settings.has("auth-tls-match-cn") && settings.get("auth-tls-verify-client") == "off")
    read.guards.push_back(fmt::format("{}auth-tls-match-cn while auth-tls-verify-client is off", kNginxAnnotations));
}

/// A canary has the guards of its main Ingress; ingress-nginx ignores the canary's own.
void ignore_guards_of_canary(IngressAnnotations& read) {
  read.asks_for_client_certificates = false;
  std::erase_if(read.guards, [&](const std::string& guard) {
    if (!guard.starts_with(kNginxAnnotations)) return false;
    read.ignored.push_back(fmt::format("annotation {} has no effect on a canary", guard));
    return true;
  });
}

/// authentik's manual has this snippet, for a header that auth-url gets anyway.
bool sets_usual_header(std::string_view snippet) {
  return matches_pattern(snippet, R"(proxy_set_header +X-Forwarded-Host +\$http_host;)");
}

/// Whether the annotation has an old name, and the Ingress also has the new one. The new one counts, as in
/// ingress-nginx.
bool is_superseded(const Map<std::string>& annotations, const std::string& key, IngressAnnotations& read) {
  const std::string newer = replace_all(key, "whitelist", "allowlist");
  if (newer == key || guard_detail::is_off(annotations.get(newer))) return false;
  if (annotations.get(newer) != annotations.get(key))
    read.ignored.push_back(fmt::format("annotation {} is ignored, because {} is set", key, newer));
  return true;
}

}  // namespace

bool IngressSettings::restricts_clients() const {
  return std::ranges::any_of(values_, [](const auto& entry) {
    return has_name("auth-type auth-url whitelist-source-range denylist-source-range limit-rps limit-rpm", entry.first);
  });
}

bool IngressSettings::uses_path() const {
  return std::ranges::any_of(values_,
                             [](const auto& entry) { return matches_pattern(entry.second, R"(.*\$(\d|\{uri\}).*)"); });
}

IngressAnnotations read_ingress_annotations(const networkingv1::Ingress& ingress) {
  IngressAnnotations read;
  const auto& annotations = ingress.metadata.annotations;
  for (const auto& [key, text] : annotations) {
    const std::string_view value = trimmed(text);
    const guard_detail::Key parts(key);
    const bool is_nginx = key.starts_with(kNginxAnnotations);
    // Charts repeat annotations with the prefix that ingress-nginx had before 2018.
    const bool is_repeated = parts.prefix == "ingress.kubernetes.io" && annotations.get("nginx." + key) == text;
    if (value.empty() || is_repeated || (is_nginx && parts.name == "auth-snippet" && sets_usual_header(value)) ||
        (is_nginx && is_superseded(annotations, key, read)))
      continue;
    const bool is_guard = is_ingress_guard(key, value) && !(is_nginx && has_name(kAuthTuning, parts.name));
    if (parts.name == "auth-tls-secret" && is_guard) read.asks_for_client_certificates = true;
    const auto* rule = std::ranges::find_if(
        kAnnotationRules, [&](const AnnotationRule& each) { return is_nginx && has_name(each.names, parts.name); });
    if (rule == std::end(kAnnotationRules)) {
      if (is_guard) {
        read.guards.push_back(key);
      } else if (parts.is_a_controllers() && !forbids_plain_http(ingress, key, text)) {
        read.ignored.push_back(fmt::format("annotation {} has no effect in Trireme's ingress", key));
      }
      continue;
    }
    auto checked = checked_value(*rule, value, ingress);
    if (checked.ok()) {
      read.settings.set(replace_all(std::string(parts.name), "allowlist", "whitelist"), std::move(*checked));
    } else if (is_guard || parts.name == "canary") {
      read.guards.push_back(fmt::format("{} ({})", key, checked.status().message()));
    } else {
      read.ignored.push_back(fmt::format("annotation {} is ignored: {}", key, checked.status().message()));
    }
  }
  // The paths stay patterns beside an invalid target, because their guards would cover nothing otherwise.
  if (!trimmed(annotations.get(fmt::format("{}rewrite-target", kNginxAnnotations))).empty())
    read.settings.set("use-regex", "true");
  read.asks_for_client_certificates = (read.asks_for_client_certificates || read.settings.has("auth-tls-secret")) &&
                                      read.settings.get("auth-tls-verify-client") != "off";
  read.client_check_is_invalid =
      std::ranges::any_of(read.guards, [](const std::string& guard) { return guard.contains("/auth-tls-"); });
  check_completeness(read);
  if (read.settings.is_on("canary")) ignore_guards_of_canary(read);
  return read;
}

}  // namespace trireme::api
