#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace trireme::apiserver {

/// `thorough` takes about three times as long: for bytes that are kept.
std::string gzip(const std::vector<SharedBytes>& pieces, bool thorough = false);
/// Of what `gzip` has made of `size` bytes.
std::string gunzip(std::string_view packed, size_t size);

}  // namespace trireme::apiserver
