#pragma once

#include "api/selectors.h"
#include "api/types/corev1.h"
#include "api/types/policyv1.h"

/// Which pods a Service or a PodDisruptionBudget selects. The two differ in what an empty selector means.
namespace trireme::api {

inline LabelSelector service_selector(const corev1::Service& service) {
  return service.spec.selector.empty() ? LabelSelector::nothing() : LabelSelector::from_map(service.spec.selector);
}

inline LabelSelector budget_selector(const policyv1::PodDisruptionBudget& budget) {
  if (!budget.spec.selector) return LabelSelector::nothing();
  return LabelSelector::from(*budget.spec.selector).value_or(LabelSelector::nothing());
}

}  // namespace trireme::api
