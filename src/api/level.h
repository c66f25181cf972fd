#pragma once

#include <bitset>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/scheme.h"
#include "base/result.h"

namespace trireme::api {

/// A behaviour that an API server which emulates an older release does not have. The value is the minor version that
/// introduced it.
enum class Feature {
  kEndpointsDeprecation = 33,
  kInPlaceResize = 33,
  kNodeAudienceRestriction = 33,
  kNodeSelectorLabelValues = 33,
  kPodGeneration = 33,
  kProcMountType = 33,
  kRelaxedDnsSearches = 33,
  kSeLinuxChangePolicy = 33,
  kServiceCidrs = 33,
  kStatefulSetServiceName = 33,
  kSupplementalGroupsPolicy = 33,
  kUserNamespaces = 33,
  kZeroSleep = 33,

  kDroppedRestartPolicy = 34,
  kDynamicResourceAllocation = 34,
  kNoAppArmorAnnotations = 34,
  kNodeReadsServiceAccounts = 34,
  kPodLevelResources = 34,
  kPodObservedGeneration = 34,
  kPreferSameNode = 34,
  kScaleTargetVersion = 34,
  kSpreadSelectorMerge = 34,
  kStatefulSetTemplates = 34,
  kVolumeAttributesClass = 34,

  kAutoscalerTolerance = 35,
  kClearedNomination = 35,
  kContainerRestartRules = 35,
  kCreateVerbForStreams = 35,
  kCsiTokensInSecrets = 35,
  kEnvFiles = 35,
  kHostnameOverride = 35,
  kImageVolumes = 35,
  kMutableVolumeLimit = 35,
  kPodTopologyLabels = 35,
  kPreferCloseDeprecation = 35,
  kQuotaWarnings = 35,
  kRewordedErrors = 35,  ///< Some messages and causes differ, while the same objects are valid.
  kTerminatingReplicas = 35,
  kUnnamedTaints = 35,  ///< The scheduler's messages do not show a node's taints to the owners of pods.

  kConstrainedImpersonation = 36,
  kDefinitionObservedGeneration = 36,
  /// Shared capacity, partitions, taints, binding conditions and extended resources of devices.
  kDeviceExtensions = 36,
  kExternalIpsDeprecation = 36,
  kGranularClaimStatus = 36,
  kInitContainerResize = 36,
  kMutableSuspendedJobs = 36,
  kMutatingAdmissionPolicy = 36,
  kNodeDeclaredFeatures = 36,
  kNumberFormats = 36,  ///< Custom resources' numbers must fit their format, such as int32.
  kPodLevelResize = 36,
  kRelaxedServiceNames = 36,
  kResizeValidator = 36,
  kResourceHealth = 36,
  kRestartAllContainers = 36,
  kServiceCidrStatusWiping = 36,
  kStatusPages = 36,
  kStrictAddresses = 36,
};

/// The Kubernetes release whose behaviour an API server has: that of level.tsv, or an older one (--emulated-version).
struct Level {
  static constexpr int kOldest = 32;
  static constexpr int kNewest = 36;

  int minor = kNewest;
  std::optional<bool> image_volume_gate = {};  ///< The feature gate ImageVolume, if it is given.
  std::bitset<128> switched_off = {};          ///< By the index in `api::resources()`: --runtime-config.

  /// `version` is "1.33", upstream's "kube=1.33", or empty for the newest. `gates` are the items of --feature-gates,
  /// such as "ImageVolume=true". BadRequest names the flag and the values that are possible.
  static Result<Level> parse(std::string_view version, const std::vector<std::string>& gates = {});
  /// Logs those of `gates` that `parse` ignores.
  static void log_fixed_gates(const std::vector<std::string>& gates);

  /// Applies the items of --runtime-config, such as "batch/v1=false", "api/all=false" or "apps/v1/daemonsets=false".
  /// The most specific item decides. An item that names nothing that this server has is logged.
  Status apply_runtime_config(const std::vector<std::string>& items);

  bool has(Feature feature) const { return minor >= static_cast<int>(feature); }
  bool has_image_volumes() const { return image_volume_gate.value_or(has(Feature::kImageVolumes)); }
  bool serves(const ResourceInfo& resource, std::string_view subresource = {}) const;
  /// Copies of the `api::resources()` that are served, without the subresources that are not.
  std::vector<ResourceInfo> served_resources() const;
};

}  // namespace trireme::api
