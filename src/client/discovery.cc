#include "client/discovery.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <set>

#include "api/custom_resource.h"
#include "api/types/apidiscoveryv2.h"
#include "api/value.h"
#include "base/text.h"
#include "client/escape.h"

namespace trireme::client {
namespace {

constexpr std::string_view kAccept =
    "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList,application/json";

bool is_called(const api::ResourceInfo& resource, std::string_view given) {
  const std::size_t dot = given.find('.');
  const std::string_view word = given.substr(0, dot);
  const std::string_view group = dot == std::string_view::npos ? std::string_view() : given.substr(dot + 1);
  const auto equals = [&](const std::string& name) { return same_ignoring_case(name, word); };
  if (!equals(resource.resource) && !equals(resource.singular) && !equals(resource.kind) &&
      std::ranges::none_of(resource.short_names, equals)) {
    return false;
  }
  return group.empty() || group == resource.group || group == resource.version ||
         group == resource.version + "." + resource.group;
}

void add(std::vector<api::ResourceInfo>& out, api::ResourceInfo info) {
  if (const auto* known = api::find_resource(info.group, info.version, info.resource)) {
    info.type = known->type;
    info.list_type = known->list_type;
    info.storage = known->storage;
  }
  out.push_back(std::move(info));
}

void add_aggregated(const api::apidiscoveryv2::APIGroupDiscoveryList& list, DiscoveredResources& out) {
  for (const auto& group : list.items) {
    // Versions come in the order of preference; a later one only adds resources that the earlier ones lack.
    std::set<std::string> seen;
    for (const auto& version : group.versions) {
      if (version.freshness == "Stale") {
        out.incomplete = Status::unavailable("stale discovery of " + group.metadata.name + "/" + version.version);
      }
      for (const auto& resource : version.resources) {
        if (!seen.insert(resource.resource).second) continue;
        api::ResourceInfo info;
        info.group = group.metadata.name;
        info.version = version.version;
        info.resource = resource.resource;
        info.singular = resource.singular_resource;
        if (resource.response_kind) info.kind = resource.response_kind->kind;
        info.namespaced = resource.scope == "Namespaced";
        info.verbs = resource.verbs;
        info.short_names = resource.short_names;
        for (const auto& sub : resource.subresources) info.subresources.push_back(sub.subresource);
        add(out.resources, std::move(info));
      }
    }
  }
}

/// Of an entry of the plain discovery, which names a resource's subresources elsewhere.
api::ResourceInfo info_of(const std::string& group, const std::string& version,
                          const api::metav1::APIResource& resource) {
  api::ResourceInfo info;
  info.group = group;
  info.version = version;
  info.resource = resource.name;
  info.singular = resource.singular_name;
  info.kind = resource.kind;
  info.namespaced = resource.namespaced;
  info.verbs = resource.verbs;
  info.short_names = resource.short_names;
  return info;
}

Status add_plain(RawClient& client, const std::string& group, const std::string& version, std::set<std::string>& seen,
                 DiscoveredResources& out, std::stop_token stop) {
  const std::string path = group.empty() ? "/api/" + version : "/apis/" + group + "/" + version;
  TRY_ASSIGN(const std::string body, client.get_path(path, stop));
  TRY_ASSIGN(const auto list, api::decode_json<api::metav1::APIResourceList>(body));
  for (const auto& resource : list.resources) {
    if (resource.name.contains('/') || !seen.insert(resource.name).second) continue;
    add(out.resources, info_of(group, version, resource));
  }
  return {};
}

bool is_aggregated(const std::string& body) { return body.contains("\"APIGroupDiscoveryList\""); }

}  // namespace

Result<api::Level> served_level(RawClient& client, std::stop_token stop) {
  TRY_ASSIGN(const std::string body, client.get_path("/version", std::move(stop)));
  TRY_ASSIGN(const api::Value version, api::parse_value(body));
  std::string_view minor = version.text_at({"emulationMinor"});
  if (minor.empty()) minor = version.text_at({"minor"});
  api::Level level;
  std::from_chars(minor.data(), minor.data() + minor.size(), level.minor);
  level.minor = std::clamp(level.minor, api::Level::kOldest, api::Level::kNewest);
  return level;
}

Result<DiscoveredResources> discover(RawClient& client, std::stop_token stop) {
  DiscoveredResources out;
  TRY_ASSIGN(const std::string core, client.get_path("/api", stop, kAccept));
  if (is_aggregated(core)) {
    TRY_ASSIGN(const auto list, api::decode_json<api::apidiscoveryv2::APIGroupDiscoveryList>(core));
    add_aggregated(list, out);
  } else {
    TRY_ASSIGN(const auto versions, api::decode_json<api::metav1::APIVersions>(core));
    std::set<std::string> seen;
    for (const std::string& version : versions.versions) TRY(add_plain(client, "", version, seen, out, stop));
  }
  TRY_ASSIGN(const std::string groups, client.get_path("/apis", stop, kAccept));
  if (is_aggregated(groups)) {
    TRY_ASSIGN(const auto list, api::decode_json<api::apidiscoveryv2::APIGroupDiscoveryList>(groups));
    add_aggregated(list, out);
    return out;
  }
  TRY_ASSIGN(const auto list, api::decode_json<api::metav1::APIGroupList>(groups));
  for (const auto& group : list.groups) {
    std::set<std::string> seen;
    std::vector<std::string> order{group.preferred_version.version};
    for (const auto& version : group.versions) {
      if (std::ranges::find(order, version.version) == order.end()) order.push_back(version.version);
    }
    for (const std::string& version : order) {
      if (Status status = add_plain(client, group.name, version, seen, out, stop); !status.ok()) {
        out.incomplete = status.with_context(group.name + "/" + version);
      }
    }
  }
  return out;
}

const api::ResourceInfo& custom_resource(api::ResourceInfo info) {
  info.storage = {info.group, info.version};
  info.short_names.clear();
  info.categories.clear();
  info.subresources.clear();
  const std::string list_kind = info.kind + "List";
  return api::custom_resource(std::move(info), list_kind);
}

Result<const api::ResourceInfo*> resource_of_kind(RawClient& client, const std::string& api_version,
                                                  const std::string& kind, std::stop_token stop) {
  if (const api::ResourceInfo* built_in = api::find_kind(api_version, kind)) return built_in;
  const Status unknown =
      Status::not_found(fmt::format("no matches for kind \"{}\" in version \"{}\"", kind, api_version));
  const size_t slash = api_version.find('/');
  if (slash == std::string::npos) return unknown;
  const auto body = client.get_path("/apis/" + api_version, stop);
  if (body.status().is(Reason::kNotFound)) return unknown;
  TRY(body.status());
  TRY_ASSIGN(const auto list, api::decode_json<api::metav1::APIResourceList>(*body));
  for (const auto& each : list.resources) {
    if (each.kind != kind || each.name.contains('/')) continue;
    return &custom_resource(info_of(api_version.substr(0, slash), api_version.substr(slash + 1), each));
  }
  return unknown;
}

Result<const api::ResourceInfo*> resource_of_group_kind(RawClient& client, const std::string& api_version,
                                                        const std::string& kind, std::stop_token stop) {
  auto found = resource_of_kind(client, api_version, kind, stop);
  const size_t slash = api_version.find('/');
  if (!found.status().is(Reason::kNotFound) || slash == std::string::npos) return found;
  const auto body = client.get_path("/apis/" + api_version.substr(0, slash), stop);
  if (body.status().is(Reason::kNotFound)) return found;
  TRY(body.status());
  TRY_ASSIGN(const auto group, api::decode_json<api::metav1::APIGroup>(*body));
  for (const auto& version : group.versions) {
    auto other = resource_of_kind(client, version.group_version, kind, stop);
    if (!other.status().is(Reason::kNotFound)) return other;
  }
  return found;
}

std::string scale_path(const api::ResourceInfo& resource, std::string_view ns, std::string_view name) {
  return fmt::format("{}{}/namespaces/{}/{}/{}/scale",
                     resource.group.empty() ? "/api/" : "/apis/" + resource.group + "/", resource.version, ns,
                     resource.resource, escaped(name));
}

Result<api::ResourceInfo> resource_called(std::string_view given, RawClient* server) {
  for (const api::ResourceInfo& each : api::resources()) {
    if (each.list_type != nullptr && is_called(each, given)) return each;
  }
  const Status unknown = Status::not_found(fmt::format("there is no kind \"{}\"", given));
  if (server == nullptr) {
    return unknown.with_context("the API server does not answer, so only built-in kinds are known");
  }
  TRY_ASSIGN(const DiscoveredResources served, discover(*server));
  for (const api::ResourceInfo& each : served.resources) {
    if (is_called(each, given)) return each;
  }
  return unknown;
}

}  // namespace trireme::client
