#include "diagnosis/problems.h"

#include <fmt/format.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <future>
#include <random>
#include <utility>

#include "api/conditions.h"
#include "api/names.h"
#include "client/time_limit.h"
#include "diagnosis/node_pairs.h"
#include "health/disk.h"
#include "health/reports.h"
#include "host/host.h"
#include "join/membership.h"
#include "linux/file.h"
#include "linux/netlink_client.h"
#include "linux/reach.h"
#include "net/transport.h"

namespace trireme::diagnosis {
namespace {

/// Any answer counts, because this request has no credentials.
Status reach(const std::string& server, const std::string& authority_pem) {
  net::HttpTransportOptions options;
  options.base_url = server;
  options.tls.ca_pem = authority_pem;
  options.timeout = std::chrono::seconds(3);
  TRY_ASSIGN(const auto transport, net::http_transport(std::move(options)));
  net::Request request;
  request.target = "/livez";
  return transport->round_trip(request).status();
}

void check_way_to_servers(const config::Machine& machine, std::vector<health::Problem>& problems) {
  const auto membership = join::read_membership(machine.membership_file());
  const auto authority = linux::read_file(machine.pki_folder() + "/ca.crt");
  if (!membership.ok() || !authority.ok()) return;
  const Status first = reach(membership->server, *authority);
  const auto answers = [&](const std::string& url) { return url != membership->server && reach(url, *authority).ok(); };
  if (first.ok() || std::ranges::any_of(membership->known_servers, answers)) return;
  const bool has_other_ca = first.message().contains("unknown authority");
  problems.push_back(
      {machine.node_name, "connection", fmt::format("no API server answers: {}", first.message()),
       has_other_ca ? "If the cluster was restored or got a new CA, join again with the command of `trireme token "
                      "create --print-join-command`"
                    : fmt::format("Check that {} runs, and the network and firewalls on the way", membership->server)});
}

constexpr Duration kAnswerTimeout = std::chrono::seconds(5);

/// No work shows by itself whether a node can be reached, so the command asks these.
std::vector<api::corev1::Node> sample_ready_nodes(client::Client cluster) {
  constexpr size_t kMaxAsked = 16;
  auto nodes = cluster.list<api::corev1::Node, api::corev1::NodeList>("", {.resource_version = "0"}).value_or({}).items;
  std::erase_if(nodes, [](const api::corev1::Node& node) {
    return !api::is_condition_true(node.status.conditions, api::corev1::kNodeReady) ||
           node.status.daemon_endpoints.kubelet_endpoint.port == 0;
  });
  std::ranges::shuffle(nodes, std::mt19937(api::system_random()));
  nodes.resize(std::min(nodes.size(), kMaxAsked));
  return nodes;
}

void check_way_to_kubelets(client::Client cluster, const std::vector<api::corev1::Node>& nodes,
                           std::vector<health::Problem>& problems) {
  client::Client hasty = client::with_time_limit(std::move(cluster), real_clock(), kAnswerTimeout);
  std::vector<std::future<Status>> answers;
  answers.reserve(nodes.size());
  for (const api::corev1::Node& node : nodes) {
    answers.push_back(std::async(std::launch::async, [&] {
      return hasty.raw().get_path(fmt::format("/api/v1/nodes/{}/proxy/healthz", node.metadata.name)).status();
    }));
  }
  for (size_t i = 0; i < nodes.size(); ++i) {
    const Status answer = answers[i].get();
    if (!answer.is(Reason::kServiceUnavailable) && !answer.is(Reason::kTimeout)) continue;
    const std::string& name = nodes[i].metadata.name;
    // The node's own report is more exact, as that of a missing serving certificate.
    if (std::ranges::count(problems, name, &health::Problem::machine) > 0) continue;
    problems.push_back({name, "kubelet", "the API server does not reach it, so logs and exec fail: " + answer.message(),
                        fmt::format("Run `trireme status` there, and open its TCP port {} to the servers",
                                    int{nodes[i].status.daemon_endpoints.kubelet_endpoint.port})});
  }
}

/// Connects to the address of the node's end of the overlay's tunnel. A refusal is an answer, too. Returns this
/// machine's device of the tunnel if nothing answers.
std::optional<linux::Link> find_silent_tunnel(const api::corev1::Node& node) {
  const std::optional<IpPrefix> subnet = IpPrefix::parse(node.spec.pod_cidr);
  auto netlink = linux::Netlink::open();
  if (!subnet || !netlink.ok()) return std::nullopt;
  const auto route = netlink->route_to(subnet->address);
  if (!route.ok() || route->type != linux::RouteType::kUnicast) return std::nullopt;
  const std::vector<linux::Link> links = netlink->links().value_or({});
  const auto device = std::ranges::find(links, route->link, &linux::Link::index);
  if (device == links.end() || !device->name.starts_with("flannel")) return std::nullopt;
  const auto port = static_cast<uint16_t>(node.status.daemon_endpoints.kubelet_endpoint.port);
  if (linux::connect_once({}, SOCK_STREAM, subnet->address, port, kAnswerTimeout).error != ETIMEDOUT)
    return std::nullopt;
  return *device;
}

void check_way_to_pods(const std::string& own_name, const std::vector<api::corev1::Node>& nodes,
                       std::vector<health::Problem>& problems) {
  std::vector<std::pair<std::string, std::future<std::optional<linux::Link>>>> answers;
  for (const api::corev1::Node& node : nodes) {
    if (std::ranges::count(problems, node.metadata.name, &health::Problem::machine) > 0) continue;
    answers.emplace_back(node.metadata.name, std::async(std::launch::async, find_silent_tunnel, std::cref(node)));
  }
  for (auto& [name, answer] : answers) {
    const std::optional<linux::Link> device = answer.get();
    if (!device) continue;
    problems.push_back(
        {name, "overlay", fmt::format("pods on {} do not reach its pods through {}", own_name, device->name),
         fmt::format("Open {} between the two nodes, and let their firewalls accept the pod range{}",
                     device->vxlan ? fmt::format("UDP port {}", device->vxlan->port) : "WireGuard's UDP port",
                     device->vxlan ? "; across NAT, set `network: wireguard`" : "")});
  }
}

}  // namespace

std::vector<health::Problem> find_problems(const config::Machine& machine, const std::optional<client::Client>& cluster,
                                           WallTime now) {
  std::vector<health::Problem> problems;
  bool has_own = false;
  if (host::Host{machine}.running_process() != 0) {
    // The file is missing while an earlier release runs.
    auto own = health::read_problems_file(machine.problems_file(), machine.node_name);
    has_own = own.ok();
    problems = std::move(own).value_or({});
    check_way_to_servers(machine, problems);
    const std::string disk(text_of(health::PartName::kDisk));
    // The process looks at the disk only twice a minute, and cannot record that it has become read-only.
    std::erase_if(problems, [&](const health::Problem& each) { return each.part == disk; });
    if (const health::Outcome disks = health::check_disks(health::watched_folders(machine), machine.problems_file());
        !disks.status.ok())
      problems.push_back({machine.node_name, disk, disks.status.message(), disks.remedy});
  }
  if (!cluster) return problems;
  for (health::Problem& published : health::published_problems(*cluster, now)) {
    const auto is_same = [&](const health::Problem& known) {
      return known.part == "quorum" && known.cause == published.cause;
    };
    if (has_own && published.machine == machine.node_name) continue;  // The file is newer.
    if (std::ranges::none_of(problems, is_same)) problems.push_back(std::move(published));
  }
  std::vector<api::corev1::Node> nodes = sample_ready_nodes(*cluster);
  check_way_to_kubelets(*cluster, nodes, problems);
  check_way_to_pods(machine.node_name, nodes, problems);
  std::erase_if(nodes, [&](const api::corev1::Node& node) {
    return node.metadata.name == machine.node_name || std::ranges::any_of(problems, [&](const health::Problem& each) {
             return each.machine == node.metadata.name && each.part != "overlay";
           });
  });
  std::ranges::move(check_pairs(*cluster, std::move(nodes)), std::back_inserter(problems));
  return problems;
}

}  // namespace trireme::diagnosis
