#include "apiserver/discovery/discovery.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <algorithm>
#include <optional>

#include "api/codec.h"
#include "api/custom_resource.h"
#include "api/scheme.h"
#include "apiserver/discovery/subresources.h"
#include "base/base64.h"
#include "net/own_body.h"

namespace trireme::apiserver {

namespace {

namespace metav1 = api::metav1;
namespace apidiscoveryv2 = api::apidiscoveryv2;

std::string sha256(std::string_view text) {
  std::string digest(EVP_MAX_MD_SIZE, '\0');
  unsigned int size = 0;
  EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(digest.data()), &size, EVP_sha256(), nullptr);
  digest.resize(size);
  return digest;
}

std::string sha256_hex(std::string_view text) {
  std::string hex;
  for (const char c : sha256(text)) hex += fmt::format("{:02X}", static_cast<unsigned char>(c));
  return hex;
}

/// Changes with the version that objects are stored in: tools that migrate stored objects compare it, also with what
/// upstream's server says. Empty for what is not stored.
std::string storage_version_hash(const api::ResourceInfo& info) {
  if (info.list_type == nullptr || std::ranges::find(info.verbs, "create") == info.verbs.end()) return "";
  constexpr size_t kBytes = 8;
  const std::string stored = fmt::format("{}/{}/{}", info.storage.group, info.storage.version, info.kind);
  return base64_encode(sha256(stored).substr(0, kBytes));
}

metav1::APIResource entry_of(const api::ResourceInfo& info) {
  metav1::APIResource entry;
  entry.name = info.resource;
  entry.singular_name = info.singular;
  entry.namespaced = info.namespaced;
  entry.kind = info.kind;
  entry.verbs = info.verbs;
  entry.short_names = info.short_names;
  entry.categories = info.categories;
  entry.storage_version_hash = storage_version_hash(info);
  return entry;
}

metav1::APIResource entry_of(const api::ResourceInfo& info, const Subresource& sub) {
  metav1::APIResource entry;
  entry.name = info.resource + "/" + sub.name;
  entry.namespaced = info.namespaced;
  entry.kind = sub.kind;
  if (sub.group != info.group || sub.version != info.version) {
    entry.group = sub.group;
    entry.version = sub.version;
  }
  entry.verbs = sub.verbs;
  return entry;
}

/// Built-in kinds name their group and version only where those are not the resource's.
Box<metav1::GroupVersionKind> kind_of(const api::ResourceInfo& info, const std::string& group,
                                      const std::string& version, const std::string& kind) {
  metav1::GroupVersionKind gvk;
  gvk.kind = kind;
  if (api::is_custom(*info.type) || group != info.group || version != info.version) {
    gvk.group = group;
    gvk.version = version;
  }
  return gvk;
}

apidiscoveryv2::APIResourceDiscovery aggregated_entry(const api::ResourceInfo& info,
                                                      const std::vector<Subresource>& subresources) {
  apidiscoveryv2::APIResourceDiscovery entry;
  entry.resource = info.resource;
  entry.response_kind = kind_of(info, info.group, info.version, info.kind);
  entry.scope = info.namespaced ? apidiscoveryv2::kScopeNamespace : apidiscoveryv2::kScopeCluster;
  entry.singular_resource = info.singular;
  entry.verbs = info.verbs;
  entry.short_names = info.short_names;
  entry.categories = info.categories;
  for (const Subresource& sub : subresources) {
    apidiscoveryv2::APISubresourceDiscovery each;
    each.subresource = sub.name;
    each.response_kind = kind_of(info, sub.group, sub.version, sub.kind);
    each.verbs = sub.verbs;
    entry.subresources.push_back(std::move(each));
  }
  return entry;
}

/// The last element that `matches`, or a new one. (What belongs together mostly comes in a row.)
template <typename T, typename Matches>
T& last_or_new(std::vector<T>& list, Matches matches) {
  const auto found = std::find_if(list.rbegin(), list.rend(), matches);
  return found != list.rend() ? *found : list.emplace_back();
}

}  // namespace

Discovery::Discovery(std::string server_address, const std::vector<const api::ResourceInfo*>& custom,
                     api::Level level) {
  metav1::ServerAddressByClientCIDR address;
  address.client_cidr = "0.0.0.0/0";
  address.server_address = std::move(server_address);
  core_.versions = {"v1"};
  core_.server_address_by_client_cidrs.push_back(std::move(address));
  for (const api::ResourceInfo& info : level.served_resources()) add(info);
  for (const api::ResourceInfo* info : custom) add(*info);
}

void Discovery::add(const api::ResourceInfo& info) {
  const std::vector<Subresource> subresources = subresources_of(info);
  Version& plain = last_or_new(
      versions_, [&](const Version& each) { return each.group == info.group && each.version == info.version; });
  if (plain.version.empty()) {
    plain.group = info.group;
    plain.version = info.version;
    plain.resources.group_version = info.api_version();
  }
  plain.resources.resources.push_back(entry_of(info));
  for (const Subresource& sub : subresources) plain.resources.resources.push_back(entry_of(info, sub));
  list_version(info.group, info.version).resources.push_back(aggregated_entry(info, subresources));
}

