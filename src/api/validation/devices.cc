// Dynamic resource allocation: device classes, resource claims and their templates, resource slices. The server
// compiles the selectors' expressions itself (apiserver/registry/device_checks.cc).

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec.h"
#include "api/legacy_ip.h"
#include "api/names.h"
#include "api/types/resourcev1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/pod_parts.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"
#include "api/value.h"
#include "base/semver.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

namespace dra = resourcev1;

constexpr size_t kMaxRawBytes = 10 * 1024;
constexpr size_t kUnlimited = SIZE_MAX;

/// "request" and "request/subrequest" of a claim.
using RequestNames = std::set<std::string, std::less<>>;

template <typename T, typename Check>
void check_items(const std::vector<T>& items, size_t limit, const Path& at, ErrorList& errors, const Check& check) {
  for (size_t i = 0; i < items.size(); ++i) check(items[i], at.index(i));
  if (items.size() > limit) errors.too_many(at, items.size(), limit);
}

/// `member`: where a duplicate is reported, below its item; empty for the item itself.
template <typename T, typename Key>
void check_unique(const std::vector<T>& items, const Key& key, std::string_view member, const Path& at,
                  ErrorList& errors) {
  std::set<std::string> seen;
  for (size_t i = 0; i < items.size(); ++i) {
    const std::string name = std::invoke(key, items[i]);
    if (!seen.insert(name).second) errors.duplicate(member.empty() ? at.index(i) : at.index(i).child(member), name);
  }
}

void check_pool_name(std::string_view name, const Path& at, ErrorList& errors) {
  if (name.empty()) return errors.required(at);
  if (name.size() > kDns1123SubdomainMaxLength) errors.too_long(at, kDns1123SubdomainMaxLength);
  for (const std::string_view part : split(name, '/')) check_dns_subdomain(part, at, errors);
}

/// A DeviceRequestAllocationResult or an AllocatedDeviceStatus.
template <typename Named>
void check_device_id(const Named& named, const Path& at, ErrorList& errors) {
  check_csi_driver_name(named.driver, at.child("driver"), errors);
  check_pool_name(named.pool, at.child("pool"), errors);
  check_dns_label(named.device, at.child("device"), errors);
}

void check_attribute_name(std::string_view name, const Path& at, ErrorList& errors) {
  if (name.empty()) return errors.required(at, "name required");
  const std::vector<std::string_view> parts = split(name, '/');
  if (parts.size() > 2) return;  // Upstream accepts these.
  if (parts.size() == 2 && parts[0].empty()) errors.required(at, "the domain must not be empty");
  if (parts.size() == 2 && !parts[0].empty()) check_csi_driver_name(parts[0], at, errors);
  const std::string_view id = parts.back();
  if (id.empty()) return errors.required(at, "the name must not be empty");
  if (id.size() > dra::kDeviceMaxIDLength) errors.too_long(at, dra::kDeviceMaxIDLength);
  errors.invalid_each(at, id, check_c_identifier(id));
}

void check_json_object(const RawJson& raw, const Path& at, ErrorList& errors) {
  if (raw.text.size() > kMaxRawBytes) return errors.too_long(at, kMaxRawBytes);
  const auto value = parse_value(raw.text);
  if (raw.text.empty() || (value.ok() && value->is_null())) return errors.required(at);
  if (!value.ok() || !value->is_object()) errors.invalid(at, "<value omitted>", "must be a valid JSON object");
}

void check_configuration(const dra::DeviceConfiguration& config, const Path& at, ErrorList& errors) {
  if (!config.opaque) return errors.required(at.child("opaque"));
  check_csi_driver_name(config.opaque->driver, at.child("opaque", "driver"), errors);
  check_json_object(config.opaque->parameters, at.child("opaque", "parameters"), errors);
}

void check_device_selectors(const std::vector<dra::DeviceSelector>& selectors, const Path& at, ErrorList& errors) {
  check_items(selectors, dra::kDeviceSelectorsMaxSize, at, errors, [&](const auto& selector, const Path& path) {
    if (!selector.cel) return errors.required(path.child("cel"));
    if (selector.cel->expression.size() > kMaxRawBytes) errors.too_long(path.child("cel", "expression"), kMaxRawBytes);
  });
}

// Claims

RequestNames request_names(const dra::DeviceClaim& claim) {
  RequestNames names;
  for (const auto& request : claim.requests) {
    if (request.name.find('/') != std::string::npos) continue;  // No reference can name it.
    // Of requests with one name the last counts. '0' is the character after '/'.
    names.erase(names.lower_bound(request.name + '/'), names.lower_bound(request.name + '0'));
    names.insert(request.name);
    for (const auto& alternative : request.first_available)
      names.insert(fmt::format("{}/{}", request.name, alternative.name));
  }
  return names;
}

