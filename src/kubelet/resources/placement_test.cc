#include "kubelet/resources/placement.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::kubelet {
namespace {

constexpr uint64_t kGibibyte = uint64_t{1} << 30;

/// Two NUMA nodes, each with two cores of two threads, 4 Gi and a GPU. CPU n and n + 4 share a core.
class PlacementTest : public testing::Test {
 protected:
  PlacementTest() {
    options_.cpu_manager_policy = "static";
    for (int cpu = 0; cpu < 8; ++cpu) {
      topology_.cpus[cpu] = {cpu % 4, cpu % 4 / 2};
      all_.cpus.insert(cpu);
    }
    all_.memory = topology_.memory = {{0, {{"memory", 4 * kGibibyte}}}, {1, {{"memory", 4 * kGibibyte}}}};
    all_.devices["example.com/gpu"] = {{"a", {0}}, {"b", {1}}};
    free_ = all_;
  }

  static api::corev1::Container asking(const char* name, const char* cpu, int gpus = 0, const char* memory = "1Gi") {
    api::corev1::Container container;
    container.name = name;
    container.resources.limits = {
        {"cpu", *Quantity::parse(cpu)}, {"memory", *Quantity::parse(memory)}, {"example.com/gpu", Quantity::of(gpus)}};
    container.resources.requests = container.resources.limits;
    return container;
  }

  Result<Placement> place(std::vector<api::corev1::Container> containers,
                          std::vector<api::corev1::Container> init = {}) {
    api::corev1::Pod pod;
    pod.spec.containers = std::move(containers);
    pod.spec.init_containers = std::move(init);
    return place_pod(pod, {options_, topology_, all_, free_, prefer_});
  }
  std::string cpus_for(const char* cpu, int gpus = 0) {
    auto placement = place({asking("main", cpu, gpus)});
    return placement.ok() ? cpu_list_text((*placement)["main"].cpus) : placement.status().details().name;
  }

  KubeletOptions options_;
  Topology topology_;
  Resources all_, free_;
  DevicePreference prefer_;
};

TEST(CpuList, IsTheKernelsFormat) {
  EXPECT_EQ(cpu_list_text(*parse_cpu_list("0-2, 4,5,9\n")), "0-2,4-5,9");
  for (const char* bad : {"a", "2-1", "1-", "-1", "1-2-3", "0-999999999"}) EXPECT_FALSE(parse_cpu_list(bad)) << bad;
}

TEST_F(PlacementTest, WholeCoresComeFirstAndThenThoseInUse) {
  EXPECT_EQ(cpus_for("2"), "0,4");
  EXPECT_EQ(cpus_for("1500m"), "");
  free_.cpus.erase(1);
  EXPECT_EQ(cpus_for("1"), "5");
  EXPECT_EQ(cpus_for("4"), "2-3,6-7");
  options_.cpu_manager_policy_options["full-pcpus-only"] = "true";
  EXPECT_EQ(cpus_for("3"), "SMTAlignmentError");
}

TEST_F(PlacementTest, CpusAreOnTheNodeOfTheDevice) {
  free_.devices["example.com/gpu"].erase("a");
  EXPECT_EQ(cpus_for("2", 1), "2,6");
}

TEST_F(PlacementTest, PoliciesRejectWhatIsSpreadTooWide) {
  free_.cpus = {0, 2};
  EXPECT_EQ(cpus_for("2"), "0,2");
  options_.topology_manager_policy = "restricted";
  EXPECT_EQ(cpus_for("2"), "TopologyAffinityError");
  free_ = all_;
  EXPECT_EQ(cpus_for("6"), "0-2,4-6") << "no single node could ever have them";
  options_.topology_manager_policy = "single-numa-node";
  EXPECT_EQ(cpus_for("6"), "TopologyAffinityError");
}

TEST_F(PlacementTest, ThePodScopeAlignsAllContainersTogether) {
  options_.topology_manager_policy = "single-numa-node";
  EXPECT_TRUE(place({asking("a", "3"), asking("b", "3")}).ok());
  options_.topology_manager_scope = "pod";
  EXPECT_TRUE(place({asking("a", "3"), asking("b", "3")}).status().is(Reason::kForbidden));
}

TEST_F(PlacementTest, MemoryComesFromAsFewNodesAsPossible) {
  options_.memory_manager_policy = "Static";
  free_.memory[0]["memory"] = 2 * kGibibyte;
  EXPECT_EQ(place({asking("main", "1", 0, "3Gi")})->at("main").memory,
            (std::map<int, MemoryAmounts>{{1, {{"memory", 3 * kGibibyte}}}}));
  EXPECT_EQ(place({asking("main", "1", 0, "5Gi")})->at("main").memory.size(), 2U);
  EXPECT_TRUE(place({asking("main", "1", 0, "7Gi")}).status().is(Reason::kServiceUnavailable));
}

TEST_F(PlacementTest, ContainersReuseWhatInitContainersHad) {
  prefer_ = [asked = false](const auto&...) mutable {
    return std::vector<std::string>{std::exchange(asked, true) ? "a" : "b"};
  };
  all_.devices = free_.devices = {{"example.com/gpu", {{"a", {}}, {"b", {}}}}};
  auto placement = place({asking("main", "2", 1)}, {asking("init", "2", 1)});
  ASSERT_TRUE(placement.ok());
  EXPECT_EQ(placement->at("main").devices.at("example.com/gpu"), (DeviceSet{{"b", {}}}));
  EXPECT_EQ(placement->at("main").cpus, placement->at("init").cpus);
}

TEST_F(PlacementTest, AResourceThatAClaimProvidesNeedsNoDeviceOfAPlugin) {
  free_.devices["example.com/gpu"].clear();
  api::corev1::Pod pod;
  pod.spec.containers = {asking("main", "1", 1)};
  EXPECT_FALSE(place_pod(pod, {options_, topology_, all_, free_, prefer_}).ok());
  pod.status.extended_resource_claim_status.emplace().request_mappings.emplace_back().resource_name = "example.com/gpu";
  EXPECT_TRUE(place_pod(pod, {options_, topology_, all_, free_, prefer_}).ok());
}

}  // namespace
}  // namespace trireme::kubelet
