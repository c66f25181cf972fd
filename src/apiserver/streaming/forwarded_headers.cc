#include "apiserver/streaming/forwarded_headers.h"

#include "apiserver/authn/bearer.h"
#include "base/text.h"
#include "net/pass_on.h"

namespace trireme::apiserver {

net::Headers forwarded_headers(const net::Request& request) {
  net::Headers headers;
  for (const auto& [name, value] : net::end_to_end(request.headers)) {
    constexpr std::string_view kImpersonate = "Impersonate-";
    const std::string_view start = std::string_view(name).substr(0, kImpersonate.size());
    if (!same_ignoring_case(start, kImpersonate)) headers.add(name, value);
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
