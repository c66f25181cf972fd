#include "api/level.h"

#include <fmt/format.h>

#include <algorithm>
#include <map>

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
    {"admissionregistration.k8s.io", "mutatingadmissionpolicies", "", Feature::kMutatingAdmissionPolicy},
    {"admissionregistration.k8s.io", "mutatingadmissionpolicybindings", "", Feature::kMutatingAdmissionPolicy},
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
    level.image_volume_gate = same_ignoring_case(value, "true");
    if (!*level.image_volume_gate && !same_ignoring_case(value, "false"))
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

Status Level::apply_runtime_config(const std::vector<std::string>& items) {
  std::map<std::string, bool> enabled;
  for (const std::string& item : items) {
    const size_t equals = std::min(item.find('='), item.size());
    std::string key(trimmed(std::string_view(item).substr(0, equals)));
    const std::string value = lowered(trimmed(std::string_view(item).substr(std::min(equals + 1, item.size()))));
    const bool on = value.empty() || value == "true" || value == "t" || value == "1";
    if (!on && value != "false" && value != "f" && value != "0") {
      return Status::bad_request(fmt::format("flag --runtime-config: \"{}\" must end with =true or =false", item));
    }
    // The core group has three spellings.
    if (key == "api/legacy") key = "v1";
    if (key.starts_with("api/v1") || key.starts_with("/v1")) key.erase(0, key.find('/') + 1);
    enabled[key] = on;
  }
  std::map<std::string, bool> unused = enabled;
  for (size_t i = 0; i < resources().size(); ++i) {
    const ResourceInfo& resource = resources()[i];
    const std::string version = resource.api_version();
    for (const std::string& key :
         {std::string("api/all"), std::string("api/ga"), version, version + "/" + resource.resource}) {
      // Upstream's metrics come from an add-on, which the wildcards do not reach. All other versions are stable.
      if (!enabled.contains(key) || (key.starts_with("api/") && resource.group == "metrics.k8s.io")) continue;
      switched_off.set(i, !enabled[key]);
      unused.erase(key);
    }
  }
  for (const auto& [key, on] : unused) {
    if (on) log::warning("Flag --runtime-config enables an API that this server does not have", {{"api", key}});
  }
  return {};
}

bool Level::serves(const ResourceInfo& resource, std::string_view subresource) const {
  if (switched_off.any()) {
    const ResourceInfo* built_in = find_resource(resource.group, resource.version, resource.resource);
    if (built_in != nullptr && switched_off.test(static_cast<size_t>(built_in - resources().data()))) return false;
  }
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
