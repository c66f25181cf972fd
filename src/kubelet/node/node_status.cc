#include "kubelet/node/node_status.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/declared_features.h"
#include "api/dial_back.h"
#include "api/ingress_source.h"
#include "api/local_path.h"
#include "api/reserved_ports.h"
#include "api/validation/equal.h"
#include "api/volumes.h"
#include "base/text.h"
#include "base/version.h"
#include "kubelet/node/amounts.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Node;
using api::corev1::NodeCondition;
using api::corev1::NodeStatus;

// Runtimes report other conditions, too, such as that their configuration is out of date.
constexpr std::string_view kRuntimeReady = "RuntimeReady";
constexpr std::string_view kNetworkReady = "NetworkReady";
constexpr size_t kMaxNamesPerImage = 5;

struct PressureRow {
  const char* type;
  bool present;
  const char* good_reason;
  const char* good_message;
  const char* bad_reason;
  const char* bad_message;
};

std::string problem_of(const cri::RuntimeCondition& condition) {
  return fmt::format("container runtime {}not ready: {}=false reason:{} message:{}",
                     condition.type == kNetworkReady ? "network " : "", condition.type, condition.reason,
                     condition.message);
}

std::string not_ready_reason(const NodeFacts& facts) {
  if (!facts.report.problem.empty()) return facts.report.problem;
  if (!facts.runtime_reachable) return "container runtime is down";
  std::vector<std::string> problems;
  for (const cri::RuntimeCondition& condition : facts.runtime_conditions) {
    const bool counts = condition.type == kRuntimeReady || condition.type == kNetworkReady;
    if (counts && !condition.status) problems.push_back(problem_of(condition));
  }
  return join_texts(problems, ", ");
}

class ConditionMaker {
 public:
  ConditionMaker(const NodeStatus& before, WallTime now) : before_(before), now_(now) {}

  NodeCondition make(std::string type, bool value, std::string reason, std::string message) const {
    NodeCondition condition;
    condition.type = std::move(type);
    condition.status = value ? "True" : "False";
    condition.reason = std::move(reason);
    condition.message = std::move(message);
    condition.last_heartbeat_time = api::Time(now_);
    condition.last_transition_time = api::Time(now_);
    for (const NodeCondition& old : before_.conditions) {
      if (old.type == condition.type && old.status == condition.status) {
        condition.last_transition_time = old.last_transition_time;
      }
    }
    return condition;
  }

 private:
  const NodeStatus& before_;
  WallTime now_;
};

std::vector<api::corev1::ContainerImage> image_list(std::vector<cri::Image> images, int most) {
  std::sort(images.begin(), images.end(), [](const cri::Image& a, const cri::Image& b) { return a.size > b.size; });
  std::vector<api::corev1::ContainerImage> result;
  for (const cri::Image& image : images) {
    if (std::ssize(result) == most) break;
    auto& entry = result.emplace_back();
    for (const auto* names : {&image.repo_digests, &image.repo_tags}) {
      for (const std::string& name : *names) {
        if (entry.names.size() < kMaxNamesPerImage) entry.names.push_back(name);
      }
    }
    entry.size_bytes = static_cast<int64_t>(image.size);
  }
  return result;
}

}  // namespace

Status network_state(const std::vector<cri::RuntimeCondition>& conditions) {
  for (const cri::RuntimeCondition& condition : conditions) {
    if (condition.type == kNetworkReady && !condition.status) return Status::unavailable(problem_of(condition));
  }
  return {};
}

api::Map<Quantity> node_capacity(const NodeFacts& facts) {
  api::Map<Quantity> capacity;
  capacity["cpu"] = Quantity::of(facts.machine.cpus);
  capacity["memory"] = Quantity::of(static_cast<int64_t>(facts.machine.memory_bytes), Quantity::Format::kBinarySi);
  const int per_cores = facts.options.pods_per_core * facts.machine.cpus;
  capacity["pods"] = Quantity::of(per_cores > 0 ? std::min(per_cores, facts.options.max_pods) : facts.options.max_pods);
  capacity["ephemeral-storage"] =
      Quantity::of(static_cast<int64_t>(facts.node_filesystem.capacity_bytes), Quantity::Format::kBinarySi);
  for (const auto& [name, bytes] : facts.machine.huge_pages)
    capacity[name] = Quantity::of(static_cast<int64_t>(bytes), Quantity::Format::kBinarySi);
  for (const auto& [name, count] : facts.report.devices)
    capacity[name] = Quantity::of(static_cast<int64_t>(count.capacity));
  return capacity;
}

