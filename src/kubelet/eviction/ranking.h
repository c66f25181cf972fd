#pragma once

#include <map>
#include <memory>
#include <string>
#include <vector>

#include "api/types/corev1.h"
#include "kubelet/node/thresholds.h"

namespace trireme::kubelet {

/// A pod, and how much it uses of the resource that is short.
struct Consumer {
  std::shared_ptr<const api::corev1::Pod> pod;
  uint64_t usage = 0;
  std::map<std::string, uint64_t> containers = {};
};

/// The pod to evict first: of memory and disk those that use more than they request; then by priority; then by use
/// beyond the request. Never a critical pod; null when there is no other. Pure.
const Consumer* first_to_evict(const std::vector<Consumer>& consumers, std::string_view resource);

/// The message of the pod's status and event, in upstream's words.
std::string eviction_message(const Breach& breach, const Consumer& victim);
/// The same facts for programs, as the annotations of that event.
std::map<std::string, std::string> eviction_annotations(const Breach& breach, const Consumer& victim);

}  // namespace trireme::kubelet
