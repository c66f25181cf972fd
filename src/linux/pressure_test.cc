#include "linux/pressure.h"

#include <gtest/gtest.h>

namespace trireme::linux {
namespace {

TEST(Pressure, BothLinesAreParsed) {
  const auto pressure = parse_pressure(
      "some avg10=1.50 avg60=2.25 avg300=3.00 total=5000000000\n"
      "full avg10=0.50 avg60=0.00 avg300=0.00 total=7\n");
  ASSERT_TRUE(pressure);
  EXPECT_EQ(pressure->some.avg10, 1.5);
  EXPECT_EQ(pressure->some.avg60, 2.25);
  EXPECT_EQ(pressure->some.avg300, 3);
  EXPECT_EQ(pressure->some.total_us, 5'000'000'000U);
  EXPECT_EQ(pressure->full.total_us, 7U);
  EXPECT_FALSE(parse_pressure(""));
}

}  // namespace
}  // namespace trireme::linux