api::Map<Quantity> node_allocatable(const NodeFacts& facts) {
  api::Map<Quantity> allocatable = node_capacity(facts);
  const auto threshold = [&](const char* signal, uint64_t capacity) {
    return Quantity::of(static_cast<int64_t>(amount_of(facts.options.eviction_hard, signal, capacity)));
  };
  allocatable["memory"] -= threshold("memory.available", facts.machine.memory_bytes);
  for (const auto& [name, bytes] : facts.machine.huge_pages)
    allocatable["memory"] -= Quantity::of(static_cast<int64_t>(bytes));
  allocatable["ephemeral-storage"] = Quantity::of(static_cast<int64_t>(facts.node_filesystem.capacity_bytes)) -
                                     threshold("nodefs.available", facts.node_filesystem.capacity_bytes);
  for (const char* name : {"cpu", "memory", "ephemeral-storage"}) {
    allocatable[name] = std::max(allocatable[name] - reserved_amount(facts.options, name), Quantity());
  }
  for (const auto& [name, count] : facts.report.devices)
    allocatable[name] = Quantity::of(static_cast<int64_t>(count.healthy));
  return allocatable;
}

api::corev1::ObjectReference node_reference(const std::string& node_name) {
  api::corev1::ObjectReference node;
  node.kind = "Node";
  node.name = node.uid = node_name;
  return node;
}

api::corev1::Taint parse_taint(const std::string& text) {
  api::corev1::Taint taint;
  const size_t colon = text.rfind(':');
  const std::string pair = text.substr(0, colon);
  const size_t equals = pair.find('=');
  taint.key = pair.substr(0, equals);
  if (equals != std::string::npos) taint.value = pair.substr(equals + 1);
  if (colon != std::string::npos) taint.effect = text.substr(colon + 1);
  return taint;
}

Quantity reserved_amount(const KubeletOptions& options, const std::string& name) {
  if (name == "cpu" && !options.reserved_cpus.empty())
    return Quantity::of(std::ssize(parse_cpu_list(options.reserved_cpus).value_or(IdSet())));
  Quantity sum;
  for (const Amounts* amounts : {&options.system_reserved, &options.kube_reserved}) {
    if (amounts->contains(name)) sum += Quantity::parse(amounts->at(name)).value_or({});
  }
  return sum;
}

std::map<std::string, std::string> node_labels(const NodeFacts& facts) {
  std::map<std::string, std::string> labels = facts.options.node_labels;
  labels["kubernetes.io/hostname"] = facts.node_name;
  labels["kubernetes.io/os"] = "linux";
  labels["kubernetes.io/arch"] = facts.machine.architecture;
  labels["beta.kubernetes.io/os"] = "linux";
  labels["beta.kubernetes.io/arch"] = facts.machine.architecture;
  return labels;
}

std::map<std::string, std::string> node_annotations(const NodeFacts& facts) {
  std::map<std::string, std::string> annotations = {
      {std::string(api::kManagedAttach), "true"},
      {std::string(api::kLocalPathRoot), facts.options.local_path_folder()}};
  if (const auto& ports = facts.options.reserved_ports; !ports.empty()) {
    annotations[std::string(api::kReservedPorts)] = join_texts(ports, ",");
  }
  if (facts.options.serves_ingress) annotations[std::string(api::kServesIngress)] = "true";
  if (facts.options.copies_volumes) annotations[std::string(api::kLocalPathCopier)] = "true";
  if (facts.options.dials_back) annotations[std::string(api::kDialsBack)] = "true";
  if (const auto& ips = facts.options.node_ip;
      facts.options.has_cloud_controller() && !ips.empty() && !facts.options.is_node_ip_detected)
    annotations["alpha.kubernetes.io/provided-node-ip"] = join_texts(ips, ",");
  return annotations;
}

