// What a newer API level refuses stays valid at an older one, and can be updated after the level is raised.

#include <gtest/gtest.h>

#include "integration/support/test_api_server.h"

namespace trireme {
namespace {

apiserver::Options at_level(int minor) {
  apiserver::Options options;
  options.level.minor = minor;
  return options;
}

struct OlderObject {
  std::string collection;
  std::string members;
};

std::vector<OlderObject> objects_refused_by_1_36() {
  const auto service = [](const std::string& spec) {
    return OlderObject{test::kServices, R"("spec":{"ports":[{"port":80}],)" + spec + "}"};
  };
  const auto pod = [](const std::string& spec) {
    return OlderObject{test::kPods, R"("spec":{"containers":[{"name":"a","image":"a"}],)" + spec + "}"};
  };
  return {
      service(R"("clusterIP":"10.96.0.077")"),
      service(R"("clusterIP":"::ffff:10.96.0.78")"),
      service(R"("externalIPs":["192.0.2.010"])"),
      service(R"("type":"LoadBalancer","loadBalancerSourceRanges":["192.0.2.1/24"])"),
      pod(R"("hostAliases":[{"ip":"192.0.2.010","hostnames":["a"]}])"),
      pod(R"("dnsConfig":{"nameservers":["192.0.2.010"]})"),
      pod(R"("initContainers":[{"name":"i","image":"a",
          "resizePolicy":[{"resourceName":"cpu","restartPolicy":"RestartContainer"}]}])"),
      {"/api/v1/nodes", R"("spec":{"podCIDR":"10.244.01.0/24"})"},
      {"/api/v1/namespaces/default/endpoints", R"("subsets":[{"addresses":[{"ip":"192.0.2.010"}]}])"},
      {"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices",
       R"("addressType":"IPv4","endpoints":[{"addresses":["192.0.2.010"]}])"},
      {"/apis/networking.k8s.io/v1/namespaces/default/networkpolicies",
       R"("spec":{"egress":[{"to":[{"ipBlock":{"cidr":"10.0.0.0/8","except":["10.01.0.0/16"]}}]}]})"},
  };
}

TEST(StricterLevels, AnOlderObjectIsAcceptedAtItsLevelAndStaysWritable) {
  for (const int minor : {32, 34, 35}) {
    test::TestApiServer server(at_level(minor));
    const auto objects = objects_refused_by_1_36();
    const auto create = [&](size_t i) {
      return server.post(objects[i].collection,
                         fmt::format(R"({{"metadata":{{"name":"o{}"}},{}}})", i, objects[i].members));
    };
    for (size_t i = 0; i < objects.size(); ++i) {
      const auto created = create(i);
      EXPECT_EQ(created.status, 201) << minor << created.body;
    }
    server.restart(at_level(36));
    for (size_t i = 0; i < objects.size(); ++i) {
      const std::string path = fmt::format("{}/o{}", objects[i].collection, i);
      const auto patched = server.patch(path, R"({"metadata":{"labels":{"a":"b"}}})");
      EXPECT_EQ(patched.status, 200) << minor << patched.body;
      EXPECT_EQ(server.remove(path).status, 200);
      EXPECT_EQ(create(i).status, 422) << objects[i].members;
    }
  }
}

TEST(StricterLevels, AClusterIpIsAllocatedOnceInAllItsForms) {
  for (const int minor : {32, 34}) {
    test::TestApiServer server(at_level(minor));
    const auto create = [&](std::string_view name, std::string_view address) {
      constexpr std::string_view kService =
          R"({{"metadata":{{"name":"{}"}},"spec":{{"clusterIP":"{}","ports":[{{"port":80}}]}}}})";
      return server.post(test::kServices, fmt::format(kService, name, address)).status;
    };
    ASSERT_EQ(create("a", "10.96.0.077"), 201);
    server.restart(at_level(minor));
    EXPECT_EQ(create("b", "10.96.0.77"), 422);
    ASSERT_EQ(server.remove(std::string(test::kServices) + "/a").status, 200);
    EXPECT_EQ(create("b", "10.96.0.77"), 201);
  }
}

TEST(StricterLevels, NumbersBeyondTheirFormatAreValidInDefaultsBefore136) {
  const std::string definitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
  const std::string definition = R"({"metadata":{"name":"things.example.com"},"spec":{"group":"example.com",
      "scope":"Cluster","names":{"plural":"things","kind":"Thing"},"versions":[{"name":"v1","served":true,
      "storage":true,"schema":{"openAPIV3Schema":{"type":"object","properties":{
        "size":{"type":"integer","format":"int32","default":4294967296}}}}}]}})";
  EXPECT_EQ(test::TestApiServer(at_level(35)).post(definitions, definition).status, 201);
  EXPECT_EQ(test::TestApiServer(at_level(36)).post(definitions, definition).status, 422);
}

TEST(StricterLevels, ABoundPodGetsNoNominatedNodeFrom135On) {
  for (const int minor : {34, 35}) {
    test::TestApiServer server(at_level(minor));
    server.post(test::kPods,
                R"({"metadata":{"name":"p"},"spec":{"nodeName":"a","containers":[{"name":"a","image":"a"}]}})");
    const auto nominated =
        server.patch(std::string(test::kPods) + "/p/status", R"({"status":{"nominatedNodeName":"b"}})");
    EXPECT_EQ(nominated.status, minor == 34 ? 200 : 422);
  }
}

}  // namespace
}  // namespace trireme
