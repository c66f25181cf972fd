#pragma once

#include <string>

#include "api/types/corev1.h"

namespace trireme::apiserver::admission {

/// Why the pod may not use one of its secrets: its service account has the annotation
/// kubernetes.io/enforce-mountable-secrets, and does not list that secret. Empty if the pod may use them all.
/// `ephemeral`: the ephemeral containers are checked instead of the rest, because they are added later.
std::string unmountable_secret(const api::corev1::Pod& pod, const api::corev1::ServiceAccount& account, bool ephemeral);

}  // namespace trireme::apiserver::admission
