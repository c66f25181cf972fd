#include "overlay/subnet_set.h"

#include <fmt/format.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <random>
#include <vector>

namespace trireme::overlay {
namespace {

TEST(SubnetSetTest, FindsWhatAScanFinds) {
  for (unsigned seed = 0; seed < 100; ++seed) {
    std::mt19937 random(seed);
    SubnetSet set;
    std::vector<IpPrefix> all;
    for (int i = 0; i < 40; ++i) {
      const IpPrefix subnet = IpPrefix::parse(fmt::format("10.0.{}.0/{}", random() % 256, 19 + random() % 6)).value();
      const IpPrefix* found = set.find_overlap(subnet);
      ASSERT_EQ(found != nullptr, std::ranges::any_of(all, [&](const IpPrefix& each) { return each.overlaps(subnet); }))
          << "seed " << seed;
      ASSERT_TRUE(found == nullptr || found->overlaps(subnet));
      set.add(subnet);
      all.push_back(subnet);
    }
  }
}

}  // namespace
}  // namespace trireme::overlay
