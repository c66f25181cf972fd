#include "explain/last_hops.h"

#include <fmt/format.h>

#include <set>

#include "api/conditions.h"
#include "api/pod_selectors.h"
#include "api/tunnel_end.h"
#include "base/host_port.h"
#include "base/text.h"
#include "explain/services.h"
#include "explain/suspects.h"

namespace trireme::explain {
namespace {

namespace corev1 = api::corev1;

constexpr size_t kMostTargets = 20;
/// Connections go to one pod on each of so many nodes.
constexpr size_t kMostNodesTried = 3;
constexpr size_t kMostListenersNamed = 5;
/// It has no path, so no handler of the program runs for it.
constexpr const char* kHarmlessRequest = "OPTIONS * HTTP/1.1\r\nHost: trireme-why\r\nConnection: close\r\n\r\n";

struct Target {
  std::shared_ptr<const corev1::Pod> pod;
  std::string address;
  int32_t port = 0;
  std::optional<Result<Reply>> reply = {};  ///< To the caller; absent if it has not tried.

  const std::string& name() const { return pod->metadata.name; }
  const std::string& node() const { return pod->spec.node_name; }
  bool was_reached() const { return reply && reply->ok() && (*reply)->connected(); }
};

std::string address_of(const corev1::Pod& pod, bool ipv6) {
  for (const corev1::PodIP& each : pod.status.pod_ips) {
    if ((each.ip.contains(':')) == ipv6) return each.ip;
  }
  return {};
}

class LastHops {
 public:
  LastHops(Reader& reader, const corev1::Service& service, const corev1::ServicePort& port,
           const std::optional<Caller>& caller)
      : reader_(reader), service_(service), port_(port), caller_(caller) {}

  void follow(Route& route) {
    Objects<corev1::Pod> ready;
    Explanation endpoints = explain_endpoints(reader_, service_, ready);
    if (caller_ && (!endpoints.healthy() || endpoints.is_note)) {
      endpoints.health = Health::kTrouble;
      endpoints.is_note = false;
    }
    if (!route.add(kEndpointsHop, std::move(endpoints)) || ready.empty()) return;
    choose_targets(ready);
    if (targets_.empty()) {
      route.add(kProgramHop, missing_port_name(service_, port_, ready)
                                 .value_or(unchecked("No ready pod has an address of the Service's family.")));
      return;
    }
    if (!route.add(kPolicyHop, policy())) return;
    if (const auto way = network(); way && !route.add("Network", *way)) return;
    if (!route.add(kProgramHop, program(ready.size())) || !tries_connections()) return;
    route.add(kConnectionHop, connection());
  }

 private:
  bool tries_connections() const {
    return caller_ && !caller_->from.node.empty() && reader_.may_connect() && port_.protocol == "TCP";
  }

  void choose_targets(const Objects<corev1::Pod>& ready) {
    std::set<std::string> nodes;
    for (const auto& pod : ready) {
      Target target{pod, address_of(*pod, is_ipv6(service_)), port_number(*pod, port_.target_port, port_.protocol)};
      if (target.port == 0 || target.address.empty() || targets_.size() == kMostTargets) continue;
      if (tries_connections() && nodes.size() < kMostNodesTried && nodes.insert(target.node()).second)
        target.reply = reader_.checks().connect(caller_->from, target.address, target.port, greeting());
      targets_.push_back(std::move(target));
    }
  }

  Greeting greeting() const {
    if (caller_->protocol.ends_with('S')) return {.tls = ""};
    return {.request = caller_->protocol == "HTTP" ? kHarmlessRequest : ""};
  }

