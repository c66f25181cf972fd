#pragma once

#include <deque>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "base/clock.h"
#include "base/task_pool.h"
#include "client/client.h"
#include "client/event_recorder.h"
#include "scheduler/pod_info.h"

namespace trireme::scheduler {

/// Writes what the scheduler decides to the API beside the scheduling thread, on a few threads of its own, which
/// end when there is nothing to write. What concerns one pod is written in the order of the calls. A stepped writer has
/// no threads; `step` writes. Thread-safe.
class Writer {
 public:
  enum class Mode { kThreads, kStepped };
  /// Events tell that they come from `host`.
  Writer(client::Client client, std::shared_ptr<client::EventBroadcaster> events, std::shared_ptr<Clock> clock,
         std::string host, Mode mode = Mode::kThreads);
  ~Writer();

  using Task = std::function<void()>;
  /// Runs `task` after what was posted for the pod before.
  void post(const std::string& uid, Task task);

  /// Records that the pod was bound.
  void scheduled(const api::corev1::Pod& pod, const std::string& node);
  /// Records what the pod's binding waits for.
  void awaits(const api::corev1::Pod& pod, const std::string& node, std::string_view reason, std::string_view awaited);

  struct Failure {
    std::string reason;  ///< Of the condition: Unschedulable or SchedulerError.
    std::string message;
    std::string nominated_node;  ///< Empty clears it.
    /// The scheduler may have written this nominated node, although the reported pod does not show it yet.
    std::string nominated_before;
  };
  /// Sets the condition PodScheduled=False unless it is so already, and records the event.
  void report(PodPointer pod, Failure failure);

  /// Deletes `victim` to make room for `preemptor` on its node; calls `failed` when it cannot.
  void preempt(PodPointer victim, PodPointer preemptor, std::string node, Task failed);
  /// Sets `status.nominatedNodeName`, on the caller's thread.
  void nominate(const api::corev1::Pod& pod, const std::string& node);
  /// Takes back the promise of a node.
  void clear_nomination(PodPointer pod);

  /// Stepped writers: does the oldest task on the caller's thread; false when there is none.
  bool step();
  /// Tasks that have not begun.
  size_t waiting() const;
  /// Finishes what is being written and drops the rest. Safe to call twice.
  void stop();

 private:
  void write_report(const api::corev1::Pod& pod, const Failure& failure);
  Status write_preempt(const api::corev1::Pod& victim, const std::string& scheduler);
  /// Events are signed with the name that the pod's profile has.
  client::ActionRecorder recorder_for(const api::corev1::Pod& pod) const;
  /// OK if the pod is gone or was recreated.
  Status try_patch_status(const api::corev1::Pod& pod, const std::string& fields);
  /// Logs a failure.
  void patch_status(const api::corev1::Pod& pod, const std::string& fields);

  client::Client client_;
  const std::shared_ptr<client::EventBroadcaster> events_;
  const std::shared_ptr<Clock> clock_;
  const std::string host_;
  TaskPool pool_;
  std::vector<std::unique_ptr<TaskChain>> lanes_;  ///< What concerns one pod goes through one of them.
  mutable std::mutex mutex_;
  std::deque<Task> stepped_;  ///< In place of the lanes: what `step` does.
};

}  // namespace trireme::scheduler
