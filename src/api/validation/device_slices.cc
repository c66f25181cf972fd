// Dynamic resource allocation: the resource slices in which drivers publish their devices.

#include <fmt/format.h>

#include <algorithm>
#include <tuple>

#include "api/names.h"
#include "api/validation/device_parts.h"
#include "api/validation/meta.h"
#include "api/validation/pod_parts.h"
#include "api/validation/shown_json.h"
#include "base/semver.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

namespace dra = resourcev1;

constexpr std::string_view kUnsetOrTrue = "must be either unset or set to true";

/// A name that is too long loses its middle.
Path attribute_path(const Path& at, std::string_view name) {
  constexpr size_t kLongest = dra::kDeviceMaxDomainLength + 1 + dra::kDeviceMaxIDLength;
  constexpr size_t kKept = kLongest - 3;
  if (name.size() <= kLongest) return at.key(name);
  return at.key(fmt::format("{}...{}", name.substr(0, (kKept + 1) / 2), name.substr(name.size() - kKept / 2)));
}

void check_attribute(const dra::DeviceAttribute& attribute, const Path& at, ErrorList& errors) {
  constexpr size_t kLongest = dra::kDeviceAttributeMaxValueLength;
  if (attribute.string && attribute.string->size() > kLongest) errors.too_long(at.child("string"), kLongest);
  if (attribute.version && !Semver::parse(*attribute.version)) {
    errors.invalid(at.child("version"), *attribute.version, "must be a string compatible with semver.org spec 2.0.0");
  }
  if (attribute.version && attribute.version->size() > kLongest) errors.too_long(at.child("version"), kLongest);
  const int values = attribute.bool_.has_value() + attribute.int_.has_value() + attribute.string.has_value() +
                     attribute.version.has_value();
  constexpr const char* kOneValue = "exactly one value must be specified";
  if (values == 0 && !errors.level().has(Feature::kRewordedErrors)) return errors.required(at, kOneValue);
  if (values == 0) errors.invalid(at, "", kOneValue);
  if (values > 1) errors.invalid(at, shown_json(attribute), kOneValue);
}

void check_valid_values(const dra::CapacityRequestPolicy& policy, const Quantity& capacity, const Path& at,
                        ErrorList& errors) {
  constexpr size_t kMostValues = 10;
  const std::vector<Quantity>& values = policy.valid_values;
  for (size_t i = 1; i < values.size(); ++i) {
    if (values[i - 1] > values[i])
      errors.invalid(at.index(i), values[i].to_string(), "values must be sorted in ascending order");
  }
  check_items(values, kMostValues, at, errors, [&](const Quantity& value, const Path& path) {
    if (value > capacity)
      errors.invalid(path, value.to_string(), "option is larger than capacity value: " + capacity.to_string());
  });
  check_unique(
      values, [](const Quantity& value) { return std::to_string(value.value()); }, at, errors);
  if (std::ranges::count(values, *policy.default_) == 0) {
    errors.invalid(at, policy.default_->to_string(), "default value is not valid according to the requestPolicy");
  }
}

void check_valid_range(const dra::CapacityRequestPolicy& policy, const Quantity& capacity, const Path& at,
                       ErrorList& errors) {
  const auto& [min, max, step] = std::tie(policy.valid_range->min, policy.valid_range->max, policy.valid_range->step);
  if (!min) return errors.required(at.child("min"), "required when validRange is defined");
  const Quantity& fallback = *policy.default_;
  const auto refuse_if = [&](bool wrong, std::string_view field, const Quantity& value, std::string_view why,
                             const Quantity& bound) {
    if (wrong) errors.invalid(at.child(field), value.to_string(), fmt::format("{}: {}", why, bound.to_string()));
  };
  refuse_if(*min > capacity, "min", *min, "min is larger than capacity value", capacity);
  refuse_if(fallback < *min, "min", fallback, "default is less than min", *min);
  if (max) {
    refuse_if(*min > *max, "max", *min, "min is larger than max", *max);
    refuse_if(*max > capacity, "max", *max, "max is larger than capacity value", capacity);
    refuse_if(fallback > *max, "max", fallback, "default is more than max", *max);
  }
  if (!step) return;
  if (step->sign() <= 0) return errors.invalid(at.child("step"), step->to_string(), "must be greater than zero");
  const Quantity first = *min + *step;
  refuse_if(first > capacity, "step", *step,
            fmt::format("one step {} is larger than capacity value", first.to_string()), capacity);
  for (const std::optional<Quantity>& value : {policy.default_, max}) {
    if (!value || (*value - *min).value() % step->value() == 0) continue;
    errors.invalid(
        at.child("step"), value->to_string(),
        fmt::format("value is not a multiple of a given step ({}) from ({})", step->to_string(), min->to_string()));
  }
}

