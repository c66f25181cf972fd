#include "linux/forwarding_probe.h"

#include <linux/if_ether.h>
#include <netinet/in.h>
#include <netinet/ip.h>
#include <netinet/ip6.h>
#include <netinet/udp.h>
#include <poll.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>

#include "base/descriptor.h"
#include "linux/file.h"
#include "linux/net_namespace.h"
#include "linux/netlink_client.h"

namespace trireme::linux {
namespace {

constexpr std::string_view kProbePayload = "trireme forwarding probe";
constexpr uint8_t kProbeHops = 64;
constexpr uint16_t kProbePort = 9;  // discard

template <typename Header>
std::string header_bytes(const Header& header) {
  return {reinterpret_cast<const char*>(&header), sizeof header};
}

/// The kernel fills in the length and the checksum of IPv4. No router checks that of UDP.
std::string probe_packet(const IpAddress& address) {
  udphdr udp{};
  udp.uh_sport = udp.uh_dport = htons(kProbePort);
  udp.uh_ulen = htons(sizeof udp + kProbePayload.size());
  const std::string datagram = header_bytes(udp).append(kProbePayload);
  if (address.is_ipv6()) {
    ip6_hdr header{};
    header.ip6_vfc = 6 << 4;
    header.ip6_plen = udp.uh_ulen;
    header.ip6_nxt = IPPROTO_UDP;
    header.ip6_hlim = kProbeHops;
    std::memcpy(&header.ip6_src, address.bytes.data(), sizeof header.ip6_src);
    header.ip6_dst = header.ip6_src;
    return header_bytes(header) + datagram;
  }
  iphdr header{.ihl = sizeof header / 4, .version = 4, .ttl = kProbeHops, .protocol = IPPROTO_UDP};
  std::memcpy(&header.saddr, address.bytes.data(), sizeof header.saddr);
  header.daddr = header.saddr;
  return header_bytes(header) + datagram;
}

Result<IpAddress> default_gateway(uint8_t family) {
  TRY_ASSIGN(Netlink netlink, Netlink::open());
  TRY_ASSIGN(const std::vector<Route> routes, netlink.routes({.family = family}));
  for (const Route& route : routes) {
    if (route.destination.length == 0 && !route.gateway.empty()) return route.gateway;
  }
  return Status::not_found("there is no default gateway");
}

/// A raw socket routes by the address of `sendto`, not by the packet's own header.
Status send_through(const IpAddress& gateway, const std::string& packet) {
  sockaddr_in ipv4{.sin_family = AF_INET};
  sockaddr_in6 ipv6{.sin6_family = AF_INET6};
  std::memcpy(&ipv4.sin_addr, gateway.bytes.data(), sizeof ipv4.sin_addr);
  std::memcpy(&ipv6.sin6_addr, gateway.bytes.data(), sizeof ipv6.sin6_addr);
  const void* name = gateway.is_ipv6() ? static_cast<void*>(&ipv6) : &ipv4;
  const Descriptor socket(::socket(gateway.family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_RAW));
  const ssize_t sent = ::sendto(socket.get(), packet.data(), packet.size(), 0, static_cast<const sockaddr*>(name),
                                gateway.is_ipv6() ? sizeof ipv6 : sizeof ipv4);
  return sent < 0 ? errno_status("send a packet to", gateway.to_string(), errno) : Status();
}

}  // namespace

Result<bool> gateway_forwards(int net_namespace, const IpAddress& address, Duration timeout) {
  const std::string packet = probe_packet(address);
  Descriptor incoming;  // IPv4 drops a packet from its own address, but only after a packet socket has seen it.
  TRY(in_net_namespace(net_namespace, [&]() -> Status {
    incoming =
        Descriptor(::socket(AF_PACKET, SOCK_DGRAM | SOCK_CLOEXEC, htons(address.is_ipv6() ? ETH_P_IPV6 : ETH_P_IP)));
    if (!incoming.valid()) return errno_status("open", "a packet socket", errno);
    TRY_ASSIGN(const IpAddress gateway, default_gateway(address.family));
    return send_through(gateway, packet);
  }));
  pollfd waiting{.fd = incoming.get(), .events = POLLIN};
  const int patience = static_cast<int>(timeout / std::chrono::milliseconds(1));
  for (const auto end = deadline_in(timeout);
       std::chrono::steady_clock::now() < end && ::poll(&waiting, 1, patience) > 0;) {
    std::array<char, 256> received{};
    // An ICMP error quotes the packet too, but is longer.
    const ssize_t size = ::recv(incoming.get(), received.data(), received.size(), MSG_DONTWAIT);
    if (size == std::ssize(packet) && std::string_view(received.data(), packet.size()).ends_with(kProbePayload))
      return true;
  }
  return false;
}

}  // namespace trireme::linux
