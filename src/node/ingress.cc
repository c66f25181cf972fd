#include "node/ingress.h"

#include <fmt/format.h>
#include <linux/if_addr.h>

#include <utility>

#include "api/types/networkingv1.h"
#include "client/client.h"
#include "host/program_versions.h"
#include "ingress/ingress_controller.h"
#include "linux/netlink_client.h"

namespace trireme::node {
namespace {

/// The CNI plugin would do the same for the node's first pod.
Status assign_to_bridge(const std::string& name, const IpPrefix& address) {
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  // Without a MAC address of its own, a bridge takes that of one pod after the other.
  const Status created = netlink.add_link({.name = name, .kind = "bridge", .mac = linux::MacAddress::random()});
  if (!created.is(Reason::kAlreadyExists)) TRY(created);
  TRY_ASSIGN(const linux::Link bridge, netlink.link(name));
  TRY(netlink.set_up(bridge.index, true));
  const Status added =
      netlink.add_address({bridge.index, address, 0, address.address.is_ipv6() ? uint32_t{IFA_F_NODAD} : 0});
  return added.is(Reason::kAlreadyExists) ? Status() : added;
}

}  // namespace

Result<std::unique_ptr<ingress::IngressController>> start_node_ingress(const NodeSettings& node,

                                                                       std::shared_ptr<net::Transport> transport,
                                                                       std::shared_ptr<Clock> clock) {
  TRY(host::check_recent_enough("nginx"));
  const auto assign = [bridge = node.machine.bridge_name()](const IpPrefix& address) {
    return assign_to_bridge(bridge, address);
  };
  auto raw = std::make_shared<client::RawClient>(std::move(transport), "trireme-ingress");
  TRY_ASSIGN(auto controller,
             ingress::IngressController::start(node.ingress.value(), {std::move(raw), std::move(clock), assign}));
  if (!node.stop_pods) controller->leave_running();
  return controller;
}

std::string missing_ingress_grant(const std::string& node_name, std::shared_ptr<net::Transport> transport) {
  client::Client client(std::make_shared<client::RawClient>(std::move(transport), "trireme-ingress"));
  client::ListOptions one;
  one.limit = 1;
  const auto listed = client.list<api::networkingv1::Ingress, api::networkingv1::IngressList>("", one);
  if (!listed.status().is(Reason::kForbidden)) return {};
  return fmt::format(
      "kubectl create clusterrolebinding trireme-ingress:{0} --clusterrole=system:trireme-ingress "
      "--user=system:node:{0}",
      node_name);
}

}  // namespace trireme::node
