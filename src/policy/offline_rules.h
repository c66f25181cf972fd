#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/clock.h"
#include "policy/applier.h"
#include "policy/model.h"
#include "policy/saved_policies.h"

namespace trireme::policy {

/// The rules of static pods that start before the node has reached an API server. They follow from the saved policies,
/// and admit only the peers among those pods. Not thread-safe.
class OfflineRules {
 public:
  OfflineRules(std::string node_name, std::string file, Applier& applier)
      : node_name_(std::move(node_name)), file_(std::move(file)), applier_(applier) {}

  /// Fails if nothing was saved. Then the pod must not run.
  Status admit(const Model::Pod& pod, const std::vector<Address>& addresses);
  void forget(const std::string& uid);
  /// Gives the admitted pods to the model of the cluster's present policies.
  void hand_over(Model& model) const;
  /// Removes the rules, also those of an earlier run, once the present policies are in force.
  Status end();

 private:
  const std::string node_name_;
  const std::string file_;
  Applier& applier_;
  std::unique_ptr<Model> model_;
  std::map<std::string, Model::Pod> pods_;  ///< By uid.
  bool has_ended_ = false;
};

/// Keeps the file of saved policies current. After a write it pauses in proportion to the file's size, which bounds
/// the wear of the disk. Used by one thread.
class PolicySaver {
 public:
  /// `wake` is called on the clock's thread when a pause has ended. With an empty `file` nothing is saved.
  PolicySaver(std::string file, std::shared_ptr<Clock> clock, std::function<void()> wake)
      : file_(std::move(file)), clock_(std::move(clock)), wake_(std::move(wake)) {}

  void note_change() { is_outdated_ = !file_.empty(); }
  /// Calls `present` only if a change is due to be saved. `is_last` ends a pause.
  void save(const std::function<SavedPolicies()>& present, bool is_last);

 private:
  const std::string file_;
  const std::shared_ptr<Clock> clock_;
  const std::function<void()> wake_;
  bool is_outdated_ = !file_.empty();
  Duration paused_until_{};
  std::unique_ptr<Clock::Timer> timer_;
};

}  // namespace trireme::policy
