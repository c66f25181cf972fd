#pragma once

#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "api/types/resourcev1.h"
#include "api/validation/field.h"

/// What the validators of resource claims and of resource slices share.
namespace trireme::api::validation {

inline constexpr std::string_view kDeviceTaintEffects[] = {"NoExecute", "NoSchedule", "None"};

/// Calls `check(item, path)` for each item, unless there are more than `limit`.
template <typename T, typename Check>
void check_items(const std::vector<T>& items, size_t limit, const Path& at, ErrorList& errors, const Check& check) {
  if (items.size() > limit) return errors.too_many(at, items.size(), limit);
  for (size_t i = 0; i < items.size(); ++i) check(items[i], at.index(i));
}

template <typename T, typename Key>
void check_unique(const std::vector<T>& items, const Key& key, const Path& at, ErrorList& errors,
                  std::string_view member = {}) {
  const bool names_member = !member.empty() && !errors.level().has(Feature::kRewordedErrors);
  std::set<std::string> seen;
  for (size_t i = 0; i < items.size(); ++i) {
    const std::string name = std::invoke(key, items[i]);
    if (!seen.insert(name).second) errors.duplicate(names_member ? at.index(i).child(member) : at.index(i), name);
  }
}

void check_pool_name(std::string_view name, const Path& at, ErrorList& errors);
/// The name of an attribute or a capacity, with or without a domain.
void check_attribute_name(std::string_view name, const Path& at, ErrorList& errors);
/// `at` is the device or the allocation result that has both lists.
void check_binding_conditions(const std::vector<std::string>& conditions, const std::vector<std::string>& failures,
                              const Path& at, ErrorList& errors);

void check_slice_create(const resourcev1::ResourceSlice& slice, ErrorList& errors);
void check_slice_update(const resourcev1::ResourceSlice& updated, const resourcev1::ResourceSlice& old,
                        ErrorList& errors);

}  // namespace trireme::api::validation
