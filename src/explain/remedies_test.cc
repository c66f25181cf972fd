#include "explain/remedies.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::explain {
namespace {

using testing::StartsWith;

TEST(SchedulingRemedy, FollowsTheNodesThatCameClosest) {
  EXPECT_THAT(scheduling_remedy("0/13 nodes are available: 1 node(s) were unschedulable, 12 Insufficient memory."),
              StartsWith("Lower the pod's requests"));
  EXPECT_THAT(scheduling_remedy("no nodes available to schedule pods"), StartsWith("Start a node"));
  EXPECT_EQ(scheduling_remedy("0/1 nodes are available: 1 an extender's own reason."), "");
  EXPECT_EQ(scheduling_remedy(""), "");
}

TEST(SchedulingRemedy, IgnoresWordsInsideNames) {
  EXPECT_THAT(
      scheduling_remedy("0/1 nodes are available: 1 node(s) had untolerated taint {Insufficient: resourceclaim}."),
      StartsWith("Give the pod a toleration"));
}

TEST(RefusalRemedy, IgnoresWordsInsideNames) {
  EXPECT_THAT(refusal_remedy(R"(Error creating: pods "quota-" is forbidden: error looking up service account )"
                             R"(quota/quota: serviceaccount "quota" not found)"),
              StartsWith("Create the service account"));
  EXPECT_THAT(refusal_remedy(R"(admission webhook "quota.example" denied the request: exceeded quota: a)"),
              StartsWith("Change the pod template, or the policy"));
  EXPECT_THAT(refusal_remedy(R"(Internal error occurred: failed calling webhook "a.example": connection refused)"),
              StartsWith("Repair the webhook's server"));
}

}  // namespace
}  // namespace trireme::explain
