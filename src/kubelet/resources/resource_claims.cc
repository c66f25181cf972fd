#include "kubelet/resources/resource_claims.h"

#include <fmt/format.h>
#include <grpcpp/generic/generic_stub.h>
#include <grpcpp/grpcpp.h>
#include <grpcpp/impl/codegen/proto_utils.h>

#include <algorithm>
#include <future>
#include <set>

#include "api/resource_claims.h"
#include "api/types/resourcev1.h"
#include "base/log.h"
#include "base/text.h"
#include "dra.pb.h"
#include "kubelet/cri/grpc_call.h"

namespace trireme::kubelet {
namespace {

constexpr std::chrono::seconds kDraTimeout{45};
constexpr std::chrono::seconds kSliceWipeDelay{30};

/// The newest service that both sides know; empty when there is none.
std::string dra_service(const Plugin& plugin) {
  for (const char* service : {"v1.DRAPlugin", "v1beta1.DRAPlugin"}) {
    if (std::ranges::count(plugin.versions, service) > 0) return service;
  }
  return {};
}

/// The driver's answer about one claim, unless that reports an error.
template <typename Response, typename Answer>
Result<Answer> call_dra(const Plugin& plugin, std::string_view method, const PreparedClaim& claim) {
  dra::Request request;
  dra::Claim* entry = request.add_claims();
  entry->set_ns(claim.ns);
  entry->set_uid(claim.uid);
  entry->set_name(claim.name);
  Response response;
  grpc::TemplatedGenericStub<dra::Request, Response> stub(cri::local_channel("unix://" + plugin.socket));
  const std::string name = fmt::format("/k8s.io.kubelet.pkg.apis.dra.{}/{}", dra_service(plugin), method);
  const Status called = cri::call_within(kDraTimeout, [&](grpc::ClientContext* context) {
    const auto outcome = std::make_shared<std::promise<grpc::Status>>();
    stub.UnaryCall(context, name, {}, &request, &response,
                   [outcome](grpc::Status status) { outcome->set_value(std::move(status)); });
    return outcome->get_future().get();
  });
  const std::string context =
      fmt::format("{} of DRA driver {} failed for ResourceClaim {}", method, plugin.name, claim.name);
  if (!called.ok()) return called.with_context(context);
  const auto answer = response.claims().find(claim.uid);
  if (answer == response.claims().end()) return Status::internal(context + ": the answer leaves the claim out");
  if (!answer->second.error().empty()) return Status::internal(context + ": " + answer->second.error());
  return answer->second;
}

api::Value claims_record(const std::vector<PreparedClaim>& claims) {
  using api::Value;
  Value::Array list;
  for (const PreparedClaim& claim : claims) {
    Value::Array devices;
    for (const PreparedClaim::Device& device : claim.devices) {
      devices.emplace_back(Value::Map{{"requests", Value::Array(device.requests.begin(), device.requests.end())},
                                      {"pool", device.pool},
                                      {"name", device.name},
                                      {"share", device.share_id},
                                      {"cdi", Value::Array(device.cdi_ids.begin(), device.cdi_ids.end())}});
    }
    list.emplace_back(Value::Map{{"entry", claim.entry},
                                 {"namespace", claim.ns},
                                 {"name", claim.name},
                                 {"uid", claim.uid},
                                 {"driver", claim.driver},
                                 {"devices", devices}});
  }
  return Value::Map{{"claims", list}};
}

std::vector<PreparedClaim> recorded_claims(const api::Value& record) {
  const auto text = [](const api::Value& object, std::string_view name) { return std::string(object.text_at({name})); };
  std::vector<PreparedClaim> claims;
  for (const api::Value& claim : elements_of(record, "claims")) {
    claims.push_back({text(claim, "entry"),
                      text(claim, "namespace"),
                      text(claim, "name"),
                      text(claim, "uid"),
                      text(claim, "driver"),
                      {}});
    for (const api::Value& device : elements_of(claim, "devices")) {
      claims.back().devices.push_back({strings_of(device, "requests"), text(device, "pool"), text(device, "name"),
                                       strings_of(device, "cdi"), text(device, "share")});
    }
  }
  return claims;
}

}  // namespace

ResourceClaims::ResourceClaims(const std::string& root_dir, std::string node_name, client::Client client,
                               std::shared_ptr<Clock> clock, TaskPool& pool, std::function<void()> on_health)
    : node_name_(std::move(node_name)),
      client_(std::move(client)),
      clock_(std::move(clock)),
      pool_(pool),
      on_health_(std::move(on_health)),
      files_(root_dir, "claims.json") {
  for (const auto& [uid, record] : files_.read_all()) pods_[uid].claims = recorded_claims(record);
}

Status ResourceClaims::add(const Plugin& plugin) {
  if (dra_service(plugin).empty()) {
    return Status::bad_request(
        fmt::format("none of the services {} is supported; the kubelet knows v1.DRAPlugin and v1beta1.DRAPlugin",
                    join_texts(plugin.versions, ", ")));
  }
  auto health = std::make_unique<DriverHealth>(plugin.socket, clock_, on_health_);
  const std::lock_guard lock(mutex_);
  drivers_[plugin.name].push_back(plugin);
  health_[plugin.socket].swap(health);
  return {};
}

void ResourceClaims::remove(const Plugin& plugin) {
  {
    const std::lock_guard lock(mutex_);
    std::vector<Plugin>& instances = drivers_[plugin.name];
    const auto found = std::ranges::find(instances, plugin.socket, &Plugin::socket);
    if (found != instances.end()) instances.erase(found);
    health_.erase(plugin.socket);
  }
  on_health_();
  delete_slices_later(plugin.name);
}

void ResourceClaims::expect_drivers() {
  const auto slices = client_.list<api::resourcev1::ResourceSlice, api::resourcev1::ResourceSliceList>(
      "", {.field_selector = "spec.nodeName=" + node_name_});
  if (slices.ok()) {
    for (const auto& slice : slices->items) delete_slices_later(slice.spec.driver);
  } else if (!slices.status().is(Reason::kNotFound) && !slices.status().is(Reason::kForbidden)) {
    const std::lock_guard lock(mutex_);
    next_listing_ = clock_->call_after(kSliceWipeDelay, [this] { pool_.post([this] { expect_drivers(); }); });
  }
}

void ResourceClaims::delete_slices_later(const std::string& name) {
  const std::lock_guard lock(mutex_);
  wipes_[name] =
      clock_->call_after(kSliceWipeDelay, [this, name] { pool_.post([this, name] { delete_slices(name); }); });
}

void ResourceClaims::delete_slices(const std::string& name) {
  if (driver(name).ok()) return;
  const Status deleted = client_.raw().remove_collection(
      api::resource_of<api::resourcev1::ResourceSlice>(), "", {},
      {.field_selector = fmt::format("spec.nodeName={},spec.driver={}", node_name_, name)});
  if (deleted.ok() || deleted.is(Reason::kNotFound)) return;
  log::warning("Could not delete the ResourceSlices of a driver that is gone; will try again",
               {{"driver", name}, {"error", deleted}});
  delete_slices_later(name);
}

Result<Plugin> ResourceClaims::driver(const std::string& name) const {
  const std::lock_guard lock(mutex_);
  const auto found = drivers_.find(name);
  if (found == drivers_.end() || found->second.empty())
    return Status::unavailable(fmt::format("DRA driver {} is not registered", name));
  return found->second.back();
}

Result<std::vector<PreparedClaim>> ResourceClaims::find_claims(const api::corev1::Pod& pod) {
  std::vector<PreparedClaim> claims;
  for (const auto& entry : api::claim_entries(pod)) {
    const auto name = api::resource_claim_name(pod, entry);
    if (!name)
      return Status::unavailable(fmt::format("the ResourceClaim for \"{}\" has not been created yet", entry.name));
    if (name->empty()) continue;
    TRY_ASSIGN(const auto claim, client_.get<api::resourcev1::ResourceClaim>(pod.metadata.namespace_, *name));
    const bool foreign = entry.resource_claim_template_name && !api::is_generated_for(claim, pod);
    if (foreign || !claim.status.allocation || !api::is_reserved_for(claim, pod)) {
      return Status(Reason::kForbidden, fmt::format("pod {} ({}) is not allowed to use ResourceClaim {} ({})",
                                                    pod.metadata.name, pod.metadata.uid, *name, claim.metadata.uid));
    }
    std::set<std::string> drivers;
    for (const auto& result : claim.status.allocation->devices.results) drivers.insert(result.driver);
    for (const std::string& each : drivers)
      claims.push_back({entry.name, pod.metadata.namespace_, *name, claim.metadata.uid, each, {}});
  }
  return claims;
}

Status ResourceClaims::record(const std::string& pod_uid, PodClaims claims) {
  TRY(files_.write(pod_uid, claims_record(claims.claims)));
  const std::lock_guard lock(mutex_);
  pods_[pod_uid] = std::move(claims);
  return {};
}

Status ResourceClaims::check_no_predecessor(const PreparedClaim& claim) const {
  const std::lock_guard lock(mutex_);
  for (const auto& [uid, pod] : pods_) {
    for (const PreparedClaim& other : pod.claims) {
      if (other.ns != claim.ns || other.name != claim.name || other.uid == claim.uid) continue;
      return Status::unavailable(
          fmt::format("old ResourceClaim with same name {} and different UID {} still exists (previous pod "
                      "force-deleted?!)",
                      claim.name, other.uid));
    }
  }
  return {};
}

std::vector<std::unique_lock<std::mutex>> ResourceClaims::lock_drivers(const std::vector<PreparedClaim>& claims) {
  std::set<std::mutex*> ordered;
  {
    const std::lock_guard lock(mutex_);
    for (const PreparedClaim& claim : claims) ordered.insert(&calling_[claim.driver]);
  }
  std::vector<std::unique_lock<std::mutex>> locks;
  locks.reserve(ordered.size());
  for (std::mutex* each : ordered) locks.emplace_back(*each);
  return locks;
}

Status ResourceClaims::prepare(const api::corev1::Pod& pod) {
  if (pod.spec.resource_claims.empty() && !pod.status.extended_resource_claim_status) return {};
  const std::string& uid = pod.metadata.uid;
  std::vector<PreparedClaim> claims;
  {
    const std::lock_guard lock(mutex_);
    if (pods_[uid].prepared) return {};
    claims = pods_[uid].claims;
  }
  if (claims.empty()) {
    TRY_ASSIGN(claims, find_claims(pod));
  }
  // A driver that was never called must not keep the pod from being deleted.
  for (const PreparedClaim& claim : claims) TRY(driver(claim.driver).status());
  const auto turn = lock_drivers(claims);
  for (const PreparedClaim& claim : claims) TRY(check_no_predecessor(claim));
  TRY(record(uid, {claims, false}));  // First, so that a call whose outcome is unknown is undone, too.
  for (PreparedClaim& claim : claims) {
    TRY_ASSIGN(const Plugin plugin, driver(claim.driver));
    TRY_ASSIGN(const dra::Prepared answer,
               (call_dra<dra::PrepareResponse, dra::Prepared>(plugin, "NodePrepareResources", claim)));
    claim.devices.clear();
    for (const dra::Device& device : answer.devices()) {
      claim.devices.push_back({{device.request_names().begin(), device.request_names().end()},
                               device.pool_name(),
                               device.device_name(),
                               {device.cdi_device_ids().begin(), device.cdi_device_ids().end()},
                               device.share_id()});
    }
  }
  return record(uid, {std::move(claims), true});
}

bool ResourceClaims::is_used_by_others(const PreparedClaim& claim, const std::string& pod_uid) const {
  const std::lock_guard lock(mutex_);
  return std::ranges::any_of(pods_, [&](const auto& other) {
    return other.first != pod_uid && std::ranges::count(other.second.claims, claim.uid, &PreparedClaim::uid) > 0;
  });
}

Status ResourceClaims::unprepare(const std::string& pod_uid) {
  std::vector<PreparedClaim> claims;
  {
    const std::lock_guard lock(mutex_);
    const auto found = pods_.find(pod_uid);
    if (found == pods_.end()) return {};
    claims = found->second.claims;
  }
  const auto turn = lock_drivers(claims);
  for (const PreparedClaim& claim : claims) {
    if (is_used_by_others(claim, pod_uid)) continue;
    TRY_ASSIGN(const Plugin plugin, driver(claim.driver));
    TRY((call_dra<dra::UnprepareResponse, dra::Unprepared>(plugin, "NodeUnprepareResources", claim).status()));
  }
  const std::lock_guard lock(mutex_);
  pods_.erase(pod_uid);
  return {};
}

std::vector<PreparedClaim> ResourceClaims::of(const api::corev1::Pod& pod,
                                              const api::corev1::Container& container) const {
  std::vector<api::corev1::ResourceClaim> references = container.resources.claims;
  if (const auto& extended = pod.status.extended_resource_claim_status) {
    for (const auto& mapping : extended->request_mappings) {
      if (mapping.container_name == container.name) references.emplace_back().request = mapping.request_name;
    }
  }
  std::vector<PreparedClaim> result;
  for (const auto& wanted : references) std::ranges::move(of(pod.metadata.uid, wanted), std::back_inserter(result));
  return result;
}

std::vector<PreparedClaim> ResourceClaims::of(const std::string& pod_uid,
                                              const api::corev1::ResourceClaim& wanted) const {
  std::vector<PreparedClaim> result;
  const std::lock_guard lock(mutex_);
  const auto found = pods_.find(pod_uid);
  if (found == pods_.end()) return result;
  const auto is_wanted = [&](const std::string& request) {
    return request.substr(0, request.find('/')) == wanted.request;
  };
  for (const PreparedClaim& claim : found->second.claims) {
    if (claim.entry != wanted.name) continue;
    std::erase_if(result.emplace_back(claim).devices, [&](const PreparedClaim::Device& device) {
      return !wanted.request.empty() && !device.requests.empty() && std::ranges::none_of(device.requests, is_wanted);
    });
  }
  return result;
}

api::corev1::ResourceHealth ResourceClaims::health_of(const std::string& name,
                                                      const PreparedClaim::Device& device) const {
  const Result<Plugin> plugin = driver(name);
  const std::lock_guard lock(mutex_);
  const auto health = plugin.ok() ? health_.find(plugin->socket) : health_.end();
  if (health != health_.end()) return health->second->of(device.pool, device.name);
  api::corev1::ResourceHealth unknown;
  unknown.health = api::corev1::kResourceHealthStatusUnknown;
  return unknown;
}

}  // namespace trireme::kubelet
