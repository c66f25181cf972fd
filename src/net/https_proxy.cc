#include "net/https_proxy.h"

#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/beast/http/empty_body.hpp>
#include <boost/beast/http/parser.hpp>
#include <cstdlib>

#include "base/base64.h"
#include "base/ip_address.h"
#include "base/text.h"
#include "net/http.h"

namespace trireme::net {
namespace {

std::string_view first_set_variable(const char* upper, const char* lower) {
  for (const char* name : {upper, lower}) {
    if (const char* value = std::getenv(name); value != nullptr && *value != '\0') return value;
  }
  return {};
}

bool matches_no_proxy(std::string_view entry, const std::string& host, const std::string& port) {
  if (entry == "*") return true;
  const auto address = IpAddress::parse(host);
  if (entry.contains('/')) {
    const auto range = IpPrefix::parse(entry);
    return range && address && range->contains(*address);
  }
  if (const size_t colon = entry.rfind(':'); colon != std::string_view::npos && !IpAddress::parse(entry)) {
    if (entry.substr(colon + 1) != port) return false;
    entry = entry.substr(0, colon);
    if (entry.starts_with('[') && entry.ends_with(']')) entry = entry.substr(1, entry.size() - 2);
  }
  if (address) return IpAddress::parse(entry) == address;
  if (entry.starts_with("*.")) entry.remove_prefix(1);
  if (entry.starts_with('.')) return host.ends_with(entry);
  return host == entry || host.ends_with("." + std::string(entry));
}

}  // namespace

Result<HttpsProxy> parse_proxy(std::string_view url) {
  constexpr std::string_view kScheme = "http://";
  if (url.starts_with(kScheme)) url.remove_prefix(kScheme.size());
  const Status invalid = Status::bad_request("HTTPS_PROXY is not of the form http://[USER:PASSWORD@]HOST:PORT");
  if (url.contains("://")) return invalid;
  HttpsProxy proxy;
  if (const size_t at = url.rfind('@'); at != std::string_view::npos) {
    const auto credentials = percent_decode(url.substr(0, at));
    if (!credentials.ok()) return invalid;
    proxy.authorization = "Basic " + base64_encode(*credentials);
    url.remove_prefix(at + 1);
  }
  auto endpoint = parse_base_url(fmt::format("{}{}", kScheme, url));
  if (!endpoint.ok()) return invalid;
  proxy.endpoint = std::move(*endpoint);
  return proxy;
}

bool bypasses_proxy(const Endpoint& target, std::string_view no_proxy) {
  const std::string host = lowered(target.host);
  if (host == "localhost") return true;
  const std::string entries = "127.0.0.0/8,::1," + lowered(no_proxy);
  return std::ranges::any_of(split_list(entries),
                             [&](std::string_view entry) { return matches_no_proxy(entry, host, target.port); });
}

Result<std::optional<HttpsProxy>> proxy_from_environment(const Endpoint& target) {
  const std::string_view url = first_set_variable("HTTPS_PROXY", "https_proxy");
  if (!target.tls || url.empty() || bypasses_proxy(target, first_set_variable("NO_PROXY", "no_proxy"))) {
    return std::optional<HttpsProxy>();
  }
  TRY_ASSIGN(HttpsProxy proxy, parse_proxy(url));
  return std::optional(std::move(proxy));
}

Status open_tunnel(ClientConnection& connection, const HttpsProxy& proxy, const Endpoint& target,
                   const Patience& patience) {
  const bool bracketed = target.host.contains(':');
  const std::string authority = (bracketed ? "[" + target.host + "]" : target.host) + ":" + target.port;
  OutputQueue out;
  out.append(fmt::format("CONNECT {0} HTTP/1.1\r\nHost: {0}\r\n", authority));
  if (!proxy.authorization.empty()) out.append(fmt::format("Proxy-Authorization: {}\r\n", proxy.authorization));
  out.append("\r\n");
  size_t sent = 0;
  TRY(connection.write(out, patience, sent));

  // Nothing follows the answer's head, because in TLS the client speaks first.
  boost::beast::http::response_parser<boost::beast::http::empty_body> parser;
  parser.skip(true);
  std::string received;
  while (!parser.is_header_done()) {
    std::array<char, 1024> buffer;
    TRY_ASSIGN(const size_t count, connection.read(buffer.data(), buffer.size(), patience));
    received.append(buffer.data(), count);
    boost::beast::error_code error;
    received.erase(0, parser.put(boost::asio::buffer(received), error));
    if (count == 0 || (error && error != boost::beast::http::error::need_more)) {
      return Status::unavailable("the answer to CONNECT is not HTTP");
    }
  }
  const unsigned status = parser.get().result_int();
  return status / 100 == 2 ? Status()
                           : Status::unavailable(fmt::format("CONNECT {} was answered {}", authority, status));
}

}  // namespace trireme::net
