#include "linux/netlink_socket.h"

#include <sys/socket.h>
#include <sys/uio.h>

#include <array>
#include <cerrno>
#include <memory>

namespace trireme::linux {
namespace {

constexpr size_t kLargestDatagram = size_t{64} << 10;  // Those of a listing have 32 KiB at most.

}  // namespace

NetlinkSocket::NetlinkSocket(int protocol, uint32_t groups) {
  Descriptor socket(::socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol));
  sockaddr_nl address{.nl_family = AF_NETLINK, .nl_groups = groups};
  socklen_t size = sizeof address;
  auto* const generic = reinterpret_cast<sockaddr*>(&address);
  if (!socket.valid() || ::bind(socket.get(), generic, size) != 0 || ::getsockname(socket.get(), generic, &size) != 0)
    return;
  socket_ = std::move(socket);
  port_id_ = address.nl_pid;
  set_option(SOL_NETLINK, NETLINK_EXT_ACK, 1);
  set_option(SOL_NETLINK, NETLINK_CAP_ACK, 1);  // An error would repeat its request, which may have 60 KB.
}

bool NetlinkSocket::set_option(int level, int option, int value) const {
  return ::setsockopt(fd(), level, option, &value, sizeof value) == 0;
}

int NetlinkSocket::receive(int flags, const Visit& visit) const {
  // Left uninitialized and off the stack, so that only the pages that a datagram fills become resident.
  const auto buffer = std::make_unique_for_overwrite<std::array<char, kLargestDatagram>>();
  ssize_t size = 0;
  do {
    size = ::recv(fd(), buffer->data(), buffer->size(), flags);
  } while (size < 0 && errno == EINTR);
  if (size < 0) return errno;
  return for_each_frame({buffer->data(), static_cast<size_t>(size)}, visit) ? 0 : EBADMSG;
}

NetlinkOutcome NetlinkSocket::call(const NetlinkRequest& request, const Visit& visit) {
  const bool is_listing = (request.flags_ & NLM_F_DUMP) == NLM_F_DUMP;
  nlmsghdr header{.nlmsg_len = static_cast<uint32_t>(sizeof(nlmsghdr) + request.payload_.size()),
                  .nlmsg_type = request.type_,
                  .nlmsg_flags = static_cast<uint16_t>(request.flags_ | NLM_F_REQUEST | (is_listing ? 0 : NLM_F_ACK)),
                  .nlmsg_seq = ++sequence_};
  const std::array parts{iovec{&header, sizeof header},
                         iovec{const_cast<char*>(request.payload_.data()), request.payload_.size()}};
  if (::writev(fd(), parts.data(), parts.size()) < 0) return {errno};
  NetlinkOutcome outcome;
  bool has_ended = false;
  const auto read = [&](const NetlinkFrame& frame) {
    if (frame.header.nlmsg_seq != sequence_) return;
    outcome.was_interrupted = outcome.was_interrupted || (frame.header.nlmsg_flags & NLM_F_DUMP_INTR) != 0;
    if (const std::optional<int> error = frame.error()) {
      has_ended = true;
      outcome.error = *error;
      outcome.explanation = frame.explanation();
    } else if (visit) {
      visit(frame);
    }
  };
  while (!has_ended) {
    if (const int error = receive(0, read); error != 0) return {error};
  }
  return outcome;
}

NetlinkOutcome NetlinkSocket::list(const NetlinkRequest& request, const std::function<void()>& begin,
                                   const Visit& visit) {
  constexpr int kTries = 20;
  for (int tries = 0; tries < kTries; ++tries) {
    begin();
    NetlinkOutcome outcome = call(request, visit);
    if (outcome.error != EINTR && (outcome.error != 0 || !outcome.was_interrupted)) return outcome;
  }
  return {.explanation = "it changes all the time", .was_interrupted = true};
}

bool NetlinkSocket::drain(const Visit& visit) const {
  for (bool is_complete = true;;) {
    const int error = receive(MSG_DONTWAIT, visit);
    if (error == ENOBUFS || error == EBADMSG) {
      is_complete = false;
    } else if (error != 0) {
      return is_complete;
    }
  }
}

}  // namespace trireme::linux
