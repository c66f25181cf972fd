#include "setup/nginx_switch.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/conditions.h"
#include "api/endpoint_slices.h"
#include "api/ingress_source.h"
#include "api/reserved_ports.h"
#include "api/selectors.h"
#include "api/types/appsv1.h"
#include "base/text.h"
#include "base/wait_until.h"
#include "ingress/external_names.h"
#include "node/settings.h"
#include "setup/host_firewall.h"

namespace trireme::setup {
namespace {

using api::appsv1::DaemonSet;
using api::corev1::Node;
using api::corev1::Pod;
using api::corev1::Service;
using Fields = api::Value::Map;
using Items = api::Value::Array;

constexpr auto kSwitchTimeout = std::chrono::seconds(90);
constexpr auto kSwitchPoll = std::chrono::milliseconds(200);
/// These annotations keep Helm's upgrades, Flux and Argo CD from deleting an object that has left their manifests.
constexpr const char* kKeepPatch = R"({"metadata": {"annotations": {"helm.sh/resource-policy": "keep",
  "kustomize.toolkit.fluxcd.io/prune": "disabled", "argocd.argoproj.io/sync-options": "Prune=false,Delete=false"}}})";

/// A node reserves the ports of its ingress.
bool has_ingress_on(const Node& node, const HttpPorts& ports) {
  const std::string text = node.metadata.annotations.get(api::kReservedPorts);
  const auto reserves = [&](int32_t port) {
    return std::ranges::count(split_list(text), fmt::format("{}/TCP", port)) > 0;
  };
  return reserves(ports.http) && reserves(ports.https);
}

/// None if the node is another machine.
IpAddress address_on_this_machine(const Node& node) {
  const std::set<IpAddress> own = ingress::interface_addresses();
  for (const auto& each : node.status.addresses) {
    if (const auto address = IpAddress::parse(each.address); address && own.contains(*address)) return *address;
  }
  return {};
}

/// A containerd that is not Trireme's own has another sandbox image.
std::string sandbox_image_of(const Node& node) {
  std::string found = node::kBuiltInSandboxImage;
  for (const auto& image : node.status.images) {
    for (const std::string& name : image.names) {
      if (name == node::kBuiltInSandboxImage) return name;
      if (name.contains("pause:")) found = name;
    }
  }
  return found;
}

Result<std::vector<Pod>> ready_controllers(client::Client& client, const NginxImport& import) {
  TRY_ASSIGN(auto pods, (client.list<Pod, api::corev1::PodList>(import.metadata.namespace_)));
  std::erase_if(pods.items, [selector = api::LabelSelector::from_map(import.pod.metadata.labels)](const Pod& pod) {
    const auto* ready = api::find_condition(pod.status.conditions, api::corev1::kPodReady);
    return !selector.matches(pod.metadata.labels) || ready == nullptr || ready->status != api::corev1::kConditionTrue;
  });
  if (pods.items.empty())
    return Status::unavailable(import.controller + " has no ready pod whose answers could be compared");
  return std::move(pods.items);
}

bool is_reconciled_from_git(const api::metav1::ObjectMeta& metadata) {
  return metadata.labels.contains("helm.toolkit.fluxcd.io/name") ||
         std::ranges::any_of(metadata.managed_fields, [](const auto& entry) {
           const std::string manager = entry.manager;
           return manager == "kustomize-controller" || manager.starts_with("argocd");
         });
}

void check_entrances(const NginxImport& import, const std::vector<Pod>& controllers, const IpAddress& here,
                     NginxSwitch& out) {
  std::vector<Remark>& differences = out.compared.differences;
  bool needs_same_nodes = import.uses_host_ports;
  for (const Service& service : import.services) {
    needs_same_nodes = needs_same_nodes || service.spec.external_traffic_policy == "Local";
    if (is_reconciled_from_git(service.metadata))
      differences.push_back(
          {"gitops/" + service.metadata.name,
           "Flux or Argo CD would restore this Service's selector: suspend its reconciliation, and then skip this"});
  }
  for (const Pod& pod : controllers) {
    if (needs_same_nodes && !out.nodes.contains(pod.spec.node_name))
      differences.push_back(
          {"node/" + pod.spec.node_name, "clients connect to this node, which does not run the built-in ingress"});
  }
  std::string ports = fmt::format("{}, {}", out.ports.http, out.ports.https);
  for (const auto& [name, port] : import.stream_ports) ports += fmt::format(", {}", port);
  // A pod's traffic is forwarded, but that of the built-in ingress passes the node's input rules.
  if (denies_input_by_default())
    differences.push_back({"firewall", fmt::format("this node denies connections by default: admit clients to the "
                                                   "ports {} of each ingress node, and then skip this",
                                                   import.uses_host_ports ? "80, 443" : ports)});
  for (const auto& [name, port] : import.stream_ports) {
    if (name.starts_with("tcp") && !accepts_connections(here, port))
      differences.push_back({"port/" + name, "the built-in ingress does not serve it: install nginx's stream module"});
  }
}

