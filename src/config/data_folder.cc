#include "config/data_folder.h"

#include <fmt/format.h>

#include <filesystem>
#include <utility>

#include "api/time.h"
#include "base/hash.h"
#include "linux/file.h"

namespace trireme::config {

DataFolder DataFolder::at(const std::string& path) {
  std::error_code error;
  std::string full = std::filesystem::absolute(path.empty() ? "/" : path, error).lexically_normal().string();
  while (full.size() > 1 && full.ends_with('/')) full.pop_back();
  return {std::move(full)};
}

std::string DataFolder::bridge_name() const {
  return fmt::format("{}{:08x}", kBridgePrefix, fnv1a_32(network_folder()));
}

std::string DataFolder::stamped_folder(std::string_view name, WallTime time) const {
  return stamped_path(fmt::format("{}/{}", data_dir, name), time);
}

std::string stamped_path(std::string_view prefix, WallTime time) {
  const std::string stamped = fmt::format("{}-{}", prefix, name_stamp(time));
  std::string path = stamped;
  for (int i = 2; linux::exists(path); ++i) path = fmt::format("{}-{}", stamped, i);
  return path;
}

std::string name_stamp(WallTime time) {
  std::string stamp = api::Time(time).to_string();
  std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
  return stamp;
}

}  // namespace trireme::config
