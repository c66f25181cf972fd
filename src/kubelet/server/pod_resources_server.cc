#include "kubelet/server/pod_resources_server.h"

#include <fmt/format.h>
#include <grpcpp/grpcpp.h>

#include <map>
#include <set>
#include <tuple>

#include "kubelet/cri/grpc_call.h"
#include "kubelet/resources/allocator.h"
#include "kubelet/resources/resource_claims.h"
#include "pod_resources.grpc.pb.h"

namespace trireme::kubelet {
namespace {

template <typename Message>
void describe_resources(const Resources& resources, Message& out) {
  out.mutable_cpu_ids()->Add(resources.cpus.begin(), resources.cpus.end());
  for (const auto& [node, amounts] : resources.memory) {
    for (const auto& [type, bytes] : amounts) {
      ::v1::Memory* memory = out.add_memory();
      memory->set_type(type);
      memory->set_size(bytes);
      memory->mutable_topology()->add_nodes()->set_id(node);
    }
  }
  for (const auto& [resource, set] : resources.devices) {
    for (const auto& [id, nodes] : set) {
      ::v1::Devices* devices = out.add_devices();
      devices->set_resource_name(resource);
      devices->add_ids(id);
      for (const int node : nodes) devices->mutable_topology()->add_nodes()->set_id(node);
    }
  }
}

/// Lists each claim and each device once, however many drivers and requests it has.
void describe_claims(const std::vector<PreparedClaim>& claims, ::v1::Container& out) {
  std::map<std::string, ::v1::Claim*> by_name;
  std::set<std::tuple<std::string, std::string, std::string, std::string, std::string>> listed;
  for (const PreparedClaim& claim : claims) {
    ::v1::Claim*& described = by_name[claim.name];
    if (described == nullptr) described = out.add_claims();
    described->set_name(claim.name);
    described->set_ns(claim.ns);
    for (const PreparedClaim::Device& device : claim.devices) {
      if (!listed.emplace(claim.name, claim.driver, device.pool, device.name, device.share_id).second) continue;
      ::v1::ClaimedDevice* entry = described->add_devices();
      entry->set_driver(claim.driver);
      entry->set_pool(device.pool);
      entry->set_device(device.name);
      entry->set_share_id(device.share_id);
      for (const std::string& id : device.cdi_ids) entry->add_cdi_devices()->set_name(id);
    }
  }
}

class PodResourcesService final : public ::v1::PodResourcesLister::Service {
 public:
  PodResourcesService(NodeServices& node, PodManager& pods) : node_(node), pods_(pods) {}

  grpc::Status List(grpc::ServerContext* /*context*/, const ::v1::Empty* /*request*/, ::v1::PodList* list) override {
    for (const auto& worker : pods_.workers()) {
      if (worker->occupies()) describe(*worker->pod(), *list->add_pods());
    }
    return grpc::Status::OK;
  }

  grpc::Status Get(grpc::ServerContext* /*context*/, const ::v1::PodName* name, ::v1::OnePod* answer) override {
    const auto worker = pods_.find(name->ns(), name->name());
    if (!worker)
      return {grpc::StatusCode::UNKNOWN, fmt::format("pod {} in namespace {} not found", name->name(), name->ns())};
    describe(*worker->pod(), *answer->mutable_pod());
    return grpc::Status::OK;
  }

  grpc::Status GetAllocatableResources(grpc::ServerContext* /*context*/, const ::v1::Empty* /*request*/,
                                       ::v1::Allocatable* answer) override {
    describe_resources(node_.allocator->allocatable(), *answer);
    return grpc::Status::OK;
  }

  std::shared_ptr<grpc::Server> server;

 private:
  void describe(const api::corev1::Pod& pod, ::v1::Pod& out) const {
    out.set_name(pod.metadata.name);
    out.set_ns(pod.metadata.namespace_);
    Placement placement = node_.allocator->placement(pod.metadata.uid);
    for (const auto* list : {&pod.spec.init_containers, &pod.spec.containers}) {
      for (const api::corev1::Container& container : *list) {
        if (list == &pod.spec.init_containers && !is_restartable_init(container)) continue;
        ::v1::Container* entry = out.add_containers();
        entry->set_name(container.name);
        describe_resources(placement[container.name], *entry);
        describe_claims(node_.claims->of(pod, container), *entry);
      }
    }
  }

  NodeServices& node_;
  PodManager& pods_;
};

}  // namespace

Result<std::shared_ptr<void>> serve_pod_resources(const std::string& socket, NodeServices& node, PodManager& pods) {
  auto service = std::make_shared<PodResourcesService>(node, pods);
  TRY_ASSIGN(service->server, cri::serve_locally(socket, *service));
  return std::shared_ptr<void>(std::move(service));
}

}  // namespace trireme::kubelet
