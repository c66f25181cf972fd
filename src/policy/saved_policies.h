#pragma once

#include <memory>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "api/types/networkingv1.h"
#include "base/result.h"

namespace trireme::policy {

/// What a node keeps on its disk, so that static pods can start under their policies without an API server.
struct SavedPolicies {
  std::vector<std::shared_ptr<const api::networkingv1::NetworkPolicy>> policies;
  std::vector<std::shared_ptr<const api::corev1::Namespace>> namespaces;

  /// Only names, labels and specs, in a fixed order, so that the text changes only with the rules.
  std::string text() const;
  static Result<SavedPolicies> read(const std::string& file);
};

}  // namespace trireme::policy
