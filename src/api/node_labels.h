#pragma once

#include <algorithm>
#include <string_view>

namespace trireme::api {

/// Whether a kubelet may set or change this label on its own node. Most labels of Kubernetes' domains are reserved.
inline bool kubelet_may_set_label(std::string_view label) {
  const size_t slash = label.find('/');
  const std::string_view prefix = slash == std::string_view::npos ? std::string_view() : label.substr(0, slash);
  const auto within = [&](std::string_view domain) {
    return prefix == domain || (prefix.ends_with(domain) && prefix[prefix.size() - domain.size() - 1] == '.');
  };
  if (!within("kubernetes.io") && !within("k8s.io")) return true;
  if (within("node-restriction.kubernetes.io")) return false;
  if (within("kubelet.kubernetes.io") || within("node.kubernetes.io")) return true;
  static constexpr std::string_view kAllowed[] = {
      "kubernetes.io/hostname",
      "kubernetes.io/os",
      "kubernetes.io/arch",
      "beta.kubernetes.io/os",
      "beta.kubernetes.io/arch",
      "beta.kubernetes.io/instance-type",
      "failure-domain.beta.kubernetes.io/region",
      "failure-domain.beta.kubernetes.io/zone",
      "topology.kubernetes.io/region",
      "topology.kubernetes.io/zone",
  };
  return std::ranges::find(kAllowed, label) != std::end(kAllowed);
}

}  // namespace trireme::api
