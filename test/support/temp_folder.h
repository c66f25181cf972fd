#pragma once

#include <cstdlib>
#include <string>

#include "linux/file.h"
#include "linux/mounts.h"

namespace trireme::test {

/// A new folder with a short path, which goes with all that is in it and mounted in it.
class TempFolder {
 public:
  TempFolder() : TempFolder("/tmp") {}
  explicit TempFolder(const std::string& parent) : path_(parent + "/trireme-XXXXXX") {
    if (::mkdtemp(path_.data()) == nullptr) std::abort();
  }
  ~TempFolder() {
    if (linux::unmount_under(path_).ok()) (void)linux::remove_tree(path_);
  }
  TempFolder(const TempFolder&) = delete;
  TempFolder& operator=(const TempFolder&) = delete;

  const std::string& path() const { return path_; }

 private:
  std::string path_;
};

}  // namespace trireme::test
