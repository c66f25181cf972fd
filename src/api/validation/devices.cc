// Dynamic resource allocation: device classes, resource claims and their templates. The server
// compiles the selectors' expressions itself (apiserver/registry/device_checks.cc).

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec.h"
#include "api/legacy_ip.h"
#include "api/names.h"
#include "api/types/resourcev1.h"
#include "api/validation/device_parts.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/pod_parts.h"
#include "api/validation/resources.h"
#include "api/validation/rules.h"
#include "api/validation/shown_json.h"
#include "api/value.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

namespace dra = resourcev1;

constexpr size_t kMaxRawBytes = 10 * 1024;
constexpr size_t kUnlimited = SIZE_MAX;

/// "request" and "request/subrequest" of a claim.
using RequestNames = std::set<std::string, std::less<>>;

void check_share_id(std::string_view id, const Path& at, ErrorList& errors) {
  constexpr std::string_view kForm = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";
  const auto fits = [](char c, char form) { return form == '-' ? c == '-' : is_digit(c) || (c >= 'a' && c <= 'f'); };
  if (std::ranges::equal(id, kForm, fits)) return;
  errors.invalid(
      at, id,
      id.size() == kForm.size()
          ? fmt::format("uid must be in RFC 4122 normalized form, `{}` with lowercase hexadecimal characters", kForm)
          : fmt::format("error validating uid: invalid UUID length: {}", id.size()));
}

/// A DeviceRequestAllocationResult or an AllocatedDeviceStatus.
template <typename Named>
void check_device_id(const Named& named, const Path& at, ErrorList& errors) {
  check_csi_driver_name(named.driver, at.child("driver"), errors);
  check_pool_name(named.pool, at.child("pool"), errors);
  check_dns_label(named.device, at.child("device"), errors);
  if (named.share_id) check_share_id(*named.share_id, at.child("shareID"), errors);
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
    if (request.name.contains('/')) continue;  // No reference can name it.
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
  check_unique(references, std::identity(), at, errors);
}

void check_device_toleration(const dra::DeviceToleration& toleration, const Path& at, ErrorList& errors) {
  if (!toleration.key.empty()) check_qualified_name(toleration.key, at.child("key"), errors);
  errors.check_enum(at.child("operator"), toleration.operator_, {"Equal", "Exists"});
  if (toleration.operator_ == dra::kDeviceTolerationOpEqual) {
    errors.invalid_each(at.child("value"), toleration.value, label_value_problems(toleration.value));
  } else if (toleration.operator_ == dra::kDeviceTolerationOpExists && !toleration.value.empty()) {
    errors.invalid(at.child("value"), toleration.value, "must be empty for operator `Exists`");
  }
  if (!toleration.effect.empty()) check_listed(toleration.effect, kDeviceTaintEffects, at.child("effect"), errors);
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
  for (size_t i = 0; i < request.tolerations.size(); ++i)
    check_device_toleration(request.tolerations[i], at.child("tolerations").index(i), errors);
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
    if (errors.level().has(Feature::kRewordedErrors)) return;
    check_wanted_devices(*request.exactly, at.child("exactly"), errors);
  }
  const Path list = at.child("firstAvailable");
  check_items(request.first_available, dra::kFirstAvailableDeviceRequestMaxSize, list, errors,
              [&](const auto& alternative, const Path& path) {
                check_dns_label(alternative.name, path.child("name"), errors);
                check_wanted_devices(alternative, path, errors);
              });
  check_unique(request.first_available, &dra::DeviceSubRequest::name, list, errors, "name");
}

void check_constrained_attribute(const dra::DeviceConstraint& constraint, const Path& at, ErrorList& errors) {
  const auto& name = constraint.match_attribute ? constraint.match_attribute : constraint.distinct_attribute;
  if (!name) {
    if (!errors.level().has(Feature::kDeviceExtensions)) return errors.required(at.child("matchAttribute"));
    return errors.required(
        at, R"(exactly one of "matchAttribute" or "distinctAttribute" is required, but multiple fields are set)");
  }
  const Path path = at.child(constraint.match_attribute ? "matchAttribute" : "distinctAttribute");
  check_attribute_name(*name, path, errors);
  if (!name->contains('/'))
    errors.invalid(path, *name, "a fully qualified name must be a domain and a name separated by a slash");
}

void check_device_claim(const dra::DeviceClaim& claim, const Path& at, ErrorList& errors) {
  const RequestNames names = request_names(claim);
  check_items(claim.requests, dra::kDeviceRequestsMaxSize, at.child("requests"), errors,
              [&](const auto& request, const Path& path) { check_device_request(request, path, errors); });
  check_unique(claim.requests, &dra::DeviceRequest::name, at.child("requests"), errors, "name");
  check_items(claim.constraints, dra::kDeviceConstraintsMaxSize, at.child("constraints"), errors,
              [&](const auto& constraint, const Path& path) {
                check_request_references(constraint.requests, names, path.child("requests"), errors);
                check_constrained_attribute(constraint, path, errors);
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
  if (!errors.level().has(Feature::kRewordedErrors)) return resource_claim_create(updated, errors);
  check_object_meta(updated.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
}

void check_allocation(const dra::AllocationResult& allocation, const RequestNames& names, const Path& at,
                      ErrorList& errors) {
  check_items(allocation.devices.results, dra::kAllocationResultsMaxSize, at.child("devices", "results"), errors,
              [&](const auto& result, const Path& path) {
                check_request_reference(result.request, names, path.child("request"), errors);
                check_device_id(result, path, errors);
                check_binding_conditions(result.binding_conditions, result.binding_failure_conditions, path, errors);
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
  if (std::ssize(data.ips) > dra::kNetworkDeviceDataMaxIPs && errors.level().has(Feature::kRewordedErrors)) return;
  check_unique(data.ips, std::identity(), at.child("ips"), errors);
}

void check_device_statuses(const dra::ResourceClaimStatus& status, const Path& at, ErrorList& errors) {
  const auto id = [](const auto& named) {
    return fmt::format("{}/{}/{}{}{}", named.driver, named.pool, named.device, named.share_id ? "/" : "",
                       named.share_id.value_or(""));
  };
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
  check_unique(status.devices, id, at, errors, "deviceID");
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
  check_unique(status.reserved_for, kUid, reserved, errors, "uid");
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
  if (const auto& name = object.spec.extended_resource_name; name && !is_extended_resource(*name)) {
    errors.invalid(Path("spec.extendedResourceName"), *name, "must be a valid extended resource name");
  }
}

void device_class_update(const dra::DeviceClass& updated, const dra::DeviceClass& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  device_class_create(updated, errors);
}

}  // namespace

std::span<const KindRules> device_rules() {
  static const KindRules kRules[] = {
      kind_rules<dra::DeviceClass, device_class_create, device_class_update>(),
      kind_rules<dra::ResourceClaim, resource_claim_create, resource_claim_update, resource_claim_status>(),
      kind_rules<dra::ResourceClaimTemplate, claim_template_create, claim_template_update>(),
      kind_rules<dra::ResourceSlice, check_slice_create, check_slice_update>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
