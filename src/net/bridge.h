#pragma once

#include <stop_token>
#include <string>

#include "base/status.h"
#include "net/client_connection.h"

namespace trireme::net {

/// Passes bytes both ways between two connections on the calling thread, no faster than each side reads. `first` has
/// come from `remote` already. The end of `local` is passed on. It returns when all that `remote` sent before its end
/// is passed on, when `remote` breaks, or at a stop request.
Status bridge(ClientConnection& remote, const std::string& first, ClientConnection& local, const std::stop_token& stop);

}  // namespace trireme::net
