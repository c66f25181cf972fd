#include "cluster/mount.h"

#include <fmt/format.h>

#include "base/text.h"
#include "config/data_folder.h"

namespace trireme::cluster {

Result<Mount> Mount::parse(std::string_view text) {
  std::vector<std::string_view> parts = split(text, ':');
  Mount mount{.is_read_only = parts.size() > 1 && parts.back() == "ro"};
  if (mount.is_read_only || (parts.size() > 1 && parts.back() == "rw")) parts.pop_back();
  if (parts.size() > 2 || parts[0].empty() || (parts.size() == 2 && !parts[1].starts_with('/')))
    return Status::bad_request(fmt::format("\"{}\" is not HOST-PATH[:/NODE-PATH][:ro]", text));
  mount.host_path = config::DataFolder::at(std::string(parts.front())).data_dir;
  mount.node_path = config::DataFolder::at(std::string(parts.back())).data_dir;
  if (mount.node_path == "/") return Status::bad_request(fmt::format("\"{}\" would hide the node's own files", text));
  return mount;
}

}  // namespace trireme::cluster
