#include "api/legacy_ip.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::api {
namespace {

TEST(LegacyIpTest, ReadsLeadingZerosAsDecimal) {
  EXPECT_EQ(parse_legacy_ip("010.001.000.009").value().to_string(), "10.1.0.9");
  EXPECT_EQ(parse_legacy_ip("::ffff:1.2.3.4").value().to_string(), "1.2.3.4");
  EXPECT_EQ(parse_legacy_cidr("::ffff:1.2.3.0/120").value().to_string(), "1.2.3.0/24");
  EXPECT_FALSE(parse_legacy_ip("1.2.3"));
}

TEST(LegacyIpTest, NewerKindsAcceptTheStandardFormOnly) {
  using testing::ElementsAre;
  EXPECT_THAT(strict_ip_problems("2001:db8::1"), ElementsAre());
  EXPECT_THAT(strict_ip_problems("01.2.3.4"), ElementsAre("must not have leading 0s"));
  EXPECT_THAT(strict_ip_problems("2001:DB8::1"), ElementsAre(R"(must be in canonical form ("2001:db8::1"))"));
  EXPECT_THAT(strict_cidr_problems("10.0.0.1/8"), ElementsAre("must not have bits set beyond the prefix length"));
}

}  // namespace
}  // namespace trireme::api
