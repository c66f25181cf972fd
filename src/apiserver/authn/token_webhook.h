#pragma once

#include <memory>

#include "apiserver/authn/authn.h"
#include "apiserver/webhook/remote.h"

namespace trireme::apiserver::authn {

/// Asks a webhook about bearer tokens by TokenReviews, and keeps each answer for `ttl`. `audiences`: the server's own.
/// https://kubernetes.io/docs/reference/access-authn-authz/authentication/#webhook-token-authentication
std::shared_ptr<Authenticator> token_webhook(webhook::Remote remote, const std::string& version, Duration ttl,
                                             std::vector<std::string> audiences, std::shared_ptr<Clock> clock);

}  // namespace trireme::apiserver::authn
