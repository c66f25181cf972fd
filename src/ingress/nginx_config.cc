#include "ingress/nginx_config.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <vector>

#include "base/host_port.h"
#include "base/text.h"
#include "ingress/nginx_location.h"
#include "ingress/nginx_stream.h"

namespace trireme::ingress {
namespace {

// Without proxy_buffering, so that events and logs reach the client as the backend sends them.
constexpr std::string_view kHead = R"(daemon off;
worker_processes 2;
worker_rlimit_nofile 8192;
worker_shutdown_timeout 600s;
events {
  worker_connections 4096;
}
http {
  access_log off;
  server_tokens off;
  default_type text/plain;
  server_names_hash_bucket_size 512;
  server_names_hash_max_size 8192;
  map_hash_bucket_size 128;
  map_hash_max_size 65536;
  variables_hash_bucket_size 128;
  variables_hash_max_size 8192;
  uninitialized_variable_warn off;
  absolute_redirect off;
  geo $dollar {
    default "$";
  }
  keepalive_timeout 75s;
  client_max_body_size 1m;
  merge_slashes off;
  ssl_session_cache shared:trireme:10m;
  ssl_session_timeout 10m;
  ssl_session_tickets off;
  map $http_upgrade $connection_upgrade {
    default upgrade;
    '' '';
  }
  map "$server_protocol$http_upgrade" $close_if_reusable {
    HTTP/1.1 close;
  }
  include generation.conf;
  proxy_http_version 1.1;
  proxy_connect_timeout 5s;
  proxy_read_timeout 60s;
  proxy_send_timeout 60s;
  proxy_next_upstream error timeout;
  proxy_next_upstream_tries 3;
  proxy_buffer_size 8k;
  proxy_buffering off;
  proxy_redirect off;
  grpc_connect_timeout 5s;
  grpc_next_upstream_tries 3;
)";

/// ingress-nginx's, with the host in place of the second upstream.
constexpr std::string_view kLogFormat =
    R"(log_format requests '$remote_addr - $remote_user [$time_local] "$request" $status $body_bytes_sent "$http_referer" )"
    R"("$http_user_agent" $request_length $request_time [$proxy_host] [$host] $upstream_addr $upstream_response_length )"
    R"($upstream_response_time $upstream_status $request_id';)";

/// 501 is the answer to an unknown method. The requests of `trireme why` are no client's.
constexpr std::string_view kServerErrorLog = R"(map $http_user_agent $is_client { default 1; trireme-why 0; }
  map $status $is_server_error { default 0; 500 $is_client; 502 $is_client; 503 $is_client; 504 $is_client; }
  log_format server_errors '$msec answered $status server "$server_name" upstream "$upstream_addr" )"
                                             R"(header "$upstream_header_time" host "$host" "$request_uri"';)";

constexpr std::string_view kEndpointLine = "    server \"";

/// The star matches one label, and nginx's own any number.
std::string server_name(const std::string& host) {
  if (host.empty()) return "_";
  return in_quotes(host.starts_with("*.") ? "~^[^.]+" + regex_for(host.substr(1)) + "$" : host);
}

/// Whether nginx's search for the longest literal location treats this one as the plan does. It would redirect "/a" to
/// an exact "/a/".
bool is_plain(const Location& location) {
  if (location.path.size() > kLongestPlainLocation) return false;
  if (location.match == Location::Match::kExact) return location.path == "/" || !location.path.ends_with('/');
  return !location.ignores_case && location.rank == location.path;
}

std::string pattern_of(const Location& location) {
  if (location.match == Location::Match::kPattern) return location.path;
  const std::string start = "^" + regex_for(location.path);
  if (location.match == Location::Match::kBeginning) return start;
  return start + (location.match == Location::Match::kExact ? "\\z" : "(?:/|\\z)");
}

class ConfigWriter {
 public:
  ConfigWriter(const Plan& plan, const NginxSettings& settings)
      : plan_(plan), settings_(settings), locations_(plan, settings) {}

  std::string run() {
    for (const VirtualServer& each : plan_.servers) write_server(each);
    NginxText top;
    const std::string stream = nginx_stream_block(plan_, settings_);
    if (!stream.empty() && !settings_.stream_module.empty())
      top.line("load_module {};", in_quotes(settings_.stream_module));
    if (!settings_.user.empty())
      top.line("user {}{};", in_quotes(settings_.user),
               settings_.group.empty() ? "" : " " + in_quotes(settings_.group));
    top.line("pid {};", in_quotes(settings_.folder + "/nginx.pid"));
    top.line("error_log {} warn;", in_quotes(settings_.folder + "/error.log"));
    NginxText http(1);
    http.line("{}", kAskToReconnect);
    write_environment(http);
    locations_.write_definitions(http);
    for (const Upstream& each : plan_.upstreams) write_upstream(http, each);
    return fmt::format("{}{}{}{}}}\n{}", top.text(), kHead, http.text(), servers_.text(), stream);
  }

