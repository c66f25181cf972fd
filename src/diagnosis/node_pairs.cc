#include "diagnosis/node_pairs.h"

#include <fmt/format.h>

#include <algorithm>
#include <future>
#include <optional>

#include "api/tunnel_end.h"
#include "api/value_lists.h"
#include "client/time_limit.h"
#include "dialback/protocol.h"
#include "explain/node_checks.h"

namespace trireme::diagnosis {
namespace {

/// A kubelet runs eight checks at a time.
constexpr size_t kMaxPairedNodes = 8;
constexpr Duration kPairTimeout = std::chrono::seconds(10);

std::optional<health::Problem> check_pair(client::Client cluster, const api::corev1::Node& from,
                                          const api::corev1::Node& to) {
  const std::optional<api::TunnelEnd> end = api::tunnel_end_of(to);
  if (!end) return std::nullopt;
  explain::NodeChecks checks(cluster.raw_pointer());
  const std::string address = end->address.to_string();
  const auto reply = checks.connect({from.metadata.name}, address, to.status.daemon_endpoints.kubelet_endpoint.port);
  if (!reply.ok() || reply->connected() || reply->failure == "Connection refused") return std::nullopt;
  // A firewall may drop TCP to the node itself, and still forward its pods' packets.
  if (checks.measure(from.metadata.name, address).value_or({}).largest > 0) return std::nullopt;
  return health::Problem{
      to.metadata.name, "overlay", fmt::format("pods on {} and its pods do not reach each other", from.metadata.name),
      end->usual_port.starts_with("8472/")
          ? "Open 8472/udp between them; across NAT, set `network: wireguard`"
          : "One of the two must accept 51820/udp from the other: forward that port, and set its node-external-ip"};
}

}  // namespace

std::vector<std::string> dialled_back_nodes(client::Client cluster) {
  const api::Value answer =
      api::parse_value(cluster.raw().get_path(std::string(dialback::kNodesPath)).value_or("")).value_or({});
  std::vector<std::string> names;
  for (const api::Value& name : api::list_at(answer, {"nodes"})) names.emplace_back(name.string_or_empty());
  return names;
}

std::vector<health::Problem> check_pairs(client::Client cluster, std::vector<api::corev1::Node> nodes) {
  const client::Client hasty = client::with_time_limit(std::move(cluster), real_clock(), kPairTimeout);
  std::erase_if(nodes, [](const api::corev1::Node& node) { return !api::tunnel_end_of(node); });
  if (nodes.size() < 2) return {};
  const std::vector<std::string> names = dialled_back_nodes(hasty);
  const auto dials_back = [&](const api::corev1::Node& node) {
    return std::ranges::count(names, node.metadata.name) > 0;
  };
  std::stable_partition(nodes.begin(), nodes.end(), dials_back);
  nodes.resize(std::min(nodes.size(), kMaxPairedNodes));
  std::ranges::sort(nodes, {}, [&](const auto& node) { return std::pair(!dials_back(node), node.metadata.name); });
  std::vector<std::future<std::optional<health::Problem>>> answers;
  for (auto from = nodes.begin(); from != nodes.end() && dials_back(*from); ++from) {
    for (auto to = std::next(from); to != nodes.end(); ++to)
      answers.push_back(std::async(std::launch::async, check_pair, hasty, std::cref(*from), std::cref(*to)));
  }
  std::vector<health::Problem> problems;
  for (auto& answer : answers) {
    if (std::optional<health::Problem> problem = answer.get()) problems.push_back(*std::move(problem));
  }
  return problems;
}

}  // namespace trireme::diagnosis
