#pragma once

#include <memory>
#include <vector>

#include "apiserver/audit/auditor.h"
#include "apiserver/authn/oidc_configuration.h"
#include "apiserver/authn/request_header.h"
#include "apiserver/authz/webhook.h"
#include "cluster/security_options.h"

/// The API server's parts that the security flags describe.
namespace trireme::controlplane {

/// From --authentication-config, or else from the flags --oidc-….
Result<apiserver::authn::Configuration> authentication_of(const cluster::SecurityOptions& options);

apiserver::authn::RequestHeaderOptions request_headers_of(const cluster::SecurityOptions& options);

/// From --authorization-config, or else `modes` with the flags --authorization-webhook-….
Result<std::vector<apiserver::authz::Mode>> authorization_of(const cluster::SecurityOptions& options,
                                                             const std::vector<std::string>& modes);

/// Null when no audit is asked for.
Result<std::shared_ptr<apiserver::audit::Auditor>> auditor_of(const cluster::SecurityOptions& options,
                                                              const std::shared_ptr<Clock>& clock);

}  // namespace trireme::controlplane
