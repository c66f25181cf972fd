#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <utility>

#include "api/custom_resource.h"
#include "api/types/appsv1.h"
#include "api/types/batchv1.h"
#include "api/types/corev1.h"
#include "api/types/resourcev1.h"
#include "api/types/storagev1.h"
#include "apiserver/strategy/strategy.h"
#include "integration/support/test_api_server.h"

namespace trireme::apiserver::strategy {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

template <typename T>
api::Object named(const std::string& name) {
  T out;
  out.metadata.name = name;
  return api::Object::of(std::move(out));
}

TEST(WarningsTest, NamesThatPodsAreCalledByShouldBeLabels) {
  const std::string advice =
      ", which can result in surprising behavior; a DNS label is recommended: [must not contain dots]";
  const std::string of_pod = "metadata.name: this is used in the Pod's hostname" + advice;
  const std::string of_owner = "metadata.name: this is used in Pod names and hostnames" + advice;
  EXPECT_THAT(warnings_on_create(named<api::corev1::Pod>("a.b")), ElementsAre(of_pod));
  EXPECT_THAT(warnings_on_create(named<api::corev1::ReplicationController>("a.b")), ElementsAre(of_owner));
  EXPECT_THAT(warnings_on_create(named<api::appsv1::Deployment>("a.b")), ElementsAre(of_owner));
  EXPECT_THAT(warnings_on_create(named<api::appsv1::ReplicaSet>("a.b")), ElementsAre(of_owner));
  EXPECT_THAT(warnings_on_create(named<api::batchv1::Job>("a.b")), ElementsAre(of_owner));
  EXPECT_THAT(warnings_on_create(named<api::batchv1::CronJob>("a.b")), ElementsAre(of_owner));
  EXPECT_THAT(warnings_on_create(named<api::appsv1::DaemonSet>("a.b")), IsEmpty());
  EXPECT_THAT(warnings_on_create(named<api::batchv1::Job>("a-b")), IsEmpty());
  EXPECT_THAT(warnings_on_update(named<api::batchv1::Job>("a.b"), named<api::batchv1::Job>("a.b")), IsEmpty())
      << "it cannot be helped any more";
}

TEST(WarningsTest, FinalizersOfCustomObjectsShouldHaveAPath) {
  auto custom = [](std::vector<std::string> finalizers) {
    api::Object object(api::custom_type("stable.example.com/v1", "CronTab"));
    object.metadata().generation = 1;
    object.metadata().finalizers = std::move(finalizers);
    return object;
  };
  const std::string advice =
      "metadata.finalizers: \"a.b\": prefer a domain-qualified finalizer name including a path (/) to avoid accidental "
      "conflicts with other finalizer writers";
  EXPECT_THAT(warnings_on_create(custom({"a.b", "a.b/c", "orphan"})), ElementsAre(advice));
  EXPECT_THAT(warnings_on_update(custom({"a.b"}), custom({})), ElementsAre(advice));
  EXPECT_THAT(warnings_on_update(custom({"a.b"}), custom({"a.b"})), IsEmpty());
}

TEST(WarningsTest, SeLinuxMountIsNamedWhenItIsSwitchedOn) {
  using api::storagev1::CSIDriver;
  api::Object off = named<CSIDriver>("a");
  EXPECT_THAT(warnings_on_create(off), IsEmpty());
  off.as<CSIDriver>()->spec.se_linux_mount = false;
  api::Object on = named<CSIDriver>("a");
  on.as<CSIDriver>()->spec.se_linux_mount = true;
  const auto warned = ElementsAre(testing::StartsWith("spec.seLinuxMount: "));
  EXPECT_THAT(warnings_on_create(off), IsEmpty());
  EXPECT_THAT(warnings_on_create(on), warned);
  EXPECT_THAT(warnings_on_update(on, off), warned);
  EXPECT_THAT(warnings_on_update(on, on), IsEmpty());
}

TEST(WarningsTest, DriversOfDevicesShouldBeLowercase) {
  api::resourcev1::ResourceSlice slice;
  slice.spec.driver = "GPU.example.com";
  const api::Object object = api::Object::of(slice);
  const auto warned = ElementsAre(testing::StartsWith("spec.driver: driver names should be lowercase"));
  EXPECT_THAT(warnings_on_create(object), warned);
  EXPECT_THAT(warnings_on_update(object, object), warned);
  EXPECT_THAT(warnings_on_create(object, {.minor = 34}), IsEmpty());
}

/// Does something once between what another request reads and what it writes.
class Meanwhile final : public admission::Plugin {
 public:
  std::string_view name() const override { return "Meanwhile"; }
  Status validate(const admission::Attributes&) override {
    if (const auto now = std::exchange(act, nullptr)) now();
    return {};
  }
  std::function<void()> act;
};

TEST(WarningsTest, WhatALostTryWarnedOfIsSaidOnce) {
  const auto meanwhile = std::make_shared<Meanwhile>();
  Options options;
  options.admission.add(meanwhile);
  test::TestApiServer server(std::move(options));
  const std::string node = "/api/v1/nodes/n";
  ASSERT_EQ(server.post("/api/v1/nodes", R"({"metadata":{"name":"n"},"spec":{"externalID":"x"}})").status, 201);
  meanwhile->act = [&] { EXPECT_EQ(server.patch(node, R"({"metadata":{"labels":{"other":"1"}}})").status, 200); };
  const test::Answer updated =
      server.put(node, R"({"metadata":{"name":"n","labels":{"mine":"1"}},"spec":{"externalID":"x"}})");
  EXPECT_EQ(updated.status, 200) << updated.body;
  EXPECT_EQ(updated.headers.all("Warning").size(), 1u);
}

TEST(WarningsTest, APatchOfADeprecatedVersionWarns) {
  test::TestApiServer server;
  ASSERT_EQ(server
                .post("/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                      R"({"metadata":{"name":"things.x.example.com"},"spec":{"group":"x.example.com",
                            "scope":"Cluster","names":{"plural":"things","kind":"Thing"},"versions":[{"name":"v1",
                            "served":true,"storage":true,"deprecated":true,"schema":{"openAPIV3Schema":{
                            "type":"object","x-kubernetes-preserve-unknown-fields":true}}}]}})")
                .status,
            201);
  const std::string things = "/apis/x.example.com/v1/things";
  ASSERT_EQ(server.post(things, R"({"apiVersion":"x.example.com/v1","kind":"Thing","metadata":{"name":"t"}})").status,
            201);
  const test::Answer patched = server.patch(things + "/t", R"({"a":1})");
  EXPECT_EQ(patched.status, 200) << patched.body;
  EXPECT_EQ(patched.headers.get("Warning"), R"(299 - "x.example.com/v1 Thing is deprecated")");
}

}  // namespace
}  // namespace trireme::apiserver::strategy
