#pragma once

#include <cstdint>
#include <memory>
#include <stop_token>
#include <string>
#include <utility>
#include <vector>

#include "net/http.h"

namespace trireme::cluster {

struct ImageCacheOptions {
  std::string folder;  ///< Several processes may share it.
  /// The only registries that it contacts, each with the URLs to ask, in order.
  std::vector<std::pair<std::string, std::vector<std::string>>> registries;
  uint64_t most_bytes = uint64_t{20} << 30;  ///< Beyond this the layers that were used longest ago are deleted.
  std::stop_token stop = {};                 ///< Ends the downloads.
};

/// A mirror for containerd, which names the registry in the parameter `ns`. It downloads each layer once, resumes a
/// broken download, and verifies it. It asks the registry what a tag means. Only while the registry is out of reach
/// does it use the last answer, and logs that. It has no logins: for a private image or at a rate limit it answers 404,
/// and containerd asks the registry itself.
std::unique_ptr<net::Handler> image_cache(ImageCacheOptions options);

}  // namespace trireme::cluster
