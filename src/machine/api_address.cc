#include "machine/api_address.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <set>
#include <utility>

#include "api/load_balancer.h"
#include "api/types/discoveryv1.h"
#include "api/value.h"
#include "client/get_or_create.h"
#include "client/retry.h"
#include "join/discovery.h"
#include "linux/file.h"
#include "linux/reach.h"
#include "linux/service_manager.h"
#include "pki/credentials.h"

namespace trireme::machine {
namespace {

using api::corev1::Endpoints;
using api::corev1::Service;
using api::discoveryv1::Endpoint;
using api::discoveryv1::EndpointSlice;

constexpr const char* kServiceNamespace = "kube-system";
constexpr const char* kServiceName = "trireme-api";

template <typename T>
T named_object() {
  T object;
  object.metadata.namespace_ = kServiceNamespace;
  object.metadata.name = kServiceName;
  return object;
}

bool is_on_node(const Endpoint& endpoint, const std::string& node) {
  return endpoint.node_name && *endpoint.node_name == node;
}

/// A refused connection counts, because it also comes from a machine that has the address.
bool is_address_in_use(const std::string& address, uint16_t port) {
  constexpr Duration kTimeout = std::chrono::milliseconds(2500);  // The kernel sends three ARP requests in this time.
  const std::optional<IpAddress> parsed = IpAddress::parse(address);
  if (!parsed) return false;
  const int error = linux::connect_once({}, SOCK_STREAM, *parsed, port, kTimeout).error;
  return error == 0 || error == ECONNREFUSED;
}

Status check_may_claim(const std::string& address, const ApiAddress::Server& own) {
  if (!is_address_in_use(address, own.port)) return {};
  TRY_ASSIGN(const std::string authority, linux::read_file(own.authority_file));
  if (join::is_api_server(pki::server_address(address, own.port), authority)) return {};
  return {Reason::kConflict,
          fmt::format("another cluster or machine answers at the api-address {}, so this cluster does not announce it",
                      address)};
}

}  // namespace

Status check_may_found_cluster(const settings::Settings& settings) {
  const config::Machine& machine = settings.machine;
  const std::string& address = settings.addons.api_address;
  if (address.empty() || !settings.server) return {};
  const std::string verdict_file = machine.data_dir + "/api-address-in-use";
  const controlplane::StoreSettings& store = settings.server->store;
  // An external etcd may hold the cluster that answers. `ApiAddress` checks that later.
  const bool may_have_cluster = linux::exists(machine.last_start_file()) || linux::exists(machine.kubeconfig_file()) ||
                                linux::exists(machine.control_plane_file()) || (store.etcd && !store.is_own_etcd);
  if (may_have_cluster) return {};
  bool is_stored = linux::read_file(verdict_file).value_or("") == address;
  if (!is_stored && !is_address_in_use(address, settings.server->api.port)) return {};
  if (!is_stored && linux::runs_as_service()) is_stored = linux::replace_file(verdict_file, address).ok();
  return {Reason::kConflict,
          fmt::format("another cluster or machine has answered at the api-address {}, so no new cluster is founded. To "
                      "join that cluster, set join, token and ca-hash. Otherwise choose a free address{}",
                      address, is_stored ? ", or free this one and delete " + verdict_file : "")};
}

ApiAddress::ApiAddress(std::string address, client::Client admin, std::function<void()> wake,
                       std::shared_ptr<Clock> clock)
    : address_(std::move(address)),
      admin_(std::move(admin)),
      clock_(std::move(clock)),
      informers_(admin_.raw_pointer(), clock_) {
  if (address_.empty()) return;
  const auto on_change = [wake = std::move(wake)](const auto&, const auto&) { wake(); };
  const client::Scope own{.ns = kServiceNamespace, .field_selector = fmt::format("metadata.name={}", kServiceName)};
  informers_.informer<Service>(own).add_handler(on_change);
  informers_.informer<EndpointSlice>(own).add_handler(on_change);
  informers_.informer<Endpoints>({.ns = "default", .field_selector = "metadata.name=kubernetes"})
      .add_handler(on_change);
  informers_.start();
}

Status ApiAddress::reconcile(const Server& own) {
  return client::retry_on_conflict(*clock_, [&]() -> Status {
    if (address_.empty()) return withdraw(own);
    TRY(keep_service(own));
    return keep_endpoints(own);
  });
}

Status ApiAddress::keep_service(const Server& own) {
  auto wanted = named_object<Service>();
  wanted.spec.type = "LoadBalancer";
  wanted.spec.load_balancer_class = "trireme.io/api-address";
  wanted.spec.external_traffic_policy = "Local";
  wanted.spec.allocate_load_balancer_node_ports = false;
  auto& port = wanted.spec.ports.emplace_back();
  port.name = "https";
  port.port = own.port;
  TRY_ASSIGN(const Service service, client::get_or_create(admin_, wanted));
  const auto& ingress = service.status.load_balancer.ingress;
  const std::string present = ingress.empty() ? "" : ingress.front().ip;
  // The server that started last decides, so that a change can reach the servers one after the other.
  if (has_claimed_ && !present.empty() && present != address_)
    return Status::bad_request(
        fmt::format("another server has the api-address {}, and this one {}", present, address_));
  if (present != address_) TRY(check_may_claim(address_, own));
  if (present != address_ || !api::is_announced(service)) {
    api::Value patch;
    patch["status"]["loadBalancer"]["ingress"] =
        api::Value::Array{api::Value::Map{{"ip", address_}, {"ipMode", "VIP"}}};
    patch["status"]["conditions"] =
        api::Value::Array{api::Value::Map{{"type", api::kLayer2Condition},
                                          {"status", "True"},
                                          {"reason", "ApiAddress"},
                                          {"message", "the node of one running server answers for the address"},
                                          {"lastTransitionTime", api::Time(clock_->now()).to_string()}}};
    TRY(admin_.patch<Service>(kServiceNamespace, kServiceName, client::PatchType::kMerge, api::to_json(patch), "status")
            .status());
  }
  has_claimed_ = true;
  return {};
}

Status ApiAddress::keep_endpoints(const Server& own) {
  TRY_ASSIGN(const Endpoints servers, admin_.get<Endpoints>("default", "kubernetes"));
  std::set<std::string> running;
  for (const auto& subset : servers.subsets) {
    for (const auto& each : subset.addresses) running.insert(each.ip);
  }
  auto empty = named_object<EndpointSlice>();
  empty.metadata.labels[api::discoveryv1::kLabelServiceName] = kServiceName;
  empty.metadata.labels[api::discoveryv1::kLabelManagedBy] = "api-address.trireme.io";
  empty.address_type = address_.contains(':') ? "IPv6" : "IPv4";
  auto& port = empty.ports.emplace_back();
  port.name.emplace("https");
  port.port = own.port;
  TRY_ASSIGN(EndpointSlice slice, client::get_or_create(admin_, empty));
  const auto has_left = [&](const Endpoint& each) { return !running.contains(each.addresses.front()); };
  bool has_changed = std::erase_if(slice.endpoints, has_left) > 0;
  const auto is_own = [&](const Endpoint& each) { return is_on_node(each, own.node_name); };
  if (running.contains(own.address) && std::ranges::none_of(slice.endpoints, is_own)) {
    Endpoint& added = slice.endpoints.emplace_back();
    added.addresses = {own.address};
    added.node_name.emplace(own.node_name);
    added.conditions.ready = true;
    has_changed = true;
  }
  return has_changed ? admin_.update(slice).status() : Status();
}

Status ApiAddress::withdraw(const Server& own) {
  auto slice = admin_.get<EndpointSlice>(kServiceNamespace, kServiceName);
  if (!slice.ok()) return slice.status().is(Reason::kNotFound) ? Status() : slice.status();
  const bool was_listed =
      std::erase_if(slice->endpoints, [&](const Endpoint& each) { return is_on_node(each, own.node_name); }) > 0;
  if (!slice->endpoints.empty()) return was_listed ? admin_.update(*slice).status() : Status();
  const Status removed = admin_.remove<Service>(kServiceNamespace, kServiceName);
  if (!removed.ok() && !removed.is(Reason::kNotFound)) return removed;
  return admin_.remove<EndpointSlice>(kServiceNamespace, kServiceName);
}

}  // namespace trireme::machine
