#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "kubelet/eviction/ranking.h"
#include "kubelet/node/thresholds.h"

namespace trireme::kubelet {
namespace {

constexpr uint64_t kMebibyte = 1 << 20;

Observations memory_left(uint64_t mebibytes) {
  return {{"memory.available", {mebibytes * kMebibyte, 1000 * kMebibyte}}};
}

TEST(PressureTracker, AHardThresholdIsBreachedAtOnceAndItsConditionLasts) {
  const KubeletOptions options;
  PressureTracker tracker(options);
  EXPECT_FALSE(tracker.observe(memory_left(100), std::chrono::seconds(0)));
  EXPECT_TRUE(tracker.observe(memory_left(99), std::chrono::seconds(10))->hard);
  EXPECT_FALSE(tracker.observe(memory_left(500), std::chrono::seconds(20)));
  EXPECT_EQ(tracker.pressure(std::chrono::seconds(310)), Pressure{.memory = true});
  EXPECT_EQ(tracker.pressure(std::chrono::seconds(311)), Pressure());
}

TEST(PressureTracker, ASoftThresholdMustBeMetForItsWholeGracePeriod) {
  KubeletOptions options;
  options.eviction_soft = {{"memory.available", "30%"}};
  options.eviction_soft_grace_period = {{"memory.available", "1m"}};
  PressureTracker tracker(options);
  EXPECT_FALSE(tracker.observe(memory_left(200), std::chrono::seconds(0)));
  EXPECT_TRUE(tracker.pressure(std::chrono::seconds(0)).memory);
  EXPECT_FALSE(tracker.observe(memory_left(400), std::chrono::seconds(30)));
  EXPECT_FALSE(tracker.observe(memory_left(200), std::chrono::seconds(60)));
  const auto breach = tracker.observe(memory_left(200), std::chrono::seconds(120));
  EXPECT_TRUE(breach && !breach->hard && breach->threshold == 300 * kMebibyte);
}

TEST(PressureTracker, EvictionContinuesUpToTheMinimumReclaim) {
  KubeletOptions options;
  options.eviction_minimum_reclaim = {{"memory.available", "50Mi"}};
  PressureTracker tracker(options);
  EXPECT_FALSE(tracker.observe(memory_left(120), {}));
  EXPECT_TRUE(tracker.observe(memory_left(90), {}));
  EXPECT_TRUE(tracker.observe(memory_left(120), {}));
  EXPECT_FALSE(tracker.observe(memory_left(150), {}));
}

TEST(PressureTracker, MemoryComesBeforeDisk) {
  const KubeletOptions options;
  PressureTracker tracker(options);
  const auto breach =
      tracker.observe({{"nodefs.inodesFree", {1, 100}}, {"allocatableMemory.available", {1, kMebibyte}}}, {});
  EXPECT_EQ(breach->signal, "allocatableMemory.available");
  EXPECT_EQ(tracker.pressure({}), (Pressure{.memory = true, .disk = true}));
}

Consumer consumer(const char* name, int32_t priority, int64_t request, uint64_t usage) {
  api::corev1::Pod pod;
  pod.metadata.name = name;
  pod.spec.priority = priority;
  auto& container = pod.spec.containers.emplace_back();
  container.name = "main";
  container.resources.requests["memory"] = Quantity::of(request << 20, Quantity::Format::kBinarySi);
  return {std::make_shared<const api::corev1::Pod>(pod), usage << 20, {{"main", usage << 20}}};
}

TEST(EvictionRanking, ExcessThenPriorityThenAmount) {
  std::vector<Consumer> consumers = {consumer("within", 0, 900, 800), consumer("important", 5, 0, 700),
                                     consumer("little", 0, 500, 510), consumer("much", 0, 10, 100),
                                     consumer("critical", 2'000'000'000, 0, 999)};
  EXPECT_EQ(first_to_evict(consumers, "pids")->pod->metadata.name, "within");
  std::vector<std::string> order;
  while (const Consumer* first = first_to_evict(consumers, "memory")) {
    order.push_back(first->pod->metadata.name);
    consumers.erase(consumers.begin() + (first - consumers.data()));
  }
  EXPECT_THAT(order, testing::ElementsAre("much", "little", "important", "within"));
}

TEST(EvictionRanking, TheMessageNamesTheContainer) {
  EXPECT_EQ(eviction_message({"memory.available", 100 * kMebibyte, 50 * kMebibyte, true}, consumer("a", 0, 10, 64)),
            "The node was low on resource: memory. Threshold quantity: 100Mi, available: 50Mi. Container main was "
            "using 64Mi, "
            "request is 10Mi, has larger consumption of memory. ");
}

TEST(EvictionMessage, HasItsFactsAsAnnotations) {
  using testing::Pair;
  EXPECT_THAT(
      eviction_annotations({"memory.available", 100 * kMebibyte, 50 * kMebibyte, true}, consumer("a", 0, 10, 64)),
      testing::ElementsAre(Pair("offending_containers", "main"), Pair("offending_containers_usage", "64Mi"),
                           Pair("starved_resource", "memory")));
}

TEST(EvictionMessage, NamesThePodsOwnRequest) {
  auto pod = std::make_shared<api::corev1::Pod>();
  pod->metadata.name = "a";
  pod->spec.resources.emplace().requests["memory"] = *Quantity::parse("10Mi");
  EXPECT_THAT(eviction_message({"memory.available", 100 * kMebibyte, 50 * kMebibyte, true}, {pod, 64 * kMebibyte}),
              testing::EndsWith("Pod a was using 64Mi, request is 10Mi, has larger consumption of memory. "));
}

}  // namespace
}  // namespace trireme::kubelet
