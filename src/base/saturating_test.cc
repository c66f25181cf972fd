#include "base/saturating.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>

#include "base/clock.h"
#include "base/poll_timeout.h"
#include "base/quantity.h"

namespace trireme {
namespace {

TEST(Saturating, ArithmeticGivesTheNearestValueToTheExactOne) {
  __extension__ using Exact = __int128;
  constexpr int64_t kMin = Saturating::kMin;
  constexpr int64_t kMax = Saturating::kMax;
  const auto nearest = [](Exact exact) { return static_cast<int64_t>(std::clamp<Exact>(exact, +kMin, +kMax)); };
  const int64_t values[] = {kMin, kMin + 1, -3'037'000'500, -2, -1, 0, 1, 2, 3'037'000'500, kMax - 1, kMax};
  for (const int64_t a : values) {
    EXPECT_EQ(-Saturating(a), nearest(-Exact(a)));
    for (const int64_t b : values) {
      SCOPED_TRACE(fmt::format("{} and {}", a, b));
      int64_t sum = a;
      EXPECT_EQ(sum += Saturating(b), nearest(Exact(a) + b));
      EXPECT_EQ(a - Saturating(b), nearest(Exact(a) - b));
      EXPECT_EQ(Saturating(a) * b, nearest(Exact(a) * b));
      EXPECT_EQ(Saturating(a) / b, nearest(b == 0 ? -Exact(a) * kMin : Exact(a) / b));
      EXPECT_EQ(Saturating(a) % b, nearest(b == 0 ? 0 : Exact(a) % b));
    }
  }
}

TEST(Saturating, ConversionsStopAtTheBounds) {
  EXPECT_EQ(Saturating(UINT64_MAX), INT64_MAX);
  EXPECT_EQ(Saturating(-1e300), INT64_MIN);
  EXPECT_EQ(Saturating(0x1p63), INT64_MAX);
  EXPECT_EQ(Saturating(std::nan("")), 0);
  EXPECT_EQ(Saturating(-2.9), -2);
  EXPECT_EQ(Saturating(INT64_MAX).to<int32_t>(), INT32_MAX);
  EXPECT_EQ(Saturating(-1).to<uint16_t>(), 0);
}

TEST(Saturating, ATimeoutForPollIsNeitherShortenedToZeroNorEndless) {
  EXPECT_EQ(poll_timeout(Duration(1)), 1);
  EXPECT_EQ(poll_timeout(Seconds(1 << 29)), INT32_MAX);  // The low 32 bits of its milliseconds are zero.
  EXPECT_EQ(poll_timeout(Duration::max()), INT32_MAX);
  EXPECT_EQ(poll_timeout(Duration::min()), 0);
}

TEST(Saturating, DurationsTimesAndQuantitiesSaturate) {
  const WallTime today(Seconds(1'800'000'000));
  EXPECT_EQ(Duration(std::chrono::hours(INT64_MAX)), Duration::max());
  EXPECT_EQ(today + std::chrono::seconds(9'223'372'036), WallTime::max());
  EXPECT_EQ(WallTime::min() - today, Duration::min());
  EXPECT_EQ(std::chrono::duration_cast<Duration>(Duration::max() * 1.5), Duration::max());
  const Quantity huge = *Quantity::parse("1e100");
  EXPECT_EQ(huge + huge, huge);
  EXPECT_EQ(-huge - huge, -huge);
  EXPECT_EQ(huge.value() + huge.value(), INT64_MAX);
}

}  // namespace
}  // namespace trireme
