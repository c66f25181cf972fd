#include "base/resolv_conf.h"

#include <gmock/gmock.h>

namespace trireme {
namespace {

using testing::ElementsAre;

TEST(ResolvConfTest, ReadsTabsCommentsAndWindowsLineEnds) {
  const ResolvConf config = ResolvConf::parse(
      "; generated\r\n nameserver\t10.0.0.1\r\nnameserver fd00::1# backup\nnameserver\n"
      "domain old.example\nsearch a.example.\t. b.example\r\noptions edns0 ndots:2\noptions edns0");
  EXPECT_THAT(config.servers, ElementsAre("10.0.0.1", "fd00::1"));
  EXPECT_THAT(config.searches, ElementsAre("a.example", "b.example"));
  EXPECT_THAT(config.options, ElementsAre("edns0", "ndots:2"));
}

}  // namespace
}  // namespace trireme
