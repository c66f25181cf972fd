#include "config/folder_access.h"

#include "config/data_folder.h"
#include "config/settings_file.h"
#include "linux/file.h"
#include "linux/readable.h"

namespace trireme::config {

Status check_folder_readable(const std::string& data_dir) {
  const DataFolder folder{data_dir};
  // Root's files may be in a folder that a user has made.
  for (const std::string& path : {data_dir, data_dir + "/lock", folder.pki_folder(), folder.kubeconfig_file()})
    TRY(linux::check_readable(path));
  if (data_dir != default_data_dir() || linux::exists(data_dir)) return {};
  return linux::check_readable(std::string(kSettingsFile));
}

Status check_named_folder_readable(const std::string& data_dir) {
  return data_dir == kDefaultDataDir || data_dir == installed_data_dir() ? Status() : check_folder_readable(data_dir);
}

}  // namespace trireme::config
