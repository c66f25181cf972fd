#include "apiserver/extensions/custom_objects.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/codec.h"

namespace trireme::apiserver::extensions {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

/// A version whose objects need `spec.late`, which those that are older do not have.
class CustomObjects : public ::testing::Test {
 protected:
  CustomObjects() {
    resource_.namespaced = true;
    definition_.definition = &outline_;
    version_.definition = &definition_;
    version_.resource = &resource_;
    auto schema = api::decode_json<api::apiextensionsv1::JSONSchemaProps>(
        R"({"type":"object","properties":{"spec":{"type":"object","required":["late"],
            "properties":{"late":{"type":"string"},"size":{"type":"integer"}}},
            "status":{"type":"object","properties":{"ready":{"type":"boolean"}}}}})");
    EXPECT_TRUE(schema.ok()) << schema.status().to_string();
    auto compiled = api::structural::compile(*schema);
    EXPECT_TRUE(compiled.ok()) << compiled.status().to_string();
    version_.schema = *compiled;
  }

  static api::Object object(std::string_view metadata, std::string_view members) {
    api::Object made(api::custom_type("stable.example.com/v1", "CronTab"));
    const std::string json = R"({"metadata":{"name":"a","namespace":"default","resourceVersion":"1")" +
                             std::string(metadata) + "}," + std::string(members) + "}";
    const Status parsed = api::parse_json(made.type(), json, made.data());
    EXPECT_TRUE(parsed.ok()) << parsed.to_string();
    return made;
  }
  std::vector<std::string> problems(const api::Object& updated, const api::Object* old) const {
    std::vector<std::string> fields;
    for (const StatusCause& cause : validate(version_, updated, old, "", {})) fields.push_back(cause.field);
    return fields;
  }

  api::ResourceInfo resource_;
  api::apiextensionsv1::CustomResourceDefinition outline_;
  Definition definition_;
  CustomVersion version_;
};

TEST_F(CustomObjects, FinalizersNeedNoSlash) {
  const api::Object held = object(R"(,"finalizers":["finalizers.fluxcd.io","longhorn.io"])", R"("spec":{"late":"x"})");
  EXPECT_THAT(problems(held, nullptr), IsEmpty());
  EXPECT_THAT(problems(held, &held), IsEmpty());
  EXPECT_THAT(problems(object(R"(,"finalizers":["not a name"])", R"("spec":{"late":"x"})"), nullptr),
              ElementsAre("metadata.finalizers"));
}

TEST_F(CustomObjects, WhatIsNotTouchedMayLackWhatANewSchemaRequires) {
  const api::Object old = object(R"(,"finalizers":["example.com/x"])", R"("spec":{"size":1})");
  EXPECT_THAT(problems(old, nullptr), ElementsAre("spec.late"));
  // Or nobody could delete it, or write its status.
  EXPECT_THAT(problems(object("", R"("spec":{"size":1})"), &old), IsEmpty());
  EXPECT_THAT(problems(object("", R"("spec":{"size":1},"status":{"ready":true})"), &old), IsEmpty());
  EXPECT_THAT(problems(object("", R"("spec":{"size":1},"status":{"ready":"yes"})"), &old), ElementsAre("status.ready"));
  EXPECT_THAT(problems(object("", R"("spec":{"size":2})"), &old), ElementsAre("spec.late"));
}

}  // namespace
}  // namespace trireme::apiserver::extensions
