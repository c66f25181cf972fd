#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <vector>

#include "api/types/corev1.h"
#include "kubelet/node/thresholds.h"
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
std::optional<PodFailure> kernel_refusal(const api::corev1::Pod& pod, bool apparmor_enabled,
                                         const std::vector<std::string>& allowed_sysctls = {});

/// "Net" or "IPC" for a sysctl, or a pattern that ends with "*", of such a namespace; empty for one of the whole
/// machine.
std::string_view sysctl_namespace(const std::string& name);

/// The same for what the runtime cannot do, and without which the pod would run with fewer devices or more rights than
/// it asks for. Pure.
std::optional<PodFailure> runtime_refusal(const api::corev1::Pod& pod, const cri::RuntimeFeatures& features);

/// Whether the pod or one of its containers has seLinuxOptions that are not empty.
bool has_selinux_options(const api::corev1::Pod& pod);

/// The same as `refusal` for a node under pressure, which takes critical pods only; if it lacks only memory, all but
/// best-effort ones.
std::optional<PodFailure> pressure_refusal(const api::corev1::Pod& pod, Pressure pressure);

/// Which of the `others` must end so that the critical `pod` fits: as few as possible, and best-effort before burstable
/// before guaranteed ones. Empty when that would not be enough. Pure.
std::vector<std::shared_ptr<const api::corev1::Pod>> victims_for(
    const api::corev1::Pod& pod, std::vector<std::shared_ptr<const api::corev1::Pod>> others,
    const api::corev1::Node& node);

/// Why the node cannot give a running pod the resources that it asks for now: "Infeasible" when the node is too small,
/// "Deferred" when `others` have them. Pure.
std::optional<PodFailure> resize_refusal(const api::corev1::Pod& pod,
                                         std::span<const std::shared_ptr<const api::corev1::Pod>> others,
                                         const api::corev1::Node& node);

/// Nothing of the pod has been started anywhere: it is to be admitted first.
bool awaits_admission(const api::corev1::Pod& pod);

}  // namespace trireme::kubelet
