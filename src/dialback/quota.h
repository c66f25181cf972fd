#pragma once

#include <cstddef>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace trireme::dialback {

/// Limits how many of something each node has, and all nodes together. Thread-safe.
class Quota {
 public:
  Quota(size_t per_node, size_t total) : per_node_(per_node), total_(total) {}

  /// One unit, until the last copy of the result is destroyed, which must precede the quota's end. Null at a limit.
  std::shared_ptr<void> take(const std::string& node) {
    const std::lock_guard lock(mutex_);
    if (used_ == total_ || by_node_[node] == per_node_) return nullptr;
    ++by_node_[node];
    ++used_;
    return {this, [this, node](void*) { release(node); }};
  }

 private:
  void release(const std::string& node) {
    const std::lock_guard lock(mutex_);
    --used_;
    if (--by_node_[node] == 0) by_node_.erase(node);
  }

  const size_t per_node_;
  const size_t total_;
  std::mutex mutex_;
  std::map<std::string, size_t> by_node_;
  size_t used_ = 0;
};

}  // namespace trireme::dialback