api::Value endpoints_labels() { return Fields{{std::string(kEndpointsLabel), api::kIngressPeerName}}; }

/// Its pods are on the nodes' network, and ready while the ingress listens. A Service that selects them leads to the
/// ingress.
api::Value endpoints_daemon_set(const NginxImport& import, const NginxSwitch& checked) {
  std::map<std::string, int32_t> numbers = import.stream_ports;
  numbers[port_name("TCP", import.ports.http)] = checked.ports.http;
  numbers[port_name("TCP", import.ports.https)] = checked.ports.https;
  Items ports, nodes;
  for (const auto& [name, number] : numbers)
    ports.emplace_back(Fields{
        {"name", name}, {"containerPort", int64_t{number}}, {"protocol", name.starts_with("udp") ? "UDP" : "TCP"}});
  for (const std::string& name : checked.nodes)
    nodes.emplace_back(
        Fields{{"matchFields", Items{Fields{{"key", "metadata.name"}, {"operator", "In"}, {"values", Items{name}}}}}});
  api::Value container = Fields{{"name", "pause"}, {"image", checked.image}, {"ports", ports}};
  container["readinessProbe"]["tcpSocket"]["port"] = int64_t{checked.ports.http};
  container["readinessProbe"]["periodSeconds"] = int64_t{3};
  api::Value pod = Fields{{"hostNetwork", true},
                          {"automountServiceAccountToken", false},
                          {"priorityClassName", "system-node-critical"},
                          {"tolerations", Items{Fields{{"operator", "Exists"}}}},
                          {"containers", Items{container}}};
  pod["affinity"]["nodeAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"] = nodes;
  api::Value set = Fields{{"apiVersion", "apps/v1"}, {"kind", "DaemonSet"}};
  set["metadata"]["name"] = api::kIngressPeerName;
  set["spec"]["selector"]["matchLabels"] = endpoints_labels();
  set["spec"]["template"]["metadata"]["labels"] = endpoints_labels();
  set["spec"]["template"]["spec"] = pod;
  return set;
}

Status start_endpoints(client::Client client, const NginxImport& import, const NginxSwitch& checked) {
  const std::string& ns = import.metadata.namespace_;
  TRY(client
          .patch<DaemonSet>(ns, api::kIngressPeerName, client::PatchType::kApply,
                            api::to_json(endpoints_daemon_set(import, checked)), {},
                            {.field_manager = "trireme-import", .force = true})
          .status());
  const auto are_ready = [&] {
    const auto set = client.get<DaemonSet>(ns, api::kIngressPeerName);
    const auto count = static_cast<int32_t>(checked.nodes.size());
    return set.ok() && set->status.observed_generation == set->metadata.generation &&
           set->status.updated_number_scheduled == count && set->status.number_ready == count;
  };
  if (wait_until(are_ready, kSwitchTimeout, kSwitchPoll)) return {};
  return Status::unavailable(
      fmt::format("the pods did not become ready: see `kubectl events -n {}`. They need the host's network and the "
                  "image {}, which --image replaces",
                  ns, checked.image));
}

