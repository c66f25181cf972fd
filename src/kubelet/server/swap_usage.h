#pragma once

#include <cstdint>
#include <string>

#include "kubelet/node/machine.h"
#include "kubelet/pods/node_services.h"
#include "kubelet/spec/resources.h"

namespace trireme::kubelet {

/// The swap that the node, its pods and their containers use. No control group is read while the node uses none.
class SwapUsage {
 public:
  explicit SwapUsage(const NodeServices& node)
      : space_(swap_space()), cgroups_(node.cgroups && space_.used_bytes > 0 ? &*node.cgroups : nullptr) {}

  const SwapSpace& of_node() const { return space_; }
  uint64_t of_pod(const std::string& pod_group) const {
    return cgroups_ != nullptr ? cgroups_->details(pod_group).swap_bytes : 0;
  }
  uint64_t of_container(const std::string& pod_group, const std::string& container_id) const {
    return cgroups_ != nullptr ? cgroups_->details(container_cgroup(*cgroups_, pod_group, container_id)).swap_bytes : 0;
  }

 private:
  SwapSpace space_;
  const linux::Cgroups* cgroups_;
};

}  // namespace trireme::kubelet
