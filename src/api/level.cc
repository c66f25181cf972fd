#include "api/level.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/log.h"
#include "base/text.h"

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

constexpr std::string_view kImageVolumeGate = "ImageVolume=";

Result<int> parse_minor(std::string_view text) {
  if (text.empty()) return Level::kNewest;
  for (int minor = Level::kOldest; minor <= Level::kNewest; ++minor) {
    if (text == fmt::format("1.{}", minor) || text == fmt::format("kube=1.{}", minor)) return minor;
  }
  return Status::bad_request(
      fmt::format("flag --emulated-version: \"{}\" is not one of 1.{} to 1.{}", text, Level::kOldest, Level::kNewest));
}

/// Upstream allows a component's name before the gate's.
std::string_view without_component(std::string_view gate) { return gate.starts_with("kube:") ? gate.substr(5) : gate; }

}  // namespace

Result<Level> Level::parse(std::string_view version, const std::vector<std::string>& gates) {
  Level level;
  TRY_ASSIGN(level.minor, parse_minor(version));
  for (const std::string& gate : gates) {
    if (!without_component(gate).starts_with(kImageVolumeGate)) continue;
    const std::string_view value = without_component(gate).substr(kImageVolumeGate.size());
    level.image_volumes = same_ignoring_case(value, "true");
    if (!level.image_volumes && !same_ignoring_case(value, "false"))
      return Status::bad_request(fmt::format("flag --feature-gates: \"{}\" must end with =true or =false", gate));
  }
  return level;
}

void Level::log_fixed_gates(const std::vector<std::string>& gates) {
  for (const std::string& gate : gates) {
    if (!without_component(gate).starts_with(kImageVolumeGate))
      log::warning("A feature gate cannot be switched and keeps the default of its release", {{"gate", gate}});
  }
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