void check_request_policy(const dra::DeviceCapacity& capacity, bool shared, const Path& at, ErrorList& errors) {
  if (!capacity.request_policy) return;
  if (!shared) return errors.forbidden(at, "allowMultipleAllocations must be true");
  const dra::CapacityRequestPolicy& policy = *capacity.request_policy;
  const bool listed = !policy.valid_values.empty();
  if (listed && policy.valid_range) {
    return errors.forbidden(
        at, R"(exactly one policy can be specified, cannot specify "validValues" and "validRange" at the same time)");
  }
  if (!listed && !policy.valid_range) return;
  const std::string_view field = listed ? "validValues" : "validRange";
  if (!policy.default_) return errors.required(at.child("default"), fmt::format("required when {} is defined", field));
  (listed ? check_valid_values : check_valid_range)(policy, capacity.value, at.child(field), errors);
}

/// A set of counters, or what a device consumes of one. `name_field` is the field that holds `name`.
void check_counter_set(const std::string& name, std::string_view name_field, const Map<dra::Counter>& counters,
                       const Path& at, ErrorList& errors) {
  constexpr size_t kMost = dra::kResourceSliceMaxCountersPerCounterSet;
  name.empty() ? errors.required(at.child(name_field)) : check_dns_label(name, at.child(name_field), errors);
  if (counters.empty()) return errors.required(at.child("counters"));
  if (counters.size() > kMost) return errors.too_many(at.child("counters"), counters.size(), kMost);
  for (const auto& [counter, amount] : counters) check_dns_label(counter, at.child("counters"), errors);
}

void check_device_taint(const dra::DeviceTaint& taint, const Path& at, ErrorList& errors) {
  check_qualified_name(taint.key, at.child("key"), errors);
  errors.invalid_each(at.child("value"), taint.value, label_value_problems(taint.value));
  errors.check_enum(at.child("effect"), taint.effect, kDeviceTaintEffects);
}

/// Checks the three fields by which a slice or a device names its nodes, and returns those that are set.
template <typename Owner>
std::vector<std::string_view> check_node_fields(const Owner& owner, std::string_view if_empty_name, const Path& at,
                                                ErrorList& errors) {
  std::vector<std::string_view> given;
  if (owner.node_name && owner.node_name->empty()) {
    errors.invalid(at.child("nodeName"), "", if_empty_name);
  } else if (owner.node_name) {
    given.emplace_back("`nodeName`");
    check_name(NameRule::kSubdomain, *owner.node_name, at.child("nodeName"), errors);
  }
  if (owner.node_selector) {
    given.emplace_back("`nodeSelector`");
    check_node_selector(*owner.node_selector, at.child("nodeSelector"), errors, /*as_labels=*/true);
  }
  if (owner.all_nodes == false) errors.invalid(at.child("allNodes"), false, kUnsetOrTrue);
  if (owner.all_nodes == true) given.emplace_back("`allNodes`");
  return given;
}

void check_device_nodes(const dra::Device& device, bool per_device, const Path& at, ErrorList& errors) {
  constexpr std::string_view kWhen = "`perDeviceNodeSelection` is set to true in the ResourceSlice spec";
  if (!per_device) {
    if (!device.node_name && !device.node_selector && !device.all_nodes) return;
    return errors.invalid(at, BadValue::null(),
                          fmt::format("`nodeName`, `nodeSelector` and `allNodes` can only be set if {}", kWhen));
  }
  const auto given = check_node_fields(device, "must not be empty", at, errors);
  const std::string one_of =
      fmt::format("exactly one of `nodeName`, `nodeSelector`, or `allNodes` is required when {}", kWhen);
  if (given.empty()) errors.required(at, one_of);
  if (given.size() > 1) errors.invalid(at, fmt::format("{{{}}}", join_texts(given, ", ")), one_of);
}

