#include "apiserver/registry/api_services.h"

#include <algorithm>
#include <map>
#include <string>
#include <string_view>
#include <utility>

#include "api/defaults/defaults.h"
#include "api/scheme.h"
#include "api/types/apiregistrationv1.h"
#include "apiserver/authn/server_itself.h"

namespace trireme::apiserver::extensions {
namespace {

using api::apiregistrationv1::APIService;

constexpr std::string_view kManaged = "kube-aggregator.kubernetes.io/automanaged";
/// Values of that label.
constexpr std::string_view kBuiltIn = "onstart";
constexpr std::string_view kCustom = "true";

struct Priority {
  std::string_view group;
  int32_t value;
};

/// Upstream's, by which clients order the groups.
constexpr Priority kGroups[] = {
    {"", 18000},
    {"apps", 17800},
    {"events.k8s.io", 17750},
    {"authentication.k8s.io", 17700},
    {"authorization.k8s.io", 17600},
    {"autoscaling", 17500},
    {"batch", 17400},
    {"certificates.k8s.io", 17300},
    {"networking.k8s.io", 17200},
    {"policy", 17100},
    {"rbac.authorization.k8s.io", 17000},
    {"storage.k8s.io", 16800},
    {"apiextensions.k8s.io", 16700},
    {"admissionregistration.k8s.io", 16700},
    {"scheduling.k8s.io", 16600},
    {"coordination.k8s.io", 16500},
    {"node.k8s.io", 16300},
    {"discovery.k8s.io", 16200},
    {"resource.k8s.io", 16200},
    {"flowcontrol.apiserver.k8s.io", 16100},
    {"metrics.k8s.io", 100},
};
/// Of groups of custom kinds.
constexpr int32_t kCustomGroup = 1000;
constexpr int32_t kCustomVersion = 100;

int32_t version_priority(std::string_view group, std::string_view version) {
  if (group.empty()) return 1;
  if (group == "autoscaling" && version == "v2") return 30;
  if (group == "flowcontrol.apiserver.k8s.io" || group == "resource.k8s.io") return 21;
  return group == "metrics.k8s.io" ? kCustomVersion : 15;
}

APIService service_of(std::string_view group, std::string_view version, std::string_view managed) {
  APIService service;
  service.metadata.name = std::string(version) + "." + std::string(group);
  service.metadata.labels[kManaged] = managed;
  service.spec.group = group;
  service.spec.version = version;
  service.spec.group_priority_minimum = kCustomGroup;
  service.spec.version_priority = kCustomVersion;
  if (managed == kBuiltIn) {
    const auto* known = std::ranges::find(kGroups, group, &Priority::group);
    if (known != std::end(kGroups)) service.spec.group_priority_minimum = known->value;
    service.spec.version_priority = version_priority(group, version);
  }
  return service;
}

/// By name.
std::map<std::string, APIService> wanted_services(const Served& served, api::Level level) {
  std::map<std::string, APIService> wanted;
  const auto add = [&](const api::ResourceInfo& resource, std::string_view managed) {
    // The group of the APIServices themselves has none, because it is served before any of them exists.
    if (resource.group == "apiregistration.k8s.io") return;
    APIService service = service_of(resource.group, resource.version, managed);
    std::string name = service.metadata.name;
    wanted.emplace(std::move(name), std::move(service));
  };
  for (const api::ResourceInfo& resource : level.served_resources()) add(resource, kBuiltIn);
  for (const DefinitionPointer& definition : served.definitions) {
    for (const CustomVersion& version : definition->versions) {
      if (version.spec->served) add(*version.resource, kCustom);
    }
  }
  return wanted;
}

}  // namespace

ApiServices::ApiServices(std::shared_ptr<Caches> caches, std::shared_ptr<Definitions> definitions, Writer& writer)
    : caches_(std::move(caches)), definitions_(std::move(definitions)), writer_(writer) {}

bool ApiServices::outdated_by(const api::Object& object) {
  if (object.as<APIService>() == nullptr && object.as<api::apiextensionsv1::CustomResourceDefinition>() == nullptr)
    return false;
  return started_ && !due_.exchange(true);
}

Status ApiServices::write_condition(const std::string& name,
                                    const api::apiregistrationv1::APIServiceCondition& condition) {
  const auto change = [&](api::Object& object) {
    APIService& service = *object.as<APIService>();
    if (!service.spec.service) return Status();  // It has become a local one meanwhile.
    std::erase_if(service.status.conditions, [&](const auto& each) { return each.type == condition.type; });
    service.status.conditions.push_back(condition);
    return Status();
  };
  return writer_.edit(api::resource_of<APIService>(), "", name, /*dry_run=*/false, change).status();
}

Status ApiServices::refresh() {
  const std::scoped_lock lock(mutex_);
  started_ = true;
  due_ = false;
  TRY_ASSIGN(const auto served, definitions_->served());
  TRY_ASSIGN(const auto existing, caches_->list<APIService>());
  auto wanted = wanted_services(*served, writer_.level());
  const api::ResourceInfo& resource = api::resource_of<APIService>();
  for (const auto& service : existing) {
    if (wanted.erase(service->metadata.name) != 0 || !service->metadata.labels.contains(kManaged) ||
        service->spec.service)
      continue;
    // A newer server on the same store may serve built-in groups that this one does not know.
    const bool is_metrics = service->spec.group == "metrics.k8s.io";
    if (service->metadata.labels.get(kManaged) != kCustom && !is_metrics && !caches_->options().sole_writer) continue;
    const WriteRequest request{.resource = resource, .name = service->metadata.name, .user = authn::server_itself()};
    const Status removed = writer_.remove(request, {}).status();
    if (!removed.ok() && !removed.is(Reason::kNotFound)) return removed;
  }
  for (auto& [name, service] : wanted) {
    api::Object object = api::Object::of(std::move(service));
    api::apply_defaults(object);
    const Status created =
        writer_.create({.resource = resource, .user = authn::server_itself()}, std::move(object)).status();
    if (!created.ok() && !created.is(Reason::kAlreadyExists)) return created;
  }
  return {};
}

}  // namespace trireme::apiserver::extensions
