// PATCH: what a broken or doubtful patch is answered with. What patches do is tested in api/patch.

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/value.h"
#include "base/bytes.h"
#include "integration/support/test_api_server.h"

namespace trireme {
namespace {

using test::Answer;
using test::TestApiServer;
using ::testing::ElementsAre;

constexpr const char* kMerge = "application/merge-patch+json";
constexpr const char* kStrategic = "application/strategic-merge-patch+json";
constexpr const char* kJson = "application/json-patch+json";

TEST(Patch, RepeatedFieldsByFieldValidation) {
  TestApiServer server;
  const std::string path = test::map_path("a");
  ASSERT_EQ(server.post(test::kMaps, test::config_map("a")).status, 201);
  constexpr const char* kTwice = R"({"data":{"a":"1","a":"2"}})";
  const Answer warned = server.patch(path, kTwice, kStrategic);
  EXPECT_EQ(warned.at({"data", "a"}), "2") << warned.body;
  EXPECT_THAT(warned.headers.all("Warning"), ElementsAre(R"(299 - "duplicate field \"data.a\"")"));
  EXPECT_FALSE(server.patch(path + "?fieldValidation=Ignore", kTwice, kMerge).headers.has("Warning"));
  const Answer refused =
      server.patch(path + "?fieldValidation=Strict", R"([{"op":"add","path":"/foo","value":1,"value":2}])", kJson);
  EXPECT_EQ(refused.status, 422);
  EXPECT_TRUE(refused.at({"message"})
                  .ends_with(R"(strict decoding error: json patch duplicate field "[0].value", unknown field "foo")"))
      << refused.body;
  EXPECT_EQ(server.patch(path + "?fieldValidation=Strict", kTwice, kMerge).status, 422);
}

TEST(Patch, OfOnePartKeepsTheOthers) {
  TestApiServer server;
  const std::string deployments = "/apis/apps/v1/namespaces/default/deployments";
  const auto spec_of = [](const Answer& answer) {
    const api::Value object = api::parse_value(answer.body).value_or(api::Value());
    return object.find("spec") != nullptr ? api::to_json(*object.find("spec")) : "none";
  };
  const Answer created =
      server.post(deployments, R"({"metadata":{"name":"a"},"spec":{"selector":{"matchLabels":{"x":"y"}},
      "template":{"metadata":{"labels":{"x":"y"}},"spec":{"containers":[{"name":"c","image":"i"}]}}}})");
  ASSERT_EQ(created.status, 201) << created.body;
  for (const char* type : {kMerge, kStrategic}) {
    const Answer labelled = server.patch(deployments + "/a", R"({"metadata":{"labels":{"is":"patched"}}})", type);
    EXPECT_EQ(labelled.at({"metadata", "labels", "is"}), "patched") << labelled.body;
    EXPECT_EQ(spec_of(labelled), spec_of(created));
    const Answer status = server.patch(deployments + "/a/status", R"({"status":{"replicas":3}})", type);
    EXPECT_EQ(status.at({"status", "replicas"}), "3") << status.body;
    EXPECT_EQ(status.at({"metadata", "labels", "is"}), "patched");
    EXPECT_EQ(spec_of(status), spec_of(created));
    // What is refused is shown whole.
    const Answer refused = server.patch(deployments + "/a", R"({"metadata":{"labels":{"is":1}}})", type);
    EXPECT_EQ(refused.status, 422);
    EXPECT_NE(refused.at({"message"}).find("matchLabels"), std::string::npos) << refused.body;
  }
}

TEST(Patch, OfAnotherForm) {
  TestApiServer server;
  const std::string path = test::map_path("a");
  ASSERT_EQ(server.post(test::kMaps, test::config_map("a")).status, 201);
  const struct {
    const char* type;
    const char* body;
    int status;
    const char* message;
  } cases[] = {
      {kJson, "{}", 400,
       "error decoding patch: json: cannot unmarshal object into Go value of type []handlers.jsonPatchOp"},
      {kMerge, "[]", 400,
       "error decoding patch: json: cannot unmarshal array into Go value of type map[string]interface {}"},
      {kStrategic, "[]", 400, "json: cannot unmarshal array into Go value of type map[string]interface {}"},
      {kMerge, "null", 400, "Invalid JSON Patch"},
      {kStrategic, "null", 200, ""},
      {kJson, "null", 200, ""},
  };
  for (const auto& each : cases) {
    const Answer answer = server.patch(path, each.body, each.type);
    EXPECT_EQ(answer.status, each.status) << each.type << each.body;
    EXPECT_EQ(answer.at({"message"}), each.message);
  }
}

TEST(ManagedFields, GiveWayToALargeObjectExceptInAnApply) {
  TestApiServer server;
  std::string data = R"("data":{"a":"")";
  for (int i = 0; i < 10'000; ++i) data += ",\"" + std::string(80, 'k') + std::to_string(i) + R"(":"")";
  const std::string large = R"({"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},)" + data + "}}";
  const std::string path = test::map_path("a");
  EXPECT_EQ(server.patch(path + "?fieldManager=m", large, "application/apply-patch+yaml").status, 413);
  const Answer created = server.post(test::kMaps, large);
  EXPECT_EQ(created.status, 201);
  EXPECT_EQ(created.json().at_path({"metadata", "managedFields"}), nullptr);
  for (const bool is_patch : {false, true}) {
    ASSERT_EQ(server.remove(path).status, 200);
    ASSERT_EQ(server.post(test::kMaps, test::config_map("a", R"("data":{"a":""})")).status, 201);
    EXPECT_EQ((is_patch ? server.patch(path, large) : server.put(path, large)).status, 200);
  }
}

