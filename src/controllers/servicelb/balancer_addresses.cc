#include "controllers/servicelb/balancer_addresses.h"

#include <fmt/format.h>

#include <algorithm>
#include <optional>
#include <set>

#include "api/endpoint_slices.h"
#include "base/ip_address.h"
#include "base/text.h"

namespace trireme::controllers {
namespace {

using api::corev1::Node;
using api::corev1::Service;

std::string bytes_of(const IpAddress& address) {
  return {reinterpret_cast<const char*>(address.bytes.data()), address.size()};
}
std::optional<std::string> bytes_of(std::string_view text) {
  const auto address = IpAddress::parse(text);
  if (!address) return std::nullopt;
  return bytes_of(*address);
}

std::string text_of(const std::string& bytes) { return IpAddress::from_bytes(bytes.data(), bytes.size()).to_string(); }

/// One further (or, with -1, back); false behind the family's last.
bool step(std::string& address, int by) {
  for (size_t i = address.size(); i > 0; --i) {
    auto byte = static_cast<unsigned char>(address[i - 1]);
    address[i - 1] = static_cast<char>(static_cast<unsigned char>(byte + by));
    if (byte != (by > 0 ? 0xff : 0)) return true;
  }
  return false;
}

std::optional<AddressRange> parse_range(std::string_view text) {
  if (size_t dash = text.find('-'); dash != std::string_view::npos) {
    auto first = bytes_of(text.substr(0, dash));
    auto last = bytes_of(text.substr(dash + 1));
    if (!first || !last || first->size() != last->size() || *last < *first) return std::nullopt;
    return AddressRange{*first, *last};
  }
  const auto network = IpPrefix::parse(text);
  if (!network) return std::nullopt;
  AddressRange range{bytes_of(network->masked().address), bytes_of(network->last())};
  if (!network->address.is_ipv6() && network->length < 31) {
    step(range.first, 1);
    step(range.last, -1);
  }
  return range;
}

bool of_family(const std::string& bytes, const std::string& family) {
  return bytes.size() == (family == "IPv6" ? 16U : 4U);
}

std::vector<std::string> families_of(const Service& service) {
  return service.spec.ip_families.empty() ? std::vector<std::string>{"IPv4"} : service.spec.ip_families;
}

/// The value of the first of these annotations that the service has.
std::string first_annotation(const Service& service, std::initializer_list<std::string_view> keys) {
  for (const std::string_view key : keys) {
    if (service.metadata.annotations.contains(key)) return service.metadata.annotations.get(key);
  }
  return {};
}

Result<std::vector<std::string>> asked_addresses(const Service& service) {
  std::string list = first_annotation(service, {"metallb.io/loadBalancerIPs", "metallb.universe.tf/loadBalancerIPs",
                                                "kube-vip.io/loadbalancerIPs", "lbipam.cilium.io/ips"});
  if (list.empty()) list = service.spec.load_balancer_ip;
  std::vector<std::string> asked;
  for (const std::string_view text : split_list(list)) {
    auto bytes = bytes_of(text);
    if (!bytes) return Status::bad_request(fmt::format("the requested address \"{}\" is not an IP address", text));
    asked.push_back(std::move(*bytes));
  }
  return asked;
}

/// Conflict says why `service` cannot have `address` together with `other`.
Status check_sharing(const Service& service, const Service& other, const std::string& address) {
  const auto refuse = [&](std::string_view reason) {
    return Status(Reason::kConflict, fmt::format("the address {} belongs to service {}/{}{}", address,
                                                 other.metadata.namespace_, other.metadata.name, reason));
  };
  const std::string key = sharing_key(service);
  if (key.empty() || key != sharing_key(other)) return refuse("");
  const std::vector<std::string> theirs = listeners(other, {address});
  for (const std::string& listener : listeners(service, {address})) {
    if (std::ranges::count(theirs, listener) > 0) return refuse(", which also has " + listener);
  }
  // One node answers for the address, so it must suit both services.
  const bool same_policy = service.spec.external_traffic_policy == other.spec.external_traffic_policy;
  const bool same_pods = service.metadata.namespace_ == other.metadata.namespace_ && !service.spec.selector.empty() &&
                         service.spec.selector == other.spec.selector;
  if (same_policy && (service.spec.external_traffic_policy != "Local" || same_pods)) return {};
  return refuse(": to share it, both need externalTrafficPolicy Cluster, or Local and the same selector");
}

std::optional<std::string> first_free(AddressRange& range, const std::function<bool(const std::string&)>& is_free) {
  const std::string start = range.last_given.empty() ? range.first : range.last_given;
  std::string address = start;
  while (!is_free(address)) {
    if (!step(address, 1) || !range.contains(address)) address = range.first;
    if (address == start) return std::nullopt;
  }
  return range.last_given = address;
}

}  // namespace

std::string sharing_key(const Service& service) {
  return first_annotation(
      service, {"metallb.io/allow-shared-ip", "metallb.universe.tf/allow-shared-ip", "lbipam.cilium.io/sharing-key"});
}

Result<std::vector<AddressRange>> parse_ranges(const std::vector<std::string>& texts) {
  std::vector<AddressRange> out;
  for (const std::string& text : texts) {
    auto range = parse_range(text);
    if (!range) {
      return Status::bad_request(
          fmt::format("--load-balancer-ip-range: \"{}\" is neither a network in CIDR notation nor FIRST-LAST", text));
    }
    out.push_back(std::move(*range));
  }
  return out;
}

Status check_load_balancer_options(const ControllerOptions& options) {
  TRY(parse_ranges(options.load_balancer_ip_ranges).status());
  const std::string& how = options.load_balancer_announce;
  if (how == "layer2" || how == "none") return {};
  return Status::bad_request(fmt::format("--load-balancer-announce: \"{}\" is neither layer2 nor none", how));
}

bool wants_balancer(const Service& service) {
  return service.spec.type == "LoadBalancer" && !service.metadata.deletion_timestamp &&
         service.spec.load_balancer_class.value_or(std::string(kNodeBalancerClass)) == kNodeBalancerClass;
}

std::vector<std::string> node_addresses(const Service& service, const NodePointers& nodes,
                                        const SlicePointers& slices) {
  const std::set<std::string> with_endpoints = api::nodes_with_endpoints(slices);
  const bool local = service.spec.external_traffic_policy == "Local";
  std::vector<std::string> out;
  for (const std::string& family : families_of(service)) {
    std::set<std::string> external;
    std::set<std::string> internal;
    for (const auto& node : nodes) {
      if (!serves_balancers(*node) || (local && !with_endpoints.contains(node->metadata.name))) continue;
      for (const auto& address : node->status.addresses) {
        auto bytes = bytes_of(address.address);
        if (!bytes || !of_family(*bytes, family)) continue;
        if (address.type == "ExternalIP") external.insert(*bytes);
        if (address.type == "InternalIP") internal.insert(*bytes);
      }
    }
    for (const std::string& bytes : external.empty() ? internal : external) out.push_back(text_of(bytes));
  }
  return out;
}

std::vector<std::string> listeners(const Service& service, const std::vector<std::string>& addresses) {
  std::vector<std::string> out;
  for (const std::string& address : addresses) {
    for (const auto& port : service.spec.ports) {
      out.push_back(fmt::format("{}:{}/{}", address, port.port, port.protocol.empty() ? "TCP" : port.protocol));
    }
  }
  return out;
}

Result<std::vector<std::string>> range_addresses(const Service& service, std::vector<AddressRange>& ranges,
                                                 const AddressUsers& others) {
  const auto check_free = [&](const std::string& bytes) -> Status {
    const std::string address = text_of(bytes);
    for (const auto& other : others.of(address)) TRY(check_sharing(service, *other, address));
    return {};
  };
  const auto free = [&](const std::string& bytes) { return check_free(bytes).ok(); };
  const auto in_ranges = [&](const std::string& bytes) {
    return std::any_of(ranges.begin(), ranges.end(), [&](const AddressRange& range) { return range.contains(bytes); });
  };
  std::vector<std::string> out;
  TRY_ASSIGN(const std::vector<std::string> all_asked, asked_addresses(service));
  for (const std::string& family : families_of(service)) {
    const auto asked = std::ranges::find_if(all_asked, [&](const auto& bytes) { return of_family(bytes, family); });
    if (asked != all_asked.end()) {
      if (!in_ranges(*asked)) {
        return Status::bad_request(fmt::format("the address {} is not in the load balancers' range", text_of(*asked)));
      }
      TRY(check_free(*asked));
      out.push_back(text_of(*asked));
      continue;
    }
    std::optional<std::string> found;
    for (const auto& ingress : service.status.load_balancer.ingress) {
      auto bytes = bytes_of(ingress.ip);
      if (!found && bytes && of_family(*bytes, family) && in_ranges(*bytes) && free(*bytes)) found = bytes;
    }
    for (const std::string& shared : others.shareable) {
      auto bytes = bytes_of(shared);
      if (!found && bytes && of_family(*bytes, family) && in_ranges(*bytes) && free(*bytes)) found = bytes;
    }
    for (AddressRange& range : ranges) {
      if (!found && of_family(range.first, family)) found = first_free(range, free);
    }
    if (found) out.push_back(text_of(*found));
  }
  if (out.empty()) {
    return Status(Reason::kConflict, "no address of the load balancers' range is left");
  }
  return out;
}

}  // namespace trireme::controllers
