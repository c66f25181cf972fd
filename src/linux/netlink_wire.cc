#include "linux/netlink_wire.h"

#include <endian.h>

#include <cerrno>
#include <climits>

namespace trireme::linux {

std::string_view attribute(std::string_view attributes, uint16_t type) {
  std::string_view found;
  for_each_attribute(attributes, [&](uint16_t each, std::string_view payload) {
    if (each == type) found = payload;
  });
  return found;
}

std::string text_attribute(std::string_view attributes, uint16_t type) {
  const std::string_view text = attribute(attributes, type);
  return std::string(text.substr(0, text.find('\0')));
}

std::optional<int> NetlinkFrame::error() const {
  if (header.nlmsg_type != NLMSG_ERROR && header.nlmsg_type != NLMSG_DONE) return std::nullopt;
  const int negated = std::min(payload_as<int32_t>(payload), 0);
  return negated == INT_MIN ? EPROTO : -negated;
}

std::string NetlinkFrame::explanation() const {
  if ((header.nlmsg_flags & NLM_F_ACK_TLVS) == 0) return {};
  size_t offset = sizeof(int32_t);
  if (header.nlmsg_type == NLMSG_ERROR) {
    // The request is between the code and the attributes: only its header if the answer was capped.
    const bool is_capped = (header.nlmsg_flags & NLM_F_CAPPED) != 0;
    offset += is_capped ? sizeof(nlmsghdr) : netlink_aligned(payload_as<nlmsgerr>(payload).msg.nlmsg_len);
  }
  return text_attribute(payload.substr(std::min(offset, payload.size())), NLMSGERR_ATTR_MSG);
}

bool for_each_frame(std::string_view datagram, const std::function<void(const NetlinkFrame&)>& visit) {
  while (!datagram.empty()) {
    const auto header = payload_as<nlmsghdr>(datagram);
    if (header.nlmsg_len < sizeof header || header.nlmsg_len > datagram.size()) return false;
    visit({header, datagram.substr(sizeof header, header.nlmsg_len - sizeof header)});
    datagram.remove_prefix(std::min(netlink_aligned(header.nlmsg_len), datagram.size()));
  }
  return true;
}

void NetlinkWriter::append_padded(std::string_view bytes) {
  buffer_ += bytes;
  buffer_.resize(netlink_aligned(buffer_.size()), '\0');
}

void NetlinkWriter::put(uint16_t type, std::string_view bytes) {
  append(nlattr{static_cast<uint16_t>(sizeof(nlattr) + bytes.size()), type});
  append_padded(bytes);
}

void NetlinkWriter::put_be32(uint16_t type, uint32_t number) { put_native<uint32_t>(type, htobe32(number)); }

void NetlinkWriter::put_be64(uint16_t type, uint64_t number) { put_native<uint64_t>(type, htobe64(number)); }

void NetlinkWriter::put_address(uint16_t type, const IpAddress& address) {
  put(type, bytes_in(address.bytes).substr(0, address.size()));
}

void NetlinkWriter::put_text(uint16_t type, std::string_view text) {
  append(nlattr{static_cast<uint16_t>(sizeof(nlattr) + text.size() + 1), type});
  buffer_ += text;
  append('\0');
}

size_t NetlinkWriter::begin(uint16_t type) {
  const size_t begun = buffer_.size();
  append(nlattr{0, static_cast<uint16_t>(type | NLA_F_NESTED)});
  return begun;
}

void NetlinkWriter::end(size_t begun) {
  const auto size = static_cast<uint16_t>(buffer_.size() - begun);
  std::memcpy(buffer_.data() + begun, &size, sizeof size);
}

}  // namespace trireme::linux
