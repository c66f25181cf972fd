#pragma once

#include "api/types/metav1.h"

namespace trireme::api {

/// The owner that manages the object; null when none does.
inline const metav1::OwnerReference* controller_of(const metav1::ObjectMeta& metadata) {
  for (const metav1::OwnerReference& owner : metadata.owner_references) {
    if (owner.controller.value_or(false)) return &owner;
  }
  return nullptr;
}

inline bool is_controlled_by(const metav1::ObjectMeta& metadata, const metav1::ObjectMeta& owner) {
  const metav1::OwnerReference* controller = controller_of(metadata);
  return controller != nullptr && controller->uid == owner.uid;
}

}  // namespace trireme::api
