#pragma once

#include <linux/netlink.h>

#include <algorithm>
#include <cstdint>
#include <cstring>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "base/ip_address.h"

/// Reads and writes netlink's messages and attributes. What is read are views into the datagram, which need not be
/// aligned. https://docs.kernel.org/userspace-api/netlink/intro.html
namespace trireme::linux {

constexpr size_t netlink_aligned(size_t size) { return (size + NLMSG_ALIGNTO - 1) / NLMSG_ALIGNTO * NLMSG_ALIGNTO; }

/// The start of a payload as a number or a struct; zeros when the payload is too short.
template <typename T>
T payload_as(std::string_view payload) {
  T value{};
  if (payload.size() >= sizeof value) std::memcpy(&value, payload.data(), sizeof value);
  return value;
}

/// Calls `visit` with the type and the payload of each attribute, up to the first malformed one.
template <typename Visit>
void for_each_attribute(std::string_view attributes, const Visit& visit) {
  for (;;) {
    const auto header = payload_as<nlattr>(attributes);
    if (header.nla_len < sizeof header || header.nla_len > attributes.size()) return;
    visit(static_cast<uint16_t>(header.nla_type & NLA_TYPE_MASK),
          attributes.substr(sizeof header, header.nla_len - sizeof header));
    attributes.remove_prefix(std::min(netlink_aligned(header.nla_len), attributes.size()));
  }
}

/// The payload of the last attribute of `type`. Without one, a view whose data() is null.
std::string_view attribute(std::string_view attributes, uint16_t type);
/// The same, up to its terminating zero.
std::string text_attribute(std::string_view attributes, uint16_t type);

/// One message of a datagram.
struct NetlinkFrame {
  nlmsghdr header;
  std::string_view payload;

  /// The attributes behind the protocol's own header.
  template <typename Header>
  std::string_view attributes_behind() const {
    return payload.substr(std::min(netlink_aligned(sizeof(Header)), payload.size()));
  }
  /// Of an acknowledgement or the end of a listing: the errno, or 0. Nothing for other messages.
  std::optional<int> error() const;
  /// The kernel's words for the error; mostly empty.
  std::string explanation() const;
};

/// False if the datagram is cut short or malformed; the messages before that have been visited.
bool for_each_frame(std::string_view datagram, const std::function<void(const NetlinkFrame&)>& visit);

/// Appends to a buffer whose size is a multiple of four, and keeps it so. An attribute holds less than 64 KiB.
class NetlinkWriter {
 public:
  explicit NetlinkWriter(std::string& buffer) : buffer_(buffer) {}
  NetlinkWriter(const NetlinkWriter&) = delete;
  NetlinkWriter& operator=(const NetlinkWriter&) = delete;

  /// A struct that is no attribute.
  template <typename T>
  void append(const T& header) {
    append_padded(bytes_in(header));
  }
  void put(uint16_t type, std::string_view bytes);
  /// A number or struct as it is in memory.
  template <typename T>
  void put_native(uint16_t type, const T& value) {
    put(type, bytes_in(value));
  }
  /// In network order.
  void put_be32(uint16_t type, uint32_t number);
  void put_be64(uint16_t type, uint64_t number);
  /// Its 4 or 16 bytes.
  void put_address(uint16_t type, const IpAddress& address);
  /// With a terminating zero.
  void put_text(uint16_t type, std::string_view text);
  /// Begins an attribute that holds all that is written until `end` gets the result.
  size_t begin(uint16_t type);
  void end(size_t begun);

 private:
  template <typename T>
  static std::string_view bytes_in(const T& value) {
    return {reinterpret_cast<const char*>(&value), sizeof value};
  }
  void append_padded(std::string_view bytes);

  std::string& buffer_;
};

}  // namespace trireme::linux
