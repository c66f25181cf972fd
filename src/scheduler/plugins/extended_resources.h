#pragma once

#include <map>
#include <string>
#include <vector>

#include "client/informer.h"
#include "scheduler/plugins/device_allocator.h"
#include "scheduler/pod_info.h"

/// Extended resources, such as `example.com/gpu`, that the devices of a DeviceClass provide.
/// https://kubernetes.io/docs/concepts/scheduling-eviction/dynamic-resource-allocation/#extended-resource
namespace trireme::scheduler::plugins {

using ClassesByResource = std::map<std::string, DeviceClassPointer>;

/// The class for each of the requested resources that has one. Of two classes that name a resource the newer counts.
ClassesByResource classes_providing(const Resources& requests,
                                    const client::Informer<api::resourcev1::DeviceClass>& classes);

struct ExtendedClaim {
  ResourceClaimPointer claim;  ///< Not created yet.
  std::vector<api::corev1::ContainerExtendedResourceRequest> mappings;
};
/// The claim for the pod's requests of these resources. An init container reuses the devices of later containers.
ExtendedClaim extended_claim(const api::corev1::Pod& pod, const ClassesByResource& classes);

}  // namespace trireme::scheduler::plugins
