#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "base/result.h"
#include "config/data_folder.h"
#include "process/user_access.h"

namespace trireme::recovery {

struct UndeleteOptions {
  std::string ns;
  process::UserAccess access;
  int64_t revision = 0;
  bool with_dependents = false;
  bool dry_run = false;
  std::string output = "table";  ///< Of the list.
};

/// Recreates the object that `arguments` name ("KIND/NAME") from its last version in the embedded store, through the
/// API server, and prints what it did. Without arguments it lists the deleted objects.
Status undelete_object(const config::DataFolder& data, const std::vector<std::string>& arguments,
                       const UndeleteOptions& options);

}  // namespace trireme::recovery
