#pragma once

#include <string_view>

#include "api/object.h"
#include "api/types/corev1.h"

namespace trireme::apiserver::admission {

/// The pods that a workload will make. The pointers are null for other kinds.
struct TemplateView {
  const api::metav1::ObjectMeta* metadata = nullptr;
  const api::corev1::PodSpec* spec = nullptr;
  std::string_view path;  ///< Of `spec` in the workload.
};

TemplateView template_of(const api::Object& object);

}  // namespace trireme::apiserver::admission