/// A JSON patch that gives a Service the selector and target ports of `wanted`.
std::string routing_patch(const Service& wanted) {
  Items patch;
  const auto replace = [&](const std::string& path, const api::Value& value) {
    patch.emplace_back(Fields{{"op", "replace"}, {"path", path}, {"value", value}});
  };
  api::Value selector = api::Value::object();
  for (const auto& [key, value] : wanted.spec.selector) selector[key] = value;
  replace("/spec/selector", selector);
  for (size_t i = 0; i < wanted.spec.ports.size(); ++i) {
    const api::IntOrString& target = wanted.spec.ports[i].target_port;
    replace(fmt::format("/spec/ports/{}/targetPort", i),
            target.is_int() ? api::Value(int64_t{target.int_value()}) : api::Value(target.string_value()));
  }
  return api::to_json(patch);
}

Status route_as(client::Client client, const Service& wanted) {
  return client
      .patch<Service>(wanted.metadata.namespace_, wanted.metadata.name, client::PatchType::kJson, routing_patch(wanted))
      .status();
}

/// All targets become names, so that a port that the ingress does not serve never leads to another program of the node.
Service switched(const NginxImport& import, Service service) {
  service.spec.selector.clear();
  service.spec.selector.insert_or_assign(kEndpointsLabel, std::string(api::kIngressPeerName));
  for (api::corev1::ServicePort& port : service.spec.ports) port.target_port = target_name(import, port);
  return service;
}

bool is_switched(const Service& service) { return service.spec.selector.contains(kEndpointsLabel); }

Status check_service(client::Client& client, const NginxImport& import, const Service& before) {
  const std::string& ns = before.metadata.namespace_;
  const auto fails = [&](const std::string& text) {
    return Status::unavailable(fmt::format("Service {} {}", before.metadata.name, text));
  };
  TRY_ASSIGN(
      const auto slices,
      (client.list<api::discoveryv1::EndpointSlice, api::discoveryv1::EndpointSliceList>(
          ns, {.label_selector = fmt::format("{}={}", api::discoveryv1::kLabelServiceName, before.metadata.name)})));
  for (const auto& slice : slices.items) {
    for (const auto& endpoint : slice.endpoints) {
      if (!endpoint.target_ref || !endpoint.target_ref->name.starts_with(api::kIngressPeerName))
        return fails("still leads to ingress-nginx");
    }
  }
  TRY_ASSIGN(const Service now, client.get<Service>(ns, before.metadata.name));
  for (const auto& each : before.status.load_balancer.ingress) {
    if (std::ranges::count(now.status.load_balancer.ingress, each.ip, &api::corev1::LoadBalancerIngress::ip) == 0)
      return fails("has lost its address " + each.ip);
  }
  const auto address = IpAddress::parse(now.spec.cluster_ip);
  for (const api::corev1::ServicePort& port : now.spec.ports) {
    const std::string target = target_name(import, port);
    const bool is_http =
        target == port_name("TCP", import.ports.http) || target == port_name("TCP", import.ports.https);
    if (address && is_http && !accepts_connections(*address, port.port))
      return fails(fmt::format("does not answer on port {}", int32_t{port.port}));
  }
  return {};
}

Status keep_objects(client::Client client, const NginxImport& import) {
  for (const Service& each : import.services)
    TRY(client.patch<Service>(each.metadata.namespace_, each.metadata.name, client::PatchType::kMerge, kKeepPatch)
            .status());
  for (const std::string& name : import.classes) {
    const Status kept =
        client.patch<api::networkingv1::IngressClass>("", name, client::PatchType::kMerge, kKeepPatch).status();
    if (!kept.is(Reason::kNotFound)) TRY(kept);
  }
  return {};
}

}  // namespace

std::string install_beside_command(const NginxImport& import) {
  return fmt::format("trireme install --ingress --ingress-classes={} --ingress-http-port={} --ingress-https-port={}",
                     join_texts(import.classes, ","), kSparePorts.http, kSparePorts.https);
}

