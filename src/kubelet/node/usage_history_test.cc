#include "kubelet/node/usage_history.h"

#include <gtest/gtest.h>

namespace trireme::kubelet {
namespace {

TEST(UsageHistory, ReportsRatesOfTheLastHour) {
  UsageHistory history;
  const auto record = [&](int second, uint64_t cpu_seconds, uint64_t memory) {
    history.record(WallTime(std::chrono::seconds(second)),
                   {.cpu_nanoseconds = cpu_seconds * 1'000'000'000, .memory_working_set_bytes = memory});
  };
  record(0, 0, 1);
  EXPECT_EQ(history.json(), R"({"cpu":[],"memory":[],"time":[]})");
  record(10, 5, 2);
  record(20, 25, 3);
  EXPECT_EQ(history.json(), R"({"cpu":[0.5,2],"memory":[2,3],"time":[10,20]})");
  record(3620, 925, 4);
  EXPECT_EQ(history.json(), R"({"cpu":[0.25],"memory":[4],"time":[3620]})");
  record(30, 935, 5);
  EXPECT_EQ(history.json(), R"({"cpu":[91],"memory":[5],"time":[30]})") << "the clock was set back";
}

}  // namespace
}  // namespace trireme::kubelet
