#pragma once

#include <memory>

#include "apiserver/authn/authn.h"
#include "apiserver/authn/oidc_configuration.h"

namespace trireme::apiserver::authn {

/// Accepts the ID tokens of an OpenID Connect provider. The provider's keys are fetched with the first token, after an
/// hour, and when a token fits none of them. A token that fits a known key never waits for the provider.
std::shared_ptr<Authenticator> oidc_authenticator(OidcIssuer issuer, std::shared_ptr<Clock> clock);

}  // namespace trireme::apiserver::authn
