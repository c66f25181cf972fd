#include "cluster/mount.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"
#include "config/data_folder.h"

namespace trireme::cluster {

Result<Mount> Mount::parse(std::string_view text) {
  std::vector<std::string> parts;
  for (const std::string_view part : split(text, ':')) {
    // A colon before a digit belongs to the path, as in certs.d/localhost:5001.
    if (!parts.empty() && !part.empty() && is_digit(part.front())) {
      parts.back().append(":").append(part);
    } else {
      parts.emplace_back(part);
    }
  }
  Mount mount{.is_read_only = parts.size() > 1 && parts.back() == "ro"};
  if (mount.is_read_only || (parts.size() > 1 && parts.back() == "rw")) parts.pop_back();
  if (parts.size() > 2 || parts[0].empty() || (parts.size() == 2 && !parts[1].starts_with('/')))
    return Status::bad_request(fmt::format("\"{}\" is not HOST-PATH[:/NODE-PATH][:ro]", text));
  mount.host_path = config::DataFolder::at(parts.front()).data_dir;
  mount.node_path = config::DataFolder::at(parts.back()).data_dir;
  if (mount.node_path == "/") return Status::bad_request(fmt::format("\"{}\" would hide the node's own files", text));
  return mount;
}

std::vector<std::string> paths_for_settings(const std::vector<Mount>& mounts) {
  std::vector<std::string> paths;
  for (const Mount& mount : mounts) {
    if (mount.is_for_setting) paths.push_back(mount.node_path);
  }
  return paths;
}

void mark_for_settings(std::vector<Mount>& mounts, const std::vector<std::string>& paths) {
  for (Mount& mount : mounts) mount.is_for_setting = std::ranges::count(paths, mount.node_path) > 0;
}

}  // namespace trireme::cluster
