#include "policy/offline_rules.h"

#include <utility>

#include "base/log.h"
#include "linux/file.h"

namespace trireme::policy {

Status OfflineRules::admit(const Model::Pod& pod, const std::vector<Address>& addresses) {
  if (!model_) {
    TRY_ASSIGN(const SavedPolicies saved, SavedPolicies::read(file_));
    model_ = std::make_unique<Model>(node_name_);
    for (const auto& ns : saved.namespaces) model_->set_namespace(ns);
    for (const auto& policy : saved.policies) model_->set_policy(policy);
    log::warning("Static pods start under the saved network policies", {{"policies", saved.policies.size()}});
  }
  pods_[pod->metadata.uid] = pod;
  // A pod that has outlived the last process keeps its rules, which know its peers on other nodes.
  if (!model_->has_policies() || applier_.isolates(addresses)) return {};
  model_->set_sandbox(pod->metadata.uid, addresses);
  model_->set_pod(pod);
  has_ended_ = false;
  return applier_.replace_offline(model_->everything());
}

void OfflineRules::forget(const std::string& uid) {
  const auto forgotten = pods_.extract(uid);
  if (!forgotten || !model_) return;
  // The next pod that gets the address replaces the rules before it runs.
  model_->set_sandbox(uid, {});
  model_->remove_pod(forgotten.mapped()->metadata.namespace_, forgotten.mapped()->metadata.name, uid);
}

void OfflineRules::hand_over(Model& model) const {
  for (const auto& [uid, pod] : pods_) model.set_pod(pod);
}

Status OfflineRules::end() {
  if (has_ended_) return {};
  TRY(applier_.remove_offline());
  model_.reset();
  has_ended_ = true;
  return {};
}

void PolicySaver::save(const std::function<SavedPolicies()>& present, bool is_last) {
  constexpr Duration kPausePerByte = std::chrono::microseconds(500);  // At most 170 MB a day.
  if (!is_outdated_ || (!is_last && clock_->monotonic() < paused_until_)) return;
  is_outdated_ = false;
  const std::string text = present().text();
  if (const Status written = linux::update_file(file_, text); !written.ok()) {
    log::warning("Cannot save the network policies, so static pods will need an API server", {{"error", written}});
    static_cast<void>(linux::remove_tree(file_));
  }
  const Duration pause = kPausePerByte * static_cast<int64_t>(text.size());
  paused_until_ = clock_->monotonic() + pause;
  timer_ = clock_->call_after(pause, wake_);
}

}  // namespace trireme::policy