  Explanation denial(const Policies& policies, const Target& target, bool is_egress) {
    std::vector<std::string> names;
    for (const auto& policy : policies) names.push_back(policy->metadata.name);
    const std::string subject =
        fmt::format("NetworkPolicy {} of namespace {}", join_texts(names, ", "), policies.front()->metadata.namespace_);
    if (target.was_reached()) return unchecked(subject + " denies this connection, but is not enforced.");
    const std::string port = fmt::format("port {}/{}", target.port, port_.protocol);
    const std::string caller = caller_ ? caller_->name : "any client";
    const std::string selector =
        caller_ && !caller_->peer.ns.empty() && caller_->peer.ns != service_.metadata.namespace_
            ? fmt::format(", with a namespaceSelector for kubernetes.io/metadata.name: {}",
                          is_egress ? service_.metadata.namespace_ : caller_->peer.ns)
            : "";
    return caused_by(
        name_of(*policies.front()),
        trouble(fmt::format("{} does not let {} reach pod {} on {}.", subject, caller, target.name(), port),
                fmt::format("Add an {} rule for {}{}. A policy names the pod's port, not the Service's.",
                            is_egress ? "egress" : "ingress", port, selector)));
  }

  /// Absent if the policies of `pod` allow the connection to the target.
  std::optional<Explanation> judge_policies(const Policies& all, const corev1::Pod& pod, PolicyDirection direction,
                                            const std::optional<Peer>& peer, const Target& target) {
    const Policies denying = denying_policies(all, pod, direction, peer, {*target.pod, target.port, port_.protocol});
    if (denying.empty()) return std::nullopt;
    Explanation verdict = denial(denying, target, direction == PolicyDirection::kEgress);
    verdict.suspects = suspect_policies(all, [=, protocol = port_.protocol](const Policies& earlier) {
      return !denying_policies(earlier, pod, direction, peer, {*target.pod, target.port, protocol}).empty();
    });
    return verdict;
  }

  Explanation policy() {
    const auto inward = reader_.policies(service_.metadata.namespace_);
    const auto outward = caller_ && caller_->pod != nullptr ? reader_.policies(caller_->from.ns) : Policies();
    if (!inward.ok() || !outward.ok()) return unchecked("Network policies were not checked: you may not list them.");
    for (const Target& target : targets_) {
      if (!outward->empty()) {
        const Peer receiver = peer_of(reader_, *target.pod, is_ipv6(service_));
        if (auto denied = judge_policies(*outward, *caller_->pod, PolicyDirection::kEgress, receiver, target))
          return *denied;
      }
      // A node always reaches its own pods.
      if (caller_ && caller_->from.node == target.node() &&
          (caller_->pod == nullptr || caller_->pod->spec.host_network))
        continue;
      const auto sender = caller_ ? std::optional(caller_->peer) : std::nullopt;
      if (auto denied = judge_policies(*inward, *target.pod, PolicyDirection::kIngress, sender, target)) return *denied;
    }
    const Flow first{*targets_.front().pod, targets_.front().port, port_.protocol};
    if (!caller_ && !denying_policies(*inward, first.receiver, PolicyDirection::kIngress, Peer(), first).empty())
      return unchecked(
          fmt::format("Network policies admit only some clients; check one with `trireme why --from POD {}:{}`.",
                      service_.metadata.name, port_.port));
    return healthy("No network policy denies it.");
  }

  /// Without a caller, any other node will do.
  std::string node_before(const Target& target) {
    if (caller_) return caller_->from.node;
    for (const auto& node : reader_.nodes()) {
      if (node->metadata.name != target.node() && api::is_condition_true(node->status.conditions, corev1::kNodeReady))
        return node->metadata.name;
    }
    return {};
  }