void check_request_reference(std::string_view name, const RequestNames& names, const Path& at, ErrorList& errors) {
  const std::vector<std::string_view> parts = split(name, '/');
  for (size_t i = 0; parts.size() <= 2 && i < parts.size(); ++i) check_dns_label(parts[i], at, errors);
  if (names.contains(name)) return;
  errors.invalid(
      at, name,
      "must be the name of a request in the claim or the name of a request and a subrequest separated by '/'");
}

void check_request_references(const std::vector<std::string>& references, const RequestNames& names, const Path& at,
                              ErrorList& errors) {
  check_items(references, dra::kDeviceRequestsMaxSize, at, errors,
              [&](const std::string& name, const Path& path) { check_request_reference(name, names, path, errors); });
  check_unique(references, std::identity(), "", at, errors);
}

/// An ExactDeviceRequest or a DeviceSubRequest.
template <typename Request>
void check_wanted_devices(const Request& request, const Path& at, ErrorList& errors) {
  if (request.device_class_name.empty()) {
    errors.required(at.child("deviceClassName"));
  } else {
    check_dns_subdomain(request.device_class_name, at.child("deviceClassName"), errors);
  }
  check_device_selectors(request.selectors, at.child("selectors"), errors);
  if (request.allocation_mode == dra::kDeviceAllocationModeAll) {
    if (request.count != 0)
      errors.invalid(at.child("count"), request.count, "must not be specified when allocationMode is 'All'");
  } else if (request.allocation_mode != dra::kDeviceAllocationModeExactCount) {
    errors.not_supported(at.child("allocationMode"), request.allocation_mode, {"All", "ExactCount"});
  } else if (request.count <= 0) {
    errors.invalid(at.child("count"), request.count, "must be greater than zero");
  }
}

void check_device_request(const dra::DeviceRequest& request, const Path& at, ErrorList& errors) {
  constexpr std::string_view kOneOf = "exactly one of `exactly` or `firstAvailable` is required";
  check_dns_label(request.name, at.child("name"), errors);
  if (request.first_available.empty()) {
    return request.exactly ? check_wanted_devices(*request.exactly, at.child("exactly"), errors)
                           : errors.required(at, kOneOf);
  }
  if (request.exactly) {
    errors.invalid(at, BadValue::null(), fmt::format("{}, but multiple fields are set", kOneOf));
    check_wanted_devices(*request.exactly, at.child("exactly"), errors);
  }
  const Path list = at.child("firstAvailable");
  check_items(request.first_available, dra::kFirstAvailableDeviceRequestMaxSize, list, errors,
              [&](const auto& alternative, const Path& path) {
                check_dns_label(alternative.name, path.child("name"), errors);
                check_wanted_devices(alternative, path, errors);
              });
  check_unique(request.first_available, &dra::DeviceSubRequest::name, "name", list, errors);
}

void check_device_claim(const dra::DeviceClaim& claim, const Path& at, ErrorList& errors) {
  const RequestNames names = request_names(claim);
  check_items(claim.requests, dra::kDeviceRequestsMaxSize, at.child("requests"), errors,
              [&](const auto& request, const Path& path) { check_device_request(request, path, errors); });
  check_unique(claim.requests, &dra::DeviceRequest::name, "name", at.child("requests"), errors);
  check_items(claim.constraints, dra::kDeviceConstraintsMaxSize, at.child("constraints"), errors,
              [&](const auto& constraint, const Path& path) {
                check_request_references(constraint.requests, names, path.child("requests"), errors);
                const Path attribute = path.child("matchAttribute");
                if (!constraint.match_attribute) return errors.required(attribute);
                const std::string& name = *constraint.match_attribute;
                check_attribute_name(name, attribute, errors);
                if (!name.empty() && name.find('/') == std::string::npos)
                  errors.invalid(attribute, name, "must include a domain");
              });
  check_items(claim.config, dra::kDeviceConfigMaxSize, at.child("config"), errors,
              [&](const auto& config, const Path& path) {
                check_request_references(config.requests, names, path.child("requests"), errors);
                check_configuration(config.device_configuration, path, errors);
              });
}

template <typename T>
void check_same_part(const T& updated, const T& old, const Path& at, ErrorList& errors) {
  if (!semantic_equal(updated, old)) errors.invalid(at, shown_json(updated), kImmutable);
}

