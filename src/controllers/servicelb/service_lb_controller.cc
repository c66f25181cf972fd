#include "controllers/servicelb/service_lb_controller.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/load_balancer.h"
#include "api/reserved_ports.h"
#include "api/value.h"
#include "base/text.h"

namespace trireme::controllers {

using api::corev1::Node;
using api::corev1::Service;
using api::discoveryv1::EndpointSlice;

namespace {

constexpr std::string_view kServiceIndex = "servicelb-service";
constexpr std::string_view kPortIndex = "servicelb-port";
constexpr std::string_view kAddressIndex = "servicelb-address";
constexpr std::string_view kSharingIndex = "servicelb-sharing";

/// How long a service without addresses is left to the controller that has removed them.
constexpr Duration kYieldTime = std::chrono::minutes(10);

/// The field manager that has written the service's addresses; empty if none has.
std::string address_manager(const Service& service) {
  for (const auto& entry : service.metadata.managed_fields) {
    if (entry.subresource != "status") continue;
    const api::Value fields = api::parse_value(api::encode_json(entry)).value_or({});
    if (fields.at_path({"fieldsV1", "f:status", "f:loadBalancer", "f:ingress"}) != nullptr) return entry.manager;
  }
  return {};
}

std::string reserved_ports(const Node& node) {
  return node.metadata.annotations.get(api::kReservedPorts, std::string(api::kDefaultReservedPorts));
}

/// Ports of the node itself, which no service may take over: those that it reserves, the kubelet's, and what
/// default/kubernetes leads to. Of the nodes' ports it lists only those that `service` has.
std::set<std::string> node_listeners(const Service& service, const NodePointers& nodes,
                                     const SlicePointers& api_server) {
  std::set<std::string> out;
  const std::vector<std::string> wanted = listeners(service, {""});
  for (const auto& node : nodes) {
    const std::string reserved =
        fmt::format("{}/TCP,{}", node->status.daemon_endpoints.kubelet_endpoint.port, reserved_ports(*node));
    for (const std::string_view port : split_list(reserved)) {
      if (std::ranges::none_of(wanted, [&](std::string_view each) { return each.substr(1) == port; })) continue;
      for (const auto& address : node->status.addresses) out.insert(fmt::format("{}:{}", address.address, port));
    }
  }
  for (const auto& slice : api_server) {
    for (const auto& endpoint : slice->endpoints) {
      for (const std::string& address : endpoint.addresses) {
        for (const auto& port : slice->ports) out.insert(fmt::format("{}:{}/TCP", address, port.port.value_or(0)));
      }
    }
  }
  return out;
}

bool same_addresses(const Node& a, const Node& b) {
  return std::equal(
      a.status.addresses.begin(), a.status.addresses.end(), b.status.addresses.begin(), b.status.addresses.end(),
      [](const auto& one, const auto& other) { return one.type == other.type && one.address == other.address; });
}

/// The service's conditions as a patch has them, with ours as long as one node is to answer for each of its addresses.
Result<api::Value> conditions_of(const Service& service, bool announced, WallTime now) {
  api::Value out = api::Value::array();
  for (const auto& condition : service.status.conditions) {
    if (condition.type == api::kLayer2Condition) continue;
    TRY_ASSIGN(api::Value one, api::parse_value(api::encode_json(condition)));
    out.push_back(std::move(one));
  }
  if (!announced) return out;
  api::Value own = api::Value::object();
  own["type"] = api::kLayer2Condition;
  own["status"] = "True";
  own["reason"] = "AddressOfRange";
  own["message"] = "one node answers for each of the service's addresses";
  own["lastTransitionTime"] = api::Time(now).to_string();
  out.push_back(std::move(own));
  return out;
}

std::vector<std::string> status_addresses(const Service& service) {
  std::vector<std::string> out;
  for (const auto& ingress : service.status.load_balancer.ingress) out.push_back(ingress.ip);
  return out;
}

/// Whether the service has a port or an address no longer: another may wait for it. (One that gets an address wakes
/// nobody, so that this comes to an end.)
bool gives_up(const Service& before, const Service& after) {
  if (listeners(before, {""}) != listeners(after, {""})) return true;
  if (before.metadata.annotations != after.metadata.annotations) return true;  // It may share its address now.
  const std::vector<std::string> kept = status_addresses(after);
  return std::ranges::any_of(status_addresses(before), [&](const std::string& address) {
    return std::ranges::find(kept, address) == kept.end();
  });
}

}  // namespace

ServiceLbController::ServiceLbController(const ControllerContext& context)
    : Controller(context, "service-lb-controller"),
      services_(context.informers->informer<Service>()),
      balancers_(services_, "wants-balancer", wants_balancer),
      nodes_(context.informers->informer<Node>()),
      slices_(context.informers->informer<EndpointSlice>()),
      events_(context.events->recorder("service-controller")) {
  layer2_ = context.options.load_balancer_announce == "layer2";
  bad_ranges_ = check_load_balancer_options(context.options);
  if (auto ranges = parse_ranges(context.options.load_balancer_ip_ranges); ranges.ok()) ranges_ = std::move(*ranges);
  slices_.add_index(std::string(kServiceIndex), [](const EndpointSlice& slice) {
    auto name = slice.metadata.labels.find("kubernetes.io/service-name");
    if (name == slice.metadata.labels.end()) return std::vector<std::string>();
    return std::vector<std::string>{slice.metadata.namespace_ + "/" + name->second};
  });
  services_.add_index(std::string(kPortIndex), [](const Service& service) {
    return wants_balancer(service) ? listeners(service, {""}) : std::vector<std::string>();
  });
  if (!ranges_.empty()) {
    services_.add_index(std::string(kAddressIndex), status_addresses);
    services_.add_index(std::string(kSharingIndex), [](const Service& service) {
      const std::string key = sharing_key(service);
      return wants_balancer(service) && !key.empty() ? std::vector{key} : std::vector<std::string>();
    });
  }
  services_.add_handler([this](const auto& before, const auto& after) {
    const bool was = before && before->spec.type == "LoadBalancer";
    const bool is = after && after->spec.type == "LoadBalancer";
    if (!was && !is) return;
    enqueue(client::key_of(after ? after->metadata : before->metadata));
    if (was && !is) enqueue_waiting();
    if (was && is && gives_up(*before, *after)) enqueue_all();
  });
  nodes_.add_handler([this](const auto& before, const auto& after) {
    const bool same = before && after && serves_balancers(*before) == serves_balancers(*after) &&
                      same_addresses(*before, *after) && reserved_ports(*before) == reserved_ports(*after);
    if (!same && ranges_.empty()) enqueue_all();
  });
  slices_.add_handler([this](const auto& before, const auto& after) {
    const EndpointSlice& slice = after ? *after : *before;
    auto name = slice.metadata.labels.find("kubernetes.io/service-name");
    if (name == slice.metadata.labels.end()) return;
    const auto service = services_.get(slice.metadata.namespace_, name->second);
    if (service && service->spec.type == "LoadBalancer" && service->spec.external_traffic_policy == "Local") {
      enqueue(client::key_of(service->metadata));
    }
  });
}

void ServiceLbController::enqueue_all() {
  for (const auto& service : balancers_.list()) enqueue(client::key_of(service->metadata));
}

void ServiceLbController::enqueue_waiting() {
  for (const auto& service : balancers_.list()) {
    if (service->status.load_balancer.ingress.empty()) enqueue(client::key_of(service->metadata));
  }
}

Result<std::vector<std::string>> ServiceLbController::addresses_of_nodes(const Service& service,
                                                                         const std::string& key) {
  NodePointers nodes = nodes_.list();
  batch_changes(key, nodes.size());
  std::vector<std::string> addresses = node_addresses(service, nodes, slices_.by_index(kServiceIndex, key));
  std::vector<std::string> wanted = listeners(service, addresses);
  std::set<std::string> own = node_listeners(service, nodes, slices_.by_index(kServiceIndex, "default/kubernetes"));
  for (const std::string& listener : wanted) {
    if (own.contains(listener)) {
      return Status(Reason::kConflict, fmt::format("{} is in use by the node itself", listener));
    }
  }
  // Of two services with the same port, the one that has it keeps it.
  const std::set<std::string_view> own_addresses(addresses.begin(), addresses.end());
  for (const std::string& port : listeners(service, {""})) {
    for (const auto& other : services_.by_index(kPortIndex, port)) {
      const std::string other_key = client::key_of(other->metadata);
      if (other_key == key) continue;
      for (const std::string& address : addresses_of(*other)) {
        if (!own_addresses.contains(address)) continue;
        return Status(Reason::kConflict, fmt::format("{}{} is in use by service {}", address, port, other_key));
      }
    }
  }
  return addresses;
}

Result<std::vector<std::string>> ServiceLbController::addresses_for(const Service& service, const std::string& key) {
  TRY(bad_ranges_);
  if (ranges_.empty()) return addresses_of_nodes(service, key);
  // The cache may lack the address that was just given. The search must then begin early enough to find it again.
  if (addresses_of(service) != status_addresses(service)) forget_given(key);
  AddressUsers others{[&](const std::string& address) { return other_users(address, key); }};
  for (const auto& other : services_.by_index(kSharingIndex, sharing_key(service))) {
    if (client::key_of(other->metadata) == key) continue;
    for (std::string& address : addresses_of(*other)) others.shareable.insert(std::move(address));
  }
  return range_addresses(service, ranges_, others);
}

std::vector<std::string> ServiceLbController::addresses_of(const Service& service) const {
  const auto given = given_.find(client::key_of(service.metadata));
  return given != given_.end() ? given->second : status_addresses(service);
}

ServicePointers ServiceLbController::other_users(const std::string& address, const std::string& key) const {
  ServicePointers users = services_.by_index(kAddressIndex, address);
  std::erase_if(users, [&](const auto& user) { return given_.contains(client::key_of(user->metadata)); });
  for (auto given = given_of_ranges_.lower_bound({address, ""});
       given != given_of_ranges_.end() && given->first == address; ++given) {
    users.push_back(services_.get(given->second));
  }
  std::erase_if(users, [&](const auto& user) {
    return !user || !wants_balancer(*user) || client::key_of(user->metadata) == key;
  });
  return users;
}

void ServiceLbController::remember_given(const std::string& key, const std::vector<std::string>& addresses) {
  if (const auto known = given_.find(key); known != given_.end() && known->second != addresses) forget_given(key);
  given_[key] = addresses;
  if (ranges_.empty()) return;
  for (const std::string& address : addresses) given_of_ranges_.emplace(address, key);
}

void ServiceLbController::forget_given(const std::string& key) {
  if (const auto known = given_.extract(key)) {
    for (const std::string& address : known.mapped()) given_of_ranges_.erase({address, key});
  }
  for (AddressRange& range : ranges_) range.last_given.clear();
}

Result<std::optional<Duration>> ServiceLbController::must_yield(const Service& service) {
  // The cache has no field managers, and may lack this controller's last write.
  TRY_ASSIGN(const Service live, client().get<Service>(service.metadata.namespace_, service.metadata.name));
  Written& written = written_[client::key_of(service.metadata)];
  if (written.uid != live.metadata.uid) written = {live.metadata.uid};
  const bool is_empty = live.status.load_balancer.ingress.empty();
  const std::string manager = address_manager(live);
  const bool is_foreign = !is_empty && !manager.empty() && manager != client().raw().user_agent();
  const Duration now = clock().monotonic();
  if (is_foreign || (is_empty && written.has_addresses)) {
    if (!written.yielded && context().options.load_balancer) {
      events_.warning(client::reference_to(service), "LoadBalancerYielded",
                      "Another controller writes this service's status, so the built-in load balancer leaves it alone; "
                      "--disable=load-balancer switches it off for all services");
    }
    written.has_addresses = false;
    written.yielded = now;
  }
  if (is_foreign) return std::optional(Duration::zero());
  if (written.yielded && now < *written.yielded + kYieldTime) return std::optional(*written.yielded + kYieldTime - now);
  written.yielded.reset();
  return std::optional<Duration>();
}

Result<Outcome> ServiceLbController::reconcile(const std::string& key) {
  const auto service = services_.get(key);
  if (!service || !wants_balancer(*service)) {
    // The server itself clears the status of a service that is no load balancer any more.
    forget_given(key);
    written_.erase(key);
    return Outcome::done();
  }
  // Switched off, it only removes the addresses that it has given.
  auto addresses = context().options.load_balancer ? addresses_for(*service, key) : std::vector<std::string>();
  if (!addresses.ok()) {
    events_.warning(client::reference_to(*service), "SyncLoadBalancerFailed",
                    "Error syncing load balancer: " + addresses.status().message());
    addresses = std::vector<std::string>();
  }
  remember_given(key, *addresses);
  const bool announced = !ranges_.empty() && !addresses->empty() && layer2_;
  const bool was_announced = api::is_announced(*service);
  if (status_addresses(*service) == *addresses && announced == was_announced) return Outcome::done();
  const auto yield = must_yield(*service);
  if (!yield.ok() || *yield) forget_given(key);
  if (yield.status().is(Reason::kNotFound)) return Outcome::done();
  TRY(yield.status());
  if (*yield && !was_announced) return Outcome::again_after(**yield);
  api::Value ingress = api::Value::array();
  for (const std::string& address : *addresses) {
    api::Value one = api::Value::object();
    one["ip"] = address;
    one["ipMode"] = "VIP";
    ingress.push_back(std::move(one));
  }
  api::Value patch = api::Value::object();
  if (!*yield) patch["status"]["loadBalancer"]["ingress"] = std::move(ingress);
  // Nodes must not answer for the addresses of another controller.
  if (*yield || announced != was_announced) {
    TRY_ASSIGN(patch["status"]["conditions"], conditions_of(*service, announced && !*yield, clock().now()));
  }
  const auto patched = client().patch<Service>(service->metadata.namespace_, service->metadata.name,
                                               client::PatchType::kMerge, api::to_json(patch), "status");
  if (!patched.ok()) {
    forget_given(key);
    if (patched.status().is(Reason::kNotFound)) return Outcome::done();
    return patched.status();
  }
  written_[key].has_addresses = !*yield && !addresses->empty();
  if (written_[key].has_addresses) {
    events_.normal(client::reference_to(*service), "EnsuredLoadBalancer", "Ensured load balancer");
  }
  return Outcome::done();
}

}  // namespace trireme::controllers
