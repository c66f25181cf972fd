#include "node/trial.h"

#include <fmt/format.h>
#include <re2/re2.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <functional>
#include <vector>

#include "base/text.h"
#include "dns/lookup.h"
#include "host/programs.h"
#include "kubelet/images/image_folder.h"
#include "kubelet/kubelet.h"
#include "linux/forwarding_probe.h"
#include "linux/log_tail.h"
#include "linux/netlink_client.h"
#include "linux/reach.h"
#include "net/first_answer.h"
#include "node/firewall.h"

namespace trireme::node {
namespace {

constexpr Seconds kTrialStartTimeout{45};
constexpr Seconds kTrialAttemptTimeout{2};
/// The rules of a node that has just started take a moment, and one of several API servers may be down.
constexpr Seconds kTrialStepTimeout{8};
constexpr auto kTrialStepPause = std::chrono::milliseconds(200);
constexpr uint16_t kApiServicePort = 443;

/// Returns the last failure if no attempt succeeds in time.
Status repeat_step(Clock& clock, const std::stop_token& stop, const std::function<Status()>& attempt) {
  const Duration deadline = clock.monotonic() + kTrialStepTimeout;
  Status status = attempt();
  while (!status.ok() && clock.monotonic() < deadline && clock.sleep_for(kTrialStepPause, stop)) status = attempt();
  return status;
}

Status reach_test_pod(const IpAddress& address) {
  // Nothing listens in the pod, so a refusal shows that packets get there and back.
  constexpr uint16_t kDiscardPort = 9;
  const int error = linux::connect_once({}, SOCK_STREAM, address, kDiscardPort, kTrialAttemptTimeout).error;
  if (error == 0 || error == ECONNREFUSED) return {};
  return Status::unavailable(fmt::format("a test pod cannot be reached: {}", std::strerror(error)));
}

Status ask_dns(const linux::Origin& pod, const NodeDnsOptions& dns) {
  const IpAddress server = IpAddress::parse(dns.addresses.front()).value_or(IpAddress());
  const auto answer =
      dns::look_up(pod, server, "kubernetes.default.svc." + dns.domain, server.is_ipv6(), kTrialAttemptTimeout);
  if (answer.ok() && answer->has_value()) return {};
  return Status::unavailable(fmt::format("a test pod gets no answer from the cluster's DNS at {}{}", server.to_string(),
                                         answer.ok() ? "" : ": " + answer.status().message()));
}

Status ask_api(const linux::Origin& pod, const IpAddress& service) {
  const linux::Attempt attempt = linux::connect_once(pod, SOCK_STREAM, service, kApiServicePort, kTrialAttemptTimeout);
  if (attempt.error != 0) {
    return Status::unavailable(fmt::format("a test pod cannot connect to the Service kubernetes at {}: {}",
                                           service.to_string(), std::strerror(attempt.error)));
  }
  const net::FirstAnswer answer = net::read_first_answer(attempt.socket.get(), /*use_tls=*/true, "",
                                                         "GET /livez HTTP/1.1\r\nHost: kubernetes\r\n\r\n");
  if (answer.bytes.starts_with("HTTP/")) return {};
  return Status::unavailable("a test pod connects to the API, but gets no answer");
}

Status pass_through_node(const linux::Origin& pod, const IpAddress& address) {
  if (linux::gateway_forwards(pod.net_namespace, address, kTrialAttemptTimeout).value_or(true)) return {};
  return Status::unavailable("this machine does not forward a test pod's packets");
}

/// The ids of containers would make the same failure news at each repetition.
std::string without_ids(std::string message) {
  RE2::GlobalReplace(&message, "[0-9a-f]{64}", "ID");
  return message;
}

std::string remedy_for_start(const NodeSettings& node) {
  if (!node.runtime.endpoint.empty()) return "Fix what this names in the container runtime";
  const std::string fix =
      fmt::format("Fix what this names; containerd's log is {}/containerd.log", node.machine.containerd_folder());
  return host::own_shipped_folder() && !host::shipped_folder_in_use()
             ? fix + ". The setting `programs: shipped` replaces the host's containerd, runc and CNI plugins"
             : fix;
}

/// Empty if the machine routes the pod's address to the pods' bridge.
std::string remedy_for_route(const NodeSettings& node, const IpAddress& pod) {
  auto netlink = linux::Netlink::open();
  if (!netlink.ok()) return {};
  const int index = netlink->route_to(pod).value_or({}).link;
  const std::vector<linux::Link> links = netlink->links().value_or({});
  const auto link = std::ranges::find(links, index, &linux::Link::index);
  if (link == links.end() || link->loopback || link->name == node.machine.bridge_name()) return {};
  const auto covers_pod = [&](const linux::Route& each) {
    return each.destination.length > 0 && each.destination.contains(pod);
  };
  if (std::ranges::any_of(netlink->routes({.link = index}).value_or({}), covers_pod))
    return fmt::format("Remove the address or route by which {} takes the pods' packets", link->name);
  std::vector<std::string> commands;
  for (const auto* ranges : {&node.machine.network.pod_ranges, &node.machine.network.service_ranges}) {
    for (const IpPrefix& range : *ranges)
      commands.push_back(fmt::format("ip{} rule add to {} lookup main priority 100",
                                     range.address.is_ipv6() ? " -6" : "", range.to_string()));
  }
  return fmt::format("A routing rule sends the pods' packets to {}. Exempt them, also after a reboot: `{}`", link->name,
                     join_texts(commands, " && "));
}

std::string remedy_for_network(const NodeSettings& node, const IpAddress& pod, Blocked blocked) {
  if (std::string remedy = remedy_for_route(node, pod); !remedy.empty()) return remedy;
  const std::string command = command_to_admit_pods(node.machine.network.pod_ranges, blocked);
  if (!command.empty())
    return fmt::format("Let this machine's firewall admit the pods, also after a reboot: `{}`", command);
  if (blocked == Blocked::kForwarding)
    return "Check that forwarding is on, and that no firewall drops forwarded packets";
  return "Check that the firewalls between this machine and the servers admit the API's port, and the MTU of that path";
}

}  // namespace

TrialResult try_pod(const NodeSettings& node, kubelet::Kubelet& kubelet, TrialDepth depth, Clock& clock,
                    const std::stop_token& stop) {
  using enum TrialResult::Verdict;
  std::string remedy;  // Of a failure after the pod has started.
  Blocked blocked = Blocked::kInput;
  std::vector<std::string_view> reached;
  const auto run_steps = [&](const IpAddress& address, int net_namespace) -> Status {
    TRY(repeat_step(clock, stop, [&] { return reach_test_pod(address); }));
    if (depth == TrialDepth::kStart || net_namespace < 0) return {};
    const linux::Origin pod{net_namespace};
    if (node.dns && !node.dns->addresses.empty()) {
      TRY(repeat_step(clock, stop, [&] { return ask_dns(pod, *node.dns); }));
      reached.emplace_back("DNS");
    }
    blocked = Blocked::kForwarding;
    TRY(repeat_step(clock, stop, [&] { return pass_through_node(pod, address); }));
    blocked = Blocked::kInput;
    if (!node.proxy) return {};
    const IpAddress service = node.machine.network.service_ranges.front().masked().address.plus(1);
    reached.emplace_back("the API's Service");
    return repeat_step(clock, stop, [&] { return ask_api(pod, service); });
  };
  const auto use_network = [&](const IpAddress& address, int net_namespace) {
    Status status = run_steps(address, net_namespace);
    if (!status.ok()) remedy = remedy_for_network(node, address, blocked);
    return status;
  };
  // Network plugins such as Calico give an address only to a pod that they find in the API.
  const Status tried = kubelet.try_pod({.image = node.runtime.sandbox_image,
                                        .host_network = !node.overlay,
                                        .timeout = kTrialStartTimeout,
                                        .use_network = use_network},
                                       stop);
  if (stop.stop_requested()) return {kNotTried, "the node is stopping"};
  if (tried.ok())
    return {kPassed,
            reached.empty() ? "a test pod starts" : "a test pod starts, and reaches " + join_texts(reached, " and ")};
  if (!remedy.empty()) return {kFailed, tried.message(), remedy};
  if (!tried.is(Reason::kConflict)) return {kFailed, without_ids(tried.message()), remedy_for_start(node)};
  const Status imported = kubelet::ImageFolder::outcome(node.machine.images_folder(), kBuiltInSandboxArchive).status();
  if (imported.is(Reason::kBadRequest))
    return {kFailed, "the image of pods' sandboxes cannot be imported: " + imported.message(), remedy_for_start(node)};
  return {kNotTried, tried.message()};
}

Status try_ingress_port(const ingress::IngressOptions& ingress, Clock& clock, const std::stop_token& stop) {
  const IpAddress address =
      IpAddress::parse(ingress.address.empty() ? "127.0.0.1" : ingress.address).value_or(IpAddress());
  return repeat_step(clock, stop, [&]() -> Status {
    const auto port = static_cast<uint16_t>(ingress.http_port);
    const int error = linux::connect_once({}, SOCK_STREAM, address, port, kTrialAttemptTimeout).error;
    if (error == 0) return {};
    const std::string said = linux::last_log_lines(ingress.folder + "/error.log", 1);
    return Status::unavailable(fmt::format("the ingress does not answer on port {}: {}{}", port, std::strerror(error),
                                           said.empty() ? "" : fmt::format("; nginx says: {}", trimmed(said))));
  });
}

}  // namespace trireme::node
