#include "controllers/servicelb/service_lb_controller.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "controllers/testing/suite.h"

namespace trireme::controllers {
namespace {

using api::corev1::Node;
using api::corev1::Service;
using api::discoveryv1::EndpointSlice;
using ::testing::ElementsAre;
using ::testing::IsEmpty;

Service balancer(const std::string& name, int32_t port) {
  Service service;
  service.metadata.namespace_ = "default";
  service.metadata.name = name;
  service.spec.type = "LoadBalancer";
  service.spec.ports.emplace_back();
  service.spec.ports[0].port = port;
  service.spec.ports[0].protocol = "TCP";
  return service;
}

std::shared_ptr<Node> ready_node(const std::string& name, const std::string& internal,
                                 const std::string& external = "") {
  auto node = std::make_shared<Node>();
  node->metadata.name = name;
  node->status.conditions.emplace_back();
  node->status.conditions[0].type = "Ready";
  node->status.conditions[0].status = "True";
  const auto add = [&](const char* type, const std::string& address) {
    node->status.addresses.emplace_back();
    node->status.addresses.back().type = type;
    node->status.addresses.back().address = address;
  };
  add("InternalIP", internal);
  if (!external.empty()) add("ExternalIP", external);
  return node;
}

TEST(BalancerAddressesTest, NodesThatAreReadyWithTheirExternalAddressesFirst) {
  Service service = balancer("web", 80);
  auto a = ready_node("a", "192.0.2.1");
  auto b = ready_node("b", "192.0.2.2");
  EXPECT_THAT(node_addresses(service, {a, b}, {}), ElementsAre("192.0.2.1", "192.0.2.2"));
  b->status.conditions[0].status = "False";
  EXPECT_THAT(node_addresses(service, {a, b}, {}), ElementsAre("192.0.2.1"));
  auto c = ready_node("c", "192.0.2.3", "203.0.113.3");
  EXPECT_THAT(node_addresses(service, {a, c}, {}), ElementsAre("203.0.113.3"));
  c->metadata.labels["node.kubernetes.io/exclude-from-external-load-balancers"] = "";
  EXPECT_THAT(node_addresses(service, {a, c}, {}), ElementsAre("192.0.2.1"));
  auto six = ready_node("six", "2001:db8::1");
  service.spec.ip_families = {"IPv6", "IPv4"};
  EXPECT_THAT(node_addresses(service, {a, six}, {}), ElementsAre("2001:db8::1", "192.0.2.1"));
}

TEST(BalancerAddressesTest, WithPolicyLocalOnlyNodesWithEndpoints) {
  Service service = balancer("web", 80);
  service.spec.external_traffic_policy = "Local";
  auto slice = std::make_shared<EndpointSlice>();
  slice->endpoints.emplace_back();
  slice->endpoints[0].node_name = "b";
  auto a = ready_node("a", "192.0.2.1");
  auto b = ready_node("b", "192.0.2.2");
  EXPECT_THAT(node_addresses(service, {a, b}, {slice}), ElementsAre("192.0.2.2"));
  slice->endpoints[0].conditions.ready = false;
  EXPECT_THAT(node_addresses(service, {a, b}, {slice}), IsEmpty());
  // On its way out, and nobody is there yet in its place.
  slice->endpoints[0].conditions.serving = true;
  slice->endpoints[0].conditions.terminating = true;
  EXPECT_THAT(node_addresses(service, {a, b}, {slice}), ElementsAre("192.0.2.2"));
  slice->endpoints.emplace_back();
  slice->endpoints[1].node_name = "a";
  EXPECT_THAT(node_addresses(service, {a, b}, {slice}), ElementsAre("192.0.2.1"));
}

TEST(BalancerAddressesTest, ClassesOfOthersAreLeftAlone) {
  Service service = balancer("web", 80);
  EXPECT_TRUE(wants_balancer(service));
  service.spec.load_balancer_class = std::string(kNodeBalancerClass);
  EXPECT_TRUE(wants_balancer(service));
  service.spec.load_balancer_class = std::string("example.com/other");
  EXPECT_FALSE(wants_balancer(service));
  service.spec.load_balancer_class.reset();
  service.spec.type = "NodePort";
  EXPECT_FALSE(wants_balancer(service));
}

TEST(BalancerAddressesTest, ServicesWithOneSharingKeyAndDifferentPortsShareAnAddress) {
  auto ranges = *parse_ranges({"198.51.100.0/28"});
  Service first = balancer("first", 53);
  first.metadata.annotations["metallb.universe.tf/allow-shared-ip"] = "dns";
  Service second = balancer("second", 80);
  const auto given = [&] {
    const auto users = [&](const std::string& address) {
      return address == "198.51.100.7" ? ServicePointers{std::make_shared<Service>(first)} : ServicePointers();
    };
    auto out = range_addresses(second, ranges, {users, {"198.51.100.7"}});
    return out.ok() ? (*out)[0] : out.status().message();
  };
  EXPECT_EQ(given(), "198.51.100.1");
  second.metadata.annotations["metallb.io/allow-shared-ip"] = "dns";
  EXPECT_EQ(given(), "198.51.100.7");
  second.metadata.annotations["metallb.io/loadBalancerIPs"] = "198.51.100.9";
  EXPECT_EQ(given(), "198.51.100.9");
  second.metadata.annotations["metallb.io/loadBalancerIPs"] = "198.51.100.7";
  second.spec.ports[0].port = 53;
  EXPECT_EQ(given(), "the address 198.51.100.7 belongs to service default/first, which also has 198.51.100.7:53/TCP");
  second.spec.ports[0].protocol = "UDP";
  EXPECT_EQ(given(), "198.51.100.7");
  second.spec.external_traffic_policy = "Local";
  EXPECT_NE(given().find("both need externalTrafficPolicy Cluster"), std::string::npos) << given();
  second.metadata.annotations["metallb.io/loadBalancerIPs"] = "seven";
  EXPECT_EQ(given(), "the requested address \"seven\" is not an IP address");
}

TEST(BalancerAddressesTest, RangesGiveTheFirstFreeAddressAndKeepIt) {
  auto ranges = parse_ranges({"198.51.100.0/30", "198.51.100.9-198.51.100.9"});
  ASSERT_TRUE(ranges.ok());
  Service service = balancer("web", 80);
  const auto given = [&](const std::map<std::string, std::string>& taken) {
    const AddressUsers others{[&](const std::string& address) {
      return taken.contains(address) ? ServicePointers{std::make_shared<Service>(balancer(taken.at(address), 80))}
                                     : ServicePointers();
    }};
    auto out = range_addresses(service, *ranges, others);
    return out.ok() ? (*out)[0] : out.status().message();
  };
  EXPECT_EQ(given({}), "198.51.100.1");
  EXPECT_EQ(given({{"198.51.100.1", "other"}}), "198.51.100.2");
  EXPECT_EQ(given({{"198.51.100.1", "x"}, {"198.51.100.2", "y"}}), "198.51.100.9");
  EXPECT_EQ(given({{"198.51.100.1", "x"}, {"198.51.100.2", "y"}, {"198.51.100.9", "z"}}),
            "no address of the load balancers' range is left");
  EXPECT_EQ(given({{"198.51.100.2", "y"}}), "198.51.100.1");
  service.status.load_balancer.ingress.emplace_back();
  service.status.load_balancer.ingress[0].ip = "198.51.100.2";
  EXPECT_EQ(given({}), "198.51.100.2");
  service.spec.load_balancer_ip = "198.51.100.9";
  EXPECT_EQ(given({}), "198.51.100.9");
  EXPECT_EQ(given({{"198.51.100.9", "other"}}), "the address 198.51.100.9 belongs to service default/other");
  service.spec.load_balancer_ip = "203.0.113.1";
  EXPECT_EQ(given({}), "the address 203.0.113.1 is not in the load balancers' range");
  for (const char* wrong :
       {"198.51.100.0", "198.51.100.9-198.51.100.1", "10.0.0.0/33", "a-b", "198.51.100.1-fd00::1"}) {
    EXPECT_FALSE(parse_ranges({wrong}).ok()) << wrong;
  }
}

TEST(BalancerAddressesTest, OptionsAreChecked) {
  EXPECT_TRUE(check_load_balancer_options({}).ok());
  EXPECT_EQ(check_load_balancer_options({.load_balancer_announce = "bgp"}).message(),
            "--load-balancer-announce: \"bgp\" is neither layer2 nor none");
  EXPECT_FALSE(check_load_balancer_options({.load_balancer_ip_ranges = {"192.0.2.300"}}).ok());
}

TEST_F(ControllersSuite, WhereTheNetworkSeesToTheRangeNobodyAnswers) {
  Watched<Service> services(raw());
  // One that was announced before the flag was given.
  Service service = balancer("web", 80);
  create(service);
  service.status.conditions.emplace_back();
  service.status.conditions[0].type = api::kLayer2Condition;
  service.status.conditions[0].status = "True";
  service.status.conditions[0].reason = "AddressOfRange";
  service.status.conditions[0].last_transition_time = api::Time::from_unix(1);
  ASSERT_TRUE(client().update_status(service).ok());
  run("service-lb-controller",
      {.load_balancer_ip_ranges = {"198.51.100.4-198.51.100.5"}, .load_balancer_announce = "none"});
  create(*ready_node("a", "192.0.2.1"));
  EXPECT_TRUE(services.until([&] {
    const auto now = services.get("default", "web");
    return now && !now->status.load_balancer.ingress.empty() && !api::is_announced(*now);
  }));
}

TEST_F(ControllersSuite, AddressesOfARangeAreMarkedForOneNodeToAnswerFor) {
  run("service-lb-controller", {.load_balancer_ip_ranges = {"198.51.100.4-198.51.100.5"}});
  Watched<Service> services(raw());
  create(*ready_node("a", "192.0.2.1"));
  create(balancer("web", 80));
  EXPECT_TRUE(services.until([&] {
    const auto service = services.get("default", "web");
    return service && api::is_announced(*service) && service->status.load_balancer.ingress.size() == 1 &&
           service->status.load_balancer.ingress[0].ip == "198.51.100.4";
  }));
  // None is left for a third.
  create(balancer("second", 80));
  EXPECT_TRUE(services.until([&] {
    const auto service = services.get("default", "second");
    return service && api::is_announced(*service);
  }));
  create(balancer("third", 80));
  ASSERT_TRUE(client().remove<Service>("default", "web").ok());
  EXPECT_TRUE(services.until([&] {
    const auto service = services.get("default", "third");
    return service && api::is_announced(*service) && service->status.load_balancer.ingress[0].ip == "198.51.100.4";
  }));
}

TEST_F(ControllersSuite, AServiceGetsTheLowestAddressThatIsFreeOrShared) {
  const auto sharing = [](const char* name, int port) {
    Service service = balancer(name, port);
    service.metadata.annotations["metallb.io/allow-shared-ip"] = "dns";
    return service;
  };
  const auto address_of = [&](const std::string& name) {
    EXPECT_TRUE(until_quiet());
    return client().get<Service>("default", name).value().status.load_balancer.ingress.at(0).ip;
  };
  // The controller handles "a" first, and knows the address of "z" only from its status.
  Service earlier = create(balancer("z", 80));
  earlier.status.load_balancer.ingress.emplace_back().ip = "198.51.100.1";
  ASSERT_TRUE(client().update_status(earlier).ok());
  create(balancer("a", 80));
  run("service-lb-controller", {.load_balancer_ip_ranges = {"198.51.100.0/28"}});
  EXPECT_EQ(address_of("a"), "198.51.100.2");
  create(sharing("b", 53));
  EXPECT_EQ(address_of("b"), "198.51.100.3");
  ASSERT_TRUE(remove<Service>("default", "a").ok());
  create(sharing("c", 853));
  EXPECT_EQ(address_of("c"), "198.51.100.3");
  create(sharing("d", 53));
  EXPECT_EQ(address_of("d"), "198.51.100.2");
}

TEST_F(ControllersSuite, AServiceKeepsAnAddressThatTheCacheDoesNotShowYet) {
  create(balancer("a", 80));
  create(balancer("b", 80));
  const ControllerContext own = context({.load_balancer_ip_ranges = {"198.51.100.0/28"}});
  ServiceLbController controller(own);
  own.informers->start();
  ASSERT_TRUE(own.informers->wait_synced());
  own.informers->stop();
  for (const char* key : {"default/a", "default/b", "default/a"}) ASSERT_TRUE(controller.reconcile(key).ok());
  EXPECT_EQ(client().get<Service>("default", "a").value().status.load_balancer.ingress.at(0).ip, "198.51.100.1");
  EXPECT_EQ(client().get<Service>("default", "b").value().status.load_balancer.ingress.at(0).ip, "198.51.100.2");
}

TEST_F(ControllersSuite, AnAddressThatAServiceLeavesGoesToTheOneThatAskedForIt) {
  run("service-lb-controller", {.load_balancer_ip_ranges = {"198.51.100.4-198.51.100.9"}});
  Watched<Service> services(raw());
  const auto has = [&](const char* name, const char* address) {
    return services.until([&] {
      const auto service = services.get("default", name);
      return service && !service->status.load_balancer.ingress.empty() &&
             service->status.load_balancer.ingress[0].ip == address;
    });
  };
  Service first = balancer("first", 80);
  first.spec.load_balancer_ip = "198.51.100.7";
  create(first);
  ASSERT_TRUE(has("first", "198.51.100.7"));
  Service second = balancer("second", 80);
  second.spec.load_balancer_ip = "198.51.100.7";
  create(second);
  ASSERT_TRUE(services.until([&] { return services.get("default", "second") != nullptr; }));
  ASSERT_TRUE(until_quiet());
  ASSERT_TRUE(services.get("default", "second")->status.load_balancer.ingress.empty());
  change<Service>("default", "first", [](Service& each) { each.spec.load_balancer_ip = "198.51.100.8"; });
  EXPECT_TRUE(has("first", "198.51.100.8"));
  EXPECT_TRUE(has("second", "198.51.100.7"));
}

TEST_F(ControllersSuite, LoadBalancersGetTheNodesAddressesOnePortOneService) {
  run("service-lb-controller");
  Watched<Service> services(raw());
  auto node = ready_node("a", "192.0.2.1");
  create(*node);
  const auto address = [&](const char* name) {
    const auto service = services.get("default", name);
    if (!service || service->status.load_balancer.ingress.empty()) return std::string();
    return service->status.load_balancer.ingress[0].ip;
  };
  create(balancer("web", 80));
  EXPECT_TRUE(services.until([&] { return address("web") == "192.0.2.1"; }));
  create(balancer("late", 80));
  create(balancer("other", 81));
  EXPECT_TRUE(services.until([&] { return address("other") == "192.0.2.1"; }));
  EXPECT_EQ(address("late"), "");
  // The port becomes free.
  ASSERT_TRUE(client().remove<Service>("default", "web").ok());
  EXPECT_TRUE(services.until([&] { return address("late") == "192.0.2.1"; }));
}

}  // namespace
}  // namespace trireme::controllers
