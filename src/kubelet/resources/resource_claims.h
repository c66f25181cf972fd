#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "base/task_pool.h"
#include "client/client.h"
#include "kubelet/plugins/plugin_watcher.h"
#include "kubelet/resources/driver_health.h"
#include "kubelet/support/pod_files.h"

namespace trireme::kubelet {

/// A ResourceClaim of a pod, as far as one driver serves it.
struct PreparedClaim {
  struct Device {
    std::vector<std::string> requests;  ///< Empty: all of the claim's.
    std::string pool;
    std::string name;
    std::vector<std::string> cdi_ids;
    std::string share_id;  ///< Empty unless several claims can share the device.
  };
  std::string entry;  ///< Its name in the pod's `spec.resourceClaims`; empty for the claim of extended resources.
  std::string ns;
  std::string name;
  std::string uid;
  std::string driver;
  std::vector<Device> devices;
};

/// The node's side of dynamic resource allocation: has DRA drivers prepare the claims of a pod before it starts, and
/// undo that when the last pod that uses a claim has ended. Thread-safe.
/// https://kubernetes.io/docs/concepts/scheduling-eviction/dynamic-resource-allocation/
class ResourceClaims final : public PluginHandler {
 public:
  /// `on_health` is called when `health_of` may have changed; it only takes note.
  ResourceClaims(
      const std::string& root_dir, std::string node_name, client::Client client, std::shared_ptr<Clock> clock,
      TaskPool& pool, std::function<void()> on_health = [] {});

  Status add(const Plugin& plugin) override;
  /// Deletes the driver's ResourceSlices unless it comes back within half a minute.
  void remove(const Plugin& plugin) override;
  /// Does the same for each driver that has slices of this node, because it may have gone while no kubelet ran.
  void expect_drivers();

  /// Does nothing for a pod whose claims this process has prepared.
  Status prepare(const api::corev1::Pod& pod);
  /// After a failure the claims stay recorded, for another call.
  Status unprepare(const std::string& pod_uid);
  /// The claims that a container refers to, each with the devices of the requests that it names. The claim for the
  /// pod's extended resources is among them.
  std::vector<PreparedClaim> of(const api::corev1::Pod& pod, const api::corev1::Container& container) const;
  /// The same for one reference.
  std::vector<PreparedClaim> of(const std::string& pod_uid, const api::corev1::ResourceClaim& wanted) const;
  api::corev1::ResourceHealth health_of(const std::string& driver, const PreparedClaim::Device& device) const;

 private:
  struct PodClaims {
    std::vector<PreparedClaim> claims;
    bool prepared = false;
  };
  Result<std::vector<PreparedClaim>> find_claims(const api::corev1::Pod& pod);
  Result<Plugin> driver(const std::string& name) const;
  Status record(const std::string& pod_uid, PodClaims claims);
  /// Fails while an earlier claim of the same name is prepared: it probably holds the same devices.
  Status check_no_predecessor(const PreparedClaim& claim) const;
  bool is_used_by_others(const PreparedClaim& claim, const std::string& pod_uid) const;
  /// Keeps a claim from being prepared and unprepared at once. A driver that hangs holds up only the pods that use it.
  std::vector<std::unique_lock<std::mutex>> lock_drivers(const std::vector<PreparedClaim>& claims);
  void delete_slices(const std::string& driver);
  void delete_slices_later(const std::string& driver);

  const std::string node_name_;
  client::Client client_;
  const std::shared_ptr<Clock> clock_;
  TaskPool& pool_;
  const std::function<void()> on_health_;
  const PodFiles files_;
  mutable std::mutex mutex_;
  std::map<std::string, std::mutex> calling_;                    ///< By driver; each is taken before `mutex_`.
  std::map<std::string, PodClaims> pods_;                        ///< By uid.
  std::map<std::string, std::vector<Plugin>> drivers_;           ///< By name; two during a rolling update.
  std::map<std::string, std::unique_ptr<Clock::Timer>> wipes_;   ///< By driver.
  std::unique_ptr<Clock::Timer> next_listing_;                   ///< Repeats `expect_drivers` after a failure.
  std::map<std::string, std::unique_ptr<DriverHealth>> health_;  ///< By socket.
};

}  // namespace trireme::kubelet
