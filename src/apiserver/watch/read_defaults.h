#pragma once

#include "api/object.h"
#include "api/types/corev1.h"

namespace trireme::apiserver {

/// Fills in the fields that every write sets, for an object that was last written before they existed. An update would
/// otherwise be refused for changing them.
void apply_read_defaults(api::Object& object);

/// dataSource and dataSourceRef name the same thing unless another namespace is meant (KEP-1495).
void sync_data_sources(api::corev1::PersistentVolumeClaimSpec& spec);

}  // namespace trireme::apiserver
