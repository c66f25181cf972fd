#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/managed/managers.h"
#include "api/managed/merging.h"
#include "api/types/appsv1.h"
#include "api/types/corev1.h"

namespace trireme::api::managed {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

Value json(std::string_view text) { return *parse_value(text); }

FieldSet set(std::string_view text) { return *FieldSet::parse(text); }

TEST(FieldSet, ReadsAndWritesFieldsV1) {
  constexpr std::string_view kText =
      R"({"f:metadata":{"f:labels":{".":{},"f:app":{}}},"f:spec":{"f:containers":{"k:{\"name\":\"a\"}":{".":{},"f:image":{}}}}})";
  EXPECT_EQ(set(kText).to_json(), kText);
  EXPECT_FALSE(FieldSet::parse(R"({"spec":{}})").ok());
  EXPECT_FALSE(FieldSet::parse(R"({"f:spec":[]})").ok());
  std::vector<std::string> paths;
  each_path(set(kText), "", [&](const std::string& path) { paths.push_back(path); });
  EXPECT_THAT(paths, ElementsAre(".metadata.labels", ".metadata.labels.app", R"(.spec.containers[name="a"])",
                                 R"(.spec.containers[name="a"].image)"));
}

TEST(FieldSet, IsCombined) {
  const FieldSet a = set(R"({"f:a":{},"f:b":{".":{},"f:c":{}}})");
  const FieldSet b = set(R"({"f:b":{"f:c":{},"f:d":{}}})");
  EXPECT_EQ(united(a, b).to_json(), R"({"f:a":{},"f:b":{".":{},"f:c":{},"f:d":{}}})");
  EXPECT_EQ(common(a, b).to_json(), R"({"f:b":{"f:c":{}}})");
  EXPECT_EQ(without(a, b).to_json(), R"({"f:a":{},"f:b":{}})");
  EXPECT_EQ(without_trees(a, set(R"({"f:b":{}})")).to_json(), R"({"f:a":{}})");
}

TEST(Merging, TellsElementsApartByTheTypesMarkers) {
  const Shape pod = Shape::of(type_info<corev1::Pod>());
  const Value value = json(
      R"({"spec":{"containers":[{"name":"a","ports":[{"containerPort":80}]}],"nodeSelector":{"disk":"ssd"},"tolerations":[{"key":"x"}]}})");
  EXPECT_EQ(
      fields_of(value, pod).to_json(),
      R"({"f:spec":{"f:containers":{"k:{\"name\":\"a\"}":{".":{},"f:name":{},"f:ports":{"k:{\"containerPort\":80,\"protocol\":\"TCP\"}":{".":{},"f:containerPort":{}}}}},"f:nodeSelector":{},"f:tolerations":{}}})");
}

TEST(Merging, AppliedListsKeepTheirOrderAmongOthersElements) {
  const Shape pod = Shape::of(type_info<corev1::Pod>());
  const Value live =
      json(R"({"spec":{"containers":[{"name":"x"},{"name":"a","image":"1"},{"name":"y"},{"name":"b"}]}})");
  const Value applied = json(R"({"spec":{"containers":[{"name":"b"},{"name":"a","image":"2"},{"name":"c"}]}})");
  EXPECT_EQ(
      to_json(merged(live, applied, pod)),
      R"({"spec":{"containers":[{"name":"x"},{"name":"b"},{"image":"2","name":"a"},{"name":"y"},{"name":"c"}]}})");
}

TEST(Merging, ComparesFieldByField) {
  const Shape pod = Shape::of(type_info<corev1::Pod>());
  const Comparison changed =
      compare(json(R"({"metadata":{"labels":{"a":"1","b":"1"}},"spec":{"nodeName":"n"}})"),
              json(R"({"metadata":{"labels":{"a":"2","c":"1"}},"spec":{"hostNetwork":true}})"), pod);
  EXPECT_EQ(changed.modified.to_json(), R"({"f:metadata":{"f:labels":{"f:a":{}}}})");
  EXPECT_EQ(changed.added.to_json(), R"({"f:metadata":{"f:labels":{"f:c":{}}},"f:spec":{"f:hostNetwork":{}}})");
  EXPECT_EQ(changed.removed.to_json(), R"({"f:metadata":{"f:labels":{"f:b":{}}},"f:spec":{"f:nodeName":{}}})");
}

TEST(Merging, RefusesAnotherKindOfValueWhereItMerges) {
  const Shape pod = Shape::of(type_info<corev1::Pod>());
  const auto fault = [&](std::string_view text) { return check_applied(json(text), pod).message(); };
  EXPECT_EQ(fault(R"({"spec":[1]})"), ".spec: expected map");
  EXPECT_EQ(fault(R"({"metadata":{"labels":"a"}})"), ".metadata.labels: expected map");
  EXPECT_EQ(fault(R"({"spec":{"containers":{"name":"a"}}})"), ".spec.containers: expected list");
  EXPECT_EQ(fault(R"({"spec":{"containers":null}})"), "");
}

// The annotation of `kubectl apply` is compared without being checked.
TEST(Merging, KnowsElementsByTheirPlaceWhereTheTypeHasNoList) {
  const Shape pod = Shape::of(type_info<corev1::Pod>());
  EXPECT_EQ(fields_of(json(R"({"spec":[1]})"), pod).to_json(), R"({"f:spec":{"i:0":{}}})");
}

