#pragma once

#include <memory>
#include <string>

#include "apiserver/api_server.h"
#include "client/client.h"

namespace trireme::console {

/// A JSON client whose requests pass authorization, admission and audit as `user`. The audit log shows them with the
/// address and the audit ID of `call`. `server` must outlive it.
std::shared_ptr<client::RawClient> client_as(apiserver::ApiServer& server, const apiserver::authn::UserInfo& user,
                                             const apiserver::Call& call);

}  // namespace trireme::console
