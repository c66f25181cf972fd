#include <endian.h>
#include <linux/filter.h>
#include <sys/socket.h>

#include <array>
#include <cerrno>
#include <optional>

#include "linux/nft_wire.h"

namespace trireme::linux::nft {
namespace {

constexpr int kMonitorRoom = 4 << 20;

/// Nothing for the notices that no caller needs.
std::optional<Monitor::What> what_of(uint16_t type) {
  if (type >> 8 != NFNL_SUBSYS_NFTABLES) return {};
  switch (type & 0xff) {
    case NFT_MSG_NEWGEN:
      return Monitor::What::kGeneration;
    case NFT_MSG_NEWCHAIN:
      return Monitor::What::kChainAdded;
    case NFT_MSG_DELTABLE:
    case NFT_MSG_DELCHAIN:
    case NFT_MSG_DELRULE:
    case NFT_MSG_DELSET:
    case NFT_MSG_DELSETELEM:
    case NFT_MSG_DELOBJ:
      return Monitor::What::kDeleted;
    default:
      return {};
  }
}

}  // namespace

Result<Monitor> Monitor::open(uint32_t own_port_id) {
  NetlinkSocket socket(NETLINK_NETFILTER);
  if (!socket.valid()) return status_of(errno, "open a netlink socket");
  // The filter drops this process's own changes, and added elements, which are many. The kernel packs a transaction's
  // messages together, and the filter sees only the first of a datagram. It loads numbers in network order.
  constexpr auto kType = static_cast<uint32_t>(offsetof(nlmsghdr, nlmsg_type));
  constexpr auto kPort = static_cast<uint32_t>(offsetof(nlmsghdr, nlmsg_pid));
  auto program = std::to_array<sock_filter>({
      BPF_STMT(BPF_LD | BPF_W | BPF_ABS, kPort),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htobe32(own_port_id), 2, 0),
      BPF_STMT(BPF_LD | BPF_H | BPF_ABS, kType),
      BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, htobe16(message_type(NFT_MSG_NEWSETELEM)), 0, 1),
      BPF_STMT(BPF_RET | BPF_K, 0),
      BPF_STMT(BPF_RET | BPF_K, 0xffffffffU),
  });
  sock_fprog filter{static_cast<uint16_t>(program.size()), program.data()};
  if (::setsockopt(socket.fd(), SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) != 0)
    return status_of(errno, "filter notices");
  socket.set_option(SOL_SOCKET, SO_RCVBUFFORCE, kMonitorRoom);
  if (!socket.set_option(SOL_NETLINK, NETLINK_ADD_MEMBERSHIP, NFNLGRP_NFTABLES))
    return status_of(errno, "listen to changes");
  return Monitor(std::move(socket));
}

std::vector<Monitor::Event> Monitor::read() {
  std::vector<Event> out;
  const bool is_complete = socket_.drain([&](const NetlinkFrame& frame) {
    const auto what = what_of(frame.header.nlmsg_type);
    if (!what) return;
    Event event{.what = *what, .table = {}};
    if (*what != What::kGeneration) {
      event.table.family = static_cast<Family>(payload_as<nfgenmsg>(frame.payload).nfgen_family);
      event.table.name = text_attribute(frame.attributes_behind<nfgenmsg>(), 1);  // In every kind of message.
    }
    if (out.empty() || event.what != out.back().what || event.table != out.back().table) out.push_back(event);
  });
  if (!is_complete) out.push_back({What::kOverrun, {}});
  return out;
}

}  // namespace trireme::linux::nft
