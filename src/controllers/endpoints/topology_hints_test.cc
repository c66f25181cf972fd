#include "controllers/endpoints/topology_hints.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>

namespace trireme::controllers {
namespace {

using api::corev1::Node;
using api::corev1::Service;
using api::discoveryv1::Endpoint;
using api::discoveryv1::EndpointSlice;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::Pair;

constexpr std::string_view kMode = "service.kubernetes.io/topology-mode";

std::shared_ptr<const Node> node(const std::string& zone, const char* cpu,
                                 const std::function<void(Node&)>& change = {}) {
  Node out;
  if (!zone.empty()) out.metadata.labels.insert_or_assign("topology.kubernetes.io/zone", zone);
  out.status.allocatable["cpu"] = *Quantity::parse(cpu);
  auto& ready = out.status.conditions.emplace_back();
  ready.type = "Ready";
  ready.status = "True";
  if (change) change(out);
  return std::make_shared<const Node>(std::move(out));
}

TEST(ZoneCpuTest, CountsWhatIsReadyAndNoControlPlane) {
  const auto unready = [](Node& each) { each.status.conditions[0].status = "Unknown"; };
  const auto control = [](Node& each) {
    each.metadata.labels.insert_or_assign("node-role.kubernetes.io/control-plane", "");
  };
  using Nodes = std::vector<std::shared_ptr<const Node>>;
  EXPECT_THAT(zone_cpu(Nodes{node("a", "2"), node("a", "500m"), node("b", "1"), node("c", "1", unready),
                             node("d", "1", control)}),
              ElementsAre(Pair("a", 2500), Pair("b", 1000)));
  EXPECT_THAT(zone_cpu(Nodes{node("a", "2"), node("a", "1")}), IsEmpty()) << "one zone";
  EXPECT_THAT(zone_cpu(Nodes{node("a", "2"), node("b", "1"), node("", "1")}), IsEmpty()) << "one without a zone";
  EXPECT_THAT(zone_cpu(Nodes{node("a", "2"), node("b", "1"), node("c", "0")}), IsEmpty()) << "one without CPU";
  EXPECT_TRUE(same_capacity(*node("a", "1"), *node("a", "1000m")));
  EXPECT_FALSE(same_capacity(*node("a", "1"), *node("a", "1", unready)));
}

Service service(std::string_view mode) {
  Service out;
  out.spec.ip_families = {"IPv4"};
  if (!mode.empty()) out.metadata.annotations.insert_or_assign(kMode, std::string(mode));
  return out;
}

/// One endpoint for each letter, which is its zone; "-": it has none.
std::vector<SliceGroup> endpoints(std::string_view zones) {
  SliceGroup group{.address_type = "IPv4", .ports = {}, .endpoints = {}};
  for (size_t i = 0; i < zones.size(); ++i) {
    Endpoint& each = group.endpoints.emplace_back();
    each.addresses = {fmt::format("10.0.0.{}", i)};
    each.conditions.ready = true;
    if (zones[i] != '-') each.zone = std::string(1, zones[i]);
  }
  return {group};
}

/// The zones that the endpoints are for, as `endpoints` takes them.
std::string hints(const std::vector<SliceGroup>& groups) {
  std::string out;
  for (const Endpoint& each : groups[0].endpoints) out += each.hints ? each.hints->for_zones.at(0).name : "-";
  return out;
}

TEST(TopologyHintsTest, FollowTheZonesCpu) {
  struct Row {
    ZoneCpu cpu;
    std::string_view zones;
    std::string_view expected;
    std::string_view notice;
  };
  const ZoneCpu even{{"a", 1000}, {"b", 1000}};
  const ZoneCpu three{{"a", 1000}, {"b", 1000}, {"c", 1000}};
  const Row rows[] = {
      {even, "ab", "ab", "enabled"},
      {even, "aaab", "baab", "enabled"},
      {even, "aaaa", "bbaa", "enabled"},
      {{{"a", 3000}, {"b", 1000}}, "abab", "aaab", "enabled"},
      {even, "abcc", "abab", "enabled"},
      {three, "ab", "--", "Insufficient number of endpoints (2 endpoints, 3 zones)"},
      {three, "abca", "----",
       "Unable to allocate minimum required endpoints to each zone without exceeding overload "
       "threshold (4 endpoints, 3 zones)"},
      {even, "ab-", "---", "Unable to allocate"},
      {even, "aab-", "----", "One or more endpoints do not have a zone specified"},
      {{}, "ab", "--", "Insufficient Node information"},
  };
  for (const Row& row : rows) {
    auto groups = endpoints(row.zones);
    bool hinted = false;
    const auto notices = add_hints(service("Auto"), row.cpu, {}, groups, hinted);
    EXPECT_EQ(hints(groups), row.expected) << row.zones;
    ASSERT_EQ(notices.size(), 1u);
    EXPECT_EQ(notices[0].enabled, row.notice == "enabled");
    EXPECT_EQ(hinted, row.notice == "enabled");
    EXPECT_THAT(notices[0].message, ::testing::HasSubstr(std::string(row.notice)));
    EXPECT_TRUE(notices[0].message.ends_with(", addressType: IPv4"));
  }
}

TEST(TopologyHintsTest, StayWhileNoZoneIsOverloaded) {
  auto groups = endpoints("aaaa");
  groups[0].endpoints[0].hints.emplace().for_zones.emplace_back().name = "a";
  groups[0].endpoints[1].hints.emplace().for_zones.emplace_back().name = "a";
  groups[0].endpoints[2].hints.emplace().for_zones.emplace_back().name = "b";
  groups[0].endpoints[3].hints.emplace().for_zones.emplace_back().name = "b";
  EndpointSlice slice;
  slice.endpoints = groups[0].endpoints;
  const std::vector<SlicePointer> present{std::make_shared<const EndpointSlice>(slice)};
  const ZoneCpu even{{"a", 1000}, {"b", 1000}};
  groups = endpoints("aaaa");
  bool hinted = true;
  EXPECT_THAT(add_hints(service("Auto"), even, present, groups, hinted), IsEmpty());
  EXPECT_EQ(hints(groups), "aabb") << "not what is made anew";
  groups = endpoints("aaaa");
  add_hints(service("Auto"), {{"a", 3000}, {"b", 1000}}, present, groups, hinted);
  EXPECT_EQ(hints(groups), "baaa");
  EXPECT_TRUE(hinted);
  groups = endpoints("aaaa");
  EXPECT_THAT(add_hints(service(""), even, present, groups, hinted),
              ElementsAre(HintNotice{false, "Topology Aware Hints has been disabled, addressType: IPv4"}));
  EXPECT_EQ(hints(groups), "----");
  EXPECT_FALSE(hinted);
  EXPECT_THAT(add_hints(service(""), even, present, groups, hinted), IsEmpty()) << "it has been said";
}

TEST(TopologyHintsTest, TrafficThatPrefersCloseStaysInItsZone) {
  Service close = service("");
  close.spec.traffic_distribution = "PreferClose";
  auto groups = endpoints("aab-");
  groups[0].endpoints[1].conditions.ready = false;
  bool hinted = false;
  EXPECT_THAT(add_hints(close, {}, {}, groups, hinted), IsEmpty());
  EXPECT_EQ(hints(groups), "a-b-");
  close.metadata.annotations.insert_or_assign(kMode, "Auto");
  groups = endpoints("aab");
  add_hints(close, {}, {}, groups, hinted);
  EXPECT_EQ(hints(groups), "---") << "the annotation counts for more";
}

TEST(TopologyHintsTest, PreferSameNodeNamesNodeAndZone) {
  Service same_node = service("");
  same_node.spec.traffic_distribution = "PreferSameNode";
  auto groups = endpoints("a");
  groups[0].endpoints[0].node_name = "n";
  bool hinted = false;
  add_hints(same_node, {}, {}, groups, hinted);
  ASSERT_EQ(hints(groups), "a");
  EXPECT_EQ(groups[0].endpoints[0].hints->for_nodes.at(0).name, "n");
}

TEST(TopologyHintsTest, NoticesTellOfTheAnnotationAlone) {
  Service close = service("");
  close.spec.traffic_distribution = "PreferClose";
  auto groups = endpoints("ab");
  bool hinted = false;
  add_hints(close, {}, {}, groups, hinted);
  EXPECT_FALSE(hinted);
  EndpointSlice slice;
  slice.endpoints = groups[0].endpoints;
  const std::vector<SlicePointer> present{std::make_shared<const EndpointSlice>(slice)};
  EXPECT_THAT(add_hints(service(""), {}, present, groups, hinted), IsEmpty());

  const ZoneCpu even{{"a", 1000}, {"b", 1000}};
  EXPECT_THAT(add_hints(service("Auto"), even, present, groups, hinted),
              ElementsAre(HintNotice{true, "Topology Aware Hints has been enabled, addressType: IPv4"}));
  EXPECT_THAT(add_hints(close, {}, present, groups, hinted),
              ElementsAre(HintNotice{false, "Topology Aware Hints has been disabled, addressType: IPv4"}));
}

TEST(TopologyHintsTest, TheNewerAnnotationCounts) {
  Service both = service("Disabled");
  both.metadata.annotations.insert_or_assign("service.kubernetes.io/topology-aware-hints", "auto");
  EXPECT_FALSE(wants_topology_hints(both));
  both.metadata.annotations.erase(kMode);
  EXPECT_TRUE(wants_topology_hints(both));
}

}  // namespace
}  // namespace trireme::controllers
