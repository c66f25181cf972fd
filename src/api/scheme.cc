#include "api/scheme.h"

#include <algorithm>
#include <tuple>

#include "api/kinds.h"
#include "api/types/autoscalingv1.h"
#include "api/types/eventsv1.h"
#include "api/types/metricsv1beta1.h"
#include "base/text.h"

namespace trireme::api {
namespace {

/// Upstream has an add-on for these; here the server asks the kubelets itself.
constexpr ResourceRow kMetricsRows[] = {{&tables::metricsv1beta1_NodeMetrics, "nodes", false, "get,list"},
                                        {&tables::metricsv1beta1_PodMetrics, "pods", true, "get,list"}};

std::vector<std::string> words_of(std::string_view list) {
  const std::vector<std::string_view> parts = split_list(list);
  return {parts.begin(), parts.end()};
}

GroupVersion parse_group_version(std::string_view api_version) {
  const size_t slash = api_version.find('/');
  if (slash == std::string_view::npos) return {"", std::string(api_version)};
  return {std::string(api_version.substr(0, slash)), std::string(api_version.substr(slash + 1))};
}

/// Kinds that are served in several groups or versions live in one of them.
GroupVersion storage_version(const TypeInfo& type) {
  if (&type == &type_info<eventsv1::Event>()) return {"", "v1"};
  if (&type == &type_info<autoscalingv1::HorizontalPodAutoscaler>()) return {"autoscaling", "v2"};
  return parse_group_version(type.api_version);
}

std::string lower(std::string_view text) {
  std::string lowered(text);
  for (char& c : lowered) c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  return lowered;
}

ResourceInfo make_resource(const ResourceRow& row) {
  ResourceInfo info;
  GroupVersion group_version = parse_group_version(row.type->api_version);
  info.group = std::move(group_version.group);
  info.version = std::move(group_version.version);
  info.resource = row.resource;
  info.kind = row.type->kind;
  info.singular = lower(row.type->kind);
  info.namespaced = row.namespaced;
  info.short_names = words_of(row.short_names);
  info.categories = words_of(row.categories);
  info.verbs = words_of(row.verbs);
  info.subresources = words_of(row.subresources);
  info.type = row.type;
  if (std::find(info.verbs.begin(), info.verbs.end(), "list") != info.verbs.end()) {
    info.list_type = find_type(row.type->api_version, info.kind + "List");
  }
  info.storage = storage_version(*row.type);
  return info;
}

/// The resources, with indexes for the look-ups. Built once, on first use.
struct Scheme {
  std::vector<ResourceInfo> resources;
  std::vector<const ResourceInfo*> by_name;  // sorted by group, version, resource
  std::vector<const ResourceInfo*> by_type;  // sorted by type

  Scheme() {
    for (const ResourceRow& row : resource_rows()) resources.push_back(make_resource(row));
    for (const ResourceRow& row : kMetricsRows) resources.push_back(make_resource(row));
    for (const ResourceInfo& info : resources) {
      by_name.push_back(&info);
      by_type.push_back(&info);
    }
    std::ranges::sort(by_name, {}, name_of);
    std::ranges::sort(by_type, {}, &ResourceInfo::type);
  }
  static std::tuple<std::string_view, std::string_view, std::string_view> name_of(const ResourceInfo* info) {
    return {info->group, info->version, info->resource};
  }
};

const Scheme& scheme() {
  static const Scheme instance;
  return instance;
}

using KindName = std::pair<std::string_view, std::string_view>;
KindName name_of(const TypeInfo* type) { return {type->api_version, type->kind}; }

const std::vector<const TypeInfo*>& types_by_kind() {
  static const std::vector<const TypeInfo*> sorted = [] {
    std::vector<const TypeInfo*> types(kinds().begin(), kinds().end());
    std::ranges::sort(types, {}, name_of);
    return types;
  }();
  return sorted;
}

const TypeInfo* exact_type(std::string_view api_version, std::string_view kind) {
  const auto& types = types_by_kind();
  const auto at = std::ranges::lower_bound(types, KindName{api_version, kind}, {}, name_of);
  return at != types.end() && name_of(*at) == KindName{api_version, kind} ? *at : nullptr;
}

}  // namespace

std::span<const ResourceInfo> resources() { return scheme().resources; }

const ResourceInfo* find_resource(std::string_view group, std::string_view version, std::string_view resource) {
  const std::tuple name{group, version, resource};
  const auto& sorted = scheme().by_name;
  const auto at = std::ranges::lower_bound(sorted, name, {}, Scheme::name_of);
  return at != sorted.end() && Scheme::name_of(*at) == name ? *at : nullptr;
}

const ResourceInfo* find_kind(std::string_view api_version, std::string_view kind) {
  const TypeInfo* type = exact_type(api_version, kind);
  return type == nullptr ? nullptr : find_type(*type);
}

const ResourceInfo* find_type(const TypeInfo& type) {
  const auto& sorted = scheme().by_type;
  const auto at = std::ranges::lower_bound(sorted, &type, {}, &ResourceInfo::type);
  return at != sorted.end() && (*at)->type == &type ? *at : nullptr;
}

bool is_event(const ResourceInfo& resource) {
  return resource.resource == "events" && (resource.group.empty() || resource.group == "events.k8s.io");
}

const TypeInfo* find_type(std::string_view api_version, std::string_view kind) {
  if (const TypeInfo* type = exact_type(api_version, kind)) return type;
  // Options are kinds of every group and version, and meta.k8s.io/v1 has all the kinds of meta/v1.
  if (kind.ends_with("Options") || api_version == "meta.k8s.io/v1") {
    const TypeInfo* type = exact_type("v1", kind);
    if (type != nullptr && type->schema_name.starts_with("io.k8s.apimachinery.pkg.apis.meta.")) return type;
  }
  return nullptr;
}

}  // namespace trireme::api
