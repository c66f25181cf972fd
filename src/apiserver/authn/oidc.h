#pragma once

#include <memory>

#include "apiserver/authn/authn.h"
#include "apiserver/authn/oidc_configuration.h"

namespace trireme::apiserver::authn {

/// Accepts the ID tokens of an OpenID Connect provider that are signed by RS256 or ES256. The provider's keys are
/// fetched with the first token, after an hour, and when a token fits none of them.
std::shared_ptr<Authenticator> oidc_authenticator(OidcIssuer issuer, std::shared_ptr<Clock> clock);

}  // namespace trireme::apiserver::authn
