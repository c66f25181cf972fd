#pragma once

#include <string>

#include "base/descriptor.h"
#include "base/result.h"
#include "config/machine.h"

namespace trireme::node {

/// A machine has one node: two would replace each other's service rules, routes and DNS addresses. A machine is a
/// network namespace here. The lock is released by the destructor, and by the end of the process.
class NodeLock {
 public:
  /// Conflict, naming the other data folder, while another process holds the lock. Needs root.
  static Result<NodeLock> take();

  /// Conflict if pods of a stopped cluster still have addresses of this one's range.
  Status check_no_foreign_pods(const config::Machine& machine) const;
  /// Records the folder, which later refusals name.
  Status sign(const config::DataFolder& folder) const;

 private:
  NodeLock(std::string path, Descriptor file) : path_(std::move(path)), file_(std::move(file)) {}
  std::string path_;
  Descriptor file_;
};

}  // namespace trireme::node
