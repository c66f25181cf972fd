#pragma once

#include <string>
#include <string_view>

#include "apiserver/api_server.h"
#include "apiserver/authn/request_header.h"

/// What the server writes itself because of those whom it authenticates.
namespace trireme::apiserver::authn {

/// The authorities whose signatures authenticate callers, as PEM certificates.
struct Authorities {
  std::string clients;  ///< Of client certificates.
  /// Of proxies that name the user in request headers.
  /// https://kubernetes.io/docs/tasks/extend-kubernetes/configure-aggregation-layer/
  std::string front_proxies;
};
/// The common name of the certificate by which this server is such a proxy.
inline constexpr std::string_view kFrontProxyName = "front-proxy-client";

/// Publishes `authorities` in kube-system/extension-apiserver-authentication, for extension API servers that
/// authenticate the same callers. Without user name headers in `proxies`, those of this server as a proxy are
/// published.
Status publish_authorities(ApiServer& server, const Authorities& authorities, RequestHeaderOptions proxies = {});

/// Makes sure that the map of api/legacy_tokens.h tells a day: today, unless it tells one already. What the server
/// answers otherwise.
Status keep_token_tracking(ApiServer& server, WallTime now);

/// Sets a label of a secret, as the server itself; fails when the name is another secret's by now.
Status label_secret(ApiServer& server, const std::string& ns, const std::string& name, const std::string& uid,
                    const std::string& label, const std::string& value);

}  // namespace trireme::apiserver::authn
