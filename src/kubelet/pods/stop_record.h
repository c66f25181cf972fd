#pragma once

#include <optional>
#include <string>

#include "base/clock.h"
#include "base/status.h"
#include "kubelet/pods/status.h"

namespace trireme::kubelet {

/// How far the stop of one container has come. It is kept in the pod's folder, so that the next kubelet resumes the
/// grace period. Times are of the monotonic clock and files are not synced, because no container outlives the boot.
/// If a file cannot be written, the next kubelet grants the whole period again.
class StopRecord {
 public:
  /// Reads the container's record, if there is one.
  StopRecord(const std::string& root_dir, const std::string& pod_uid, const std::string& container_id,
             const Clock& clock);

  /// Begins a grace period. One that has begun before is only shortened, to at most `grace` from now.
  void begin(Duration grace, const std::optional<PodFailure>& failure = std::nullopt);
  void finish_hook() const;
  void remove() const;

  bool has_begun() const { return has_begun_; }
  bool is_hook_finished() const;
  Duration elapsed() const { return clock_.monotonic() - began_; }
  Seconds remaining() const;
  /// Whether the kubelet may go on to what would kill the container, after an attempt to stop it: the container has
  /// ended, or the runtime has refused and the grace period is over.
  bool permits_force(const Status& stopped) const;
  /// Why the node ends the container's pod: an eviction, for example.
  const std::optional<PodFailure>& failure() const { return failure_; }

 private:
  const std::string folder_;
  const Clock& clock_;
  bool has_begun_ = false;
  Duration began_ = clock_.monotonic();
  Duration deadline_ = began_;
  std::optional<PodFailure> failure_;
};

}  // namespace trireme::kubelet