Result<NginxSwitch> check_switch(client::Client client, const NginxImport& import,
                                 const std::vector<std::string>& skipped) {
  TRY_ASSIGN(const auto nodes, (client.list<Node, api::corev1::NodeList>("")));
  const auto own =
      std::ranges::find_if(nodes.items, [](const Node& node) { return !address_on_this_machine(node).empty(); });
  // With host ports, the node's port 80 leads to ingress-nginx, whichever program listens on it.
  const bool has_usual_ports =
      own != nodes.items.end() && !import.uses_host_ports && !has_ingress_on(*own, kSparePorts);
  NginxSwitch out{.ports = has_usual_ports ? HttpPorts() : kSparePorts};
  if (own == nodes.items.end() || !has_ingress_on(*own, out.ports))
    return Status::bad_request(
        fmt::format("run this on a node with the built-in ingress: `{}` starts it", install_beside_command(import)));
  for (const Node& node : nodes.items) {
    if (has_ingress_on(node, out.ports)) out.nodes.insert(node.metadata.name);
  }
  out.image = sandbox_image_of(*own);
  const IpAddress here = address_on_this_machine(*own);
  TRY_ASSIGN(const std::vector<Pod> controllers, ready_controllers(client, import));
  const IpAddress former = IpAddress::parse(controllers.front().status.pod_ip).value_or(IpAddress());
  auto compared = compare_answers(import, {former, import.ports}, {here, out.ports});
  if (!compared.ok()) return compared.status().with_context("the answers cannot be compared");
  out.compared = *std::move(compared);
  check_entrances(import, controllers, here, out);
  std::erase_if(out.compared.differences,
                [&](const Remark& each) { return std::ranges::count(skipped, each.subject) > 0; });
  return out;
}

operations::Plan plan_switch(client::Client client, const NginxImport& import, const NginxSwitch& checked) {
  operations::Plan plan{.command = "trireme import ingress-nginx --switch",
                        .if_undone = "the Services lead where they did before"};
  if (!import.services.empty()) {
    plan.steps.push_back({fmt::format("start the DaemonSet {}/{}", import.metadata.namespace_, api::kIngressPeerName),
                          [client, &import, &checked] { return start_endpoints(client, import, checked); },
                          [client, &import]() mutable {
                            if (std::ranges::any_of(import.services, is_switched)) return Status();
                            const Status removed =
                                client.remove<DaemonSet>(import.metadata.namespace_, api::kIngressPeerName);
                            return removed.is(Reason::kNotFound) ? Status() : removed;
                          }});
  }
  for (const Service& service : import.services) {
    plan.steps.push_back({fmt::format("lead Service {} to the built-in ingress", service.metadata.name),
                          [client, &import, &service] { return route_as(client, switched(import, service)); },
                          [client, &service] { return route_as(client, service); }});
  }
  plan.verify = [client, &import]() mutable -> Status {
    for (const Service& service : import.services) {
      Status works;
      wait_until([&] { return (works = check_service(client, import, service)).ok(); }, kSwitchTimeout, kSwitchPoll);
      TRY(works);
    }
    return keep_objects(client, import);
  };
  return plan;
}

std::string advice_after_switch(const NginxImport& import) {
  const api::metav1::ObjectMeta& metadata = import.metadata;
  std::string text;
  for (const Service& service : import.services) {
    text += fmt::format("Service {} leads to the built-in ingress.", service.metadata.name);
    text += is_switched(service) ? "\n"
                                 : fmt::format(" To return:\n  kubectl patch service {} -n {} --type=json -p '{}'\n",
                                               service.metadata.name, metadata.namespace_, routing_patch(service));
  }
  if (!import.services.empty()) text += "Only this node has tried that way, so try it from a client, too.\n";
  const std::string release = metadata.annotations.get("meta.helm.sh/release-name");
  if (release.empty()) {
    text += fmt::format(
        "You can now delete {} and its ValidatingWebhookConfiguration.\nKeep its namespace, Services and "
        "IngressClass.\n",
        import.controller);
  } else {
    text += fmt::format(
        "To remove ingress-nginx, run both commands. The second alone would delete its Services and class.\n"
        "  helm upgrade {0} ingress-nginx --repo https://kubernetes.github.io/ingress-nginx --version {2} -n {1} "
        "--reuse-values --no-hooks "
        "--set controller.service.enabled=false,controller.ingressClassResource.enabled=false\n"
        "  helm uninstall {0} -n {1}\n",
        release, metadata.namespace_, replace_all(metadata.labels.get("helm.sh/chart"), "ingress-nginx-", ""));
  }
  if (import.uses_host_ports)
    text +=
        "Clients get no answer from then until each node's ingress has the controller's host ports:\n  trireme install "
        "--ingress-http-port=80 --ingress-https-port=443\n";
  return text;
}

}  // namespace trireme::setup
