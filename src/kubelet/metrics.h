#pragma once

#include <string>
#include <vector>

#include "base/metrics.h"

namespace trireme::kubelet {

/// What the kubelet counts and times, by upstream's names. Thread-safe.
struct KubeletMetrics {
  /// The default buckets of Prometheus' client.
  static std::vector<double> short_bounds() { return {0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10}; }
  static std::vector<double> long_bounds() {
    return {0.5, 1, 2, 3, 4, 5, 6, 8, 10, 20, 30, 45, 60, 120, 300, 600, 1800, 3600};
  }

  metrics::Counters runtime_calls{
      "kubelet_runtime_operations_total", "Calls to the container runtime.", {"operation_type"}};
  metrics::Counters runtime_errors{
      "kubelet_runtime_operations_errors_total", "Calls to the container runtime that failed.", {"operation_type"}};
  metrics::Histograms runtime_durations{"kubelet_runtime_operations_duration_seconds",
                                        "Duration of calls to the container runtime.",
                                        {"operation_type"},
                                        metrics::exponential_bounds(0.005, 2.5, 14)};
  metrics::Histograms pod_starts{
      "kubelet_pod_start_duration_seconds", "Time from first seeing a pod until it runs.", {}, long_bounds()};
  metrics::Histograms pod_syncs{
      "kubelet_pod_worker_duration_seconds", "Duration of one pass over a pod.", {"operation_type"}, short_bounds()};
  metrics::Histograms relists{
      "kubelet_pleg_relist_duration_seconds", "Duration of listing all containers.", {}, short_bounds()};
  metrics::Histograms relist_intervals{
      "kubelet_pleg_relist_interval_seconds", "Time between two such lists.", {}, {1, 2.5, 5, 10, 35, 60}};
  metrics::Histograms cgroup_calls{"kubelet_cgroup_manager_duration_seconds",
                                   "Duration of changes to control groups.",
                                   {"operation_type"},
                                   short_bounds()};
  metrics::Histograms storage_calls{"storage_operation_duration_seconds",
                                    "Duration of mounting and unmounting a pod's volumes.",
                                    {"operation_name", "status"},
                                    long_bounds()};
  metrics::Counters sandboxes{"kubelet_started_pods_total", "Attempts to create a pod's sandbox."};
  metrics::Counters sandbox_errors{"kubelet_started_pods_errors_total", "Failures to create a pod's sandbox."};
  metrics::Counters user_namespaced{"kubelet_started_user_namespaced_pods_total",
                                    "Attempts to create a sandbox with a user namespace."};
  metrics::Counters user_namespaced_errors{"kubelet_started_user_namespaced_pods_errors_total",
                                           "Failures to create such a sandbox, or its first containers."};
  metrics::Counters containers{
      "kubelet_started_containers_total", "Attempts to start a container.", {"container_type"}};
  metrics::Counters container_errors{
      "kubelet_started_containers_errors_total", "Failures to start a container.", {"code", "container_type"}};
  metrics::Counters evictions{"kubelet_evictions", "Pods evicted under pressure.", {"eviction_signal"}};
  metrics::Counters preemptions{"kubelet_preemptions", "Pods ended to admit a critical pod.", {"preemption_signal"}};
  metrics::Counters rejections{"kubelet_admission_rejections_total", "Pods that the node did not admit.", {"reason"}};
  metrics::Counters requests{"rest_client_requests_total", "Requests to the API server.", {"code", "method"}};
  metrics::Histograms request_durations{
      "rest_client_request_duration_seconds", "Duration of requests to the API server.", {"verb"}, short_bounds()};
  const metrics::Source* more = nullptr;  ///< Set before the kubelet starts.

  void count_sandbox(bool has_user_namespace, bool failed) {
    sandboxes.add({});
    if (failed) sandbox_errors.add({});
    if (has_user_namespace) user_namespaced.add({});
    if (has_user_namespace && failed) user_namespaced_errors.add({});
  }

  void print(std::string& out) const {
    if (more != nullptr) more->print_metrics(out);
    for (const auto* counters :
         {&runtime_calls, &runtime_errors, &sandboxes, &sandbox_errors, &user_namespaced, &user_namespaced_errors,
          &containers, &container_errors, &evictions, &preemptions, &rejections, &requests})
      counters->print(out);
    for (const auto* histograms : {&runtime_durations, &pod_starts, &pod_syncs, &relists, &relist_intervals,
                                   &cgroup_calls, &storage_calls, &request_durations}) {
      histograms->print(out);
    }
  }
};

}  // namespace trireme::kubelet
