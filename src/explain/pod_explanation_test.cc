#include "explain/pod_explanation.h"

#include <gmock/gmock.h>

#include "api/codec.h"

namespace trireme::explain {
namespace {

TEST(PodExplanation, PassesOverACompletedContainerAndNamesThePodsLimit) {
  const auto pod = api::decode_json<api::corev1::Pod>(R"({"metadata":{"name":"p"},
      "spec":{"nodeName":"n","restartPolicy":"Always","resources":{"limits":{"memory":"64Mi"}},
              "containers":[{"name":"once","restartPolicy":"Never"},{"name":"main"}]},
      "status":{"phase":"Running","containerStatuses":[{"name":"once","state":{"terminated":{"exitCode":0}}},
                {"name":"main","state":{"terminated":{"exitCode":137,"reason":"OOMKilled"}}}]}})");
  EXPECT_THAT(explain_pod({*pod, WallTime()}).cause,
              testing::HasSubstr("main was killed because the pod needed more memory than its limit of 64Mi"));
}

}  // namespace
}  // namespace trireme::explain
