#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"
#include "process/user_access.h"

namespace trireme::recovery {

struct HistoryOptions {
  std::string ns = "default";
  process::UserAccess access;
  int64_t revision = 0;
  bool diff = false;
  std::string output = "table";
};

/// Prints the versions that the embedded store keeps of the object that `arguments` name ("KIND/NAME").
Status print_history(const config::DataFolder& data, const std::vector<std::string>& arguments,
                     const HistoryOptions& options);

}  // namespace trireme::recovery