void resource_claim_create(const dra::ResourceClaim& claim, ErrorList& errors) {
  check_object_meta(claim.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  check_device_claim(claim.spec.devices, Path("spec.devices"), errors);
}

void resource_claim_update(const dra::ResourceClaim& updated, const dra::ResourceClaim& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  check_same_part(updated.spec, old.spec, Path("spec"), errors);
  resource_claim_create(updated, errors);
}

void check_allocation(const dra::AllocationResult& allocation, const RequestNames& names, const Path& at,
                      ErrorList& errors) {
  check_items(allocation.devices.results, dra::kAllocationResultsMaxSize, at.child("devices", "results"), errors,
              [&](const auto& result, const Path& path) {
                check_request_reference(result.request, names, path.child("request"), errors);
                check_device_id(result, path, errors);
              });
  check_items(allocation.devices.config, 2 * dra::kDeviceConfigMaxSize, at.child("devices", "config"), errors,
              [&](const auto& config, const Path& path) {
                errors.check_enum(path.child("source"), config.source, {"FromClaim", "FromClass"});
                check_request_references(config.requests, names, path.child("requests"), errors);
                check_configuration(config.device_configuration, path, errors);
              });
  if (allocation.node_selector)
    check_node_selector(*allocation.node_selector, at.child("nodeSelector"), errors, /*as_labels=*/true);
}

void check_network_data(const dra::NetworkDeviceData& data, const Path& at, ErrorList& errors) {
  if (data.interface_name.size() > dra::kNetworkDeviceDataInterfaceNameMaxLength) {
    errors.too_long(at.child("interfaceName"), dra::kNetworkDeviceDataInterfaceNameMaxLength);
  }
  if (data.hardware_address.size() > dra::kNetworkDeviceDataHardwareAddressMaxLength) {
    errors.too_long(at.child("hardwareAddress"), dra::kNetworkDeviceDataHardwareAddressMaxLength);
  }
  check_items(
      data.ips, dra::kNetworkDeviceDataMaxIPs, at.child("ips"), errors, [&](const std::string& text, const Path& path) {
        const auto address = IpPrefix::parse(text);
        if (!address)
          return errors.invalid(path, text,
                                "must be a valid address in CIDR form, (e.g. 10.9.8.7/24 or 2001:db8::1/64)");
        if (address->to_string() != text)
          errors.invalid(path, text, fmt::format("must be in canonical form ({})", go_quote(address->to_string())));
      });
  check_unique(data.ips, std::identity(), "", at.child("ips"), errors);
}

void check_device_statuses(const dra::ResourceClaimStatus& status, const Path& at, ErrorList& errors) {
  const auto id = [](const auto& named) { return fmt::format("{}/{}/{}", named.driver, named.pool, named.device); };
  check_items(status.devices, kUnlimited, at, errors, [&](const dra::AllocatedDeviceStatus& device, const Path& path) {
    check_device_id(device, path, errors);
    if (!status.allocation || std::ranges::count(status.allocation->devices.results, id(device), id) == 0) {
      errors.invalid(path, id(device), "must be an allocated device in the claim");
    }
    if (device.conditions.size() > dra::kAllocatedDeviceStatusMaxConditions) {
      errors.too_many(path.child("conditions"), device.conditions.size(), dra::kAllocatedDeviceStatusMaxConditions);
    }
    check_condition_list(device.conditions, path.child("conditions"), errors);
    if (device.data && !device.data->text.empty()) check_json_object(*device.data, path.child("data"), errors);
    if (device.network_data) check_network_data(*device.network_data, path.child("networkData"), errors);
  });
  check_unique(status.devices, id, "deviceID", at, errors);
}

void resource_claim_status(const dra::ResourceClaim& updated, const dra::ResourceClaim& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  const dra::ResourceClaimStatus& status = updated.status;
  const Path reserved("status.reservedFor");
  constexpr auto kUid = &dra::ResourceClaimConsumerReference::uid;
  check_items(status.reserved_for, dra::kResourceClaimReservedForMaxSize, reserved, errors,
              [&](const auto& consumer, const Path& path) {
                if (consumer.resource.empty()) errors.required(path.child("resource"));
                if (consumer.name.empty()) errors.required(path.child("name"));
                if (consumer.uid.empty()) errors.required(path.child("uid"));
              });
  check_unique(status.reserved_for, kUid, "uid", reserved, errors);
  check_device_statuses(status, Path("status.devices"), errors);
  const auto is_added = [&](const auto& consumer) {
    return std::ranges::count(old.status.reserved_for, consumer.uid, kUid) == 0;
  };
  if (!status.reserved_for.empty() && !status.allocation) {
    errors.forbidden(reserved, "may not be specified when `allocated` is not set");
  } else if (updated.metadata.deletion_timestamp && std::ranges::any_of(status.reserved_for, is_added)) {
    errors.forbidden(reserved,
                     "new entries may not be added while `deallocationRequested` or `deletionTimestamp` are set");
  }
  if (!status.allocation) return;
  const Path at("status.allocation");
  if (old.status.allocation) return check_same_part(*status.allocation, *old.status.allocation, at, errors);
  check_allocation(*status.allocation, request_names(updated.spec.devices), at, errors);
}

void claim_template_create(const dra::ResourceClaimTemplate& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  check_template_metadata(object.spec.metadata, Path("spec.metadata"), errors);
  check_device_claim(object.spec.spec.devices, Path("spec.spec.devices"), errors);
}

void claim_template_update(const dra::ResourceClaimTemplate& updated, const dra::ResourceClaimTemplate& old,
                           ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  check_same_part(updated.spec, old.spec, Path("spec"), errors);
  claim_template_create(updated, errors);
}

// Classes

void device_class_create(const dra::DeviceClass& object, ErrorList& errors) {
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_device_selectors(object.spec.selectors, Path("spec.selectors"), errors);
  check_items(
      object.spec.config, dra::kDeviceConfigMaxSize, Path("spec.config"), errors,
      [&](const auto& config, const Path& path) { check_configuration(config.device_configuration, path, errors); });
}

void device_class_update(const dra::DeviceClass& updated, const dra::DeviceClass& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  device_class_create(updated, errors);
}

// Slices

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
  if (values == 0) errors.required(at, "exactly one value must be specified");
  if (values > 1) errors.invalid(at, shown_json(attribute), "exactly one value must be specified");
}

