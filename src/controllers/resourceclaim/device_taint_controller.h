#pragma once

#include <optional>
#include <string>

#include "api/types/corev1.h"
#include "api/types/resourcev1.h"
#include "controllers/runtime/controller.h"

namespace trireme::controllers {

/// Deletes the pods that use a device with a NoExecute taint which their claim does not tolerate (any longer). Keys are
/// those of ResourceClaims.
/// https://kubernetes.io/docs/concepts/scheduling-eviction/dynamic-resource-allocation/#device-taints-and-tolerations
class DeviceTaintController final : public Controller {
 public:
  explicit DeviceTaintController(const ControllerContext& context);
  Result<Outcome> reconcile(const std::string& key) override;

 private:
  /// Nothing when the claim's pods may stay.
  std::optional<WallTime> eviction_time(const api::resourcev1::AllocationResult& allocation);

  client::Informer<api::corev1::Pod>& pods_;
  client::Informer<api::resourcev1::ResourceClaim>& claims_;
  client::Informer<api::resourcev1::ResourceSlice>& slices_;
  client::EventRecorder events_;
};

}  // namespace trireme::controllers
