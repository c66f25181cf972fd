#include "apiserver/admission/mountable_secrets.h"

#include <fmt/format.h>

#include <algorithm>
#include <vector>

namespace trireme::apiserver::admission {
namespace {

struct SecretUse {
  std::string secret;
  std::string place;  ///< The beginning of upstream's message.
};

template <typename Container>
void add_uses(const Container& container, std::string_view kind, std::vector<SecretUse>& uses) {
  for (const auto& variable : container.env) {
    if (!variable.value_from || !variable.value_from->secret_key_ref) continue;
    uses.push_back({variable.value_from->secret_key_ref->local_object_reference.name,
                    fmt::format("{} {} with envVar {} referencing", kind, container.name, variable.name)});
  }
  for (const auto& source : container.env_from) {
    if (!source.secret_ref) continue;
    uses.push_back({source.secret_ref->local_object_reference.name,
                    fmt::format("{} {} with envFrom referencing", kind, container.name)});
  }
}

std::vector<SecretUse> secret_uses(const api::corev1::PodSpec& spec, bool ephemeral) {
  std::vector<SecretUse> uses;
  if (ephemeral) {
    for (const auto& each : spec.ephemeral_containers)
      add_uses(each.ephemeral_container_common, "ephemeral container", uses);
    return uses;
  }
  for (const auto& volume : spec.volumes) {
    if (volume.volume_source.secret) uses.push_back({volume.volume_source.secret->secret_name, "volume with"});
  }
  for (const auto& each : spec.init_containers) add_uses(each, "init container", uses);
  for (const auto& each : spec.containers) add_uses(each, "container", uses);
  return uses;
}

bool enforces_mountable_secrets(const api::corev1::ServiceAccount& account) {
  constexpr std::string_view kTrue[] = {"1", "t", "T", "true", "True", "TRUE"};  // as Go parses a bool
  return std::ranges::count(kTrue, account.metadata.annotations.get("kubernetes.io/enforce-mountable-secrets")) > 0;
}

}  // namespace

std::string unmountable_secret(const api::corev1::Pod& pod, const api::corev1::ServiceAccount& account,
                               bool ephemeral) {
  if (!enforces_mountable_secrets(account)) return {};
  const std::string refusal =
      fmt::format("is not allowed because service account {} does not reference that", account.metadata.name);
  for (const SecretUse& use : secret_uses(pod.spec, ephemeral)) {
    if (std::ranges::count(account.secrets, use.secret, &api::corev1::ObjectReference::name) == 0)
      return fmt::format("{} secret.secretName=\"{}\" {} secret", use.place, use.secret, refusal);
  }
  for (size_t i = 0; !ephemeral && i < pod.spec.image_pull_secrets.size(); ++i) {
    const std::string& name = pod.spec.image_pull_secrets[i].name;
    if (std::ranges::count(account.image_pull_secrets, name, &api::corev1::LocalObjectReference::name) == 0)
      return fmt::format("imagePullSecrets[{}].name=\"{}\" {} imagePullSecret", i, name, refusal);
  }
  return {};
}

}  // namespace trireme::apiserver::admission
