#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "api/pod_resources.h"
#include "api/types/resourcev1.h"

/// What the devices of a ResourceClaim count against a ResourceQuota.
namespace trireme::api::quota {

/// Finds the objects on which a claim's usage of extended resources depends. A missing object is null.
struct DeviceLookup {
  std::function<std::shared_ptr<const resourcev1::DeviceClass>(const std::string& name)> device_class;
  std::function<std::shared_ptr<const corev1::Pod>(const std::string& ns, const std::string& name)> pod;
  std::function<std::vector<std::shared_ptr<const resourcev1::ResourceClaim>>(const std::string& ns)> claims;
};

/// Devices by class. A request for all devices counts as the most that a claim can get, and alternatives as the
/// largest for each class.
ResourceList device_usage(const resourcev1::ResourceClaim& claim);

/// The same devices as requests of the extended resources that their classes provide.
ResourceList extended_resource_usage(const resourcev1::ResourceClaim& claim, const DeviceLookup& lookup);

/// The pod whose requests of extended resources the claim serves, or null. Only one claim serves a pod, because a user
/// can create others that look the same.
std::shared_ptr<const corev1::Pod> pod_served_by(const resourcev1::ResourceClaim& claim, const DeviceLookup& lookup);

}  // namespace trireme::api::quota
