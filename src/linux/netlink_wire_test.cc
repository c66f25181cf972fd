#include "linux/netlink_wire.h"

#include <gtest/gtest.h>

#include <cerrno>

namespace trireme::linux {
namespace {

TEST(NetlinkWire, NestedAttributesArePaddedAndReadBack) {
  std::string bytes;
  NetlinkWriter out(bytes);
  const size_t nest = out.begin(1);
  out.put_text(2, "eth0");
  out.put(3, {});
  out.end(nest);
  out.put_be32(4, 0x01020304);
  EXPECT_EQ(bytes.size(), 4U + 12 + 4 + 8);
  EXPECT_EQ(text_attribute(attribute(bytes, 1), 2), "eth0");
  EXPECT_NE(attribute(attribute(bytes, 1), 3).data(), nullptr);
  EXPECT_EQ(attribute(bytes, 3).data(), nullptr);
  EXPECT_EQ(attribute(bytes, 4), "\1\2\3\4");
  bytes.pop_back();
  EXPECT_EQ(attribute(bytes, 4).data(), nullptr);
}

TEST(NetlinkWire, AnErrorIsExplainedBehindItsRequest) {
  for (const bool is_capped : {false, true}) {
    std::string payload;
    NetlinkWriter out(payload);
    out.append(nlmsgerr{-EINVAL, {.nlmsg_len = sizeof(nlmsghdr) + 8}});
    if (!is_capped) out.put_be32(NLMSGERR_ATTR_MSG, 0);
    out.put_text(NLMSGERR_ATTR_MSG, "no such gateway");
    const auto flags = static_cast<uint16_t>(NLM_F_ACK_TLVS | (is_capped ? NLM_F_CAPPED : 0));
    const NetlinkFrame frame{{.nlmsg_type = NLMSG_ERROR, .nlmsg_flags = flags}, payload};
    EXPECT_EQ(frame.error(), EINVAL);
    EXPECT_EQ(frame.explanation(), "no such gateway");
  }
}

TEST(NetlinkWire, ADatagramThatIsCutShortIsReported) {
  std::string datagram;
  NetlinkWriter out(datagram);
  out.append(nlmsghdr{.nlmsg_len = sizeof(nlmsghdr)});
  out.append(nlmsghdr{.nlmsg_len = 0x80000010});
  int frames = 0;
  EXPECT_FALSE(for_each_frame(datagram, [&](const NetlinkFrame&) { ++frames; }));
  EXPECT_EQ(frames, 1);
}

}  // namespace
}  // namespace trireme::linux
