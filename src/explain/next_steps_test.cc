#include "explain/next_steps.h"

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "api/codec.h"

namespace trireme::explain {
namespace {

std::shared_ptr<const api::corev1::Pod> pod_that_is(const char* name, const char* ready) {
  return std::make_shared<api::corev1::Pod>(*api::decode_json<api::corev1::Pod>(fmt::format(
      R"({{"metadata":{{"namespace":"shop","name":"{}","ownerReferences":[{{"name":"web-1","controller":true}}]}},
           "status":{{"conditions":[{{"type":"Ready","status":"{}"}}]}}}})",
      name, ready)));
}

TEST(NextSteps, ReachTheFailingPodsOfEveryKindAndSpareThoseThatWork) {
  using enum Owner::Updates;
  constexpr const char* kDelete = "`kubectl delete pod -n shop also-failing failing`";
  const Objects<api::corev1::Pod> pods{pod_that_is("failing", "False"), pod_that_is("works", "True"),
                                       pod_that_is("also-failing", "False")};
  const std::tuple<const char*, Owner::Updates, std::string, std::string> cases[] = {
      {"Deployment", kRolling, "`kubectl rollout restart -n shop deployment/web`", ""},
      {"DaemonSet", kRolling, "`kubectl rollout restart -n shop daemonset/web`", ""},
      {"Deployment", kPaused, kDelete, "`kubectl rollout resume -n shop deployment/web`"},
      {"StatefulSet", kOrdered, kDelete, kDelete},
      {"ReplicaSet", kOnDelete, kDelete, kDelete},
      {"Job", kJob, "create the Job again", "create the Job again"},
      {"CronJob", kCronJob, "`kubectl delete job -n shop web-1`", "--from=cronjob/web"},
      {"Pod", kUnknown, kDelete, ""},
      {"Pod", kStatic, "static pods", ""},
      {"Pod", kNever, "kubectl replace --force", ""}};
  for (const auto& [kind, updates, restart, rollout] : cases) {
    const Owner owner{{"", kind, "shop", "web"}, updates, {}, pods};
    EXPECT_THAT(restart_step(owner, *pods[0], WallTime()), testing::HasSubstr(restart)) << kind;
    EXPECT_THAT(rollout_step(owner, *pods[0], WallTime()), testing::HasSubstr(rollout)) << kind;
    EXPECT_EQ(rollout_step(owner, *pods[0], WallTime()).empty(), rollout.empty()) << kind;
  }
}

TEST(NextSteps, AStatefulSetWhosePodsAreReadyRollsByItself) {
  const auto pod = pod_that_is("works", "True");
  const Owner owner{{"", "StatefulSet", "shop", "db"}, Owner::Updates::kOrdered, {}, {pod}};
  EXPECT_THAT(restart_step(owner, *pod, WallTime()), testing::HasSubstr("rollout restart -n shop statefulset/db"));
  EXPECT_EQ(rollout_step(owner, *pod, WallTime()), "");
}

}  // namespace
}  // namespace trireme::explain
