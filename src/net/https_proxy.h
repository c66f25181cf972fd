#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "base/result.h"
#include "net/client_connection.h"

/// Reaching an HTTPS server through a company's HTTP proxy, by CONNECT (RFC 9110, 9.3.6).
namespace trireme::net {

struct HttpsProxy {
  Endpoint endpoint;
  std::string authorization;  ///< The value of Proxy-Authorization; empty: none.
};

/// "http://user:password@host:3128" or "host:3128". The error does not repeat the password.
Result<HttpsProxy> parse_proxy(std::string_view url);

/// Whether `target` is reached directly, by Go's rules for NO_PROXY: loopback always; "*"; an address or a CIDR range;
/// "example.com" for that domain and all below it, ".example.com" for those below only; each with an optional port.
bool bypasses_proxy(const Endpoint& target, std::string_view no_proxy);

/// The proxy that HTTPS_PROXY and NO_PROXY, or their lower-case forms, choose for `target`; nothing for none.
Result<std::optional<HttpsProxy>> proxy_from_environment(const Endpoint& target);

/// Asks the proxy at the other end of `connection` for a tunnel to `target`.
Status open_tunnel(ClientConnection& connection, const HttpsProxy& proxy, const Endpoint& target,
                   const Patience& patience);

}  // namespace trireme::net
