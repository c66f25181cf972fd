// Network policies, ingresses and their classes, endpoint slices.

#include <fmt/format.h>

#include <algorithm>
#include <set>

#include "api/codec.h"
#include "api/ingress_class.h"
#include "api/legacy_ip.h"
#include "api/names.h"
#include "api/types/discoveryv1.h"
#include "api/types/networkingv1.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/rules.h"
#include "api/validation/service.h"
#include "base/ip_address.h"
#include "base/text.h"

namespace trireme::api::validation {
namespace {

constexpr std::string_view kProtocols[] = {"SCTP", "TCP", "UDP"};
constexpr size_t kMaxEndpoints = 1000;
constexpr size_t kMaxAddresses = 100;
constexpr size_t kMaxSlicePorts = 20000;

// Network policies

void check_policy_port(const networkingv1::NetworkPolicyPort& port, const Path& at, ErrorList& errors) {
  if (port.protocol) check_listed(*port.protocol, {"TCP", "UDP", "SCTP"}, at.child("protocol"), errors);
  if (port.port) {
    check_port(*port.port, at.child("port"), errors);
    if (port.end_port) {
      const Path end = at.child("endPort");
      if (port.port->is_string()) {
        errors.invalid(end, *port.end_port, "may not be specified when `port` is non-numeric");
      } else {
        if (*port.end_port < port.port->int_value()) {
          errors.invalid(end, port.port->int_value(), "must be greater than or equal to `port`");
        }
        check_port_number(*port.end_port, end, errors);
      }
    }
  } else if (port.end_port) {
    errors.invalid(at.child("endPort"), *port.end_port, "may not be specified when `port` is not specified");
  }
}

void check_ip_block(const networkingv1::IPBlock& block, const Path& at, ErrorList& errors) {
  if (block.cidr.empty()) return errors.required(at.child("cidr"));
  const size_t before = errors.size();
  check_cidr(block.cidr, at.child("cidr"), errors);
  if (errors.size() > before) return;
  const std::optional<IpPrefix> whole = IpPrefix::parse(block.cidr);
  for (size_t i = 0; i < block.except.size(); ++i) {
    const Path path = at.child("except").index(i);
    check_cidr(block.except[i], path, errors);
    const std::optional<IpPrefix> part = IpPrefix::parse(block.except[i]);
    if (whole && part && (!whole->contains(*part) || part->length == whole->length)) {
      errors.invalid(path, block.except[i], "must be a strict subset of `cidr`");
    }
  }
}

void check_peer(const networkingv1::NetworkPolicyPeer& peer, const Path& at, ErrorList& errors) {
  int count = 0;
  if (peer.pod_selector) {
    ++count;
    check_selector(*peer.pod_selector, at.child("podSelector"), errors);
  }
  if (peer.namespace_selector) {
    ++count;
    check_selector(*peer.namespace_selector, at.child("namespaceSelector"), errors);
  }
  if (peer.ip_block) {
    ++count;
    check_ip_block(*peer.ip_block, at.child("ipBlock"), errors);
    if (count > 1) errors.forbidden(at, "may not specify both ipBlock and another peer");
  }
  if (count == 0) errors.required(at, "must specify a peer");
}

void policy_create(const networkingv1::NetworkPolicy& object, ErrorList& errors) {
  const Path at("spec");
  check_object_meta(object.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  check_selector(object.spec.pod_selector, at.child("podSelector"), errors);
  for (size_t i = 0; i < object.spec.ingress.size(); ++i) {
    const Path rule = at.child("ingress").index(i);
    const auto& ingress = object.spec.ingress[i];
    for (size_t p = 0; p < ingress.ports.size(); ++p)
      check_policy_port(ingress.ports[p], rule.child("ports").index(p), errors);
    for (size_t p = 0; p < ingress.from.size(); ++p) check_peer(ingress.from[p], rule.child("from").index(p), errors);
  }
  for (size_t i = 0; i < object.spec.egress.size(); ++i) {
    const Path rule = at.child("egress").index(i);
    const auto& egress = object.spec.egress[i];
    for (size_t p = 0; p < egress.ports.size(); ++p)
      check_policy_port(egress.ports[p], rule.child("ports").index(p), errors);
    for (size_t p = 0; p < egress.to.size(); ++p) check_peer(egress.to[p], rule.child("to").index(p), errors);
  }
  const Path types = at.child("policyTypes");
  if (object.spec.policy_types.size() > 2) {
    errors.invalid(types, object.spec.policy_types, "may not specify more than two policyTypes");
    return;
  }
  for (size_t i = 0; i < object.spec.policy_types.size(); ++i) {
    const std::string& type = object.spec.policy_types[i];
    if (type != "Ingress" && type != "Egress") errors.not_supported(types.index(i), type, {"Ingress", "Egress"});
  }
}

void policy_update(const networkingv1::NetworkPolicy& updated, const networkingv1::NetworkPolicy& old,
                   ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  policy_create(updated, errors);
}

// Ingresses

void check_host(const std::string& host, const Path& at, ErrorList& errors) {
  if (host.contains('*')) {
    errors.invalid_each(at, host, check_wildcard_dns1123_subdomain(host));
  } else {
    check_dns_subdomain(host, at, errors);
  }
}

/// A corev1::TypedLocalObjectReference, or the parameters of an ingress class.
template <typename Reference>
void check_object_reference(const Reference& reference, const Path& at, ErrorList& errors) {
  if (reference.api_group) check_dns_subdomain(*reference.api_group, at.child("apiGroup"), errors);
  if (reference.kind.empty()) {
    errors.required(at.child("kind"));
  } else {
    errors.invalid_each(at.child("kind"), reference.kind, check_path_segment(reference.kind));
  }
  if (reference.name.empty()) {
    errors.required(at.child("name"));
  } else {
    errors.invalid_each(at.child("name"), reference.name, check_path_segment(reference.name));
  }
}

void check_backend(const networkingv1::IngressBackend& backend, const Path& at, ErrorList& errors) {
  if (backend.resource) {
    if (backend.service) {
      errors.invalid(at, "", "cannot set both resource and service backends");
      return;
    }
    return check_object_reference(*backend.resource, at.child("resource"), errors);
  }
  if (!backend.service) return errors.invalid(at, "", "resource or service backend is required");
  const Path service = at.child("service");
  if (backend.service->name.empty()) {
    errors.required(service.child("name"));
  } else {
    check_name(service_name_rule(errors.level()), backend.service->name, service.child("name"), errors);
  }
  const auto& port = backend.service->port;
  if (!port.name.empty() && port.number != 0) {
    errors.invalid(at, "", "cannot set both port name & port number");
  } else if (!port.name.empty()) {
    check_port_name(port.name, service.child("port", "name"), errors);
  } else if (port.number != 0) {
    check_port_number(port.number, service.child("port", "number"), errors);
  } else {
    errors.required(at, "port name or number is required");
  }
}

void check_http_path(const networkingv1::HTTPIngressPath& path, const Path& at, ErrorList& errors) {
  const Path where = at.child("path");
  if (!path.path_type) {
    return errors.required(at.child("pathType"), "pathType must be specified");
  } else if (*path.path_type == "Exact" || *path.path_type == "Prefix") {
    if (!path.path.starts_with('/')) errors.invalid(where, path.path, "must be an absolute path");
    if (!path.path.empty()) {
      for (std::string_view sequence : {"//", "/./", "/../", "%2f", "%2F"}) {
        if (path.path.contains(sequence)) {
          errors.invalid(where, path.path, fmt::format("must not contain '{}'", sequence));
        }
      }
      for (std::string_view suffix : {"/..", "/."}) {
        if (path.path.ends_with(suffix)) errors.invalid(where, path.path, fmt::format("cannot end with '{}'", suffix));
      }
    }
  } else if (*path.path_type == "ImplementationSpecific") {
    if (!path.path.empty() && !path.path.starts_with('/')) {
      errors.invalid(where, path.path, "must be an absolute path");
    }
  } else {
    errors.not_supported(at.child("pathType"), *path.path_type, {"Exact", "ImplementationSpecific", "Prefix"});
  }
  check_backend(path.backend, at.child("backend"), errors);
}

void ingress_spec(const networkingv1::IngressSpec& spec, const Path& at, ErrorList& errors) {
  if (spec.rules.empty() && !spec.default_backend) {
    errors.invalid(at, BadValue::null(), "either `defaultBackend` or `rules` must be specified");
  }
  if (spec.default_backend) check_backend(*spec.default_backend, at.child("defaultBackend"), errors);
  for (size_t i = 0; i < spec.rules.size(); ++i) {
    const auto& rule = spec.rules[i];
    const Path path = at.child("rules").index(i);
    if (!rule.host.empty()) {
      if (is_ip(rule.host)) errors.invalid(path.child("host"), rule.host, "must be a DNS name, not an IP address");
      check_host(rule.host, path.child("host"), errors);
    }
    if (!rule.ingress_rule_value.http) continue;
    const Path paths = path.child("http", "paths");
    const auto& list = rule.ingress_rule_value.http->paths;
    if (list.empty()) errors.required(paths);
    for (size_t p = 0; p < list.size(); ++p) check_http_path(list[p], paths.index(p), errors);
  }
  for (size_t i = 0; i < spec.tls.size(); ++i) {
    const Path path = at.child("tls").index(i);
    for (size_t h = 0; h < spec.tls[i].hosts.size(); ++h) {
      check_host(spec.tls[i].hosts[h], path.child("hosts").index(h), errors);
    }
    if (!spec.tls[i].secret_name.empty()) {
      check_name(NameRule::kSubdomain, spec.tls[i].secret_name, path.child("secretName"), errors);
    }
  }
  if (spec.ingress_class_name) {
    check_name(NameRule::kSubdomain, *spec.ingress_class_name, at.child("ingressClassName"), errors);
  }
}

void ingress_create(const networkingv1::Ingress& object, ErrorList& errors) {
  const Path meta("metadata");
  check_object_meta(object.metadata, true, NameRule::kSubdomain, meta, errors);
  ingress_spec(object.spec, Path("spec"), errors);
  const auto annotation = object.metadata.annotations.find(kIngressClass);
  if (annotation != object.metadata.annotations.end() && object.spec.ingress_class_name &&
      annotation->second != *object.spec.ingress_class_name) {
    errors.invalid(Path("annotations").child(kIngressClass), annotation->second,
                   "must match `ingressClassName` when both are specified");
  }
}

void ingress_update(const networkingv1::Ingress& updated, const networkingv1::Ingress& old, ErrorList& errors) {
  const Path meta("metadata");
  check_object_meta(updated.metadata, true, NameRule::kSubdomain, meta, errors);
  check_object_meta_update(updated.metadata, old.metadata, meta, errors);
  ingress_spec(updated.spec, Path("spec"), errors);
}

void ingress_status(const networkingv1::Ingress& updated, const networkingv1::Ingress& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  const Path at("status.loadBalancer.ingress");
  for (size_t i = 0; i < updated.status.load_balancer.ingress.size(); ++i) {
    const auto& ingress = updated.status.load_balancer.ingress[i];
    if (!ingress.ip.empty()) check_ip(ingress.ip, at.index(i).child("ip"), errors);
    if (ingress.hostname.empty()) continue;
    check_dns_subdomain(ingress.hostname, at.index(i).child("hostname"), errors);
    if (is_ip(ingress.hostname)) {
      errors.invalid(at.index(i).child("hostname"), ingress.hostname, "must be a DNS name, not an IP address");
    }
  }
}

void ingress_class_create(const networkingv1::IngressClass& object, ErrorList& errors) {
  const Path at("spec");
  check_object_meta(object.metadata, false, NameRule::kSubdomain, Path("metadata"), errors);
  check_domain_prefixed_path(object.spec.controller, 250, at.child("controller"), errors);
  const auto& parameters = object.spec.parameters;
  if (!parameters) return;
  const Path path = at.child("parameters");
  check_object_reference(*parameters, path, errors);
  if (!parameters->scope) {
    errors.required(path.child("scope"));
    return;
  }
  if (*parameters->scope == "Namespace") {
    if (!parameters->namespace_) {
      errors.required(path.child("namespace"), "`parameters.scope` is set to 'Namespace'");
    } else {
      check_name(NameRule::kLabel, *parameters->namespace_, path.child("namespace"), errors);
    }
  } else if (*parameters->scope == "Cluster") {
    if (parameters->namespace_) {
      errors.forbidden(path.child("namespace"), "`parameters.scope` is set to 'Cluster'");
    }
  } else {
    errors.not_supported(path.child("scope"), *parameters->scope, {"Cluster", "Namespace"});
  }
}

void ingress_class_update(const networkingv1::IngressClass& updated, const networkingv1::IngressClass& old,
                          ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  ingress_class_create(updated, errors);
  check_immutable(updated.spec.controller, old.spec.controller, Path("spec.controller"), errors);
}

// Endpoint slices

/// A fully qualified one, which may end with a dot.
void check_domain_name(std::string_view name, const Path& at, ErrorList& errors) {
  if (name.empty()) return errors.required(at);
  if (name.ends_with('.')) name.remove_suffix(1);
  if (const NameErrors problems = check_dns1123_subdomain(name); !problems.empty()) {
    return errors.invalid(at, name, join_texts(problems, ","));
  }
  const auto labels = split(name, '.');
  if (labels.size() < 2)
    return errors.invalid(at, name, "should be a domain with at least two segments separated by dots");
  for (const std::string_view label : labels) {
    const NameErrors problems = check_dns1123_label(label);
    if (!problems.empty()) return errors.invalid(at, label, join_texts(problems, ","));
  }
}

void check_hints(const discoveryv1::EndpointHints& hints, const Path& at, ErrorList& errors) {
  constexpr size_t kMaxHints = 8;
  const Path zones = at.child("forZones");
  if (hints.for_zones.size() > kMaxHints) return errors.too_many(zones, hints.for_zones.size(), kMaxHints);
  std::set<std::string_view> seen;
  for (size_t i = 0; i < hints.for_zones.size(); ++i) {
    const std::string& zone = hints.for_zones[i].name;
    if (!seen.insert(zone).second) errors.duplicate(zones.index(i).child("name"), zone);
    errors.invalid_each(zones.index(i).child("name"), zone, label_value_problems(zone));
  }
  const Path nodes = at.child("forNodes");
  if (hints.for_nodes.size() > kMaxHints) return errors.too_many(nodes, hints.for_nodes.size(), kMaxHints);
  seen.clear();
  for (size_t i = 0; i < hints.for_nodes.size(); ++i) {
    const std::string& node = hints.for_nodes[i].name;
    if (!seen.insert(node).second) errors.duplicate(nodes.index(i).child("name"), node);
    check_name(NameRule::kSubdomain, node, nodes.index(i).child("name"), errors);
  }
}

void check_endpoint(const discoveryv1::Endpoint& endpoint, std::string_view type, const Path& at, ErrorList& errors) {
  const Path addresses = at.child("addresses");
  if (endpoint.addresses.empty()) {
    errors.required(addresses, "must contain at least 1 address");
  } else if (endpoint.addresses.size() > kMaxAddresses) {
    errors.too_many(addresses, endpoint.addresses.size(), kMaxAddresses);
  }
  for (size_t i = 0; i < endpoint.addresses.size(); ++i) {
    const std::string& address = endpoint.addresses[i];
    const Path path = addresses.index(i);
    if (type == "IPv4" || type == "IPv6") {
      const auto problems = type == "IPv6"                                  ? strict_ip_problems(address)
                            : errors.level().has(Feature::kStrictAddresses) ? ambiguous_ip_problems(address)
                                                                            : api::check_ip(address);
      errors.invalid_each(path, address, problems);
      if (!problems.empty()) continue;
      errors.invalid_each(addresses, address, type == "IPv4" ? check_ipv4(address) : check_ipv6(address));
      check_non_special_ip(address, path, errors);
    } else if (type == "FQDN") {
      check_domain_name(address, path, errors);
    }
  }
  if (endpoint.node_name) check_name(NameRule::kSubdomain, *endpoint.node_name, at.child("nodeName"), errors);
  for (const auto& [key, value] : endpoint.deprecated_topology) {
    check_qualified_name(key, at.child("deprecatedTopology"), errors);
    errors.invalid_each(at.child("deprecatedTopology"), value, label_value_problems(value));
  }
  if (endpoint.hostname) check_dns_label(*endpoint.hostname, at.child("hostname"), errors);
  if (endpoint.hints) check_hints(*endpoint.hints, at.child("hints"), errors);
}

void check_slice_endpoints(const discoveryv1::EndpointSlice& object, ErrorList& errors) {
  const Path at("endpoints");
  if (object.endpoints.size() > kMaxEndpoints) return errors.too_many(at, object.endpoints.size(), kMaxEndpoints);
  for (size_t i = 0; i < object.endpoints.size(); ++i)
    check_endpoint(object.endpoints[i], object.address_type, at.index(i), errors);
}

void check_slice_without_endpoints(const discoveryv1::EndpointSlice& object, ErrorList& errors) {
  check_object_meta(object.metadata, true, NameRule::kSubdomain, Path("metadata"), errors);
  errors.check_enum(Path("addressType"), object.address_type, {"FQDN", "IPv4", "IPv6"});
  const Path ports("ports");
  if (object.ports.size() > kMaxSlicePorts) {
    errors.too_many(ports, object.ports.size(), kMaxSlicePorts);
    return;
  }
  std::set<std::string_view> names;
  for (size_t i = 0; i < object.ports.size(); ++i) {
    const auto& port = object.ports[i];
    const Path path = ports.index(i);
    const std::string_view name = port.name ? std::string_view(*port.name) : std::string_view();
    if (!name.empty()) check_dns_label(name, path.child("name"), errors);
    if (!names.insert(name).second) errors.duplicate(path.child("name"), name);
    if (!port.protocol) {
      errors.required(path.child("protocol"));
    } else if (!Supported(kProtocols).contains(*port.protocol)) {
      errors.not_supported(path.child("protocol"), *port.protocol, kProtocols);
    }
    if (port.app_protocol) check_qualified_name(*port.app_protocol, path.child("appProtocol"), errors);
  }
}

void slice_create(const discoveryv1::EndpointSlice& object, ErrorList& errors) {
  check_slice_without_endpoints(object, errors);
  check_slice_endpoints(object, errors);
}

void slice_update(const discoveryv1::EndpointSlice& updated, const discoveryv1::EndpointSlice& old, ErrorList& errors) {
  check_object_meta_update(updated.metadata, old.metadata, Path("metadata"), errors);
  check_slice_without_endpoints(updated, errors);
  const auto same = [](const discoveryv1::Endpoint& a, const discoveryv1::Endpoint& b) { return semantic_equal(a, b); };
  if (!std::ranges::equal(updated.endpoints, old.endpoints, same)) check_slice_endpoints(updated, errors);
  check_immutable(updated.address_type, old.address_type, Path("addressType"), errors);
}

}  // namespace

std::span<const KindRules> networking_rules() {
  static const KindRules kRules[] = {
      kind_rules<networkingv1::NetworkPolicy, policy_create, policy_update>(),
      kind_rules<networkingv1::Ingress, ingress_create, ingress_update, ingress_status>(),
      kind_rules<networkingv1::IngressClass, ingress_class_create, ingress_class_update>(),
      kind_rules<discoveryv1::EndpointSlice, slice_create, slice_update>(),
  };
  return kRules;
}

}  // namespace trireme::api::validation
