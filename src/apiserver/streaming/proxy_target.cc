#include "apiserver/streaming/proxy_target.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <vector>

#include "api/status_convert.h"
#include "api/types/corev1.h"
#include "base/ip_address.h"

namespace trireme::apiserver {

namespace corev1 = api::corev1;

namespace {

Result<ProxyTarget> target_at(const SchemeNamePort& asked, const std::string& node, const std::string& address,
                              std::string_view port) {
  const auto ip = IpAddress::parse(address);
  if (!ip || !ip->is_global_unicast()) return Status::bad_request("address not allowed");
  std::string host = ip->is_ipv6() ? "[" + address + "]" : address;
  if (!port.empty()) host.append(":").append(port);
  return ProxyTarget{.base_url = (asked.scheme.empty() ? "http" : asked.scheme) + "://" + host, .node = node};
}

Result<ProxyTarget> pod_target(Caches& caches, const std::string& ns, const SchemeNamePort& asked) {
  TRY_ASSIGN(const auto pod, caches.get<corev1::Pod>(ns, asked.name));
  std::string port = asked.port;
  for (const auto& container : pod->spec.containers) {
    if (!port.empty()) break;
    if (!container.ports.empty()) port = std::to_string(container.ports.front().container_port);
  }
  return target_at(asked, pod->spec.node_name, pod->status.pod_ip, port);
}

/// The pod of the service's own namespace that has the endpoint's address, or null. What somebody wrote into an
/// Endpoints object by hand is not reached through this server.
std::shared_ptr<const corev1::Pod> pod_of(Caches& caches, const std::string& ns,
                                          const corev1::EndpointAddress& address) {
  if (!address.target_ref || address.target_ref->namespace_ != ns) return nullptr;
  const auto pod = caches.get<corev1::Pod>(ns, address.target_ref->name);
  if (!pod.ok()) return nullptr;
  const corev1::PodStatus& status = (*pod)->status;
  const bool has_address =
      status.pod_ip == address.ip || std::ranges::count(status.pod_ips, address.ip, &corev1::PodIP::ip) > 0;
  return has_address ? *pod : nullptr;
}

Result<ProxyTarget> service_target(Caches& caches, const std::string& ns, SchemeNamePort asked,
                                   const api::RandomSource& random) {
  int32_t number = 0;
  const char* const end = asked.port.data() + asked.port.size();
  if (!asked.port.empty() && std::from_chars(asked.port.data(), end, number).ptr == end) {
    // Endpoints know the names of a service's ports, not their numbers.
    TRY_ASSIGN(const auto service, caches.get<corev1::Service>(ns, asked.name));
    const auto& ports = service->spec.ports;
    const auto found = std::find_if(ports.begin(), ports.end(), [&](const auto& each) { return each.port == number; });
    if (found == ports.end()) {
      return Status::unavailable(fmt::format("no service port {} found for service \"{}\"", number, asked.name));
    }
    asked.port = found->name;
  }
  TRY_ASSIGN(const auto endpoints, caches.get<corev1::Endpoints>(ns, asked.name));
  struct Choice {
    const corev1::EndpointAddress* address;
    int32_t port;
  };
  std::vector<Choice> choices;
  for (const auto& subset : endpoints->subsets) {
    for (const auto& port : subset.ports) {
      if (port.name != asked.port) continue;
      for (const auto& address : subset.addresses) choices.push_back({&address, port.port});
    }
  }
  while (!choices.empty()) {
    const size_t at = random() % choices.size();
    const Choice choice = choices[at];
    if (const auto pod = pod_of(caches, ns, *choice.address))
      return target_at(asked, pod->spec.node_name, choice.address->ip, std::to_string(choice.port));
    choices.erase(choices.begin() + static_cast<std::ptrdiff_t>(at));
  }
  return Status::unavailable(fmt::format("no endpoints available for service \"{}\"", asked.name));
}

Result<ProxyTarget> node_target(Caches& caches, const SchemeNamePort& asked) {
  TRY_ASSIGN(const auto node, caches.get<corev1::Node>("", asked.name));
  if (asked.port.empty() || asked.port == std::to_string(node->status.daemon_endpoints.kubelet_endpoint.port)) {
    return ProxyTarget{.base_url = {}, .node = asked.name};
  }
  for (const auto& address : node->status.addresses) {
    if (address.type == corev1::kNodeInternalIP) return target_at(asked, asked.name, address.address, asked.port);
  }
  return Status::internal(fmt::format("no preferred addresses found for node \"{}\"", asked.name));
}

}  // namespace

Result<SchemeNamePort> SchemeNamePort::parse(std::string_view text) {
  std::vector<std::string> parts;
  for (size_t start = 0;;) {
    const size_t colon = text.find(':', start);
    parts.emplace_back(text.substr(start, colon - start));
    if (colon == std::string_view::npos) break;
    start = colon + 1;
  }
  if (parts.size() == 1) parts = {"", parts[0], ""};
  if (parts.size() == 2) parts = {"", parts[0], parts[1]};
  const bool valid =
      parts.size() == 3 && !parts[1].empty() && (parts[0].empty() || parts[0] == "http" || parts[0] == "https");
  if (!valid) return Status::bad_request(fmt::format("invalid request \"{}\"", text));
  return SchemeNamePort{std::move(parts[0]), std::move(parts[1]), std::move(parts[2])};
}

Result<ProxyTarget> find_proxy_target(Caches& caches, const api::ResourceInfo& resource, const std::string& ns,
                                      std::string_view id, const api::RandomSource& random) {
  TRY_ASSIGN(const SchemeNamePort asked, SchemeNamePort::parse(id));
  if (resource.resource == "pods") return pod_target(caches, ns, asked);
  if (resource.resource == "services") return service_target(caches, ns, asked, random);
  return node_target(caches, asked);
}

}  // namespace trireme::apiserver
