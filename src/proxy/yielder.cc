#include "proxy/yielder.h"

#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <map>
#include <memory>
#include <optional>

#include "base/descriptor.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "base/wakeup.h"
#include "linux/file.h"
#include "proxy/layer2.h"

namespace trireme::proxy {
namespace {

Result<Descriptor> listen_for_arp(int link) {
  Descriptor socket(::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  const sockaddr_ll place{.sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ARP), .sll_ifindex = link};
  if (!socket.valid() || ::bind(socket.get(), reinterpret_cast<const sockaddr*>(&place), sizeof place) != 0)
    return linux::errno_status("listen for", "ARP", errno);
  return socket;
}

Result<Descriptor> listen_for_ndp(int link) {
  Descriptor socket(::socket(AF_INET6, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, IPPROTO_ICMPV6));
  if (!socket.valid() || ::setsockopt(socket.get(), SOL_SOCKET, SO_BINDTOIFINDEX, &link, sizeof link) != 0)
    return linux::errno_status("listen for", "NDP", errno);
  return socket;
}

/// The address of the next packet, if that is a gratuitous ARP.
std::optional<IpAddress> receive_arp_claim(int socket) {
  ether_arp packet{};
  if (::recv(socket, &packet, sizeof packet, 0) != sizeof packet || !std::ranges::equal(packet.arp_spa, packet.arp_tpa))
    return std::nullopt;
  return IpAddress::from_bytes(packet.arp_spa, sizeof packet.arp_spa);
}

/// The address of the next packet, if that is an overriding advertisement from a neighbour.
std::optional<IpAddress> receive_ndp_claim(int socket) {
  nd_neighbor_advert packet{};
  sockaddr_in6 sender{};
  socklen_t size = sizeof sender;
  if (::recvfrom(socket, &packet, sizeof packet, 0, reinterpret_cast<sockaddr*>(&sender), &size) != sizeof packet)
    return std::nullopt;
  const bool is_link_local = sender.sin6_scope_id != 0;
  if (!is_link_local || packet.nd_na_type != ND_NEIGHBOR_ADVERT ||
      (packet.nd_na_flags_reserved & ND_NA_FLAG_OVERRIDE) == 0)
    return std::nullopt;
  return IpAddress::from_bytes(&packet.nd_na_target, sizeof packet.nd_na_target);
}

struct Yielder {
  linux::Netlink netlink;
  std::vector<linux::Neighbour> entries;
  std::map<std::pair<int, bool>, Descriptor> sockets;  ///< By link, and whether it is for IPv6.

  void withdraw(int link, const IpAddress& address) {
    const auto held = std::ranges::find_if(
        entries, [&](const linux::Neighbour& each) { return each.link == link && each.address == address; });
    if (held == entries.end() || !netlink.delete_neighbour(*held).ok()) return;
    log::info("Another node has taken over a load balancer address", {{"address", address.to_string()}});
    entries.erase(held);
  }

  void run(const std::stop_token& stop) {
    const Wakeup stopped;
    const std::stop_callback wake(stop, [&] { stopped.notify(); });
    std::vector<pollfd> awaited = {{stopped.fd(), POLLIN, 0}};
    for (const auto& [place, socket] : sockets) awaited.push_back({socket.get(), POLLIN, 0});
    while (!stop.stop_requested() && !entries.empty()) {
      if (::poll(awaited.data(), awaited.size(), -1) <= 0) continue;
      for (const auto& [place, socket] : sockets) {
        const auto [link, is_ipv6] = place;
        if (const auto claimed = is_ipv6 ? receive_ndp_claim(socket.get()) : receive_arp_claim(socket.get()))
          withdraw(link, *claimed);
      }
    }
  }
};

}  // namespace

Result<std::jthread> yield_announced_addresses() {
  TRY_ASSIGN(linux::Netlink netlink, linux::Netlink::open());
  TRY_ASSIGN(auto entries, announced_entries(netlink));
  if (entries.empty()) return std::jthread();
  const auto yielder = std::make_shared<Yielder>(Yielder{std::move(netlink), std::move(entries)});
  for (const linux::Neighbour& each : yielder->entries) {
    Descriptor& socket = yielder->sockets[{each.link, each.address.is_ipv6()}];
    if (socket.valid()) continue;
    TRY_ASSIGN(socket, each.address.is_ipv6() ? listen_for_ndp(each.link) : listen_for_arp(each.link));
  }
  return named_thread("yielder", [yielder](const std::stop_token& stop) { yielder->run(stop); });
}

}  // namespace trireme::proxy
