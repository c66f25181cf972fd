#pragma once

#include <memory>
#include <vector>

#include "api/types/corev1.h"
#include "client/informer.h"

/// The index by which the binder and the scheduler find volumes for a claim, without the volumes of other claims.
namespace trireme::client {

void index_claimable_volumes(Informer<api::corev1::PersistentVolume>& volumes);

/// The volumes that name `claim`.
std::vector<std::shared_ptr<const api::corev1::PersistentVolume>> reserved_volumes(
    const Informer<api::corev1::PersistentVolume>& volumes, const api::corev1::PersistentVolumeClaim& claim);

/// The volumes that name `claim`, and those of its class that name no claim; in the order of their names.
std::vector<std::shared_ptr<const api::corev1::PersistentVolume>> claimable_volumes(
    const Informer<api::corev1::PersistentVolume>& volumes, const api::corev1::PersistentVolumeClaim& claim);

}  // namespace trireme::client
