#pragma once

#include "api/types/corev1.h"
#include "kubelet/resources/allocator.h"
#include "kubelet/resources/resource_claims.h"

namespace trireme::kubelet {

/// Adds to each container's status the health of the devices that it has from device plugins and from claims. Either
/// source may be null.
void report_device_health(const api::corev1::Pod& pod, const Allocator* allocator, const ResourceClaims* claims,
                          api::corev1::PodStatus& status);

}  // namespace trireme::kubelet
