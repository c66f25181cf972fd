#pragma once

#include <span>
#include <string_view>

#include "api/type_info.h"

namespace trireme::api {

/// Every generated type that has a kind, in the packages' order.
std::span<const TypeInfo* const> kinds();

/// What discovery says of a resource. Lists are comma-separated.
struct ResourceRow {
  const TypeInfo* type;
  std::string_view resource;
  bool namespaced;
  std::string_view verbs;
  std::string_view short_names = {};
  std::string_view categories = {};
  std::string_view subresources = {};
};

/// The resources of the API level (level.tsv), in the order of discovery.
std::span<const ResourceRow> resource_rows();

}  // namespace trireme::api
