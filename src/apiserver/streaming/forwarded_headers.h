#pragma once

#include "net/http.h"

namespace trireme::apiserver {

/// The headers of a request that is passed on: without the credentials for this server, and without Accept-Encoding,
/// so that the answer can be read here.
net::Headers forwarded_headers(const net::Request& request);

}  // namespace trireme::apiserver
