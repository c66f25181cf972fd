#pragma once

#include <memory>
#include <stop_token>
#include <string>

#include "base/result.h"
#include "net/client_connection.h"
#include "net/http.h"

namespace trireme::net {

/// Joins two upgraded connections: that of `exchange`, which is answered 101 with `headers`, and one to a server that
/// has answered so already and sent `first` behind its head. Passes bytes both ways on the calling thread, keeping at
/// most some hundred kilobytes of each direction, until either side ends its sending or a stop is requested.
/// `bytes_per_second`, unless it is 0, limits the average of both directions together.
/// BadRequest when `exchange` cannot be upgraded; ServiceUnavailable when the server's connection broke.
Status splice(const std::shared_ptr<Exchange>& exchange, const Headers& headers, ClientConnection& server,
              std::string first, std::stop_token stop, size_t bytes_per_second = 0);

}  // namespace trireme::net
