#pragma once

#include "base/result.h"
#include "node/settings.h"

/// SELinux on a node. The types are those that container-selinux and the reference policy give containerd's and the
/// kubelet's usual paths.
namespace trireme::node {

/// Whether SELinux is enabled, with a policy that has the types of containers.
bool has_container_policy();

/// Whether containerd is to confine pods. By default it does wherever it can, except in an installation whose pods
/// have run unconfined. Fails if the settings ask for it on a host that cannot.
Result<bool> confines_pods(const NodeSettings& node);

/// Labels the shipped programs, and the folders that containerd and pods use. Does nothing without such a policy.
Status label_node_folders(const NodeSettings& node);

}  // namespace trireme::node
