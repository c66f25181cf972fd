#include "ingress/nginx_location.h"

#include <algorithm>

#include "api/ingress_pattern.h"
#include "base/text.h"
#include "net/digest.h"

namespace trireme::ingress {
namespace {

constexpr std::string_view kForbid = R"(return 403 "403 Forbidden\n";)";
/// These are maps, because a regular expression in a condition would discard the groups of the location's pattern.
constexpr std::string_view kPathMaps[] = {
    R"x(map $request_uri $path_goes_up { "~*^[^?]*(?:/|%2f)(?:[.]|%2e){2}(?:[/;?#]|%2f|$)" 1; })x",
    R"x(map $request_uri $path_is_ambiguous { "~*^[^?]*(?:(?:/|%2f){2}|%0a)" 1; default $path_goes_up; })x",
    R"x(map $uri $path_has_line_break { "~[\\r\\n]" 1; })x",
    R"x(map $uri $rewritten_path_goes_up { "~/[.][.](?:/|$)" 1; })x"};

std::string short_digest(std::string_view text) { return net::sha256_hex(text).substr(0, 16); }

/// The variable of a header: "x_user" for "X-User".
std::string header_variable(std::string_view name) { return replace_all(lowered(name), "-", "_"); }

/// A condition that captures the value of a cookie. nginx's own variables cannot name a cookie with a dash.
std::string has_cookie(std::string_view name, std::string_view value_pattern) {
  return "$http_cookie ~ " + in_quotes(fmt::format("(?:^|; *){}=({})(?:;|$)", regex_for(name), value_pattern));
}

void set_header(std::map<std::string, std::string>& headers, std::string_view name, std::string_view value) {
  headers[lowered(name)] = fmt::format("{} {}", name, in_quotes(value));
}

/// Writes `directive VALUE;` if the annotation is set.
void pass_on(NginxText& out, const api::IngressSettings& settings, std::string_view name, std::string_view directive) {
  if (settings.has(name)) out.line("{} {};", directive, in_quotes(settings.get(name)));
}

/// nginx chooses the location by the normalized path, but backends and auth-url get the path as the client sent it.
/// They may read "//admin" or "/admin/../open" as a path below "/admin".
void write_path_checks(NginxText& out, const Location& location) {
  const api::IngressSettings& settings = location.behavior->settings;
  if (location.is_beside_guard || settings.has("auth-url"))
    out.line("if ({}) {{ {} }}", location.is_beside_guard ? "$path_is_ambiguous" : "$path_goes_up", kForbid);
  // Annotations may copy parts of the decoded path into headers.
  if (settings.uses_path()) out.line("if ($path_has_line_break) {{ return 400; }}");
}

void write_rewrite(NginxText& out, const Location& location, const std::string& target) {
  // An exact path need not be a valid pattern.
  const auto pattern = api::IngressPattern::parse(location.rule_path);
  out.line("rewrite {} {};", in_quotes(pattern.ok() ? pattern->anywhere(true) : "^"), in_quotes(target));
  // With the path "/a(.*)" and the target "/public/$1", the request "/a../x" would leave that folder.
  out.line("if ($rewritten_path_goes_up) {{ {} }}", kForbid);
  out.line("break;");
}

void write_cors(NginxText& out, const api::IngressSettings& settings) {
  if (!settings.is_on("enable-cors")) return;
  const auto header = [&](std::string_view name, std::string_view value) {
    out.line("proxy_hide_header Access-Control-{};", name);
    out.line("add_header Access-Control-{} {} always;", name, in_quotes(replace_all(std::string(value), ",", ", ")));
  };
  const std::vector<std::string_view> origins = split_list(settings.get("cors-allow-origin", "*"));
  const bool allows_all = std::ranges::count(origins, "*") > 0;
  out.line("set $cors_origin {};", in_quotes(allows_all ? "*" : ""));
  if (!allows_all) {
    std::vector<std::string> patterns;
    patterns.reserve(origins.size());
    for (const std::string_view origin : origins)
      patterns.push_back(replace_all(regex_for(origin), "\\*", "[a-z0-9-]+"));
    out.line("if ($http_origin ~* {}) {{ set $cors_origin $http_origin; }}",
             in_quotes(fmt::format("^({})$", join_texts(patterns, "|"))));
    out.line("add_header Vary Origin always;");
  }
  header("Allow-Origin", "$cors_origin");
  if (settings.get("cors-allow-credentials") != "false") header("Allow-Credentials", "true");
  header("Allow-Methods", settings.get("cors-allow-methods", "GET,PUT,POST,DELETE,PATCH,OPTIONS"));
  header("Allow-Headers", settings.get("cors-allow-headers",
                                       "DNT,Keep-Alive,User-Agent,X-Requested-With,If-Modified-Since,Cache-Control,"
                                       "Content-Type,Range,Authorization"));
  if (settings.has("cors-expose-headers")) header("Expose-Headers", settings.get("cors-expose-headers"));
  header("Max-Age", settings.get("cors-max-age", "1728000"));
  out.line("set $cors_request \"$request_method $cors_origin\";");
  out.line("if ($cors_request ~ \"^OPTIONS .\") {{ return 204; }}");
}

/// `module` is "proxy" or "grpc".
void write_limits_of_backend(NginxText& out, const api::IngressSettings& settings, std::string_view module) {
  pass_on(out, settings, "proxy-body-size", "client_max_body_size");
  pass_on(out, settings, "client-body-buffer-size", "client_body_buffer_size");
  for (const std::string_view name : {"connect-timeout", "read-timeout", "send-timeout", "next-upstream-timeout",
                                      "next-upstream-tries", "buffer-size"})
    pass_on(out, settings, fmt::format("proxy-{}", name), fmt::format("{}_{}", module, header_variable(name)));
  if (settings.has("proxy-next-upstream"))
    out.line("{}_next_upstream {};", module, settings.get("proxy-next-upstream"));
  if (module != "proxy") return;
  if (settings.has("proxy-buffer-size") || settings.has("proxy-buffers-number"))
    out.line("proxy_buffers {} {};", settings.get("proxy-buffers-number", "4"),
             settings.get("proxy-buffer-size", "8k"));
  for (const std::string_view name : {"proxy-buffering", "proxy-request-buffering", "proxy-busy-buffers-size",
                                      "proxy-max-temp-file-size", "proxy-http-version"})
    pass_on(out, settings, name, header_variable(name));
}

void write_backend_tls(NginxText& out, const Location& location, std::string_view module) {
  const Behavior& behavior = *location.behavior;
  if (!behavior.backend_authority.empty())
    out.line("{}_ssl_trusted_certificate {};", module, in_quotes(behavior.backend_authority));
  if (!behavior.backend_certificate.empty()) {
    out.line("{}_ssl_certificate {};", module, in_quotes(behavior.backend_certificate));
    out.line("{}_ssl_certificate_key {};", module, in_quotes(behavior.backend_certificate));
  }
  for (const std::string_view name : {"ssl-verify", "ssl-verify-depth", "ssl-server-name"})
    pass_on(out, behavior.settings, fmt::format("proxy-{}", name), fmt::format("{}_{}", module, header_variable(name)));
  const std::string service = fmt::format("{}.{}.svc", location.service_name, behavior.ingress.ns);
  out.line("{}_ssl_name {};", module, in_quotes(behavior.settings.get("proxy-ssl-name", service)));
}

/// nginx has no function that escapes. Each pair of maps escapes the next character that would end or change a
/// query's value.
void write_escaping_maps(NginxText& out) {
  constexpr int kMostEscapes = 48;
  std::string rest = "$request_uri";
  std::string parts;
  for (int i = 0; i < kMostEscapes; ++i) {
    out.line(
        R"(map {0} $uri_part_{1} {{ "~^([^%&+]*)%" "$1%25"; "~^([^%&+]*)&" "$1%26"; "~^([^%&+]*)[+]" "$1%2B"; default {0}; }})",
        rest, i);
    out.line(R"x(map {0} $uri_rest_{1} {{ "~[%&+](.*)" "$1"; }})x", rest, i);
    rest = fmt::format("$uri_rest_{}", i);
    parts += fmt::format("$uri_part_{}", i);
  }
  out.line("map \"\" $escaped_request_uri {{ default \"{}{}\"; }}", parts, rest);
}

}  // namespace

void write_source_ranges(NginxText& out, const api::IngressSettings& settings) {
  for (const std::string_view range : split_list(settings.get("denylist-source-range"))) out.line("deny {};", range);
  for (const std::string_view range : split_list(settings.get("whitelist-source-range"))) out.line("allow {};", range);
  if (settings.has("whitelist-source-range")) out.line("deny all;");
}

void write_endpoints(NginxText& out, const Upstream& upstream) {
  for (const std::string& endpoint : upstream.endpoints)
    out.line("server {} max_fails=1 fail_timeout=1s;", in_quotes(endpoint));
}

LocationWriter::LocationWriter(const Plan& plan, const NginxSettings& settings) : settings_(settings) {
  for (const Upstream& upstream : plan.upstreams) {
    if (!upstream.endpoints.empty()) upstreams_[upstream.name] = &upstream;
  }
}

const Upstream* LocationWriter::upstream_with_endpoints(const std::string& name) const {
  const auto found = upstreams_.find(name);
  return found == upstreams_.end() ? nullptr : found->second;
}

std::string LocationWriter::https_port_suffix() const {
  return settings_.https_port == 443 || !settings_.controller.uses_own_ports ? ""
                                                                             : fmt::format(":{}", settings_.https_port);
}

LocationWriter::Headers LocationWriter::usual_headers(const VirtualServer* server) const {
  Headers headers;
  const bool has_proxies = !settings_.trusted_proxies.empty();
  set_header(headers, "Host", "$http_host");
  set_header(headers, "X-Forwarded-Host", has_proxies ? "$client_host" : "$http_host");
  for (const char* name : {"X-Real-IP", "X-Forwarded-For"})
    set_header(headers, name, settings_.controller.has_proxy_chain ? "$client_address" : "$remote_addr");
  set_header(headers, "X-Forwarded-Proto", scheme());
  for (const char* name : {"X-Forwarded-Scheme", "X-Scheme"})
    set_header(headers, name, "");  // Some frameworks prefer these.
  // ingress-nginx overwrites these, so backends take them for what the proxy in front has sent.
  set_header(headers, "X-Original-Forwarded-For",
             "$http_" + replace_all(lowered(settings_.controller.forwarded_for_header), "-", "_"));
  set_header(headers, "X-Original-Forwarded-Host", "$http_x_forwarded_host");
  set_header(headers, "X-Request-ID", "$request_id");
  set_header(headers, "X-Forwarded-Port", has_proxies ? "$client_port" : "$own_port");
  set_header(headers, "Upgrade", "$http_upgrade");
  set_header(headers, "Connection", "$connection_upgrade");
  set_header(headers, "Proxy", "");  // A CGI backend would take it for HTTP_PROXY.
  const Behavior* check = server != nullptr ? server->client_check.get() : nullptr;
  if (check == nullptr) return headers;
  const bool passes_certificate = check->settings.is_on("auth-tls-pass-certificate-to-upstream");
  set_header(headers, "ssl-client-cert", passes_certificate ? "$ssl_client_escaped_cert" : "");
  set_header(headers, "ssl-client-verify", "$ssl_client_verify");
  set_header(headers, "ssl-client-subject-dn", "$ssl_client_s_dn");
  set_header(headers, "ssl-client-issuer-dn", "$ssl_client_i_dn");
  return headers;
}

std::string LocationWriter::expanded(std::string_view value, const Location& location) {
  escapes_request_uri_ = escapes_request_uri_ || value.contains("${escaped_request_uri}");
  std::string text = replace_all(std::string(value), "${service_name}", location.service_name);
  text = replace_all(std::move(text), "${service_port}", location.service_port);
  return replace_all(std::move(text), "${scheme}", scheme());
}

void LocationWriter::write(NginxText& out, std::string_view match, const Location& location,
                           const VirtualServer& server) {
  const api::IngressSettings& settings = location.behavior->settings;
  out.open(fmt::format("location {}", match));
  if (location.access == Location::Access::kForbidden) {
    out.line("{}", kForbid);
    return out.close();
  }
  if (location.access == Location::Access::kPassedThrough) {
    out.line("if ($scheme = http) {{ return 308 https://$host{}$request_uri; }}", https_port_suffix());
    out.line("return 421;");
    return out.close();
  }
  // A location with a log of its own inherits none.
  if (settings.get("enable-access-log") == "false") out.line("{}", log_server_errors(settings_.folder));
  write_path_checks(out, location);
  write_client_checks(out, location, server);
  // A location that adds one header inherits none.
  if (settings.is_on("enable-cors") || settings.has("auth-url") || settings.has("affinity"))
    out.line("{}", kAskToReconnect);
  write_cors(out, settings);
  const std::string_view redirect = settings.has("temporal-redirect") ? "temporal-redirect" : "permanent-redirect";
  if (settings.has(redirect)) {
    out.line("return {} {};", settings.get(fmt::format("{}-code", redirect), redirect.starts_with('t') ? "302" : "301"),
             in_quotes(expanded(settings.get(redirect), location)));
  } else if (upstream_with_endpoints(location.upstream) == nullptr) {
    out.line(R"(return 503 "503 Service Temporarily Unavailable\n";)");
  } else {
    Headers headers;
    write_source_ranges(out, settings);
    pass_on(out, settings, "satisfy", "satisfy");
    write_authentication(out, location, headers);
    write_rate_limits(out, *location.behavior);
    write_proxy(out, location, server, std::move(headers));
  }
  out.close();
}

void LocationWriter::write_client_checks(NginxText& out, const Location& location, const VirtualServer& server) const {
  const Behavior* check = location.is_challenge ? nullptr : server.client_check.get();
  const bool needs_certificate = check != nullptr && check->settings.get("auth-tls-verify-client", "on") == "on";
  if (location.access == Location::Access::kHttpsOnly || needs_certificate) {
    out.line("if ({} = http) {{ return 308 https://$host{}$request_uri; }}",
             settings_.trusted_proxies.empty() ? "$own_scheme" : "$client_scheme", https_port_suffix());
  }
  if (settings_.controller.has_proxy_chain) {
    out.line("real_ip_header proxy_protocol;");
    constexpr std::string_view kByAddress[] = {"whitelist-source-range", "denylist-source-range", "limit-connections",
                                               "limit-rpm", "limit-rps"};
    if (std::ranges::any_of(kByAddress, [&](std::string_view name) { return location.behavior->settings.has(name); }))
      out.line("if ($claims_address) {{ {} }}", kForbid);
  }
  // nginx itself checks only on TLS connections.
  if (needs_certificate) out.line("if ($ssl_client_verify != SUCCESS) {{ {} }}", kForbid);
  if (check != nullptr && check->settings.has("auth-tls-match-cn"))
    out.line("if ($ssl_client_s_dn !~ {} ) {{ {} }}", in_quotes(check->settings.get("auth-tls-match-cn")), kForbid);
}

void LocationWriter::write_authentication(NginxText& out, const Location& location, Headers& headers) {
  const api::IngressSettings& settings = location.behavior->settings;
  if (settings.has("auth-type")) {
    const std::string_view realm = settings.get("auth-realm", "Authentication Required");
    out.line("auth_basic {};", in_quotes(realm == "off" ? "Off" : realm));  // nginx takes "off" for no authentication.
    out.line("auth_basic_user_file {};", in_quotes(location.behavior->passwords));
    set_header(headers, "Authorization", "");
  }
  if (!settings.has("auth-url")) return;
  if (authenticated_.empty() || authenticated_.back() != &location) authenticated_.push_back(&location);
  out.line("auth_request /_external-auth-{};", authenticated_.size());
  out.line("auth_request_set $auth_cookie $upstream_http_set_cookie;");
  out.line("add_header Set-Cookie $auth_cookie{};", settings.is_on("auth-always-set-cookie") ? " always" : "");
  size_t number = 0;
  for (const std::string_view name : split_list(settings.get("auth-response-headers"))) {
    out.line("auth_request_set $auth_header_{} $upstream_http_{};", ++number, header_variable(name));
    set_header(headers, name, fmt::format("$auth_header_{}", number));
  }
  if (settings.has("auth-signin")) out.line("error_page 401 = @signin-{};", authenticated_.size());
}

void LocationWriter::write_auth_locations(NginxText& out, size_t number, const Location& location,
                                          const VirtualServer& server) {
  const api::IngressSettings& settings = location.behavior->settings;
  Headers headers = usual_headers(&server);
  for (const char* name : {"host", "upgrade", "connection"}) headers.erase(name);
  set_header(headers, "Content-Length", "");
  set_header(headers, "X-Original-URL", fmt::format("{}://$http_host$request_uri", scheme()));
  set_header(headers, "X-Original-URI", "$request_uri");
  set_header(headers, "X-Original-Method", "$request_method");
  set_header(headers, "X-Sent-From", "nginx-ingress-controller");
  set_header(headers, "X-Auth-Request-Redirect",
             expanded(settings.get("auth-request-redirect", "$request_uri"), location));
  out.open(fmt::format("location = /_external-auth-{}", number));
  out.line("internal;");
  out.line("client_max_body_size 0;");
  out.line("proxy_pass_request_body off;");
  out.line("proxy_ssl_server_name on;");
  out.line("proxy_buffer_size {0}; proxy_buffers 4 {0};", settings.get("proxy-buffer-size", "8k"));
  pass_on(out, settings, "auth-method", "proxy_method");
  for (const auto& [name, arguments] : headers) out.line("proxy_set_header {};", arguments);
  // With a variable the host is resolved at each request, not when the configuration is loaded.
  out.line("set $auth_url {};", in_quotes(expanded(settings.get("auth-url"), location)));
  out.line("proxy_pass $auth_url;");
  out.close();
  if (!settings.has("auth-signin")) return;
  std::string url(settings.get("auth-signin"));
  const std::string parameter = fmt::format("{}=", settings.get("auth-signin-redirect-param", "rd"));
  if (!url.contains("?" + parameter) && !url.contains("&" + parameter))
    url += (url.contains('?') ? "&" : "?") + parameter + "${scheme}://${http_host}${escaped_request_uri}";
  out.open(fmt::format("location @signin-{}", number));
  out.line("add_header Set-Cookie $auth_cookie;");
  write_cors(out, settings);
  out.line("return 302 {};", in_quotes(expanded(url, location)));
  out.close();
}

void LocationWriter::finish_server(NginxText& out, const VirtualServer& server) {
  for (size_t i = 0; i < authenticated_.size(); ++i) write_auth_locations(out, i + 1, *authenticated_[i], server);
  authenticated_.clear();
}

void LocationWriter::write_rate_limits(NginxText& out, const Behavior& behavior) {
  const api::IngressSettings& settings = behavior.settings;
  for (const std::string_view name : {"limit-rate", "limit-rate-after"}) {
    if (settings.has(name)) out.line("{} {}k;", header_variable(name), settings.get(name));
  }
  for (const std::string_view name : {"limit-connections", "limit-rpm", "limit-rps"}) {
    const std::string limit(settings.get(name, "0"));
    if (limit == "0") continue;
    std::string key = "$binary_remote_addr";
    if (const std::string_view exempt = settings.get("limit-whitelist"); !exempt.empty()) {
      key = "$client_" + short_digest(exempt);
      definitions_.insert(
          fmt::format("geo {0}_exempt {{ default 0; {1} 1; }} map {0}_exempt {0} {{ 0 $binary_remote_addr; }}", key,
                      join_texts(split(exempt, ','), " 1; ")));
    }
    // The key is part of the name, because nginx does not reload a zone with another key.
    const std::string zone =
        short_digest(fmt::format("{}/{} {} {}", behavior.ingress.ns, behavior.ingress.name, name, key));
    if (name == "limit-connections") {
      definitions_.insert(fmt::format("limit_conn_zone {} zone={}:1m;", key, zone));
      out.line("limit_conn {} {};", zone, limit);
      continue;
    }
    definitions_.insert(fmt::format("limit_req_zone {} zone={}:1m rate={}r/{};", key, zone, limit, name.back()));
    const int64_t burst = std::stoll(limit) * std::stoll(std::string(settings.get("limit-burst-multiplier", "5")));
    out.line("limit_req zone={} burst={} nodelay;", zone, std::clamp<int64_t>(burst, 1, 1'000'000'000));
  }
}

/// Later lines override earlier ones: weight, then cookie, then header.
void LocationWriter::write_canary(NginxText& out, const Location& location) {
  const api::IngressSettings& canary = location.canary->settings;
  const auto choose = [&](const std::string& condition, bool is_canary) {
    out.line("if ({} ) {{ set $upstream {}; }}", condition,
             in_quotes(is_canary ? location.canary_upstream : location.upstream));
  };
  const int64_t total = std::max<int64_t>(1, std::stoll(std::string(canary.get("canary-weight-total", "100"))));
  const int64_t weight = std::min<int64_t>(total, std::stoll(std::string(canary.get("canary-weight", "0"))));
  if (weight > 0) {
    const int64_t share = std::max<int64_t>(1, weight * 10'000 / total);  // in hundredths of a percent
    const std::string part = weight == total ? "* 1;" : fmt::format("{}.{:02}% 1; * 0;", share / 100, share % 100);
    definitions_.insert(fmt::format("split_clients $request_id $canary_{} {{ {} }}", share, part));
    choose(fmt::format("$canary_{}", share), true);
  }
  if (canary.has("canary-by-cookie")) {
    choose(has_cookie(canary.get("canary-by-cookie"), "always"), true);
    choose(has_cookie(canary.get("canary-by-cookie"), "never"), false);
  }
  if (!canary.has("canary-by-header")) return;
  const std::string header = "$http_" + header_variable(canary.get("canary-by-header"));
  if (canary.has("canary-by-header-value")) {
    choose(header + " = " + in_quotes(canary.get("canary-by-header-value")), true);
  } else if (canary.has("canary-by-header-pattern")) {
    choose(header + " ~ " + in_quotes(canary.get("canary-by-header-pattern")), true);
  } else {
    choose(header + " = always", true);
    choose(header + " = never", false);
  }
}

/// The cookie names an endpoint by a digest. It counts only for the endpoints of the location's own group.
void LocationWriter::write_affinity(NginxText& out, const Location& location) {
  const api::IngressSettings& settings = location.behavior->settings;
  const std::string group = short_digest(location.upstream + " " + location.canary_upstream);
  for (const std::string* name : {&location.upstream, &location.canary_upstream}) {
    if (const Upstream* upstream = upstream_with_endpoints(*name)) sticky_.emplace(group, upstream);
  }
  const std::string_view name = settings.get("session-cookie-name", "INGRESSCOOKIE");
  const bool is_plain = !settings.has_regex_paths() && location.rule_path.find_first_of("$; ") == std::string::npos;
  std::string attributes =
      fmt::format("; Path={}; HttpOnly",
                  settings.get("session-cookie-path", is_plain ? std::string_view(location.rule_path) : "/"));
  if (const auto age = settings.get("session-cookie-max-age", settings.get("session-cookie-expires")); !age.empty())
    attributes += fmt::format("; Max-Age={}", age);
  if (settings.has("session-cookie-domain"))
    attributes += fmt::format("; Domain={}", settings.get("session-cookie-domain"));
  if (settings.has("session-cookie-samesite"))
    attributes += fmt::format("; SameSite={}", settings.get("session-cookie-samesite"));
  attributes += settings.is_on("session-cookie-secure") ? "; Secure" : "$secure_on_https";
  out.line("set $session_group {}; set $session_name {}; set $session_attributes {}; set $session \"\";", group,
           in_quotes(name), in_quotes(attributes));
  out.line("if ({} ) {{ set $session $1; }}", has_cookie(name, "[0-9a-f]{16}"));
  out.line("add_header Set-Cookie $session_cookie always;");
}

void LocationWriter::write_session_maps(NginxText& out) const {
  std::set<const Upstream*> upstreams;
  out.open("map \"$session_group $session\" $session_upstream");
  out.line("default $upstream;");
  std::set<std::string> keys;
  for (const auto& [group, upstream] : sticky_) {
    upstreams.insert(upstream);
    for (const std::string& endpoint : upstream->endpoints) {
      const std::string id = short_digest(endpoint);
      if (keys.insert(group + id).second) out.line("\"{} {}\" {}_{};", group, id, upstream->name, id);
    }
  }
  out.close();
  std::set<std::string> endpoints;
  for (const Upstream* upstream : upstreams) {  // They point into one vector, so this is the plan's order.
    const std::vector<std::string>& all = upstream->endpoints;
    endpoints.insert(all.begin(), all.end());
    for (size_t i = 0; i < all.size(); ++i) {
      const std::string backup =
          all.size() == 1 ? "" : fmt::format(" server {} backup;", in_quotes(all[(i + 1) % all.size()]));
      out.line("upstream {}_{} {{ server {} max_fails=0;{} keepalive 8; }}", upstream->name, short_digest(all[i]),
               in_quotes(all[i]), backup);
    }
  }
  out.line(R"(map $upstream_addr $last_endpoint {{ "~([^ ]+)$" $1; }})");
  out.open("map $last_endpoint $endpoint_id");
  for (const std::string& endpoint : endpoints) out.line("{} {};", in_quotes(endpoint), short_digest(endpoint));
  out.close();
  out.line(R"(map {} $secure_on_https {{ https "; Secure"; }})", in_quotes(scheme()));
  out.line(
      R"(map "$session $endpoint_id" $session_cookie {{ "~^(.+) \\1$" ""; "~ $" ""; default "$session_name=$endpoint_id$session_attributes"; }})");
}

void LocationWriter::write_proxy(NginxText& out, const Location& location, const VirtualServer& server,
                                 Headers headers) {
  const api::IngressSettings& settings = location.behavior->settings;
  const std::string protocol = lowered(settings.get("backend-protocol", "HTTP"));
  const std::string_view module = protocol.starts_with("grpc") ? "grpc" : "proxy";
  write_limits_of_backend(out, settings, module);
  if (protocol.ends_with('s')) write_backend_tls(out, location, module);
  for (const auto& [annotation, header] : {std::pair("upstream-vhost", "Host"),
                                           {"x-forwarded-prefix", "X-Forwarded-Prefix"},
                                           {"connection-proxy-header", "Connection"}}) {
    if (settings.has(annotation)) set_header(headers, header, expanded(settings.get(annotation), location));
  }
  // A location that sets one header inherits none.
  if (!headers.empty() || server.client_check || module == "grpc") {
    headers.merge(usual_headers(&server));
    for (const auto& [name, arguments] : headers) {
      if (module == "proxy" || (name != "connection" && name != "upgrade"))
        out.line("{}_set_header {};", module, arguments);
    }
  }
  for (const std::string_view name : {"proxy-cookie-path", "proxy-cookie-domain"}) {
    const std::string value = expanded(settings.get(name), location);
    const size_t blank = value.find(' ');
    if (blank == std::string::npos) continue;
    std::string replacement(trimmed(std::string_view(value).substr(blank)));
    std::erase(replacement, '"');
    out.line("{} {} {};", header_variable(name), in_quotes(value.substr(0, blank)), in_quotes(replacement));
  }
  const std::string_view from = settings.get("proxy-redirect-from", "off");
  if (from != "off" && from != "default" && settings.get("proxy-redirect-to", "off") != "off")
    out.line("proxy_redirect {} {};", in_quotes(expanded(from, location)),
             in_quotes(expanded(settings.get("proxy-redirect-to"), location)));

  const Upstream* canary = upstream_with_endpoints(location.canary_upstream);
  const std::string& source = upstream_with_endpoints(location.upstream)->source;
  if (!source.empty() && (canary == nullptr || canary->source == source)) out.line("{}_bind {};", module, source);
  std::string target = location.upstream;
  if (canary != nullptr || settings.has("affinity"))
    out.line("set $upstream {};", in_quotes(std::exchange(target, "$upstream")));
  if (canary != nullptr) write_canary(out, location);
  if (settings.has("affinity")) {
    write_affinity(out, location);
    target = "$session_upstream";
  }
  // Last, because `break` ends the conditions above.
  if (const std::string_view rewritten = settings.get("rewrite-target", location.rule_path);
      rewritten != location.rule_path)
    write_rewrite(out, location, expanded(rewritten, location));
  // Without a path behind it: the request's own is passed on.
  out.line("{}_pass {};", module, in_quotes(protocol + "://" + target));
}

void LocationWriter::write_definitions(NginxText& out) const {
  for (const auto& [name, arguments] : usual_headers(nullptr)) out.line("proxy_set_header {};", arguments);
  for (const std::string_view map : kPathMaps) out.line("{}", map);
  for (const std::string& definition : definitions_) out.line("{}", definition);
  if (!sticky_.empty()) write_session_maps(out);
  if (escapes_request_uri_) write_escaping_maps(out);
}

}  // namespace trireme::ingress