  Explanation way_to(const Target& target, const std::string& from) {
    const corev1::Node* node = reader_.node(target.node());
    const auto tunnel = node != nullptr ? api::tunnel_end_of(*node) : std::nullopt;
    const auto sizes = reader_.checks().measure(from, tunnel ? tunnel->address.to_string() : target.address);
    const std::string way = fmt::format("from {} to node {}",
                                        caller_ && caller_->pod != nullptr ? "node " + from
                                        : caller_                          ? "the ingress's node"
                                                                           : "another node",
                                        target.node());
    if (!sizes.ok())
      return unchecked(fmt::format("The way {} was not checked: {}", way, clause(sizes.status().message())));
    if (sizes->largest == 0 && (!tunnel || target.was_reached()))
      return unchecked(fmt::format("The way {} was not checked: pings get no answer.", way));
    if (sizes->largest == 0) {
      return trouble(
          fmt::format("No packet of the pod network gets {} and back.", way),
          fmt::format(
              "Open the overlay's port, usually {}, between the nodes: in their firewalls and in the network's.",
              tunnel->usual_port));
    }
    if (sizes->largest == sizes->mtu)
      return healthy(fmt::format("Packets of {} bytes, the MTU, get {}.", sizes->mtu, way));
    return trouble(
        fmt::format(
            "Packets of more than {} bytes are lost {}, but the MTU is {}. Small requests work, and large ones hang.",
            sizes->largest, way, sizes->mtu),
        fmt::format("Lower the MTU of the nodes' interfaces by {}, and restart Trireme and the pods; or raise that of "
                    "the network between them.",
                    sizes->mtu - sizes->largest));
  }

  /// Absent if all is on one node.
  std::optional<Explanation> network() {
    std::optional<Explanation> worst;
    std::set<std::string> nodes;
    for (const Target& target : targets_) {
      const std::string from = node_before(target);
      if (from.empty() || from == target.node() || target.pod->spec.host_network || nodes.size() == kMostNodesTried ||
          !nodes.insert(target.node()).second)
        continue;
      keep_worse(worst, way_to(target, from));
    }
    return worst;
  }

  /// Healthy if a client can connect.
  Explanation listening(const Target& target) {
    const auto listeners = reader_.checks().listeners(*target.pod, port_.protocol);
    if (!listeners.ok())
      return unchecked(fmt::format("Whether pod {} listens was not checked: {}", target.name(),
                                   clause(listeners.status().message())));
    std::set<std::string> same_port, others;
    for (const auto& [address, port] : *listeners) {
      const std::string text = address.to_string();
      if (port == target.port && (text == "::" || text == target.address || (text == "0.0.0.0" && !is_ipv6(service_))))
        return healthy("");
      if (port == target.port) same_port.insert(host_port(text, port));
      if (!target.pod->spec.host_network && others.size() < kMostListenersNamed) others.insert(std::to_string(port));
    }
    // A sandbox of gVisor or Kata has sockets of its own, and a mesh redirects ports.
    if (port_.protocol == "TCP" &&
        reader_.checks().connect({target.node()}, target.address, target.port).value_or(Reply{"unknown"}).connected())
      return healthy("");
    if (port_.protocol != "TCP" && target.pod->spec.runtime_class_name)
      return unchecked("The sockets of a pod with a RuntimeClass were not checked.");
    if (!same_port.empty()) {
      return trouble(
          fmt::format("The program in pod {} listens only on {}, which clients of its address {} cannot reach.",
                      target.name(), *same_port.begin(), target.address),
          fmt::format("Make it listen on {}.", is_ipv6(service_) ? "::" : "0.0.0.0"));
    }
    const std::string lead = fmt::format("Nothing in pod {} listens on port {}/{}, the targetPort of Service {}",
                                         target.name(), target.port, port_.protocol, service_.metadata.name);
    const char* other_protocol = port_.protocol == "TCP" ? "UDP" : "TCP";
    if (std::ranges::count(reader_.checks().listeners(*target.pod, other_protocol).value_or({}), target.port,
                           &linux::Listener::port) > 0)
      return trouble(fmt::format("{}; it listens on {}/{}.", lead, target.port, other_protocol),
                     fmt::format("Set the protocol of the Service's port to {}.", other_protocol));
    if (others.empty())
      return trouble(lead + ".",
                     "Start the program's server, or correct the Service's protocol. A readinessProbe keeps requests "
                     "away until it listens.");
    return trouble(
        fmt::format("{}; it listens on {}.", lead, join_texts(std::vector(others.begin(), others.end()), ", ")),
        fmt::format("Set targetPort to {}, or change the program's port.",
                    others.size() == 1 ? *others.begin() : "one of these"));
  }