TEST(ManagedFields, AreClearedByAnEmptyListButNotByAnAbsentOne) {
  TestApiServer server;
  const auto manager = [](const Answer& answer) { return answer.at({"metadata", "managedFields", "0", "manager"}); };
  const std::string path = test::map_path("a");
  const std::string create = std::string(test::kMaps) + "?fieldManager=m";
  const std::string cleared = R"({"metadata":{"name":"a","managedFields":[]},"data":{"a":""}})";
  for (const bool is_patch : {false, true}) {
    EXPECT_EQ(manager(server.post(create, cleared)), "m");
    EXPECT_EQ(manager(server.put(path, test::config_map("a", R"("data":{"a":""})"))), "m");
    const Answer answer = is_patch ? server.patch(path, cleared) : server.put(path, cleared);
    EXPECT_EQ(answer.status, 200);
    EXPECT_EQ(manager(answer), "");
    ASSERT_EQ(server.remove(path).status, 200);
  }
}

TEST(Patch, StrictValidationReadsAnApplyInJsonAndTheOperationsOfAJsonPatch) {
  TestApiServer server;
  const std::string path = test::map_path("a") + "?fieldValidation=Strict&fieldManager=m";
  ASSERT_EQ(server.post(test::kMaps, test::config_map("a")).status, 201);
  const Answer applied =
      server.patch(path, R"({"apiVersion":"v1","kind":"ConfigMap","metadata":{"name":"a"},"data":{"a":"1","a":"2"}})",
                   "application/apply-patch+yaml");
  EXPECT_THAT(applied.at({"message"}), ::testing::EndsWith(R"(line 1: key "a" already set in map)"));
  const Answer patched = server.patch(path, R"([{"op":"add","path":"/data","value":{},"vaule":1}])", kJson);
  EXPECT_THAT(patched.at({"message"}), ::testing::EndsWith(R"(json patch unknown field "[0].vaule")"));
}

TEST(Patch, ChangesAClaimFromBeforeDataSourceRef) {
  TestApiServer server;
  const std::string old =
      R"({"apiVersion":"v1","kind":"PersistentVolumeClaim","metadata":{"name":"old","namespace":"default"},
      "spec":{"accessModes":["ReadWriteOnce"],"resources":{"requests":{"storage":"1Gi"}},
              "dataSource":{"kind":"PersistentVolumeClaim","name":"origin"}}})";
  ASSERT_TRUE(server.store().put("/registry/persistentvolumeclaims/default/old", share(old), 0, 0).ok());
  server.restart();
  const Answer patched =
      server.patch("/api/v1/namespaces/default/persistentvolumeclaims/old", R"({"metadata":{"labels":{"a":"b"}}})");
  EXPECT_EQ(patched.at({"spec", "dataSourceRef", "name"}), "origin") << patched.body;
}

}  // namespace
}  // namespace trireme
