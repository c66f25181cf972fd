#pragma once

#include "apiserver/api_server.h"
#include "net/http.h"

namespace trireme::apiserver {

/// The headers of a request that is passed on: without the credentials for this server, without headers that name a
/// user, which the next server might believe, and without Accept-Encoding, so that the answer can be read here.
net::Headers forwarded_headers(const net::Request& request, const Options& options);

}  // namespace trireme::apiserver
