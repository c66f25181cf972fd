#include "api/level.h"

#include <fmt/format.h>

#include <algorithm>

namespace trireme::api {
namespace {

struct Addition {
  std::string_view group;
  std::string_view resource;  ///< Empty: the whole group.
  std::string_view subresource;
  Feature feature;
};

constexpr Addition kAdditions[] = {
    {"", "pods", "resize", Feature::kInPlaceResize},
    {"networking.k8s.io", "ipaddresses", "", Feature::kServiceCidrs},
    {"networking.k8s.io", "servicecidrs", "", Feature::kServiceCidrs},
    {"resource.k8s.io", "", "", Feature::kDynamicResourceAllocation},
    {"storage.k8s.io", "volumeattributesclasses", "", Feature::kVolumeAttributesClass},
};

}  // namespace

Result<Level> Level::parse(std::string_view text) {
  if (text.empty()) return Level();
  for (int minor = kOldest; minor <= kNewest; ++minor) {
    if (text == fmt::format("1.{}", minor) || text == fmt::format("kube=1.{}", minor)) return Level{minor};
  }
  return Status::bad_request(
      fmt::format("flag --emulated-version: \"{}\" is not one of 1.{} to 1.{}", text, kOldest, kNewest));
}

bool Level::serves(const ResourceInfo& resource, std::string_view subresource) const {
  return std::ranges::none_of(kAdditions, [&](const Addition& each) {
    return !has(each.feature) && each.group == resource.group &&
           (each.resource.empty() || each.resource == resource.resource) &&
           (each.subresource.empty() || each.subresource == subresource);
  });
}

std::vector<ResourceInfo> Level::served_resources() const {
  std::vector<ResourceInfo> served;
  for (const ResourceInfo& resource : resources()) {
    if (!serves(resource)) continue;
    std::erase_if(served.emplace_back(resource).subresources,
                  [&](const std::string& name) { return !serves(resource, name); });
  }
  return served;
}

}  // namespace trireme::api