  /// A label of a pod that listens, by which it differs from `deaf`.
  static std::string telling_label(const corev1::Pod& listener, const corev1::Pod& deaf) {
    for (const auto& [key, value] : listener.metadata.labels) {
      const bool is_generated = key.ends_with("-hash") || key.contains("kubernetes.io/pod-");
      if (!is_generated && deaf.metadata.labels.get(key) != value) return fmt::format("{}={}", key, value);
    }
    return {};
  }

  /// The Service counts if it did not select the pod before, or led to a port on which the pod listens.
  std::vector<Suspect> suspects_of_deaf(const Target& deaf) const {
    const auto passes = [&reader = reader_, deaf, port = port_](const corev1::Service& earlier) {
      if (!api::service_selector(earlier).matches(deaf.pod->metadata.labels)) return true;
      const auto same = std::ranges::find(earlier.spec.ports, port.port, &corev1::ServicePort::port);
      if (same == earlier.spec.ports.end()) return false;
      const int32_t number = port_number(*deaf.pod, same->target_port, same->protocol);
      return (number != deaf.port || same->protocol != port.protocol) &&
             std::ranges::count(reader.checks().listeners(*deaf.pod, same->protocol).value_or({}), number,
                                &linux::Listener::port) > 0;
    };
    Suspect program = source_of(*deaf.pod, fields_below("containers.*", "image command args env envFrom"));
    program.until = deaf.pod->metadata.creation_timestamp;
    return {suspect_if_passed(service_, "spec.ports spec.selector", passes), program};
  }

  Explanation program(size_t ready) {
    if (port_.protocol == "SCTP") return unchecked("Sockets of SCTP were not checked.");
    const Target *listener = nullptr, *deaf = nullptr;
    Explanation worst = healthy("");
    size_t failing = 0;
    for (const Target& target : targets_) {
      Explanation verdict = listening(target);
      if (verdict.health == Health::kHealthy) listener = &target;
      if (verdict.is_trouble() && failing++ == 0) deaf = &target;
      if (verdict.health > worst.health) worst = std::move(verdict);
    }
    if (worst.health == Health::kHealthy) {
      const std::string some = targets_.size() < ready
                                   ? fmt::format("{} of {} pods were asked, and", targets_.size(), ready)
                               : ready == 1 ? "Its pod"
                                            : "Its pods";
      return healthy(
          fmt::format("{} listen{} on port {}/{}.", some, ready == 1 ? "s" : "", listener->port, port_.protocol));
    }
    if (deaf == nullptr) return worst;
    worst.suspects = suspects_of_deaf(*deaf);
    if (listener == nullptr) return caused_by(name_of(*deaf->pod), worst);
    if (const std::string label = telling_label(*listener->pod, *deaf->pod); !label.empty()) {
      worst.remedy = fmt::format("If it is not meant to serve, add {} to the Service's selector. Otherwise: {}", label,
                                 worst.remedy);
    } else if (const ObjectName owner = source_of(*deaf->pod, "").object, other = source_of(*listener->pod, "").object;
               owner != other) {
      worst.remedy = fmt::format(
          "The selector matches both {} {} and {} {}. If only the first should serve, give its pods a label of their "
          "own, and select that. Otherwise: {}",
          other.kind, other.name, owner.kind, owner.name, worst.remedy);
    }
    return caused_by(name_of(*deaf->pod), worst,
                     fmt::format("Some requests fail: {} of {} selected pods do not serve.", failing, targets_.size()));
  }

