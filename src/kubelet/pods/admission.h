#pragma once

#include <memory>
#include <optional>
#include <span>

#include "api/types/corev1.h"
#include "kubelet/pods/status.h"

namespace trireme::kubelet {

/// Why this node refuses a pod that was bound to it, perhaps by somebody who is no scheduler: what it asks for is not
/// there, its selector or affinity leaves the node out, a port is taken, or it is for another operating system. The
/// first reason counts, as upstream's kubelet reports it ("OutOfcpu", "NodeAffinity", "NodePorts",
/// "PodOSNotSupported"); nothing when the pod may run. `others`: the pods that are here already. `node` is null while
/// its object is not known: then neither room nor selectors are looked at. Pure.
std::optional<PodFailure> refusal(const api::corev1::Pod& pod,
                                  std::span<const std::shared_ptr<const api::corev1::Pod>> others,
                                  const api::corev1::Node* node);

/// The same for what the pod wants of the kernel: sysctls that could do harm outside it ("SysctlForbidden"), or an
/// AppArmor profile where the node cannot enforce any ("AppArmor"). Pure.
std::optional<PodFailure> kernel_refusal(const api::corev1::Pod& pod, bool apparmor_enabled);

/// The same for fields that this kubelet does not implement, and without which the pod would run with fewer devices or
/// more rights than it asks for. Pure.
std::optional<PodFailure> unsupported_refusal(const api::corev1::Pod& pod);

/// Why the node cannot give a running pod the resources that it asks for now: "Infeasible" when the node is too small,
/// "Deferred" when `others` have them. Pure.
std::optional<PodFailure> resize_refusal(const api::corev1::Pod& pod,
                                         std::span<const std::shared_ptr<const api::corev1::Pod>> others,
                                         const api::corev1::Node& node);

/// Nothing of the pod has been started anywhere: it is to be admitted first.
bool awaits_admission(const api::corev1::Pod& pod);

}  // namespace trireme::kubelet
