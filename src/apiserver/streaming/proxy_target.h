#pragma once

#include <string>
#include <string_view>

#include "api/names.h"
#include "api/scheme.h"
#include "apiserver/watch/caches.h"
#include "base/result.h"

namespace trireme::apiserver {

/// Where a request below .../proxy goes.
struct ProxyTarget {
  std::string base_url;  ///< "http://10.244.0.5:8080". Empty for the kubelet, which gets this server's certificate.
  std::string node;
};

/// "[scheme:]name[:port]" as such requests name a pod, a service or a node.
struct SchemeNamePort {
  std::string scheme;  ///< "", "http" or "https"
  std::string name;
  std::string port;

  /// BadRequest for any other form.
  static Result<SchemeNamePort> parse(std::string_view text);
};

/// Finds the target that `id` names. A pod without a port in `id` is reached at its first one; a service through one of
/// its ready endpoints, chosen by `random`; a node without a port at its kubelet. Never an address of this machine's
/// own loopback or a link-local one: nobody gains the server's view of its host by creating an object.
Result<ProxyTarget> find_proxy_target(Caches& caches, const api::ResourceInfo& resource, const std::string& ns,
                                      std::string_view id, const api::RandomSource& random);

}  // namespace trireme::apiserver
