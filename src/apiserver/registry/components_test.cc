#include <gtest/gtest.h>

#include "integration/support/test_api_server.h"

namespace trireme::apiserver {
namespace {

constexpr const char* kComponents = "/api/v1/componentstatuses";

std::string health(test::TestApiServer& server, const std::string& name) {
  const test::Answer answer = server.get(std::string(kComponents) + "/" + name);
  EXPECT_EQ(answer.status, 200) << answer.body;
  return answer.at({"conditions", "0", "status"}) + " " + answer.at({"conditions", "0", "message"});
}

TEST(Components, WorkHereOrHoldTheirLease) {
  test::TestApiServer server;
  EXPECT_EQ(server.get(kComponents).names(), (std::vector<std::string>{"scheduler", "controller-manager", "etcd-0"}));
  EXPECT_EQ(server.get(std::string(kComponents) + "?fieldSelector=metadata.name=etcd-0").names(),
            (std::vector<std::string>{"etcd-0"}));
  EXPECT_EQ(server.get(std::string(kComponents) + "/none").status, 404);
  EXPECT_EQ(health(server, "etcd-0"), "True ok");
  EXPECT_EQ(health(server, "scheduler"), "False there is no lease kube-system/kube-scheduler: none has run yet");
  ASSERT_EQ(server
                .post("/apis/coordination.k8s.io/v1/namespaces/kube-system/leases",
                      R"({"metadata":{"name":"kube-scheduler"},"spec":{"holderIdentity":"a","leaseDurationSeconds":15,
                          "renewTime":"2024-01-01T00:00:00.000000Z"}})")
                .status,
            201);
  EXPECT_EQ(health(server, "scheduler"), "True ok");
  server.clock().advance(std::chrono::seconds(20));
  EXPECT_EQ(health(server, "scheduler"), "False a has not renewed the lease kube-system/kube-scheduler for 20 s");
  bool runs = true;
  server.server().add_component("scheduler", [&] { return runs; });
  EXPECT_EQ(health(server, "scheduler"), "True ok");
  runs = false;
  EXPECT_EQ(health(server, "scheduler").substr(0, 5), "False");
}

TEST(AccessReviews, ThatCannotBeAnsweredAreInvalid) {
  test::TestApiServer server;
  const std::string group = "/apis/authorization.k8s.io/v1/";
  const auto refusal = [&](const std::string& kind, const std::string& spec) {
    const test::Answer answer = server.post(group + kind, R"({"spec":{)" + spec + "}}");
    const std::string start = ".authorization.k8s.io \"\" is invalid: ";
    const std::string message = answer.at({"message"});
    EXPECT_EQ(answer.status, 422) << answer.body;
    return message.starts_with(start) ? message.substr(start.size()) : message;
  };
  const std::string pods = R"("resourceAttributes":{"verb":"list","resource":"pods")";
  EXPECT_EQ(refusal("subjectaccessreviews", R"("user":"jane")"),
            "spec.resourceAttributes: Invalid value: null: exactly one of nonResourceAttributes or "
            "resourceAttributes must be specified");
  EXPECT_EQ(refusal("subjectaccessreviews", pods + "}"),
            "spec.user: Invalid value: \"\": at least one of user or group must be specified");
  EXPECT_EQ(refusal("selfsubjectaccessreviews", pods + R"(},"nonResourceAttributes":{"verb":"get","path":"/x"})"),
            "spec.nonResourceAttributes: Invalid value: {\"path\":\"/x\",\"verb\":\"get\"}: "
            "cannot be specified in combination with resourceAttributes");
  EXPECT_EQ(refusal("namespaces/default/localsubjectaccessreviews", R"("user":"jane",)" + pods + "}"),
            "spec.resourceAttributes.namespace: Invalid value: \"\": must match metadata.namespace");
  EXPECT_EQ(refusal("selfsubjectaccessreviews", pods + R"(,"fieldSelector":{}})"),
            "spec.resourceAttributes.fieldSelector.requirements: Required value: when "
            "spec.resourceAttributes.fieldSelector is specified, requirements or rawSelector is required");
  EXPECT_TRUE(refusal("selfsubjectaccessreviews", pods + R"(,"labelSelector":{"requirements":[{"key":"a",
                      "operator":"In","values":["b","!"]}]}})")
                  .starts_with("spec.resourceAttributes.labelSelector.requirements[0].values[1]: Invalid value: "));
  const test::Answer odd =
      server.post(group + "selfsubjectaccessreviews",
                  R"({"spec":{)" + pods + R"(,"fieldSelector":{"requirements":[{"key":"a","operator":"Exists"}]}}}})");
  EXPECT_EQ(odd.at({"status", "evaluationError"}), "spec.resourceAttributes.fieldSelector ignored due to parse error");
}

TEST(AccessReviews, HaveNoMetadataButALocalOnesNamespace) {
  test::TestApiServer server;
  const std::string group = "/apis/authorization.k8s.io/v1/";
  const auto ask = [&](const std::string& kind, const std::string& metadata) {
    return server.post(group + kind, R"({"metadata":{)" + metadata + R"(},"spec":{"user":"jane",
                                        "resourceAttributes":{"verb":"get","namespace":"default"}}})");
  };
  const std::string local = "namespaces/default/localsubjectaccessreviews";
  EXPECT_EQ(ask("subjectaccessreviews", R"("name":"a")").at({"message"}),
            R"(.authorization.k8s.io "" is invalid: metadata: Invalid value: {"name":"a"}: )"
            "must be empty");
  EXPECT_EQ(ask("selfsubjectaccessreviews", R"("labels":{"a":"b"})").status, 422);
  EXPECT_TRUE(ask(local, R"("name":"a")").at({"message"}).ends_with(": must be empty except for namespace"));
  EXPECT_EQ(ask(local, R"("namespace":"other")").status, 400);
  EXPECT_EQ(ask(local, "").at({"metadata", "namespace"}), "default");
  const test::Answer ignored = ask(
      "subjectaccessreviews", R"("namespace":"a","uid":"u","labels":{},"deletionTimestamp":"2026-01-01T00:00:00Z")");
  EXPECT_EQ(ignored.status, 201) << ignored.body;
  EXPECT_EQ(ignored.at({"metadata"}), R"({})");
}

}  // namespace
}  // namespace trireme::apiserver
