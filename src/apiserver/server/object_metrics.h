#pragma once

#include <string>

#include "apiserver/watch/caches.h"

namespace trireme::apiserver {

/// The gauges that follow from stored objects: how many there are of each resource whose cache is loaded, and which
/// aggregated APIs are unavailable.
void print_object_metrics(std::string& out, Caches& caches);

}  // namespace trireme::apiserver