 private:
  void write_environment(NginxText& out) const {
    std::string resolvers;
    for (const std::string& address : settings_.resolvers) resolvers += " " + host_port(address, 53);
    if (!resolvers.empty()) out.line("resolver{} valid=30s;", resolvers);
    const ControllerSettings& controller = settings_.controller;
    out.line("ssl_protocols {};", controller.tls_protocols);
    if (!controller.tls_ciphers.empty())
      out.line("ssl_ciphers {}; ssl_prefer_server_ciphers on;", in_quotes(controller.tls_ciphers));
    if (controller.access_log) out.line("{}", kLogFormat);
    out.line("{}", kServerErrorLog);
    write_own_port(out);
    write_proxies(out);
  }

  /// Sets $own_port and $own_scheme to those of the client's connection. A balancer may have ended TLS on port 443.
  void write_own_port(NginxText& out) const {
    const ControllerSettings& controller = settings_.controller;
    const int http = controller.uses_own_ports ? settings_.http_port : 80;
    const int https = controller.uses_own_ports ? settings_.https_port : 443;
    const std::string_view balancer = controller.proxy_protocol ? "$proxy_protocol_server_port" : R"("")";
    out.line("map {} $own_scheme {{ default $scheme; 443 https; }}", balancer);
    out.line("map $scheme $listener_port {{ http {}; https {}; }}", http, https);
    out.line("map {} $own_port {{ default $listener_port; 443 443; }}", balancer);
  }

  /// nginx reads the header first, and each location falls back to the PROXY protocol. nginx cannot make the header
  /// depend on the PROXY protocol's address, so $claims_address marks a header that no proxy has sent.
  void write_proxy_chain(NginxText& out) const {
    const ControllerSettings& controller = settings_.controller;
    const std::string ranges = join_texts(controller.proxy_ranges, " 1; ");
    out.line("real_ip_header {}; real_ip_recursive on; set_real_ip_from unix:;", controller.forwarded_for_header);
    for (const std::string& range : controller.proxy_ranges) out.line("set_real_ip_from {};", range);
    // geo takes a Unix socket for 255.255.255.255.
    out.line("geo $realip_remote_addr $from_balancer {{ default 0; 255.255.255.255 1; {} 1; }}", ranges);
    out.line("geo $proxy_protocol_addr $names_proxy {{ default 0; {} 1; }}", ranges);
    out.line(R"(map "$from_balancer $names_proxy $http_{}" $claims_address {{ "~^1 0 ." 1; }})",
             replace_all(lowered(controller.forwarded_for_header), "-", "_"));
    out.line("map $claims_address $client_address {{ default $remote_addr; 1 $proxy_protocol_addr; }}");
  }

  void write_proxies(NginxText& out) const {
    const ControllerSettings& controller = settings_.controller;
    if (controller.has_proxy_chain) {
      write_proxy_chain(out);
    } else if (controller.proxy_protocol || has_passthrough()) {
      out.line("real_ip_header proxy_protocol; set_real_ip_from unix:;");
      for (const std::string& range : controller.proxy_protocol ? controller.proxy_ranges : std::vector<std::string>())
        out.line("set_real_ip_from {};", range);
    } else if (controller.real_ip || !settings_.trusted_proxies.empty()) {
      out.line("real_ip_header {}; real_ip_recursive on;", controller.forwarded_for_header);
      for (const std::string& range : settings_.trusted_proxies) out.line("set_real_ip_from {};", range);
      for (const std::string& range : controller.real_ip ? controller.proxy_ranges : std::vector<std::string>())
        out.line("set_real_ip_from {};", range);
    }
    if (settings_.trusted_proxies.empty()) return;
    out.line(R"x(map "$from_proxy $http_x_forwarded_host" $client_host {{ default $http_host; "~^1 ([^, ]+)" $1; }})x");
    // A proxy that names only its scheme has that scheme's usual port.
    out.line(
        R"x(map "$from_proxy $http_x_forwarded_proto $http_x_forwarded_port" $client_port {{ default $own_port; "~^1 [a-z]* ([0-9]{{1,5}})$" $1; "1 https " 443; "1 http " 80; }})x");
    out.line("geo $realip_remote_addr $from_proxy {{ default 0; {} 1; }}",
             join_texts(settings_.trusted_proxies, " 1; "));
    out.line(
        R"(map "$from_proxy $http_x_forwarded_proto" $client_scheme {{ default $own_scheme; "1 https" https; "1 http" http; }})");
  }

  static void write_upstream(NginxText& out, const Upstream& upstream) {
    if (upstream.endpoints.empty()) return;
    out.open("upstream " + in_quotes(upstream.name));
    if (!upstream.hash_by.empty()) {
      out.line("hash {} consistent;", in_quotes(upstream.hash_by));
    } else if (upstream.balancing != "round_robin") {
      // Round robin would begin with the first endpoint in each worker, and again after each reload.
      out.line("random{};", upstream.balancing == "ewma" ? " two least_conn" : "");
    }
    write_endpoints(out, upstream);
    out.line("keepalive 32;");
    out.line("keepalive_requests 10000;");
    out.close();
  }