void check_device(const dra::Device& device, const Path& at, ErrorList& errors) {
  check_dns_label(device.name, at.child("name"), errors);
  constexpr size_t kMost = dra::kResourceSliceMaxAttributesAndCapacitiesPerDevice;
  if (const size_t count = device.attributes.size() + device.capacity.size(); count > kMost) {
    errors.invalid(at, count, fmt::format("the total number of attributes and capacities must not exceed {}", kMost));
  }
  for (const auto& [name, attribute] : device.attributes) {
    const Path path = attribute_path(at.child("attributes"), name);
    check_attribute_name(name, path, errors);
    check_attribute(attribute, path, errors);
  }
  for (const auto& [name, capacity] : device.capacity)
    check_attribute_name(name, attribute_path(at.child("capacity"), name), errors);
}

void check_slice_nodes(const dra::ResourceSliceSpec& spec, const Path& at, ErrorList& errors) {
  std::vector<std::string_view> given;
  if (spec.node_name && spec.node_name->empty()) {
    errors.invalid(at.child("nodeName"), "", "must be either unset or set to a non-empty string");
  } else if (spec.node_name) {
    given.emplace_back("`nodeName`");
    check_name(NameRule::kSubdomain, *spec.node_name, at.child("nodeName"), errors);
  }
  if (spec.node_selector) {
    given.emplace_back("`nodeSelector`");
    check_node_selector(*spec.node_selector, at.child("nodeSelector"), errors, /*as_labels=*/true);
    if (spec.node_selector->node_selector_terms.size() != 1) {
      errors.invalid(at.child("nodeSelector", "nodeSelectorTerms"), shown_json(spec.node_selector->node_selector_terms),
                     "must have exactly one node selector term");
    }
  }
  if (spec.all_nodes == false) errors.invalid(at.child("allNodes"), false, "must be either unset or set to true");
  if (spec.all_nodes == true) given.emplace_back("`allNodes`");
  constexpr std::string_view kOneOf =
      "exactly one of `nodeName`, `nodeSelector`, `allNodes`, `perDeviceNodeSelection` is required";
  if (given.empty()) errors.required(at, kOneOf);
  if (given.size() > 1)
    errors.invalid(at, fmt::format("{{{}}}", fmt::join(given, ", ")),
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
  check_items(slice.spec.devices, dra::kResourceSliceMaxDevices, at.child("devices"), errors,
              [&](const dra::Device& device, const Path& path) { check_device(device, path, errors); });
  check_unique(slice.spec.devices, &dra::Device::name, "name", at.child("devices"), errors);
}

void resource_slice_create(const dra::ResourceSlice& slice, ErrorList& errors) {
  check_object_meta(slice.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_resource_slice(slice, errors);
}

void resource_slice_update(const dra::ResourceSlice& updated, const dra::ResourceSlice& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  check_resource_slice(updated, errors);
  check_immutable(updated.spec.pool.name, old.spec.pool.name, Path("spec.pool.name"), errors);
  check_immutable(updated.spec.driver, old.spec.driver, Path("spec.driver"), errors);
  const auto& node = updated.spec.node_name;
  check_immutable(node, old.spec.node_name, Path("spec.nodeName"), errors);
}

}  // namespace

std::span<const KindRules> device_rules() {
  static const KindRules kRules[] = {
      kind_rules<dra::DeviceClass, device_class_create, device_class_update>(),
      kind_rules<dra::ResourceClaim, resource_claim_create, resource_claim_update, resource_claim_status>(),
      kind_rules<dra::ResourceClaimTemplate, claim_template_create, claim_template_update>(),
      kind_rules<dra::ResourceSlice, resource_slice_create, resource_slice_update>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
