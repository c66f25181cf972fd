#pragma once

#include <memory>
#include <string>
#include <vector>

#include "base/descriptor.h"
#include "base/result.h"
#include "linux/process.h"

namespace trireme::node {

/// A process that serves the saved names while the node's own process does not run. Until then it is flock(1), waiting
/// for a lock that this object holds, so it costs no copy of the program and also takes over after a crash.
class DnsFallback {
 public:
  /// Ends the folder's earlier fallback and starts `command` as the next one. The command must create `ready_file`
  /// when it serves.
  static Result<std::unique_ptr<DnsFallback>> start(const std::string& folder, const std::vector<std::string>& command);
  static std::string ready_file(const std::string& folder);
  /// Ends the folder's fallback, whether it waits or serves.
  static void end(const std::string& folder);

  /// Ends the waiting fallback, so that nothing takes over.
  void cancel() { process_.terminate(Duration::zero()); }
  /// Lets the fallback take over, and waits until it serves or has ended, a few seconds at most.
  ~DnsFallback();
  DnsFallback(const DnsFallback&) = delete;
  DnsFallback& operator=(const DnsFallback&) = delete;

 private:
  DnsFallback(std::string folder, Descriptor lock, linux::ChildProcess process);

  const std::string folder_;
  Descriptor lock_;
  linux::ChildProcess process_;
};

}  // namespace trireme::node