  bool has_passthrough() const { return !plan_.passthroughs.empty(); }

  void write_listeners(bool is_default) {
    const std::string mark = is_default ? " default_server" : "";
    const std::string options = settings_.controller.proxy_protocol ? " proxy_protocol" + mark : mark;
    write_listen(servers_, settings_, settings_.http_port, options);
    if (!has_passthrough()) return write_listen(servers_, settings_, settings_.https_port, " ssl http2" + options);
    servers_.line("listen {} ssl http2 proxy_protocol{};", in_quotes(https_socket(settings_)), mark);
  }

  void write_tls(const VirtualServer& server) {
    const Behavior* check = server.client_check.get();
    // A host without a certificate uses the default server's. A copy would cost a TLS context at each reload.
    const bool is_shared = plan_.servers.front().certificate == plan_.default_certificate;
    if (server.certificate.empty() && !server.host.empty() && check == nullptr && is_shared) return;
    const std::string& fallback =
        plan_.default_certificate.empty() ? settings_.default_certificate : plan_.default_certificate;
    const std::string& file = server.certificate.empty() ? fallback : server.certificate;
    servers_.line("ssl_certificate {};", in_quotes(file));
    servers_.line("ssl_certificate_key {};", in_quotes(file));
    if (check == nullptr) return;
    servers_.line("ssl_client_certificate {};", in_quotes(check->client_authority));
    if (!check->client_revocations.empty()) servers_.line("ssl_crl {};", in_quotes(check->client_revocations));
    servers_.line("ssl_verify_client {};", check->settings.get("auth-tls-verify-client", "on"));
    servers_.line("ssl_verify_depth {};", check->settings.get("auth-tls-verify-depth", "1"));
    if (check->settings.has("auth-tls-error-page"))
      servers_.line("error_page 495 496 = {};", in_quotes(check->settings.get("auth-tls-error-page")));
  }

  void write_server(const VirtualServer& server) {
    servers_.open("server");
    write_listeners(server.host.empty());
    if (settings_.controller.access_log)
      servers_.line("access_log {} requests;", in_quotes(access_log_file(settings_.folder)));
    servers_.line("{}", log_server_errors(settings_.folder));
    std::string names = server_name(server.host);
    for (const std::string& alias : server.aliases) names += " " + server_name(alias);
    servers_.line("server_name {};", names);
    write_tls(server);
    // A worker that stops closes its idle connections, and would lose a request that is on its way. So it first asks
    // its busy clients to reconnect.
    servers_.line("if (-f $replaced_marker) {{ set $closing $close_if_reusable; }}");
    if (server.redirect_to.empty()) {
      if (!server.app_root.empty()) servers_.line("if ($uri = /) {{ return 302 {}; }}", in_quotes(server.app_root));
      write_locations(server);
    } else {
      servers_.line(R"(if ($http_host ~ "(:\\d+)$") {{ set $host_port $1; }})");
      servers_.line("return 308 \"{}://{}$host_port$request_uri\";", locations_.scheme(), server.redirect_to);
    }
    servers_.close();
  }

  /// nginx tries regular expressions in their order, so all locations become such unless all are plain.
  void write_locations(const VirtualServer& server) {
    using Match = Location::Match;
    const bool all_are_plain = std::ranges::all_of(server.locations, is_plain);
    std::set<std::pair<std::string_view, std::string>> written;
    for (const Location& location : server.locations) {
      const auto write = [&](std::string_view modifier, const std::string& path) {
        if (written.emplace(modifier, path).second)
          locations_.write(servers_, fmt::format("{}{}", modifier, in_quotes(path)), location, server);
      };
      if (location.match == Match::kExact && is_plain(location)) {
        write("= ", location.path);
      } else if (location.rank.empty()) {
        write("", "/");
      } else if (!all_are_plain) {
        write(location.ignores_case ? "~* " : "~ ", pattern_of(location));
      } else if (location.match == Match::kBeginning) {
        write("^~ ", location.path);
      } else if (!written.contains({"^~ ", location.path})) {
        write("= ", location.path);
        write("^~ ", location.path + "/");
      }
    }
    if (!written.contains({"", "/"})) servers_.line(R"(location / {{ return 404 "default backend - 404\n"; }})");
    locations_.finish_server(servers_, server);
  }

  const Plan& plan_;
  const NginxSettings& settings_;
  LocationWriter locations_;
  NginxText servers_{1};
};

}  // namespace

std::string nginx_config(const Plan& plan, const NginxSettings& settings) { return ConfigWriter(plan, settings).run(); }

std::string log_server_errors(const std::string& folder) {
  return fmt::format("access_log {} server_errors if=$is_server_error;", in_quotes(folder + "/error.log"));
}

bool differs_only_in_endpoints(std::string_view one, std::string_view other) {
  const auto other_lines = [](std::string_view text) {
    std::vector<std::string_view> lines = split(text, '\n');
    std::erase_if(lines, [](std::string_view line) { return line.starts_with(kEndpointLine); });
    return lines;
  };
  return other_lines(one) == other_lines(other);
}

}  // namespace trireme::ingress
