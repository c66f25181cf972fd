#pragma once

#include <optional>

#include "apiserver/authz/authz.h"
#include "net/http.h"

/// Acting as another user: https://kubernetes.io/docs/reference/access-authn-authz/user-impersonation/
namespace trireme::apiserver {

/// The identity that the Impersonate- headers ask for, as they give it; nothing without such headers.
Result<std::optional<authn::UserInfo>> requested_identity(const net::Headers& headers);

/// Authorizes the user of `request` to make it as `wanted`, and returns that identity with the groups that it implies.
///
/// The verb `impersonate` allows every request. If `constrained`, the verbs `impersonate:MODE` are tried next; each
/// allows only those requests for which the user also has `impersonate-on:MODE:VERB`.
Result<authn::UserInfo> impersonate(authz::Authorizer& authorizer, const authz::Attributes& request,
                                    const authn::UserInfo& wanted, bool constrained);

}  // namespace trireme::apiserver
