#include "base/doubling.h"

#include <gtest/gtest.h>

#include <set>

namespace trireme {
namespace {

TEST(DoublingTest, JitterSpreadsADelayOverItsSecondHalf) {
  std::set<Duration> delays;
  for (uint32_t random = 0; random < 1000; ++random) delays.insert(jittered_down(std::chrono::seconds(2), random));
  EXPECT_EQ(*delays.begin(), std::chrono::seconds(1));
  EXPECT_EQ(*delays.rbegin(), std::chrono::seconds(2));
  EXPECT_GT(delays.size(), 50U);
}

}  // namespace
}  // namespace trireme
