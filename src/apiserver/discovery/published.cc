#include "apiserver/discovery/published.h"

#include <algorithm>

#include "apiserver/aggregation/forwarder.h"

namespace trireme::apiserver {
namespace {

/// By group, then by the versions' priority, then by name.
std::vector<const api::ResourceInfo*> resources_of(const extensions::Served& served) {
  std::vector<const api::ResourceInfo*> resources;
  for (const extensions::DefinitionPointer& definition : served.definitions) {
    for (const extensions::CustomVersion& version : definition->versions) {
      if (version.spec->served) resources.push_back(version.resource);
    }
  }
  std::ranges::stable_sort(resources, [](const api::ResourceInfo* a, const api::ResourceInfo* b) {
    if (a->group != b->group) return a->group < b->group;
    if (a->version != b->version) return extensions::version_before(a->version, b->version);
    return a->resource < b->resource;
  });
  return resources;
}

}  // namespace

Published::Published(std::string server_address, std::shared_ptr<const extensions::Served> served,
                     aggregation::Snapshot remote, api::Level level)
    : served_(std::move(served)),
      remote_(std::move(remote)),
      discovery_(std::move(server_address), resources_of(*served_), level),
      openapi_(*served_, level) {
  for (const aggregation::ServicePointer& service : *remote_.services) {
    if (!aggregation::takes_over(service, remote_)) continue;
    const aggregation::Description& description = remote_.description(service);
    discovery_.add_remote(service->spec.group, service->spec.version, description.resources, description.available);
    if (!description.swagger.empty()) openapi_.add_remote_v2(description.swagger);
    if (description.has_openapi) openapi_.add_remote(service->spec.group, service->spec.version);
  }
}

}  // namespace trireme::apiserver
