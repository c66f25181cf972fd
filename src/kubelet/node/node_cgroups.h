#pragma once

#include "api/types/corev1.h"
#include "base/result.h"
#include "kubelet/options.h"
#include "linux/cgroup.h"

namespace trireme::kubelet {

/// Creates the groups above the pods' own, and enforces what is reserved: all pods together get the CPU weight, memory
/// and processes that `capacity` leaves them, and best-effort pods the least share of the CPU.
/// https://kubernetes.io/docs/tasks/administer-cluster/reserve-compute-resources/
Status set_up_node_cgroups(const linux::Cgroups& cgroups, const KubeletOptions& options,
                           const api::Map<Quantity>& capacity);

}  // namespace trireme::kubelet
