#pragma once

#include <string>
#include <string_view>

#include "base/result.h"

namespace trireme::cluster {

/// A file or folder of the host that a node sees.
struct Mount {
  std::string host_path;
  std::string node_path;
  bool is_read_only = false;

  /// "HOST-PATH[:NODE-PATH][:ro]". A relative host path starts at the working directory.
  static Result<Mount> parse(std::string_view text);
  std::string to_string() const { return host_path + ":" + node_path + (is_read_only ? ":ro" : ""); }
};

}  // namespace trireme::cluster
