#include "node/host_port_rules.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>

namespace trireme::node {
namespace {

IpAddress address_of(const char* text) { return IpAddress::parse(text).value_or(IpAddress()); }

TEST(HostPortRulesTest, APortIsServedInTheFamiliesThatItsHostAddressAllows) {
  const IpAddress pod = address_of("10.244.0.2");
  const IpAddress pod6 = address_of("fd00::2");
  EXPECT_THAT(
      host_ports_of("TCP 80 8080 ,UDP 53 5353 0.0.0.0,SCTP 9 9 2001:db8::1,TCP 1 1 nonsense,TCP",
                    {"10.244.0.2", "fd00::2"}),
      ::testing::ElementsAre(HostPort{IPPROTO_TCP, {}, 80, pod, 8080}, HostPort{IPPROTO_TCP, {}, 80, pod6, 8080},
                             HostPort{IPPROTO_UDP, {}, 53, pod, 5353},
                             HostPort{IPPROTO_SCTP, address_of("2001:db8::1"), 9, pod6, 9}));
}

}  // namespace
}  // namespace trireme::node
