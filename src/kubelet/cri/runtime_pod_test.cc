#include "kubelet/cri/runtime_pod.h"

#include <gtest/gtest.h>

#include "kubelet/cri/hollow_runtime.h"
#include "kubelet/cri/labels.h"
#include "kubelet/support/backoff.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

/// Each reading is a day earlier than the one before.
class BackwardClock final : public Clock {
 public:
  WallTime now() const override { return clock_.now() - std::chrono::days(++readings_); }
  Duration monotonic() const override { return clock_.monotonic(); }
  bool sleep_for(Duration duration, std::stop_token stop) override { return clock_.sleep_for(duration, stop); }
  std::unique_ptr<Timer> call_after(Duration delay, std::function<void()> callback) override {
    return clock_.call_after(delay, std::move(callback));
  }

 private:
  test::VirtualClock clock_;
  mutable std::atomic<int> readings_ = 0;
};

TEST(ClockSetBack, TheLastAttemptIsTheNewest) {
  const auto runtime = std::make_shared<cri::HollowRuntime>(std::make_shared<BackwardClock>());
  runtime->add_image("docker.io/library/app:1");
  for (uint32_t attempt = 0; attempt < 3; ++attempt) {
    cri::SandboxConfig sandbox;
    sandbox.metadata = {"web", "uid", "default", attempt};
    sandbox.labels[std::string(labels::kPodUid)] = "uid";
    cri::ContainerConfig container;
    container.name = "main";
    container.attempt = attempt;
    container.image = runtime->image_status("docker.io/library/app:1")->id;
    container.labels = sandbox.labels;
    ASSERT_TRUE(runtime->create_container(runtime->run_sandbox(sandbox).value(), container, sandbox).ok());
  }
  const RuntimePod pod = RuntimeObserver(runtime).observe("uid").value();
  ASSERT_EQ(pod.containers.size(), 3U);
  EXPECT_EQ(pod.newest_sandbox()->metadata.attempt, 2U);
  EXPECT_EQ(pod.latest("main")->attempt, 2U);
  EXPECT_EQ(pod.previous("main")->attempt, 1U);
}

TEST(ClockSetBack, ABackOffDoesNotWaitForAnExitInTheFuture) {
  const auto clock = std::make_shared<BackwardClock>();
  const WallTime exited = clock->now();
  Backoff backoff(clock, std::chrono::seconds(10), std::chrono::hours(24 * 2));
  backoff.next("main", exited);
  for (int day = 0; day < 3; ++day) clock->now();
  EXPECT_EQ(backoff.remaining("main", exited), Duration::zero());
}

}  // namespace
}  // namespace trireme::kubelet
