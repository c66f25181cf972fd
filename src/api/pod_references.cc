#include "api/pod_references.h"

#include <algorithm>

namespace trireme::api {
namespace {

using corev1::PersistentVolume;
using corev1::Pod;

/// Calls `test` with every container of the pod, whatever its kind; true as soon as it returns true.
template <typename Test>
bool any_container(const Pod& pod, Test test) {
  auto matches = [&](const auto& container) { return test(container.env, container.env_from); };
  return std::any_of(pod.spec.containers.begin(), pod.spec.containers.end(), matches) ||
         std::any_of(pod.spec.init_containers.begin(), pod.spec.init_containers.end(), matches) ||
         std::any_of(
             pod.spec.ephemeral_containers.begin(), pod.spec.ephemeral_containers.end(), [&](const auto& container) {
               return test(container.ephemeral_container_common.env, container.ephemeral_container_common.env_from);
             });
}

/// Calls `test` with the reference, perhaps unset, to the secret that a volume driver mounts with. `source` is a pod's
/// VolumeSource or a PersistentVolumeSource. False for drivers without such a reference.
template <typename Source, typename Test>
bool test_driver_secret(const Source& source, Test test) {
  if (source.cephfs) return test(source.cephfs->secret_ref);
  if (source.cinder) return test(source.cinder->secret_ref);
  if (source.flex_volume) return test(source.flex_volume->secret_ref);
  if (source.rbd) return test(source.rbd->secret_ref);
  if (source.scale_io) return test(source.scale_io->secret_ref);
  if (source.iscsi) return test(source.iscsi->secret_ref);
  if (source.storageos) return test(source.storageos->secret_ref);
  return source.csi && test(source.csi->node_publish_secret_ref);
}

/// Calls `test` with the name of every secret the pod's spec uses; true as soon as it returns true.
template <typename Test>
bool any_secret(const Pod& pod, Test test) {
  for (const auto& reference : pod.spec.image_pull_secrets) {
    if (test(reference.name)) return true;
  }
  for (const auto& volume : pod.spec.volumes) {
    const auto& source = volume.volume_source;
    if (source.secret && test(source.secret->secret_name)) return true;
    if (source.projected) {
      for (const auto& part : source.projected->sources) {
        if (part.secret && test(part.secret->local_object_reference.name)) return true;
      }
    }
    if (source.azure_file && test(source.azure_file->secret_name)) return true;
    if (test_driver_secret(source, [&](const auto& reference) { return reference && test(reference->name); }))
      return true;
  }
  return any_container(pod, [&](const auto& env, const auto& env_from) {
    for (const auto& variable : env) {
      const auto& from = variable.value_from;
      if (from && from->secret_key_ref && test(from->secret_key_ref->local_object_reference.name)) return true;
    }
    for (const auto& source : env_from) {
      if (source.secret_ref && test(source.secret_ref->local_object_reference.name)) return true;
    }
    return false;
  });
}

/// The same for config maps.
template <typename Test>
bool any_config_map(const Pod& pod, Test test) {
  for (const auto& volume : pod.spec.volumes) {
    const auto& source = volume.volume_source;
    if (source.config_map && test(source.config_map->local_object_reference.name)) return true;
    if (source.projected) {
      for (const auto& part : source.projected->sources) {
        if (part.config_map && test(part.config_map->local_object_reference.name)) return true;
      }
    }
  }
  return any_container(pod, [&](const auto& env, const auto& env_from) {
    for (const auto& variable : env) {
      const auto& from = variable.value_from;
      if (from && from->config_map_key_ref && test(from->config_map_key_ref->local_object_reference.name)) return true;
    }
    for (const auto& source : env_from) {
      if (source.config_map_ref && test(source.config_map_ref->local_object_reference.name)) return true;
    }
    return false;
  });
}

/// The same for claims.
template <typename Test>
bool any_claim(const Pod& pod, Test test) {
  for (const auto& volume : pod.spec.volumes) {
    const auto& source = volume.volume_source;
    if (source.persistent_volume_claim && test(source.persistent_volume_claim->claim_name)) return true;
    if (source.ephemeral && test(pod.metadata.name + "-" + volume.name)) return true;
  }
  return false;
}

auto equals(std::string_view name) {
  return [name](std::string_view used) { return used == name; };
}

}  // namespace

bool pod_uses_secret(const Pod& pod, std::string_view name) { return any_secret(pod, equals(name)); }
bool pod_uses_config_map(const Pod& pod, std::string_view name) { return any_config_map(pod, equals(name)); }
bool pod_uses_claim(const Pod& pod, std::string_view name) { return any_claim(pod, equals(name)); }

std::vector<std::string> claims_used_by(const Pod& pod) {
  std::vector<std::string> names;
  any_claim(pod, [&](std::string_view name) {
    names.emplace_back(name);
    return false;
  });
  return names;
}

std::string_view object_used_by(const Pod& pod) {
  const auto any = [](std::string_view name) { return !name.empty(); };
  if (!pod.spec.service_account_name.empty()) return "a service account";
  if (any_secret(pod, any)) return "secrets";
  if (any_config_map(pod, any)) return "configmaps";
  for (const auto& volume : pod.spec.volumes) {
    const auto& source = volume.volume_source;
    if (source.projected && std::ranges::any_of(source.projected->sources, [](const auto& part) {
          return static_cast<bool>(part.cluster_trust_bundle);
        })) {
      return "clustertrustbundles";
    }
    if (source.projected && std::ranges::any_of(source.projected->sources, [](const auto& part) {
          return static_cast<bool>(part.service_account_token);
        })) {
      return "serviceaccounts (via projected volumes)";
    }
    if (source.persistent_volume_claim) return "persistentvolumeclaims";
    if (source.ephemeral) return "persistentvolumeclaims (via ephemeral volumes)";
    if (source.csi) return "csidrivers (via CSI volumes)";
    if (source.glusterfs) return "endpoints (via glusterFS volumes)";
  }
  if (!pod.spec.resource_claims.empty()) return "resourceclaims";
  return {};
}

bool volume_uses_secret(const PersistentVolume& volume, std::string_view ns, std::string_view name) {
  const std::string_view own = volume.spec.claim_ref ? std::string_view(volume.spec.claim_ref->namespace_) : "";
  // Without a namespace the claim's is meant.
  const auto is = [&](const auto& reference) {
    return reference && reference->name == name && (reference->namespace_.empty() ? own : reference->namespace_) == ns;
  };
  const auto& source = volume.spec.persistent_volume_source;
  if (source.azure_file) {
    const auto& given = source.azure_file->secret_namespace;
    return source.azure_file->secret_name == name && (given && !given->empty() ? std::string_view(*given) : own) == ns;
  }
  if (test_driver_secret(source, is)) return true;
  return source.csi && (is(source.csi->node_stage_secret_ref) || is(source.csi->node_expand_secret_ref));
}

}  // namespace trireme::api
