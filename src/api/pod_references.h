#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "api/types/corev1.h"

/// Which other objects a pod or a volume names: what its node may read of them follows from it.
namespace trireme::api {

bool pod_uses_secret(const corev1::Pod& pod, std::string_view name);
bool pod_uses_config_map(const corev1::Pod& pod, std::string_view name);
/// Claims made for ephemeral volumes included.
bool pod_uses_claim(const corev1::Pod& pod, std::string_view name);
std::vector<std::string> claims_used_by(const corev1::Pod& pod);

/// Whether a kubelet that mounts the volume needs the secret. Those that only controllers use (to attach it, to make it
/// larger) do not count.
bool volume_uses_secret(const corev1::PersistentVolume& volume, std::string_view ns, std::string_view name);

/// "a service account", "secrets", "configmaps", "clustertrustbundles", "persistentvolumeclaims" or "resourceclaims"
/// when the pod's spec names any; else empty.
std::string_view object_used_by(const corev1::Pod& pod);

}  // namespace trireme::api
