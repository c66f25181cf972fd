#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <utility>

#include "base/descriptor.h"
#include "base/result.h"
#include "linux/netlink_wire.h"

namespace trireme::linux {

/// A request: the protocol's own header, and the attributes that are written behind it.
class NetlinkRequest : public NetlinkWriter {
 public:
  template <typename Header>
  NetlinkRequest(uint16_t type, uint16_t flags, const Header& header)
      : NetlinkWriter(payload_), type_(type), flags_(flags) {
    append(header);
  }

 private:
  friend class NetlinkSocket;
  std::string payload_;
  const uint16_t type_;
  const uint16_t flags_;
};

/// How the kernel has ended its answer.
struct NetlinkOutcome {
  int error = 0;            ///< The errno.
  std::string explanation;  ///< Mostly empty.
  /// What was listed has changed meanwhile, so entries may be missing or repeated.
  bool was_interrupted = false;
};

/// A connection to the kernel, which stays with the network namespace that it was opened in. For one thread at a time.
class NetlinkSocket {
 public:
  using Visit = std::function<void(const NetlinkFrame&)>;

  /// `groups` is a mask of the notices to receive. Not valid() if the kernel refuses; errno has the cause then.
  explicit NetlinkSocket(int protocol, uint32_t groups = 0);

  bool valid() const { return socket_.valid(); }
  int fd() const { return socket_.get(); }
  /// The kernel's notices carry the port id of the socket that made the change.
  uint32_t port_id() const { return port_id_; }
  bool set_option(int level, int option, int value) const;

  /// Sends `request`, and passes each message of the answer to `visit`. With NLM_F_DUMP that is a listing.
  NetlinkOutcome call(const NetlinkRequest& request, const Visit& visit = {});
  /// As `call`, but repeats a listing that a change has interrupted, up to 20 times. Calls `begin` before each try.
  NetlinkOutcome list(const NetlinkRequest& request, const std::function<void()>& begin, const Visit& visit);
  /// Passes on the messages that have arrived, and does not wait. False if some were lost.
  bool drain(const Visit& visit) const;

 private:
  /// Passes on the messages of one datagram. Returns the errno, or 0.
  int receive(int flags, const Visit& visit) const;

  Descriptor socket_;
  uint32_t port_id_ = 0;
  uint32_t sequence_ = 0;
};

}  // namespace trireme::linux
