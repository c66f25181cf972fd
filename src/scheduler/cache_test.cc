#include "scheduler/cache.h"

#include <gtest/gtest.h>

#include "scheduler/testing.h"
#include "support/random_labels.h"

namespace trireme::scheduler {
namespace {

TEST(SchedulerCacheTest, ANewTallyCountsWhatAScanCounts) {
  test::RandomLabels random(1);
  Cache cache;
  for (const char* name : {"n0", "n1", "n2"}) cache.set_node(testing::make_node(name, "{zone: a}"));
  int64_t found = 0;
  for (int step = 0; step < 1000 && !HasFailure(); ++step) {
    api::corev1::Pod pod;
    pod.metadata.uid = random.word("p", 40);
    pod.metadata.namespace_ = random.word("ns", 2);
    pod.metadata.labels = random.labels();
    if (random.below(4) == 0) {
      cache.remove_pod(pod.metadata.uid);
    } else {
      // The node n3 does not exist, so its pods do not count.
      cache.set_pod(PodInfo::make(std::make_shared<const api::corev1::Pod>(pod)), random.word("n", 4));
    }

    Tally::Rule rule;
    rule.selectors = {*api::LabelSelector::from(random.selector()), *api::LabelSelector::from(random.selector())};
    if (random.below(2) == 0) rule.ns = random.word("ns", 2);
    const auto counts = [selectors = rule.selectors, ns = rule.ns](const PodInfo& other) {
      const auto& metadata = other.pod->metadata;
      return (ns.empty() || metadata.namespace_ == ns) &&
             (selectors[0].matches(metadata.labels) || selectors[1].matches(metadata.labels));
    };
    rule.keys = {"zone"};
    rule.weigh = [counts](const PodInfo& other, const Tally::Add& add) { add("zone", counts(other) ? 1 : 0); };
    int64_t scanned = 0;
    for (const NodeInfo* node : cache.nodes()) {
      for (const PodInfoPointer& each : node->pods) scanned += counts(*each) ? 1 : 0;
    }
    EXPECT_EQ(cache.tally(std::to_string(step), [&] { return rule; })->counts("zone")->total(), scanned);
    found += scanned;
  }
  EXPECT_GT(found, 1000);
}

TEST(SchedulerCacheTest, AHugePodFillsANodeAndLeavesTheOtherRequestsWhole) {
  const auto pod_with = [](const char* uid, const char* memory) {
    api::corev1::Pod pod;
    pod.metadata.uid = uid;
    pod.spec.containers.resize(2);
    for (auto& each : pod.spec.containers) each.resources.requests["memory"] = *Quantity::parse(memory);
    return PodInfo::make(std::make_shared<const api::corev1::Pod>(pod));
  };
  NodeInfo node;
  node.add_pod(pod_with("small", "1Ki"));
  node.add_pod(pod_with("huge", "5Ei"));
  EXPECT_EQ(node.requested.memory, Saturating::kMax);
  node.remove_pod("huge");
  EXPECT_EQ(node.requested.memory, 2048);
}

}  // namespace
}  // namespace trireme::scheduler
