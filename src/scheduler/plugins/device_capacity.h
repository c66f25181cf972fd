#pragma once

#include <optional>

#include "api/types/resourcev1.h"

namespace trireme::scheduler::plugins {

/// How much of each capacity of a device a request takes, rounded up as the capacity's policy demands. Nothing when the
/// device lacks a requested capacity or has too little of it, or when the policy does not allow the amount.
/// https://kubernetes.io/docs/concepts/scheduling-eviction/dynamic-resource-allocation/#consumable-capacity
std::optional<api::Map<Quantity>> capacity_taken(const api::resourcev1::Device& device,
                                                 const api::resourcev1::CapacityRequirements* requested);

}  // namespace trireme::scheduler::plugins
