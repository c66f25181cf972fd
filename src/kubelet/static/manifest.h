#pragma once

#include <string>
#include <string_view>

#include "api/types/corev1.h"
#include "base/clock.h"
#include "base/result.h"

/// https://kubernetes.io/docs/tasks/configure-pod-container/static-pod/
namespace trireme::kubelet {

/// The pod of a manifest (YAML or JSON) on this node: defaulted, validated, and named "<name>-<node>". Its uid is a
/// hash of the pod and the file's path, so that it survives restarts and changes with any edit that means something.
Result<api::corev1::Pod> parse_static_pod(std::string_view text, const std::string& file, const std::string& node_name);

/// The object by which the API shows a static pod.
api::corev1::Pod mirror_of(const api::corev1::Pod& pod, const api::corev1::Node& node);

}  // namespace trireme::kubelet
