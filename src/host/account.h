#pragma once

#include <sys/types.h>

#include <functional>
#include <string>

#include "base/result.h"

namespace trireme::host {

struct Account {
  uid_t uid = 0;
  gid_t gid = 0;
  std::string name;
  std::string home;

  /// A user without an entry in the user database gets this process's group and home folder.
  static Account of(uid_t uid);
  /// The user that runs the command, or that has called sudo for it.
  static Account of_caller();

  /// Runs `work` with this user's rights to files, so that what it creates is the user's.
  Status with_file_rights(const std::function<Status()>& work) const;
};

}  // namespace trireme::host
