#pragma once

#include <string>

#include "base/clock.h"
#include "client/client.h"

/// A login link carries a ticket, which a browser exchanges for a bearer token: once, and within a minute. Meanwhile a
/// Lease in kube-system holds the token, so that any server can make the exchange. The token is encrypted, and the
/// ticket is the only copy of the key. `server` is a client with the API server's own rights.
namespace trireme::console {

/// TooManyRequests if `user`, or all users together, have too many open tickets.
Result<std::string> make_ticket(client::Client server, const std::string& user, const std::string& token, WallTime now);

/// The token. Unauthorized if the ticket is unknown, used or expired.
Result<std::string> redeem_ticket(client::Client server, std::string_view ticket, WallTime now);

}  // namespace trireme::console