apidiscoveryv2::APIVersionDiscovery& Discovery::list_version(const std::string& group, const std::string& version) {
  if (!group.empty()) {
    metav1::APIGroup& plain = last_or_new(groups_.groups, [&](const auto& each) { return each.name == group; });
    plain.name = group;
    auto& served = last_or_new(plain.versions, [&](const auto& each) { return each.version == version; });
    served.group_version = api::GroupVersion{group, version}.to_string();
    served.version = version;
    plain.preferred_version = plain.versions.front();
  }
  auto& document = group.empty() ? aggregated_core_ : aggregated_groups_;
  auto& aggregated = last_or_new(document.items, [&](const auto& each) { return each.metadata.name == group; });
  aggregated.metadata.name = group;
  auto& entry = last_or_new(aggregated.versions, [&](const auto& each) { return each.version == version; });
  entry.version = version;
  entry.freshness = apidiscoveryv2::kDiscoveryFreshnessCurrent;
  return entry;
}

void Discovery::add_remote(const std::string& group, const std::string& version, const metav1::APIResourceList& list,
                           bool current) {
  apidiscoveryv2::APIVersionDiscovery& listed = list_version(group, version);
  listed.resources.clear();
  if (!current) listed.freshness = apidiscoveryv2::kDiscoveryFreshnessStale;
  for (const metav1::APIResource& resource : list.resources) {
    metav1::GroupVersionKind kind;
    kind.group = resource.group.empty() ? group : resource.group;
    kind.version = resource.version.empty() ? version : resource.version;
    kind.kind = resource.kind;
    const size_t slash = resource.name.find('/');
    const std::string name = resource.name.substr(0, slash);
    auto& entry = last_or_new(listed.resources, [&](const auto& each) { return each.resource == name; });
    entry.resource = name;
    entry.scope = resource.namespaced ? apidiscoveryv2::kScopeNamespace : apidiscoveryv2::kScopeCluster;
    if (slash != std::string::npos) {
      entry.response_kind.ensure();  // Older clients fail on none, and custom metrics have subresources only.
      auto& subresource = entry.subresources.emplace_back();
      subresource.subresource = resource.name.substr(slash + 1);
      subresource.response_kind = kind;
      subresource.verbs = resource.verbs;
      continue;
    }
    entry.response_kind = kind;
    entry.singular_resource = resource.singular_name;
    entry.verbs = resource.verbs;
    entry.short_names = resource.short_names;
    entry.categories = resource.categories;
  }
}

void Discovery::serve_aggregated(RequestContext& context, const apidiscoveryv2::APIGroupDiscoveryList& document,
                                 std::string_view version) const {
  std::string json = api::encode_json(document);
  if (version == "v2beta1") {
    constexpr std::string_view current = "\"apidiscovery.k8s.io/v2\"";
    if (size_t at = json.find(current); at != std::string::npos) {
      json.replace(at, current.size(), "\"apidiscovery.k8s.io/v2beta1\"");
    }
  }
  std::string etag = "\"" + sha256_hex(json) + "\"";
  net::Headers headers{{"ETag", etag}, {"Vary", "Accept"}, {"Cache-Control", "public"}};
  std::string type = fmt::format("application/json;g=apidiscovery.k8s.io;v={};as=APIGroupDiscoveryList", version);
  if (context.request().headers.get("If-None-Match") == etag) {
    return context.respond(304, type, std::vector<SharedBytes>(), std::move(headers));
  }
  context.respond(200, type, net::own_body(std::move(json)), std::move(headers));
}

bool Discovery::serve(RequestContext& context) const {
  std::string_view path = context.info.path;
  while (path.size() > 1 && path.ends_with('/')) path.remove_suffix(1);
  bool root = path == "/api" || path == "/apis";
  std::string_view accept = context.request().headers.get("Accept");
  if (root) {
    for (const AcceptClause& clause : parse_accept(accept)) {
      if (!matches(clause, "application/json")) continue;
      bool aggregated = clause.as == "APIGroupDiscoveryList" && clause.group == "apidiscovery.k8s.io" &&
                        (clause.version == "v2" || clause.version == "v2beta1");
      if (aggregated) {
        serve_aggregated(context, path == "/api" ? aggregated_core_ : aggregated_groups_, clause.version);
        return true;
      }
      if (clause.as.empty()) break;
    }
  }
  auto answer = [&]<typename T>(const T& document) {
    // The oldest documents name no version of themselves.
    static const api::TypeInfo unversioned = [] {
      api::TypeInfo type = api::type_info<T>();
      type.api_version = {};
      return type;
    }();
    auto accepted = negotiate(accept, {});
    if (!accepted.ok()) {
      context.fail(accepted.status());
    } else {
      context.accepted = *accepted;
      const bool versioned = path.starts_with("/apis") || accepted->media == Media::kProto;
      context.respond_object(200, versioned ? api::type_info<T>() : unversioned, &document);
    }
    return true;
  };
  if (path == "/api") return answer(core_);
  if (path == "/apis") return answer(groups_);
  for (const Version& version : versions_) {
    std::string prefix = version.group.empty() ? "/api/" : "/apis/" + version.group + "/";
    if (path == prefix + version.version) return answer(version.resources);
  }
  for (const metav1::APIGroup& group : groups_.groups) {
    if (path == "/apis/" + group.name) return answer(group);
  }
  return false;
}

std::vector<std::string> Discovery::paths() const {
  std::vector<std::string> all = {"/api", "/apis"};
  for (const Version& version : versions_) {
    all.push_back(version.group.empty() ? "/api/v1" : "/apis/" + version.group + "/" + version.version);
  }
  for (const metav1::APIGroup& group : groups_.groups) all.push_back("/apis/" + group.name);
  return all;
}

}  // namespace trireme::apiserver
