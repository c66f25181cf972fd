#include "apiserver/registry/ip_addresses.h"

#include <algorithm>
#include <map>

#include "api/conditions.h"
#include "api/legacy_ip.h"
#include "api/types/networkingv1.h"
#include "apiserver/http/context.h"
#include "base/log.h"

namespace trireme::apiserver {
namespace {

using api::corev1::Service;
using api::networkingv1::IPAddress;

constexpr std::string_view kAllocatorName = "ipallocator.k8s.io";
/// The service of a younger address may still be on its way to the store.
constexpr Duration kAllocationGrace = std::chrono::minutes(1);

bool belongs_to(const IPAddress& address, const api::metav1::ObjectMeta& service) {
  const auto& parent = address.spec.parent_ref;
  return parent && parent->group.empty() && parent->resource == "services" &&
         parent->namespace_ == service.namespace_ && parent->name == service.name;
}

}  // namespace

bool is_usable(const IpPrefix& range, const IpAddress& address) {
  return range.contains(address) && address != range.address && (address.is_ipv6() || address != range.last());
}

Result<std::vector<IpPrefix>> IpAddresses::ranges() {
  TRY_ASSIGN(const auto objects, storage_->caches().list<api::networkingv1::ServiceCIDR>());
  std::vector<IpPrefix> found;
  for (const auto& object : objects) {
    const auto* ready = api::find_condition(object->status.conditions, api::networkingv1::kServiceCIDRConditionReady);
    if (object->metadata.deletion_timestamp || (ready != nullptr && ready->status != "True")) continue;
    for (const std::string& cidr : object->spec.cidrs) {
      if (const auto range = IpPrefix::parse(cidr)) found.push_back(range->masked());
    }
  }
  return found;
}

Result<bool> IpAddresses::allocate(const IpAddress& address, const Service& service, bool dry_run) {
  IPAddress object;
  object.metadata.name = address.to_string();
  object.metadata.uid = api::new_uuid(random_);
  object.metadata.creation_timestamp = api::Time(clock_->now());
  object.metadata.labels[api::networkingv1::kLabelIPAddressFamily] = address.is_ipv6() ? "IPv6" : "IPv4";
  object.metadata.labels[api::networkingv1::kLabelManagedBy] = kAllocatorName;
  auto& parent = object.spec.parent_ref.emplace();
  parent.resource = "services";
  parent.namespace_ = service.metadata.namespace_;
  parent.name = service.metadata.name;
  const Status written =
      storage_->put(api::resource_of<IPAddress>(), api::Object::of(std::move(object)), 0, dry_run).status();
  if (written.is(Reason::kConflict)) return false;
  TRY(written);
  return true;
}

void IpAddresses::release(const std::string& address, const api::metav1::ObjectMeta& service) {
  const auto parsed = api::parse_legacy_ip(address);
  if (!parsed) return;
  const api::ResourceInfo& resource = api::resource_of<IPAddress>();
  const auto stored = storage_->get(resource, "", parsed->to_string());
  Status released = stored.status();
  if (stored.ok() && belongs_to(*(*stored)->object().as<IPAddress>(), service)) {
    released = storage_->remove(resource, **stored, /*dry_run=*/false);
  }
  if (released.ok() || released.is(Reason::kNotFound)) return;
  log::warning("Cannot release a cluster IP; it stays allocated until the next repair",
               {{"ip", address}, {"error", released}});
}

Status IpAddresses::repair() {
  // Addresses are read first: a service that is newer than this list cannot make one of them look abandoned.
  TRY_ASSIGN(const auto stored, storage_->caches().list(api::resource_of<IPAddress>()));
  TRY_ASSIGN(const auto services, storage_->caches().list<Service>());
  std::map<IpAddress, const Service*> missing;
  for (const auto& service : services) {
    for (const std::string& text : service->spec.cluster_ips) {
      if (const auto address = api::parse_legacy_ip(text)) missing.emplace(*address, service.get());
    }
  }
  for (const CachedPointer& each : stored) {
    const IPAddress& object = *each->object().as<IPAddress>();
    const auto user = missing.find(IpAddress::parse(object.metadata.name).value_or(IpAddress()));
    const bool is_ours = object.metadata.labels.get(api::networkingv1::kLabelManagedBy) == kAllocatorName;
    if (user != missing.end() && (!is_ours || belongs_to(object, user->second->metadata))) {
      missing.erase(user);
    } else if (is_ours && clock_->now() - object.metadata.creation_timestamp.wall() > kAllocationGrace) {
      const Status removed = storage_->remove(api::resource_of<IPAddress>(), *each, /*dry_run=*/false);
      if (!removed.is(Reason::kConflict)) TRY(removed);
    }
  }
  for (const auto& [address, service] : missing) TRY(allocate(address, *service, /*dry_run=*/false).status());
  return {};
}

}  // namespace trireme::apiserver
