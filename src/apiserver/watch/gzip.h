#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/bytes.h"

namespace trireme::apiserver {

std::string gzip(const std::vector<SharedBytes>& pieces);
/// Of what `gzip` has made of `size` bytes.
std::string gunzip(std::string_view packed, size_t size);

}  // namespace trireme::apiserver
