#include "apiserver/streaming/forwarded_headers.h"

#include <algorithm>

#include "apiserver/authn/bearer.h"
#include "base/text.h"
#include "net/pass_on.h"

namespace trireme::apiserver {
namespace {

bool names_user(const std::string& header, const Options& options) {
  const auto begins_with = [&](std::string_view prefix) { return header.starts_with(prefix); };
  return begins_with("impersonate-") || begins_with("x-remote-") ||
         std::ranges::count(options.identity_headers, header) > 0 ||
         std::ranges::any_of(options.identity_header_prefixes, begins_with);
}

}  // namespace

net::Headers forwarded_headers(const net::Request& request, const Options& options) {
  net::Headers headers;
  for (const auto& [name, value] : net::end_to_end(request.headers)) {
    if (!names_user(lowered(name), options)) headers.add(name, value);
  }
  authn::remove_credentials(headers);
  for (std::string_view name : {"Accept-Encoding", "Expect"}) headers.remove(name);
  if (net::asks_for_upgrade(request)) {
    for (const char* name : {"Connection", "Upgrade"}) headers.set(name, std::string(request.headers.get(name)));
  }
  const std::string& peer = request.peer.address;
  if (!peer.empty()) headers.add("X-Forwarded-For", peer.substr(0, peer.rfind(':')));
  headers.set("X-Forwarded-Host", std::string(request.headers.get("Host")));
  headers.set("X-Forwarded-Uri", std::string(request.path()));
  return headers;
}

}  // namespace trireme::apiserver