void check_device(const dra::Device& device, bool per_device, const Path& at, ErrorList& errors) {
  check_dns_label(device.name, at.child("name"), errors);
  constexpr size_t kMost = dra::kResourceSliceMaxAttributesAndCapacitiesPerDevice;
  if (const size_t count = device.attributes.size() + device.capacity.size(); count > kMost) {
    errors.invalid(at, count, fmt::format("the total number of attributes and capacities must not exceed {}", kMost));
  }
  for (const auto& [name, attribute] : device.attributes) {
    check_attribute_name(name, at.child("attributes"), errors);
    check_attribute(attribute, attribute_path(at.child("attributes"), name), errors);
  }
  for (const auto& [name, capacity] : device.capacity) {
    check_attribute_name(name, at.child("capacity"), errors);
    check_request_policy(capacity, device.allow_multiple_allocations.value_or(false),
                         attribute_path(at.child("capacity"), name).child("requestPolicy"), errors);
  }
  check_items(device.taints, dra::kDeviceTaintsMaxLength, at.child("taints"), errors,
              [&](const dra::DeviceTaint& taint, const Path& path) { check_device_taint(taint, path, errors); });
  const Path consumes = at.child("consumesCounters");
  check_items(device.consumes_counters, dra::kResourceSliceMaxDeviceCounterConsumptionsPerDevice, consumes, errors,
              [&](const auto& each, const Path& path) {
                check_counter_set(each.counter_set, "counterSet", each.counters, path, errors);
              });
  check_unique(device.consumes_counters, &dra::DeviceCounterConsumption::counter_set, consumes, errors);
  check_device_nodes(device, per_device, at, errors);
  check_binding_conditions(device.binding_conditions, device.binding_failure_conditions, at, errors);
}

void check_slice_nodes(const dra::ResourceSliceSpec& spec, const Path& at, ErrorList& errors) {
  auto given = check_node_fields(spec, "must be either unset or set to a non-empty string", at, errors);
  if (spec.node_selector && spec.node_selector->node_selector_terms.size() != 1) {
    errors.invalid(at.child("nodeSelector", "nodeSelectorTerms"), shown_json(spec.node_selector->node_selector_terms),
                   "must have exactly one node selector term");
  }
  if (spec.per_device_node_selection == false) errors.invalid(at.child("perDeviceNodeSelection"), false, kUnsetOrTrue);
  if (spec.per_device_node_selection == true) given.emplace_back("`perDeviceNodeSelection`");
  constexpr std::string_view kOneOf =
      "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required";
  if (given.empty()) errors.required(at, kOneOf);
  if (given.size() > 1)
    errors.invalid(at, fmt::format("{{{}}}", join_texts(given, ", ")),
                   fmt::format("{}, but multiple fields are set", kOneOf));
}

