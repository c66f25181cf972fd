#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "node/relay.h"

namespace trireme::node {

/// The URLs of the API servers, the preferred one first. Called for each connection, on the relay's thread.
using ApiUrls = std::function<std::vector<std::string>()>;

/// Passes connections to 127.0.0.1:`port` on to the first API server that accepts them. A network plugin that replaces
/// the service proxy needs such an address, because no Service works before it runs.
Result<std::unique_ptr<Relay>> serve_local_api(uint16_t port, ApiUrls urls);

/// The addresses and the port of the URL's host; none if it cannot be resolved.
std::vector<Destination> destinations_of(const std::string& url);

}  // namespace trireme::node
