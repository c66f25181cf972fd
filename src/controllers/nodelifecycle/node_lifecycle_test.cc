#include <gtest/gtest.h>

#include <algorithm>

#include "controllers/nodelifecycle/node_health.h"
#include "controllers/testing/suite.h"

namespace trireme::controllers {
namespace {

std::ptrdiff_t count_tainted(Watched<Node>& nodes, std::string_view effect) {
  return std::ranges::count_if(nodes.list(), [&](const auto& each) {
    return std::ranges::any_of(each->spec.taints, [&](const auto& taint) { return taint.effect == effect; });
  });
}

TEST_F(ControllersSuite, ANodeThatIsDeletedMayEndADisruption) {
  // Three of four are too many for a small zone: none is evicted.
  create(node("n1"));
  set_ready("n1", "True");
  for (const char* name : {"n2", "n3", "n4"}) {
    create(node(name));
    set_ready(name, "False");
  }
  run("nodelifecycle");
  Watched<Node> nodes(raw());
  ASSERT_TRUE(nodes.until([&] { return count_tainted(nodes, "NoSchedule") == 3; }));
  ASSERT_TRUE(until_quiet());
  ASSERT_EQ(count_tainted(nodes, "NoExecute"), 0);
  ASSERT_TRUE(remove<Node>("", "n4").ok());
  EXPECT_TRUE(nodes.until([&] { return count_tainted(nodes, "NoExecute") == 1; }));
}

TEST_F(ControllersSuite, ANodeThatReturnsEndsTheFullDisruptionOfALargeZone) {
  constexpr int kNodes = 110;
  for (int i = 0; i < kNodes; ++i) {
    const std::string name = "n" + std::to_string(i);
    create(node(name));
    set_ready(name, "False");
  }
  run("nodelifecycle");
  Watched<Node> nodes(raw());
  ASSERT_TRUE(nodes.until([&] { return count_tainted(nodes, "NoSchedule") == kNodes; }));
  ASSERT_TRUE(until_quiet());
  ASSERT_EQ(count_tainted(nodes, "NoExecute"), 0);
  set_ready("n0", "True");
  EXPECT_TRUE(nodes.until([&] { return count_tainted(nodes, "NoExecute") == 1; }));
}

TEST_F(ControllersSuite, NodesGetTimeToReportAfterTheServerStoodStill) {
  for (const char* name : {"alive", "silent"}) {
    create(node(name));
    set_ready(name, "True");
  }
  run("nodelifecycle");
  Watched<Node> nodes(raw());
  const auto status_of = [&](const char* name) { return std::string(ready_status(*nodes.get("", name))); };
  ASSERT_TRUE(until_quiet());
  clock_->jump(std::chrono::seconds(120));
  ASSERT_TRUE(until_quiet());
  EXPECT_EQ(status_of("alive"), "True");
  set_ready("alive", "True");
  ASSERT_TRUE(until_quiet());
  clock_->advance(std::chrono::seconds(30));
  ASSERT_TRUE(until_quiet());
  EXPECT_EQ(status_of("silent"), "Unknown");
  EXPECT_EQ(status_of("alive"), "True");
}

}  // namespace
}  // namespace trireme::controllers
