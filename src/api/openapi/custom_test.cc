#include "api/openapi/custom.h"

#include <gtest/gtest.h>

#include "api/custom_resource.h"
#include "api/openapi/openapi.h"

namespace trireme::api {
namespace {

/// The documents of one custom kind with the given schema.
class CustomOpenApiTest : public ::testing::Test {
 protected:
  static Value document(std::string_view schema, bool v2) {
    ResourceInfo info;
    info.group = "x.example.com";
    info.version = "v1";
    info.resource = "cars";
    info.singular = "car";
    info.kind = "Car";
    info.namespaced = true;
    info.verbs = {"create", "delete", "deletecollection", "get", "list", "patch", "update", "watch"};
    info.subresources = {"scale", "status"};
    info.storage = {info.group, info.version};
    std::vector<CustomSchema> custom(1);
    custom[0].resource = &custom_resource(std::move(info), "CarList");
    custom[0].schema = [parsed = parse_value(schema).value_or(Value())] { return parsed; };
    const std::string text =
        v2 ? openapi_v2_json("v1.32.0", custom) : openapi_v3("x.example.com", "v1", "v1.32.0", custom);
    return parse_value(text).value_or(Value());
  }
  static std::string text(const Value* value) { return value != nullptr ? to_json(*value) : "(none)"; }
  /// The schema of the kind's member `name`.
  static std::string member(const Value& document, std::string_view name) {
    const Value* found = document.at_path({"definitions", "com.example.x.v1.Car", "properties", name});
    if (found == nullptr) {
      found = document.at_path({"components", "schemas", "com.example.x.v1.Car", "properties", name});
    }
    return text(found);
  }
};

TEST_F(CustomOpenApiTest, NamesThePatchesThatTheServerTakes) {
  const std::string expected = R"(["application/json-patch+json","application/merge-patch+json",)"
                               R"("application/apply-patch+yaml"])";
  const Value v2 = document(R"({"type":"object"})", true);
  const Value v3 = document(R"({"type":"object"})", false);
  for (const char* part : {"", "/status", "/scale"}) {
    const std::string path = std::string("/apis/x.example.com/v1/namespaces/{namespace}/cars/{name}") + part;
    EXPECT_EQ(text(v2.at_path({"paths", path, "patch", "consumes"})), expected);
    EXPECT_EQ(text(v2.at_path({"paths", path, "patch", "x-kubernetes-group-version-kind", "kind"})), R"("Car")");
    const Value* content = v3.at_path({"paths", path, "patch", "requestBody", "content"});
    ASSERT_NE(content, nullptr);
    EXPECT_EQ(content->as_object().size(), 3u);
    EXPECT_EQ(content->find("application/strategic-merge-patch+json"), nullptr);
  }
}

TEST_F(CustomOpenApiTest, DescribesWhatEveryResourceHas) {
  for (const bool v2 : {true, false}) {
    const Value all = document(R"({"type":"object","properties":{"kind":{"type":"string","description":"mine"}}})", v2);
    EXPECT_NE(member(all, "apiVersion").find("APIVersion defines"), std::string::npos);
    EXPECT_NE(member(all, "kind").find("Kind is"), std::string::npos);
    EXPECT_NE(member(all, "metadata").find("Standard object's metadata"), std::string::npos);
  }
}

TEST_F(CustomOpenApiTest, VersionTwoIsOpenAtItsRootWhereTheSchemaIs) {
  constexpr std::string_view kOpen = R"({"type":"object","x-kubernetes-preserve-unknown-fields":true,
      "properties":{"spec":{"type":"object"}}})";
  EXPECT_EQ(
      text(document(kOpen, true).at_path({"definitions", "com.example.x.v1.Car"})),
      R"({"type":"object","x-kubernetes-group-version-kind":[{"group":"x.example.com","kind":"Car","version":"v1"}]})");
  EXPECT_EQ(member(document(kOpen, false), "spec"), R"({"type":"object"})");
}

TEST_F(CustomOpenApiTest, VersionTwoLeavesOpenWhatItCannotSay) {
  const Value v2 = document(R"({"type":"object","properties":{
      "free":{"type":"object","x-kubernetes-preserve-unknown-fields":true,"properties":{"a":{"type":"string"}}},
      "list":{"type":"array","x-kubernetes-preserve-unknown-fields":true,"items":{"type":"object"}},
      "port":{"x-kubernetes-int-or-string":true,"anyOf":[{"type":"integer"},{"type":"string"}]},
      "spec":{"type":"object","required":["a","b"],
              "properties":{"a":{"type":"string","nullable":true},"b":{"type":"string","default":"x"}}}}})",
                            true);
  EXPECT_EQ(member(v2, "free"), R"({"x-kubernetes-preserve-unknown-fields":true})");
  EXPECT_EQ(member(v2, "list"), R"({"x-kubernetes-preserve-unknown-fields":true})");
  EXPECT_EQ(member(v2, "port"), R"({"x-kubernetes-int-or-string":true})");
  EXPECT_EQ(member(v2, "spec"), R"({"properties":{"a":{},"b":{"type":"string"}},"required":["b"],"type":"object"})");
}

TEST_F(CustomOpenApiTest, EmbeddedResourcesAreResources) {
  constexpr std::string_view kSchema = R"({"type":"object","properties":{
      "one":{"type":"object","x-kubernetes-embedded-resource":true,"properties":{"spec":{"type":"object"}}},
      "any":{"type":"object","x-kubernetes-embedded-resource":true,"x-kubernetes-preserve-unknown-fields":true}}})";
  const Value v2 = document(kSchema, true);
  EXPECT_NE(member(v2, "one").find(R"("required":["kind","apiVersion"])"), std::string::npos);
  EXPECT_NE(member(v2, "one").find("ObjectMeta"), std::string::npos);
  EXPECT_EQ(member(v2, "any").find("ObjectMeta"), std::string::npos);
  EXPECT_NE(member(document(kSchema, false), "any").find("ObjectMeta"), std::string::npos);
}

}  // namespace
}  // namespace trireme::api