void check_resource_slice(const dra::ResourceSlice& slice, ErrorList& errors) {
  const Path at("spec");
  const dra::ResourcePool& pool = slice.spec.pool;
  check_csi_driver_name(slice.spec.driver, at.child("driver"), errors);
  check_pool_name(pool.name, at.child("pool", "name"), errors);
  if (pool.resource_slice_count <= 0)
    errors.invalid(at.child("pool", "resourceSliceCount"), pool.resource_slice_count, "must be greater than zero");
  if (pool.generation < 0)
    errors.invalid(at.child("pool", "generation"), pool.generation, "must be greater than or equal to zero");
  check_slice_nodes(slice.spec, at, errors);
  const dra::ResourceSliceSpec& spec = slice.spec;
  if (!spec.shared_counters.empty() && !spec.devices.empty())
    errors.invalid(at, "", "only one of `sharedCounters` or `devices` is allowed");
  const bool advanced = std::ranges::any_of(
      spec.devices, [](const dra::Device& each) { return !each.taints.empty() || !each.consumes_counters.empty(); });
  check_items(spec.devices,
              advanced ? dra::kResourceSliceMaxDevicesWithAdvancedFeatures : dra::kResourceSliceMaxDevices,
              at.child("devices"), errors, [&](const dra::Device& device, const Path& path) {
                check_device(device, spec.per_device_node_selection.value_or(false), path, errors);
              });
  check_unique(spec.devices, &dra::Device::name, at.child("devices"), errors, "name");
  check_items(spec.shared_counters, dra::kResourceSliceMaxCounterSets, at.child("sharedCounters"), errors,
              [&](const dra::CounterSet& set, const Path& path) {
                check_counter_set(set.name, "name", set.counters, path, errors);
              });
  check_unique(spec.shared_counters, &dra::CounterSet::name, at.child("sharedCounters"), errors);
}

}  // namespace

void check_pool_name(std::string_view name, const Path& at, ErrorList& errors) {
  if (name.empty()) return errors.required(at);
  if (name.size() > kDns1123SubdomainMaxLength) errors.too_long(at, kDns1123SubdomainMaxLength);
  for (const std::string_view part : split(name, '/')) check_dns_subdomain(part, at, errors);
}

void check_attribute_name(std::string_view name, const Path& at, ErrorList& errors) {
  const std::vector<std::string_view> parts = split(name, '/');
  if (parts.size() > 2) return;  // Upstream accepts these.
  const std::string_view id = parts.empty() ? std::string_view() : parts.back();
  if (parts.size() == 2) {
    parts[0].empty() ? errors.invalid(at, "", "the domain must not be empty")
                     : check_csi_driver_name(parts[0], at, errors);
    if (id.empty()) return errors.invalid(at, "", "the name must not be empty");
  }
  if (id.size() > dra::kDeviceMaxIDLength) errors.too_long(at, dra::kDeviceMaxIDLength);
  errors.invalid_each(at, id, check_c_identifier(id));
}

void check_binding_conditions(const std::vector<std::string>& conditions, const std::vector<std::string>& failures,
                              const Path& at, ErrorList& errors) {
  const Path conditions_at = at.child("bindingConditions");
  const Path failures_at = at.child("bindingFailureConditions");
  const auto check_type = [&](const std::string& type, const Path& path) { check_qualified_name(type, path, errors); };
  check_items(conditions, dra::kBindingConditionsMaxSize, conditions_at, errors, check_type);
  check_items(failures, dra::kBindingFailureConditionsMaxSize, failures_at, errors, check_type);
  check_unique(conditions, std::identity(), conditions_at, errors);
  check_unique(failures, std::identity(), failures_at, errors);
  const std::set<std::string_view> wanted(conditions.begin(), conditions.end());
  for (size_t i = 0; i < failures.size(); ++i) {
    if (wanted.contains(failures[i]))
      errors.invalid(failures_at.index(i), failures[i],
                     "bindingFailureConditions must not overlap with bindingConditions");
  }
  if (conditions.empty() && !failures.empty())
    errors.invalid(conditions_at, BadValue::null(), "bindingConditions are required to use bindingFailureConditions");
  if (failures.empty() && !conditions.empty())
    errors.invalid(failures_at, BadValue::null(), "bindingFailureConditions are required to use bindingConditions");
}

void check_slice_create(const dra::ResourceSlice& slice, ErrorList& errors) {
  check_object_meta(slice.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_resource_slice(slice, errors);
}

void check_slice_update(const dra::ResourceSlice& updated, const dra::ResourceSlice& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  check_resource_slice(updated, errors);
  check_immutable(updated.spec.pool.name, old.spec.pool.name, Path("spec.pool.name"), errors);
  check_immutable(updated.spec.driver, old.spec.driver, Path("spec.driver"), errors);
  const auto& node = updated.spec.node_name;
  check_immutable(node, old.spec.node_name, Path("spec.nodeName"), errors);
}

}  // namespace trireme::api::validation