  Explanation protocol_of(const Target& target, const Reply& reply) {
    const std::string subject = fmt::format("Port {} of pod {}", target.port, target.name());
    const auto annotate = [](const char* value) {
      return fmt::format("Annotate the Ingress with nginx.ingress.kubernetes.io/backend-protocol: {}.", value);
    };
    if (caller_->protocol.ends_with('S') && reply.certificate_pem.empty())
      return trouble(subject + " does not speak TLS, but the ingress does.",
                     "Remove the annotation backend-protocol or ssl-passthrough, or name the port with TLS.");
    const int status = reply.http_status();
    if (caller_->protocol != "HTTP" || (status != 0 && status != 400)) return healthy("");
    // Many servers of HTTPS answer a plain request with 400.
    if (!reader_.checks()
             .connect(caller_->from, target.address, target.port, {.tls = ""})
             .value_or({})
             .certificate_pem.empty())
      return trouble(subject + " speaks TLS, but the ingress sends it plain HTTP.", annotate("HTTPS"));
    if (status != 0) return healthy("");
    if (reply.bytes.size() >= 9 && reply.bytes[0] == '\0')
      return trouble(subject + " speaks only HTTP/2, but the ingress sends it HTTP/1.1.", annotate("GRPC"));
    if (reply.has_timed_out)
      return as_note(trouble(subject + " accepts connections, but does not answer within two seconds.",
                             "Find out what the program waits for, or name its port for HTTP."));
    return trouble(subject + " does not speak HTTP.",
                   "Name the program's port for HTTP. Other protocols need a Service of the type LoadBalancer.");
  }

  Explanation connection() {
    for (const Target& target : targets_) {
      if (!target.reply) continue;
      if (!target.reply->ok()) return unchecked("No connection was tried: " + clause(target.reply->status().message()));
      const Reply& reply = **target.reply;
      Explanation verdict =
          reply.connected()
              ? protocol_of(target, reply)
              : trouble(fmt::format("A connection from {} to pod {} fails: {}", caller_->name, target.name(),
                                    clause(reply.failure)),
                        "Look for a firewall on the nodes or in the pod, and for policies that you may not read.");
      if (reply.connected()) verdict.suspects = caller_->protocol_settings;
      if (verdict.health != Health::kHealthy) return caused_by(name_of(*target.pod), verdict);
    }
    return healthy(fmt::format("A connection from {} succeeds.", caller_->name));
  }

  Reader& reader_;
  const corev1::Service& service_;
  const corev1::ServicePort& port_;
  const std::optional<Caller>& caller_;
  std::vector<Target> targets_;
};

}  // namespace

bool is_ipv6(const corev1::Service& service) {
  return !service.spec.ip_families.empty() && service.spec.ip_families.front() == "IPv6";
}

Peer peer_of(Reader& reader, const corev1::Pod& pod, bool ipv6) {
  if (pod.spec.host_network) return {.address = address_of(pod, ipv6)};
  Peer peer{
      pod.metadata.namespace_, {{"kubernetes.io/metadata.name", pod.metadata.namespace_}}, {}, address_of(pod, ipv6)};
  for (const auto& [key, value] : pod.metadata.labels) peer.labels[key] = value;
  const auto ns = reader.get<corev1::Namespace>("", peer.ns).value_or({});
  for (const auto& [key, value] : ns.metadata.labels) peer.namespace_labels[key] = value;
  return peer;
}

Explanation port_mapping(const corev1::Service& service, int32_t port, const api::IntOrString& target) {
  return caused_by(name_of(service), healthy(fmt::format("Service {} sends port {} to port {} of its pods.",
                                                         service.metadata.name, port, target.to_string())));
}

void follow_service(Reader& reader, const corev1::Service& service, const corev1::ServicePort& port,
                    const std::optional<Caller>& caller, Route& route) {
  LastHops(reader, service, port, caller).follow(route);
}

}  // namespace trireme::explain
