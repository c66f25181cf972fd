#include "kubelet/resources/allocator.h"

#include <algorithm>

#include "api/pod_resources.h"
#include "base/base64.h"
#include "base/log.h"
#include "kubelet/cri/labels.h"
#include "kubelet/node/amounts.h"
#include "kubelet/node/node_status.h"

namespace trireme::kubelet {
namespace {

IdSet all_cpus(const Topology& topology) {
  IdSet cpus;
  for (const auto& [id, cpu] : topology.cpus) cpus.insert(id);
  return cpus;
}

IdSet reserved_cpus_of(const KubeletOptions& options, const Topology& topology) {
  if (!options.reserved_cpus.empty()) return parse_cpu_list(options.reserved_cpus).value_or(IdSet());
  return take_cpus(topology, all_cpus(topology), static_cast<size_t>(reserved_amount(options, "cpu").value()));
}

IdSet id_set_at(const api::Value& record, std::string_view name) {
  return parse_cpu_list(record.text_at({name})).value_or(IdSet());
}

}  // namespace

Allocator::Allocator(const KubeletOptions& options, Topology topology, DevicePlugins& plugins, cri::Runtime& runtime)
    : options_(options),
      topology_(std::move(topology)),
      reserved_cpus_(reserved_cpus_of(options, topology_)),
      plugins_(plugins),
      runtime_(runtime),
      files_(options.root_dir, "allocation.json") {
  for (const auto& [uid, record] : files_.read_all()) allocations_[uid] = from_record(record);
}

api::Value Allocator::to_record(const Allocation& allocation) {
  using api::Value;
  Value::Array containers;
  for (const auto& [name, resources] : allocation.placement) {
    Value::Array memory, devices;
    IdSet memory_nodes;
    for (const auto& [node, amounts] : resources.memory) {
      memory_nodes.insert(node);
      for (const auto& [type, bytes] : amounts) {
        memory.emplace_back(Value::Map{{"node", node}, {"resource", type}, {"bytes", static_cast<int64_t>(bytes)}});
      }
    }
    for (const auto& [resource, set] : resources.devices) {
      Value::Array ids;
      for (const auto& [id, nodes] : set) ids.emplace_back(Value::Map{{"id", id}, {"nodes", cpu_list_text(nodes)}});
      devices.emplace_back(Value::Map{
          {"resource", resource}, {"ids", ids}, {"answer", base64_encode(allocation.answers.at(name).at(resource))}});
    }
    containers.emplace_back(Value::Map{{"name", name},
                                       {"cpus", cpu_list_text(resources.cpus)},
                                       {"memoryNodes", cpu_list_text(memory_nodes)},
                                       {"memory", memory},
                                       {"devices", devices}});
  }
  return Value::Map{{"containers", containers}};
}

Allocator::Allocation Allocator::from_record(const api::Value& record) {
  Allocation allocation;
  for (const api::Value& container : elements_of(record, "containers")) {
    const std::string name(container.text_at({"name"}));
    Resources& resources = allocation.placement[name];
    resources.cpus = id_set_at(container, "cpus");
    for (const int node : id_set_at(container, "memoryNodes")) resources.memory[node];
    for (const api::Value& part : elements_of(container, "memory")) {
      resources.memory[static_cast<int>(integer_of(part, "node"))][std::string(part.text_at({"resource"}))] =
          static_cast<uint64_t>(integer_of(part, "bytes"));
    }
    for (const api::Value& set : elements_of(container, "devices")) {
      const std::string resource(set.text_at({"resource"}));
      allocation.answers[name][resource] = base64_decode(set.text_at({"answer"})).value_or("");
      for (const api::Value& device : elements_of(set, "ids")) {
        resources.devices[resource][std::string(device.text_at({"id"}))] = id_set_at(device, "nodes");
      }
    }
  }
  return allocation;
}

Resources Allocator::allocatable() const {
  Resources all;
  if (options_.cpu_manager_policy == "static") all.cpus = all_cpus(topology_);
  if (options_.memory_manager_policy == "Static") all.memory = topology_.memory;
  for (auto& [name, devices] : plugins_.devices()) all.devices[name] = std::move(devices.healthy);
  Resources reserved{reserved_cpus_};
  for (const auto& [node, amounts] : options_.reserved_memory) {
    if (!all.memory.contains(node)) continue;
    for (const auto& [name, text] : amounts) reserved.memory[node][name] = amount_of(amounts, name);
  }
  all.subtract(reserved);
  return all;
}

Status Allocator::allocate(const api::corev1::Pod& pod) {
  const std::string& uid = pod.metadata.uid;
  const auto is_device = [devices = plugins_.devices()](const auto& request) {
    return devices.contains(request.first);
  };
  const api::ResourceList requests = api::container_requests(pod.spec);
  if (!needs_exclusive_resources(pod, options_) && std::none_of(requests.begin(), requests.end(), is_device)) return {};
  {
    const std::lock_guard turn(allocating_);
    PlacementInputs inputs{options_, topology_, allocatable(), {}, [this](const auto&... question) {
                             return plugins_.preferred(question...);
                           }};
    inputs.free = inputs.all;
    {
      const std::lock_guard lock(mutex_);
      if (allocations_.contains(uid)) return {};
      for (const auto& [other, allocation] : allocations_) {
        for (const auto& [name, taken] : allocation.placement) inputs.free.subtract(taken);
      }
    }
    Allocation allocation;
    TRY_ASSIGN(allocation.placement, place_pod(pod, inputs));
    if (allocation.placement.empty()) return {};
    for (const auto& [name, resources] : allocation.placement) {
      for (const auto& [resource, devices] : resources.devices) {
        TRY_ASSIGN(allocation.answers[name][resource], plugins_.allocate(resource, devices));
      }
    }
    TRY(files_.write(uid, to_record(allocation)));
    const std::lock_guard lock(mutex_);
    allocations_[uid] = std::move(allocation);
  }
  update_shared_cpus();
  return {};
}

void Allocator::release(const std::string& pod_uid) {
  {
    const std::lock_guard lock(mutex_);
    if (allocations_.erase(pod_uid) == 0) return;
  }
  update_shared_cpus();
}

Placement Allocator::placement(const std::string& pod_uid) const {
  const std::lock_guard lock(mutex_);
  const auto found = allocations_.find(pod_uid);
  return found == allocations_.end() ? Placement() : found->second.placement;
}

IdSet Allocator::shared_cpus() const {
  Resources shared{all_cpus(topology_)};
  const Amounts& options = options_.cpu_manager_policy_options;
  if (options.contains("strict-cpu-reservation") && options.at("strict-cpu-reservation") == "true")
    shared.subtract({reserved_cpus_});
  for (const auto& [uid, allocation] : allocations_) {
    for (const auto& [name, taken] : allocation.placement) shared.subtract({taken.cpus});
  }
  // An empty cpuset would mean all CPUs, the exclusive ones too.
  return shared.cpus.empty() ? reserved_cpus_ : shared.cpus;
}

Status Allocator::prepare(const std::string& pod_uid, cri::ContainerConfig& config) const {
  Allocation allocation;
  IdSet shared;
  {
    const std::lock_guard lock(mutex_);
    if (const auto found = allocations_.find(pod_uid); found != allocations_.end()) allocation = found->second;
    if (options_.cpu_manager_policy == "static") shared = shared_cpus();
  }
  const Resources& own = allocation.placement[config.name];
  config.resources.cpuset_cpus = cpu_list_text(own.cpus.empty() ? shared : own.cpus);
  if (!own.cpus.empty())
    config.resources.cpu_quota = config.resources.cpu_period = 0;  // A quota could only throttle it.
  IdSet memory_nodes;
  for (const auto& [node, amounts] : own.memory) memory_nodes.insert(node);
  config.resources.cpuset_mems = cpu_list_text(memory_nodes);
  for (const auto& [resource, devices] : own.devices) {
    TRY(plugins_.prepare(resource, devices, allocation.answers[config.name][resource], config));
  }
  return {};
}

void Allocator::update_shared_cpus() {
  if (options_.cpu_manager_policy != "static") return;
  const std::lock_guard turn(updating_);
  const auto containers = runtime_.list_containers({});
  if (!containers.ok()) return;  // The housekeeper calls again.
  cri::Resources shared;
  {
    const std::lock_guard lock(mutex_);
    shared.cpuset_cpus = cpu_list_text(shared_cpus());
  }
  std::map<std::string, std::string> applied;
  for (const cri::Container& container : *containers) {
    if (container.state != cri::ContainerState::kRunning) continue;
    if (!placement(labels::value(container.labels, labels::kPodUid))[container.name].cpus.empty()) continue;
    const Status moved =
        applied_[container.id] == shared.cpuset_cpus ? Status() : runtime_.update_container(container.id, shared);
    if (moved.ok()) applied[container.id] = shared.cpuset_cpus;
    if (!moved.ok())
      log::debug("Could not move a container to the shared CPUs", {{"container", container.id}, {"error", moved}});
  }
  applied_ = std::move(applied);
}

}  // namespace trireme::kubelet
