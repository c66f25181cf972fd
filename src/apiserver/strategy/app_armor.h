#pragma once

#include "api/types/corev1.h"
#include "api/validation/field.h"
#include "apiserver/strategy/warning_list.h"

/// A container's AppArmor profile is stored in a field, and for kubelets before 1.30 in an annotation of the pod.
/// https://kubernetes.io/docs/tutorials/security/apparmor/
namespace trireme::apiserver::strategy {

/// Fills in the fields of a new pod from its annotations, where it has only these.
/// `annotate`: also writes annotations for fields, as releases before 1.34 do.
void sync_app_armor(api::corev1::Pod& pod, bool annotate);

/// A warning for each container of a template or a new pod whose annotation has no field beside it. A pod has to be
/// checked before `sync_app_armor`.
WarningList app_armor_warnings(const api::metav1::ObjectMeta& metadata, const api::corev1::PodSpec& spec,
                               const api::validation::Path& at = {});

}  // namespace trireme::apiserver::strategy
