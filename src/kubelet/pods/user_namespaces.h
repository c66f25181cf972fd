#pragma once

#include <map>
#include <mutex>
#include <optional>
#include <string>

#include "kubelet/cri/types.h"
#include "kubelet/support/pod_files.h"

namespace trireme::kubelet {

/// Gives each pod with `hostUsers: false` a range of ids of the host that no other pod has. Thread-safe.
/// https://kubernetes.io/docs/concepts/workloads/pods/user-namespaces/
class UserNamespaces {
 public:
  /// `subordinate_ids` is the text of /etc/subuid: the range of its user "kubelet" is used, else all ids from
  /// `ids_per_pod` on. A pod that got its range under another `ids_per_pod` keeps it.
  UserNamespaces(const std::string& root_dir, std::string_view subordinate_ids, uint32_t ids_per_pod);

  /// Does nothing for a pod that has its ids.
  Status assign(const std::string& pod_uid);
  std::optional<cri::IdMapping> find(const std::string& pod_uid) const;
  void release(const std::string& pod_uid);

 private:
  const PodFiles files_;
  const uint32_t ids_per_pod_;
  uint64_t first_ = 0;
  uint64_t end_ = 0;
  mutable std::mutex mutex_;
  std::map<std::string, cri::IdMapping> ranges_;  ///< By pod uid.
};

}  // namespace trireme::kubelet
