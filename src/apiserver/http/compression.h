#pragma once

#include <string>
#include <vector>

#include "base/bytes.h"
#include "net/http.h"

namespace trireme::apiserver {

bool accepts_gzip(const net::Request& request);
/// Compresses a large answer to a client on another machine that accepts it. Documents with an ETag are left alone.
void compress_if_wanted(const net::Request& request, net::Headers& headers, std::vector<SharedBytes>& body);

}  // namespace trireme::apiserver
