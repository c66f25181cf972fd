#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <chrono>
#include <thread>

#include "integration/support/test_api_server.h"
#include "support/eventually.h"

namespace trireme::apiserver::extensions {
namespace {

using testing::Contains;
using testing::Not;

constexpr const char* kServices = "/apis/apiregistration.k8s.io/v1/apiservices";
constexpr const char* kDefinitions = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

class ApiServicesTest : public testing::Test {
 protected:
  ApiServicesTest() { EXPECT_TRUE(server_.server().register_groups().ok()); }

  /// Waits until the APIService exists, or no longer does: those of custom kinds follow on a thread of their own.
  bool becomes(const std::string& name, bool existing) {
    return test::Eventually{.limit = std::chrono::seconds(10)}(
        [&] { return (server_.get(std::string(kServices) + "/" + name).status == 200) == existing; });
  }

  test::TestApiServer server_;
};

TEST_F(ApiServicesTest, BuiltInGroupsAreLocal) {
  const test::Answer apps = server_.get(std::string(kServices) + "/v1.apps");
  EXPECT_EQ(apps.at({"spec", "groupPriorityMinimum"}), "17800");
  EXPECT_EQ(apps.at({"status", "conditions", "0", "reason"}), "Local");
  EXPECT_EQ(apps.at({"status", "conditions", "0", "status"}), "True");
  EXPECT_THAT(server_.get(kServices).names(), Contains("v1."));
  EXPECT_THAT(server_.get(kServices).names(), Not(Contains("v1.apiregistration.k8s.io")));
  ASSERT_EQ(server_.remove(std::string(kServices) + "/v1.apps").status, 200);
  EXPECT_TRUE(becomes("v1.apps", true)) << "it is made again";
}

TEST_F(ApiServicesTest, CustomGroupsComeAndGoWithTheirDefinitions) {
  ASSERT_EQ(server_
                .post(kDefinitions, R"({"metadata":{"name":"things.x.example.com"},"spec":{"group":"x.example.com",
                    "scope":"Cluster","names":{"plural":"things","kind":"Thing"},"versions":[{"name":"v1",
                    "served":true,"storage":true,"schema":{"openAPIV3Schema":{"type":"object"}}}]}})")
                .status,
            201);
  EXPECT_TRUE(becomes("v1.x.example.com", true));
  ASSERT_EQ(server_.remove(std::string(kDefinitions) + "/things.x.example.com").status, 200);
  EXPECT_TRUE(becomes("v1.x.example.com", false));
}

TEST_F(ApiServicesTest, OfAMissingServiceAreUnavailableAndListedAsStale) {
  const test::Answer other = server_.post(
      kServices, R"({"metadata":{"name":"v1.other.example.com"},"spec":{"group":"other.example.com","version":"v1",
          "groupPriorityMinimum":100,"versionPriority":100,"service":{"name":"s","namespace":"default"}}})");
  ASSERT_EQ(other.status, 201) << other.body;
  test::TestWatch watch = server_.watch(std::string(kServices) +
                                        "?watch=true&resourceVersion=" + other.at({"metadata", "resourceVersion"}));
  EXPECT_NE(api::to_json(watch.next().object).find(R"("reason":"ServiceNotFound")"), std::string::npos);
  EXPECT_EQ(server_.get("/apis/other.example.com/v1/things").status, 503);
  const std::string groups =
      server_.get("/apis", "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList").body;
  EXPECT_NE(groups.find(R"({"name":"other.example.com"},"versions":[{"version":"v1","freshness":"Stale"}])"),
            std::string::npos);
}

TEST_F(ApiServicesTest, OutagesAreCounted) {
  const std::string spec = R"("group":"other.example.com","version":"v1","groupPriorityMinimum":9,"versionPriority":9)";
  ASSERT_EQ(server_.post(kServices, R"({"metadata":{"name":"v1.other.example.com"},"spec":{)" + spec + "}}").status,
            201);
  server_.patch(std::string(kServices) + "/v1.other.example.com",
                R"({"spec":{"service":{"name":"s","namespace":"default"}}})");
  EXPECT_TRUE(test::Eventually{.limit = std::chrono::seconds(10)}([&] {
    return server_.get("/metrics")
               .body.find(R"(unavailable_apiservice_total{name="v1.other.example.com",reason="ServiceNotFound"} 1)") !=
           std::string::npos;
  }));
}

}  // namespace
}  // namespace trireme::apiserver::extensions
