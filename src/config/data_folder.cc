#include "config/data_folder.h"

#include <fmt/format.h>

#include "api/time.h"
#include "linux/file.h"

namespace trireme::config {

std::string DataFolder::stamped_folder(std::string_view name, WallTime time) const {
  const std::string stamped = fmt::format("{}/{}-{}", data_dir, name, name_stamp(time));
  std::string folder = stamped;
  for (int i = 2; linux::exists(folder); ++i) folder = fmt::format("{}-{}", stamped, i);
  return folder;
}

std::string name_stamp(WallTime time) {
  std::string stamp = api::Time(time).to_string();
  std::erase_if(stamp, [](char c) { return c == '-' || c == ':'; });
  return stamp;
}

}  // namespace trireme::config
