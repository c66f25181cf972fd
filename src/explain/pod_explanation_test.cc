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

TEST(PodExplanation, QuotesWhyTheNodeCannotStopADeletedPod) {
  const auto pod = api::decode_json<api::corev1::Pod>(
      R"({"metadata":{"name":"p","deletionTimestamp":"2026-01-01T00:00:00Z"},"spec":{"nodeName":"n"}})");
  auto event = std::make_shared<api::corev1::Event>();
  event->reason = "FailedKillPod";
  event->message = "error killing pod: the shim hangs";
  EXPECT_THAT(explain_pod({*pod, WallTime(), Events({event})}).cause, testing::HasSubstr("the shim hangs"));
}

TEST(PodExplanation, NamesTheImageOfAFailedPullOnce) {
  const auto pod = api::decode_json<api::corev1::Pod>(R"({"metadata":{"name":"p"},"spec":{"nodeName":"n"},
      "status":{"containerStatuses":[{"name":"c","state":{"waiting":{"reason":"ImagePullBackOff","message":
      "Back-off pulling image \"a:b\": ErrImagePull: rpc error: code = NotFound desc = failed to pull and unpack image \"docker.io/library/a:b\": failed to resolve reference \"docker.io/library/a:b\": docker.io/library/a:b: not found"}}}]}})");
  EXPECT_EQ(explain_pod({*pod, WallTime()}).cause,
            "Pod p cannot get the image of container c: docker.io/library/a:b: not found.");
}

TEST(PodExplanation, AWorkerThatEndsWellAfterAGoodRunIsInNoLoop) {
  auto pod = api::decode_json<api::corev1::Pod>(
      R"({"metadata":{"name":"p"},"spec":{"nodeName":"n","containers":[{"name":"c"}]},
      "status":{"phase":"Running","conditions":[{"type":"Ready","status":"True"}],
      "containerStatuses":[{"name":"c","ready":true,"restartCount":9,"state":{"running":{"startedAt":"2026-01-01T00:01:20Z"}},
      "lastState":{"terminated":{"exitCode":0,"startedAt":"2026-01-01T00:00:00Z","finishedAt":"2026-01-01T00:01:15Z"}}}]}})");
  auto& container = pod->status.container_statuses[0];
  const WallTime now = container.state.running->started_at.wall();
  EXPECT_FALSE(explain_pod({*pod, now}).is_trouble());
  container.last_state.terminated->exit_code = 1;
  EXPECT_TRUE(explain_pod({*pod, now}).is_trouble());
}

}  // namespace
}  // namespace trireme::explain
