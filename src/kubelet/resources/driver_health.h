#pragma once

#include <functional>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <thread>
#include <vector>

#include "api/types/corev1.h"
#include "base/clock.h"

namespace trireme::kubelet {

/// Follows what one DRA driver reports of its devices' health, on a thread of its own. A device whose report is older
/// than its timeout, and every device while the stream is broken, is of unknown health. Thread-safe.
class DriverHealth {
 public:
  /// `on_change` only takes note.
  DriverHealth(std::string socket, std::shared_ptr<Clock> clock, std::function<void()> on_change);

  /// Without a resource id.
  api::corev1::ResourceHealth of(const std::string& pool, const std::string& device) const;

 private:
  struct Report {
    std::string_view health;
    std::string message;
    Duration expires{};  ///< By the monotonic clock.
  };
  using Reports = std::map<std::string, Report>;  ///< By "pool/device".

  /// Returns false if the driver has no such service.
  bool follow(const std::stop_token& stop);
  void replace(Reports reports);

  const std::string socket_;
  const std::shared_ptr<Clock> clock_;
  const std::function<void()> on_change_;
  mutable std::mutex mutex_;
  Reports reports_;
  std::vector<std::unique_ptr<Clock::Timer>> expiries_;  ///< One for each timeout in the reports; the thread's own.
  std::jthread thread_;
};

}  // namespace trireme::kubelet
