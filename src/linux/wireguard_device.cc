#include "linux/wireguard_device.h"

#include <linux/genetlink.h>
#include <linux/wireguard.h>
#include <netinet/in.h>

#include <cerrno>
#include <functional>

#include "linux/file.h"
#include "linux/netlink_socket.h"

namespace trireme::linux {
namespace {

using BuildRequest = std::function<void(NetlinkRequest&)>;
using ReadAnswer = std::function<void(std::string_view attributes)>;

/// Sends one request on a socket of its own, and passes each answer to `read`.
Status call_generic(const NetlinkRequest& request, const ReadAnswer& read) {
  NetlinkSocket socket(NETLINK_GENERIC);
  if (!socket.valid()) return errno_status("open", "generic netlink", errno);
  const NetlinkOutcome outcome = socket.call(request, [&](const NetlinkFrame& frame) {
    if (read) read(frame.attributes_behind<genlmsghdr>());
  });
  // The peers of an interrupted listing may be incomplete.
  const int error = outcome.error == 0 && outcome.was_interrupted ? EINTR : outcome.error;
  return error == 0 ? Status() : errno_status("configure", "WireGuard", error);
}

Status call_wireguard(uint8_t command, int link, const BuildRequest& build, const ReadAnswer& read = {}) {
  NetlinkRequest find(GENL_ID_CTRL, 0, genlmsghdr{.cmd = CTRL_CMD_GETFAMILY, .version = 1});
  find.put_text(CTRL_ATTR_FAMILY_NAME, WG_GENL_NAME);
  uint16_t family = 0;
  TRY(call_generic(
      find, [&](std::string_view answer) { family = payload_as<uint16_t>(attribute(answer, CTRL_ATTR_FAMILY_ID)); }));
  NetlinkRequest request(family, command == WG_CMD_GET_DEVICE ? NLM_F_DUMP : 0,
                         genlmsghdr{.cmd = command, .version = WG_GENL_VERSION});
  request.put_native<uint32_t>(WGDEVICE_A_IFINDEX, static_cast<uint32_t>(link));
  if (build) build(request);
  return call_generic(request, read);
}

Status change_peer(int link, const std::string& public_key, uint32_t flags, const BuildRequest& build = {}) {
  return call_wireguard(WG_CMD_SET_DEVICE, link, [&](NetlinkRequest& request) {
    const size_t peers = request.begin(WGDEVICE_A_PEERS);
    const size_t peer = request.begin(0);
    request.put(WGPEER_A_PUBLIC_KEY, public_key);
    request.put_native<uint32_t>(WGPEER_A_FLAGS, flags);
    if (build) build(request);
    request.end(peer);
    request.end(peers);
  });
}

void put_endpoint(NetlinkRequest& request, const WireGuardPeer& peer) {
  if (peer.address.is_ipv6()) {
    sockaddr_in6 endpoint{.sin6_family = AF_INET6, .sin6_port = htons(peer.port)};
    std::memcpy(&endpoint.sin6_addr, peer.address.bytes.data(), sizeof endpoint.sin6_addr);
    request.put_native(WGPEER_A_ENDPOINT, endpoint);
  } else if (!peer.address.empty()) {
    sockaddr_in endpoint{.sin_family = AF_INET, .sin_port = htons(peer.port)};
    std::memcpy(&endpoint.sin_addr, peer.address.bytes.data(), sizeof endpoint.sin_addr);
    request.put_native(WGPEER_A_ENDPOINT, endpoint);
  }
}

/// A peer whose ranges do not fit into one message continues in the next, with its key alone.
void read_peer(std::string_view attributes, std::vector<WireGuardPeer>& peers) {
  const std::string_view key = attribute(attributes, WGPEER_A_PUBLIC_KEY);
  if (peers.empty() || peers.back().public_key != key) {
    WireGuardPeer& peer = peers.emplace_back();
    peer.public_key = key;
    peer.preshared_key = attribute(attributes, WGPEER_A_PRESHARED_KEY);
    peer.keepalive_seconds = payload_as<uint16_t>(attribute(attributes, WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL));
    peer.last_handshake = payload_as<int64_t>(attribute(attributes, WGPEER_A_LAST_HANDSHAKE_TIME));
    const std::string_view endpoint = attribute(attributes, WGPEER_A_ENDPOINT);
    const auto ipv4 = payload_as<sockaddr_in>(endpoint);
    const auto ipv6 = payload_as<sockaddr_in6>(endpoint);
    if (ipv4.sin_family == AF_INET) peer.address = IpAddress::from_bytes(&ipv4.sin_addr, sizeof ipv4.sin_addr);
    if (ipv6.sin6_family == AF_INET6) peer.address = IpAddress::from_bytes(&ipv6.sin6_addr, sizeof ipv6.sin6_addr);
    peer.port = ntohs(ipv4.sin_port);
  }
  for_each_attribute(attribute(attributes, WGPEER_A_ALLOWEDIPS), [&](uint16_t /*index*/, std::string_view range) {
    const std::string_view bytes = attribute(range, WGALLOWEDIP_A_IPADDR);
    peers.back().allowed.push_back({IpAddress::from_bytes(bytes.data(), bytes.size()),
                                    payload_as<uint8_t>(attribute(range, WGALLOWEDIP_A_CIDR_MASK))});
  });
}

}  // namespace

Result<WireGuardDevice> read_wireguard(int link) {
  WireGuardDevice device;
  TRY(call_wireguard(WG_CMD_GET_DEVICE, link, {}, [&](std::string_view answer) {
    for_each_attribute(answer, [&](uint16_t type, std::string_view payload) {
      if (type == WGDEVICE_A_PRIVATE_KEY) device.private_key = payload;
      if (type == WGDEVICE_A_LISTEN_PORT) device.port = payload_as<uint16_t>(payload);
      if (type == WGDEVICE_A_PEERS)
        for_each_attribute(payload, [&](uint16_t /*index*/, std::string_view peer) { read_peer(peer, device.peers); });
    });
  }));
  return device;
}

Status set_wireguard_key_and_port(int link, const std::string& private_key, uint16_t port) {
  return call_wireguard(WG_CMD_SET_DEVICE, link, [&](NetlinkRequest& request) {
    request.put(WGDEVICE_A_PRIVATE_KEY, private_key);
    request.put_native<uint16_t>(WGDEVICE_A_LISTEN_PORT, port);
  });
}

Status set_wireguard_peer(int link, const WireGuardPeer& peer) {
  return change_peer(link, peer.public_key, WGPEER_F_REPLACE_ALLOWEDIPS, [&](NetlinkRequest& request) {
    request.put(WGPEER_A_PRESHARED_KEY, peer.preshared_key);
    request.put_native<uint16_t>(WGPEER_A_PERSISTENT_KEEPALIVE_INTERVAL, peer.keepalive_seconds);
    put_endpoint(request, peer);
    const size_t ranges = request.begin(WGPEER_A_ALLOWEDIPS);
    for (const IpPrefix& allowed : peer.allowed) {
      const size_t range = request.begin(0);
      request.put_native<uint16_t>(WGALLOWEDIP_A_FAMILY, allowed.address.family);
      request.put_address(WGALLOWEDIP_A_IPADDR, allowed.address);
      request.put_native<uint8_t>(WGALLOWEDIP_A_CIDR_MASK, allowed.length);
      request.end(range);
    }
    request.end(ranges);
  });
}

Status remove_wireguard_peer(int link, const std::string& public_key) {
  return change_peer(link, public_key, WGPEER_F_REMOVE_ME);
}

}  // namespace trireme::linux
