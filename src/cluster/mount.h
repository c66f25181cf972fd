#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "base/result.h"

namespace trireme::cluster {

/// A file or folder of the host that a node sees.
struct Mount {
  std::string host_path;
  std::string node_path;
  bool is_read_only = false;
  bool is_for_setting = false;  ///< A setting named the path, and --mount did not. The text form omits this.

  /// "HOST-PATH[:NODE-PATH][:ro]". A relative host path starts at the working directory.
  static Result<Mount> parse(std::string_view text);
  std::string to_string() const { return host_path + ":" + node_path + (is_read_only ? ":ro" : ""); }
};

/// These store and restore `is_for_setting` as a list of paths in the nodes.
std::vector<std::string> paths_for_settings(const std::vector<Mount>& mounts);
void mark_for_settings(std::vector<Mount>& mounts, const std::vector<std::string>& paths);

}  // namespace trireme::cluster