class ApplyTest : public testing::Test {
 protected:
  Write write(const std::string& manager) {
    now_ += std::chrono::seconds(1);
    return {.manager = manager,
            .api_version = "v1",
            .subresource = "",
            .now = now_,
            .shape = Shape::of(type_info<corev1::ConfigMap>()),
            .reset = {},
            .other_version = nullptr};
  }
  Status apply(const std::string& manager, std::string_view configuration, bool force = false) {
    auto applied = managed::apply(entries_, live_, json(configuration), force, write(manager));
    if (!applied.ok()) return applied.status();
    live_ = applied->object;
    entries_ = applied->entries;
    return {};
  }
  void update(const std::string& manager, std::string_view object) {
    const Value after = json(object);
    entries_ = after_update(entries_, live_, after, entries_.empty(), write(manager));
    live_ = after;
  }
  std::string data() { return to_json(*live_.find("data")); }
  std::string fields(const std::string& manager) {
    for (const auto& entry : entries_) {
      if (entry.manager == manager) return entry.fields_v_1->text;
    }
    return "";
  }

  WallTime now_{std::chrono::seconds(1'700'000'000)};
  Value live_ = Value::object();
  Entries entries_;
};

TEST_F(ApplyTest, RemovesWhatIsNoLongerApplied) {
  ASSERT_TRUE(apply("one", R"({"data":{"a":"1","b":"1"}})").ok());
  EXPECT_EQ(fields("one"), R"({"f:data":{"f:a":{},"f:b":{}}})");
  ASSERT_TRUE(apply("two", R"({"data":{"b":"1","c":"1"}})").ok());
  ASSERT_TRUE(apply("one", R"({"data":{}})").ok());
  EXPECT_EQ(data(), R"({"b":"1","c":"1"})") << "b is the other manager's, too";
  EXPECT_EQ(fields("one"), R"({"f:data":{}})");
}

TEST_F(ApplyTest, ConflictsNameManagersAndFields) {
  ASSERT_TRUE(apply("one", R"({"data":{"a":"1","b":"1"}})").ok());
  const Status refused = apply("two", R"({"data":{"a":"2"}})");
  EXPECT_EQ(refused.code(), 409);
  EXPECT_EQ(refused.message(), "Apply failed with 1 conflict: conflict with \"one\": .data.a");
  ASSERT_EQ(refused.details().causes.size(), 1U);
  EXPECT_EQ(refused.details().causes[0].type, "FieldManagerConflict");
  EXPECT_THAT(apply("two", R"({"data":{"a":"2","b":"2"}})").message(),
              HasSubstr("2 conflicts: conflicts with \"one\":\n- .data.a\n- .data.b"));
  ASSERT_TRUE(apply("two", R"({"data":{"a":"2"}})", /*force=*/true).ok());
  EXPECT_EQ(data(), R"({"a":"2","b":"1"})");
  EXPECT_EQ(fields("one"), R"({"f:data":{"f:b":{}}})");
}

TEST_F(ApplyTest, UpdatesTakeOverWhatTheyChange) {
  ASSERT_TRUE(apply("one", R"({"data":{"a":"1","b":"1"}})").ok());
  update("editor", R"({"data":{"a":"2","b":"1"}})");
  EXPECT_EQ(fields("one"), R"({"f:data":{"f:b":{}}})");
  EXPECT_EQ(fields("editor"), R"({"f:data":{"f:a":{}}})");
  EXPECT_EQ(apply("one", R"({"data":{"a":"1","b":"1"}})").message(),
            "Apply failed with 1 conflict: conflict with \"editor\" using v1: .data.a");
}

TEST_F(ApplyTest, WhatNobodyHasManagedIsNotTakenAwaySilently) {
  live_ = json(R"({"data":{"a":"1"}})");
  EXPECT_THAT(apply("one", R"({"data":{"a":"2"}})").message(), HasSubstr("before-first-apply"));
  update("editor", R"({"data":{"a":"3"}})");
}

TEST_F(ApplyTest, KubectlTakesOverWhatItAppliedAsAClient) {
  live_ = json(
      R"({"apiVersion":"v1","metadata":{"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"{\"apiVersion\":\"v1\",\"data\":{\"a\":\"1\"}}"}},"data":{"a":"1","b":"1"}})");
  const Status taken = apply("kubectl", R"({"apiVersion":"v1","data":{"a":"2"}})");
  ASSERT_TRUE(taken.ok()) << taken.message();
  EXPECT_EQ(data(), R"({"a":"2","b":"1"})");
  EXPECT_THAT(to_json(live_),
              HasSubstr(R"(last-applied-configuration":"{\"apiVersion\":\"v1\",\"data\":{\"a\":\"2\"}})"));
  EXPECT_FALSE(apply("kubectl", R"({"apiVersion":"v1","data":{"a":"2","b":"2"}})").ok());
}

TEST_F(ApplyTest, WrongConfigurationsAreNamed) {
  EXPECT_EQ(apply("one", R"({"dada":{}})").message(), ".dada: field not declared in schema");
}

TEST_F(ApplyTest, OldUpdatersAreMerged) {
  std::string object = R"({"data":{"k0":"")";
  for (int i = 1; i <= 14; ++i) {
    object += ",\"k" + std::to_string(i) + "\":\"\"";
    update("m" + std::to_string(i), object + "}}");
  }
  EXPECT_EQ(entries_.size(), 10U);
  EXPECT_THAT(fields("ancient-changes"), HasSubstr("f:k2"));
  EXPECT_THAT(fields("m1"), IsEmpty());
}

TEST(Resets, AnEmptyEntryForgetsAll) {
  EXPECT_TRUE(asks_for_reset(Entries(1)));
  EXPECT_FALSE(asks_for_reset({}));
}

}  // namespace
}  // namespace trireme::api::managed
