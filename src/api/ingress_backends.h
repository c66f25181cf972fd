#pragma once

#include <vector>

#include "api/types/networkingv1.h"

namespace trireme::api {

/// The backends that are Services: the default one, then those of the rules. They point into `ingress`.
inline std::vector<const networkingv1::IngressServiceBackend*> service_backends(const networkingv1::Ingress& ingress) {
  std::vector<const networkingv1::IngressServiceBackend*> backends;
  const auto add = [&](const networkingv1::IngressBackend& backend) {
    if (backend.service) backends.push_back(backend.service.get());
  };
  if (ingress.spec.default_backend) add(*ingress.spec.default_backend);
  for (const auto& rule : ingress.spec.rules) {
    if (!rule.ingress_rule_value.http) continue;
    for (const auto& path : rule.ingress_rule_value.http->paths) add(path.backend);
  }
  return backends;
}

}  // namespace trireme::api
