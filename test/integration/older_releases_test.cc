// Objects as earlier releases stored them.

#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/types/corev1.h"
#include "integration/support/test_api_server.h"

namespace trireme {
namespace {

using test::TestApiServer;

TEST(OlderReleases, PodsWithAWrongQosClassAreCorrectedByTheirKubelet) {
  TestApiServer server;
  const std::string path = std::string(test::kPods) + "/p";
  ASSERT_EQ(server
                .post(test::kPods, R"({"metadata":{"name":"p"},"spec":{"nodeName":"n","containers":[
                    {"name":"a","image":"b","resources":{"requests":{"memory":"1Mi"}}}]}})")
                .status,
            201);
  const std::string key = "/registry/pods/default/p";
  const auto stored = server.store().get(key);
  ASSERT_TRUE(stored.ok());
  auto pod = *api::decode_proto<api::corev1::Pod>(*stored->value);
  EXPECT_EQ(pod.status.qos_class, "Burstable");
  pod.status.qos_class = "BestEffort";
  ASSERT_TRUE(server.store().put(key, share(api::encode_proto(pod)), stored->mod_revision, 0).ok());
  server.restart();
  ASSERT_EQ(server.get(path).at({"status", "qosClass"}), "BestEffort");

  EXPECT_EQ(server.patch(path + "/status", R"({"status":{"qosClass":"Guaranteed"}})").status, 422);
  const auto reported = server.patch(path + "/status", R"({"status":{"phase":"Running","qosClass":"Burstable"}})");
  EXPECT_EQ(reported.status, 200) << reported.body;
  EXPECT_EQ(server.patch(path, R"({"metadata":{"labels":{"a":"b"}}})").status, 200);
  EXPECT_EQ(server.remove(path).at({"status", "qosClass"}), "Burstable");
  EXPECT_EQ(server.remove(path, R"({"gracePeriodSeconds":0})").status, 200);
  EXPECT_EQ(server.get(path).status, 404);
}

constexpr const char* kAddresses = "/apis/networking.k8s.io/v1/ipaddresses/";

apiserver::Options emulating(int minor) {
  apiserver::Options options;
  options.level.minor = minor;
  return options;
}

TEST(OlderReleases, AnEmulatedReleaseServesNoNewerResources) {
  TestApiServer server(emulating(32));
  EXPECT_EQ(server.get("/version").at({"emulationMinor"}), "32");
  EXPECT_EQ(server.get(kAddresses).status, 404);
  EXPECT_EQ(server.get("/apis/resource.k8s.io/v1").status, 404);
  EXPECT_EQ(server.post(test::kPods, test::pod("p")).at({"metadata", "generation"}), "");
  EXPECT_EQ(server.get(std::string(test::kPods) + "/p/resize").status, 404);
}

TEST(OlderReleases, ServicesKeepTheirAddressesThroughAnUpgradeAndBack) {
  TestApiServer server(emulating(32));
  const auto create = [&](const std::string& name, const std::string& address) {
    return server.post(test::kServices, R"({"metadata":{"name":")" + name + R"("},"spec":{"clusterIP":")" + address +
                                            R"(","ports":[{"port":80}]}})");
  };
  const std::string old_address = create("old", "").at({"spec", "clusterIP"});
  server.restart(emulating(34));
  EXPECT_EQ(server.get(kAddresses + old_address).at({"spec", "parentRef", "name"}), "old");
  EXPECT_EQ(create("again", old_address).status, 422);
  const std::string new_address = create("new", "").at({"spec", "clusterIP"});
  ASSERT_NE(new_address, "");
  server.restart(emulating(32));
  EXPECT_EQ(create("again", new_address).status, 422);
}

}  // namespace
}  // namespace trireme
