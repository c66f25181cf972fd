#pragma once

#include <deque>
#include <mutex>
#include <string>

#include "base/clock.h"
#include "linux/cgroup.h"

namespace trireme::kubelet {

/// The node's use of CPU and memory in the last hour, for the console: /stats/history. Thread-safe.
class UsageHistory {
 public:
  /// `usage` is that of the root control group.
  void record(WallTime now, const linux::CgroupUsage& usage);

  /// {"time": [Unix seconds], "cpu": [cores], "memory": [bytes of the working set]}. A sample's CPU use is the average
  /// since the sample before it.
  std::string json() const;

 private:
  struct Sample {
    WallTime time;
    uint64_t cpu_nanoseconds;
    uint64_t memory_bytes;
  };

  mutable std::mutex mutex_;
  std::deque<Sample> samples_;
};

}  // namespace trireme::kubelet
