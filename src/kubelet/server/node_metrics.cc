#include "kubelet/server/node_metrics.h"

#include <set>

#include "api/pod_phase.h"
#include "base/process_metrics.h"
#include "kubelet/server/metric_text.h"
#include "linux/file.h"
#include "net/x509.h"

namespace trireme::kubelet {
namespace {

void add_claim(const std::string& ns, const VolumeUsage& usage, MetricText& out) {
  const std::string labels = metrics::label_text({"namespace", "persistentvolumeclaim"}, {ns, usage.claim});
  out.add("kubelet_volume_stats_capacity_bytes", "Capacity of the volume.", labels, usage.capacity_bytes);
  out.add("kubelet_volume_stats_available_bytes", "Bytes available in the volume.", labels, usage.available_bytes);
  out.add("kubelet_volume_stats_used_bytes", "Bytes used in the volume.", labels, usage.used_bytes);
  out.add("kubelet_volume_stats_inodes", "Inodes of the volume.", labels, usage.inodes);
  out.add("kubelet_volume_stats_inodes_free", "Free inodes of the volume.", labels, usage.inodes_free);
  out.add("kubelet_volume_stats_inodes_used", "Used inodes of the volume.", labels, usage.inodes_used);
  if (usage.problem)
    out.add("kubelet_volume_stats_health_status_abnormal", "1 if the driver finds the volume unhealthy.", labels,
            usage.problem->empty() ? 0 : 1);
}

}  // namespace

std::string node_metrics(NodeServices& node, PodManager& pods, WallTime started) {
  MetricText out;
  out.add("kubelet_node_name", "The node's name.", metrics::label_text({"node"}, {node.options.node_name}), 1);
  const auto certificate = net::parse_certificate(linux::read_file(node.options.tls_cert_file).value_or(""));
  if (certificate.ok()) {
    out.add("kubelet_certificate_manager_server_ttl_seconds", "Time until the serving certificate expires.", "",
            std::chrono::duration<double>(certificate->not_after - node.clock->now()).count());
  }
  size_t running = 0, desired_volumes = 0, mounted_volumes = 0;
  std::set<std::string> claims;  // Pods may share one.
  for (const api::corev1::Pod& pod : pods.pods()) {
    if (api::is_finished(pod)) continue;
    desired_volumes += pod.spec.volumes.size();
    if (pod.status.phase != api::corev1::kPodRunning) continue;
    ++running;
    mounted_volumes += pod.spec.volumes.size();
    for (const VolumeUsage& usage : node.volumes.usage(pod, true)) {
      if (claims.insert(pod.metadata.namespace_ + "/" + usage.claim).second)
        add_claim(pod.metadata.namespace_, usage, out);
    }
  }
  out.add("kubelet_running_pods", "Pods that run.", "", running);
  for (const auto& [state, count] :
       {std::pair("desired_state_of_world", desired_volumes), std::pair("actual_state_of_world", mounted_volumes)}) {
    out.add("volume_manager_total_volumes", "Volumes of all pods, and of those that run.",
            metrics::label_text({"state"}, {state}), count);
  }
  constexpr const char* kStateNames[] = {"created", "running", "exited", "unknown"};
  std::map<std::string, size_t> containers = {{"running", 0}};
  for (const cri::Container& container : node.runtime->list_containers({}).value_or({}))
    ++containers[kStateNames[static_cast<size_t>(container.state)]];
  for (const auto& [state, count] : containers) {
    out.add("kubelet_running_containers", "Containers by state.", metrics::label_text({"container_state"}, {state}),
            count);
  }
  std::string text = out.text();
  node.metrics->print(text);
  metrics::print_process(text, started);
  return text;
}

}  // namespace trireme::kubelet