NodeStatus make_node_status(const NodeFacts& facts, const NodeStatus& before) {
  NodeStatus status;
  status.capacity = node_capacity(facts);
  status.allocatable = node_allocatable(facts);
  for (const auto& [name, amount] : facts.extended) {
    status.capacity[name] = amount;
    status.allocatable[name] = amount;
  }
  ConditionMaker maker(before, facts.now);
  const Pressure& pressure = facts.report.pressure;
  const PressureRow pressures[] = {
      {"MemoryPressure", pressure.memory, "KubeletHasSufficientMemory", "kubelet has sufficient memory available",
       "KubeletHasInsufficientMemory", "kubelet has insufficient memory available"},
      {"DiskPressure", pressure.disk, "KubeletHasNoDiskPressure", "kubelet has no disk pressure",
       "KubeletHasDiskPressure", "kubelet has disk pressure"},
      {"PIDPressure", pressure.pids, "KubeletHasSufficientPID", "kubelet has sufficient PID available",
       "KubeletHasInsufficientPID", "kubelet has insufficient PID available"},
  };
  for (const PressureRow& p : pressures) {
    status.conditions.push_back(maker.make(p.type, p.present, p.present ? p.bad_reason : p.good_reason,
                                           p.present ? p.bad_message : p.good_message));
  }
  std::string problem = not_ready_reason(facts);
  status.conditions.push_back(problem.empty()
                                  ? maker.make("Ready", true, "KubeletReady", "kubelet is posting ready status")
                                  : maker.make("Ready", false, "KubeletNotReady", problem));
  for (const std::string& address : facts.addresses) {
    auto& entry = status.addresses.emplace_back();
    entry.type = "InternalIP";
    entry.address = address;
  }
  for (const std::string& address : facts.options.external_ip) {
    auto& entry = status.addresses.emplace_back();
    entry.type = "ExternalIP";
    entry.address = address;
  }
  auto& host = status.addresses.emplace_back();
  host.type = "Hostname";
  host.address = facts.node_name;
  status.daemon_endpoints.kubelet_endpoint.port = facts.server_port;
  auto& info = status.node_info;
  info.machine_id = facts.machine.machine_id;
  info.system_uuid = facts.machine.system_uuid;
  info.boot_id = facts.machine.boot_id;
  info.kernel_version = facts.machine.kernel_version;
  info.os_image = facts.machine.os_image;
  info.container_runtime_version = facts.runtime.runtime_name + "://" + facts.runtime.runtime_version;
  info.kubelet_version = node_version();
  info.kube_proxy_version.clear();
  info.operating_system = "linux";
  info.architecture = facts.machine.architecture;
  if (facts.machine.swap_bytes > 0) info.swap.emplace().capacity = static_cast<int64_t>(facts.machine.swap_bytes);
  status.images = image_list(facts.images, facts.options.node_status_max_images);
  status.volumes_in_use = facts.report.volumes_in_use;
  for (const auto& [name, features] : facts.report.features.handlers) {
    auto& handler = status.runtime_handlers.emplace_back();
    handler.name = name;
    handler.features.emplace().recursive_read_only_mounts = features.recursive_read_only_mounts;
    handler.features->user_namespaces = features.user_namespaces;
  }
  status.declared_features = {std::string(api::kPodLevelResizeFeature), std::string(api::kInitContainerResizeFeature),
                              std::string(api::kRestartAllFeature)};
  if (facts.report.features.supplemental_groups_policy) status.features.emplace().supplemental_groups_policy = true;
  return status;
}

Node make_node(const NodeFacts& facts) {
  Node node;
  node.metadata.name = facts.node_name;
  for (const auto& [key, value] : node_labels(facts)) node.metadata.labels[key] = value;
  for (const auto& [key, value] : node_annotations(facts)) node.metadata.annotations[key] = value;
  node.spec.provider_id = facts.options.provider_id;
  node.spec.unschedulable = !facts.options.register_schedulable;
  for (const std::string& text : facts.options.register_with_taints) node.spec.taints.push_back(parse_taint(text));
  if (facts.options.has_cloud_controller())
    node.spec.taints.push_back(parse_taint("node.cloudprovider.kubernetes.io/uninitialized=true:NoSchedule"));
  node.status = make_node_status(facts, {});
  return node;
}

bool same_machine(const NodeStatus& a, const NodeStatus& b) {
  return a.daemon_endpoints.kubelet_endpoint.port == b.daemon_endpoints.kubelet_endpoint.port &&
         api::validation::semantic_equal(a.node_info, b.node_info);
}

bool node_status_changed(const NodeStatus& a, const NodeStatus& b) {
  NodeStatus x = a;
  NodeStatus y = b;
  for (NodeStatus* status : {&x, &y}) {
    for (NodeCondition& condition : status->conditions) condition.last_heartbeat_time = {};
  }
  return api::encode_json(x) != api::encode_json(y);
}

}  // namespace trireme::kubelet
