#pragma once

#include <memory>
#include <string>

#include "api/types/authenticationv1.h"
#include "base/clock.h"
#include "client/client.h"

namespace trireme::client {

/// Asks the TokenRequest API for a token of a service account.
Result<api::authenticationv1::TokenRequest> request_token(RawClient& client, std::string_view ns,
                                                          std::string_view account,
                                                          const api::authenticationv1::TokenRequest& request);

/// Sends requests through `anonymous`, which has no credentials, as the service account kube-system/`account`. `issuer`
/// creates a missing account and gets its tokens, at the first request and whenever one is half used or refused.
std::shared_ptr<net::Transport> account_transport(std::shared_ptr<net::Transport> anonymous, Client issuer,
                                                  std::string account, std::shared_ptr<Clock> clock);

}  // namespace trireme::client
