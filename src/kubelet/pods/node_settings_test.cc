#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/mount.h>

#include "api/yaml.h"
#include "kubelet/images/image_gc.h"
#include "kubelet/pods/user_namespaces.h"
#include "kubelet/server/network_usage.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/static/manifest.h"
#include "kubelet/support/backoff.h"
#include "linux/cgroup.h"
#include "linux/mounts.h"
#include "support/hollow_kubelet.h"
#include "support/temp_folder.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

TEST(ResourcesOnNode, SwapIsSharedByRequestAndUnusedHugePagesAreDenied) {
  api::corev1::Pod pod;
  auto& container = pod.spec.containers.emplace_back();
  container.resources.requests["memory"] = Quantity::of(100);
  container.resources.limits["cpu"] = Quantity::of(1);
  const NodeContext node{.memory_capacity = 1000,
                         .cgroup_v2 = true,
                         .cpu_quota = false,
                         .limits_swap = true,
                         .shared_swap_bytes = 500,
                         .huge_pages = {"hugepages-1Gi"}};
  cri::Resources resources = resources_on_node(pod, container, node);
  EXPECT_EQ(resources.unified.at("memory.swap.max"), "50");
  EXPECT_EQ(resources.hugepage_limits.at("1GB"), 0U);
  EXPECT_EQ(resources.cpu_quota, 0);
  container.resources.limits["memory"] = Quantity::of(100);
  EXPECT_EQ(resources_on_node(pod, container, node).unified.at("memory.swap.max"), "0");
}

TEST(MemoryVolumes, AreNotSwappedWhereTheKernelCanPreventIt) {
  const test::TempFolder folder;
  const bool is_possible = ::mount("tmpfs", folder.path().c_str(), "tmpfs", 0, "noswap") == 0;
  if (!is_possible && errno != EINVAL) GTEST_SKIP() << "needs a tmpfs";
  ASSERT_TRUE(linux::unmount(folder.path()).ok());
  ASSERT_TRUE(linux::mount_tmpfs(folder.path(), 0, 0700).ok());
  const auto has_noswap = testing::ContainsRegex(folder.path() + " tmpfs [^ ]*noswap");
  EXPECT_EQ(testing::Value(linux::read_file("/proc/self/mounts").value(), has_noswap), is_possible);
  EXPECT_TRUE(linux::unmount(folder.path()).ok());
}

TEST(SandboxConfig, KeepsTheDefaultSeccompProfileAndTellsThePodsSize) {
  api::corev1::Pod pod;
  pod.spec.security_context.emplace().seccomp_profile.emplace().type = "Localhost";
  pod.spec.containers.emplace_back().resources.limits["memory"] = Quantity::of(4096);
  pod.spec.overhead["cpu"] = Quantity::of(1);
  const cri::SandboxConfig config = make_sandbox_config(pod, 0, {});
  EXPECT_EQ(config.security.seccomp.type, cri::SecurityProfile::Type::kRuntimeDefault);
  EXPECT_EQ(config.resources.memory_limit_bytes, 4096);
  EXPECT_EQ(config.overhead.cpu_shares, 1024);
}

TEST(SandboxConfig, HasThePodsOwnLimitsInTheNodesPeriod) {
  api::corev1::Pod pod;
  pod.spec.resources.emplace().limits["cpu"] = Quantity::of(2);
  const cri::Resources resources = make_sandbox_config(pod, 0, {.cpu_period_us = 10'000}).resources;
  EXPECT_EQ(resources.cpu_quota, 20'000);
  EXPECT_EQ(resources.cpu_period, 10'000);
  EXPECT_EQ(make_sandbox_config(pod, 0, {.cpu_quota = false}).resources.cpu_quota, 0);
}

TEST(SandboxConfig, AnOverriddenHostNameIsCutLikeAnyOther) {
  api::corev1::Pod pod;
  pod.spec.hostname_override = std::string(62, 'a') + ".b";
  EXPECT_EQ(make_sandbox_config(pod, 0, {}).hostname, std::string(62, 'a'));
}

TEST(UserNamespaces, RangesAreDistinctAcrossRestarts) {
  const test::TempFolder root;
  const char* const subuid = "alice:100000:65536\nkubelet:1048576:131072\n";
  ASSERT_TRUE(UserNamespaces(root.path(), subuid, 65536).assign("a").ok());
  UserNamespaces restarted(root.path(), subuid, 65536);
  ASSERT_TRUE(restarted.assign("b").ok());
  EXPECT_EQ(restarted.find("a")->host_id, 1048576U);
  EXPECT_EQ(restarted.find("b")->host_id, 1114112U);
  EXPECT_FALSE(restarted.assign("c").ok());
  restarted.release("a");
  EXPECT_TRUE(restarted.assign("c").ok());
}

TEST(UserNamespaces, APodKeepsItsRangeWhenTheSizeChanges) {
  const test::TempFolder root;
  const char* const subuid = "kubelet:1048576:1048576\n";
  ASSERT_TRUE(UserNamespaces(root.path(), subuid, 131072).assign("a").ok());
  UserNamespaces restarted(root.path(), subuid, 65536);
  ASSERT_TRUE(restarted.assign("b").ok());
  EXPECT_EQ(restarted.find("a")->length, 131072U);
  EXPECT_EQ(restarted.find("b")->host_id, 1048576U + 131072U);
}

TEST(SystemdSlices, AreNamedAsUpstreamNamesThem) {
  EXPECT_EQ(linux::slice_path("/kubepods/burstable/pod1-2/cri-containerd-ab.scope"),
            "/kubepods.slice/kubepods-burstable.slice/kubepods-burstable-pod1_2.slice/cri-containerd-ab.scope");
  EXPECT_EQ(linux::slice_path("/system.slice"), "/system.slice");
  EXPECT_EQ(linux::slice_path("/"), "/");
}

TEST(NetworkUsage, LeavesOutLoopback) {
  const NetworkUsage usage = parse_network_usage(
      "Inter-| Receive | Transmit\n face |bytes packets\n    lo: 9 9 0 0 0 0 0 0 9 9 0 0 0 0 0 0\n  eth0:100 2 3 4 0 0 "
      "0 0 500 6 7 8 0 0 0 0\n");
  ASSERT_EQ(usage.size(), 1U);
  EXPECT_EQ(usage.at("eth0").received.bytes, 100U);
  EXPECT_EQ(usage.at("eth0").sent.dropped, 8U);
}

TEST(StaticPodManifest, TheUidFollowsTheMeaningOfTheFile) {
  const auto uid = [](const std::string& text) {
    const auto pod = parse_static_pod(text, "/m/web.yaml", "n1");
    return pod.ok() ? pod->metadata.uid : pod.status().message();
  };
  const std::string web =
      "apiVersion: v1\nkind: Pod\nmetadata: {name: web}\nspec:\n  containers: [{name: a, image: nginx}]\n";
  EXPECT_EQ(uid(web).size(), 32U);
  EXPECT_EQ(uid("---\n# A comment.\n" + web), uid(web));
  EXPECT_EQ(uid(api::yaml_to_json(web).value()), uid(web));
  EXPECT_NE(uid(web + "  hostNetwork: true\n"), uid(web));
  EXPECT_EQ(uid(web + "  serviceAccountName: a\n"), "static pods may not reference a service account");
  EXPECT_EQ(uid(web + "  initContainers: [{name: i, image: i, envFrom: [{secretRef: {name: s}}]}]\n"),
            "static pods may not reference secrets");
  EXPECT_TRUE(parse_static_pod(web + "  hostAliases: [{ip: 192.0.2.010, hostnames: [a]}]\n", "/m/web.yaml", "n1").ok());
  EXPECT_THAT(uid(web + "  restartPolicy: Sometimes\n"), testing::HasSubstr("spec.restartPolicy: Unsupported value"));
  EXPECT_EQ(uid(""), "expected kind: Pod and apiVersion: v1");
}

TEST(RestartBackoff, ALowMaximumDoesNotShortenTheTimeUntilItsReset) {
  const auto clock = std::make_shared<test::VirtualClock>();
  Backoff backoff(clock, Seconds(5), Seconds(5));
  backoff.next("a", clock->now());
  clock->advance(Seconds(600));
  EXPECT_EQ(backoff.remaining("a", clock->now()), Seconds(5));
  clock->advance(Seconds(1));
  EXPECT_EQ(backoff.remaining("a", clock->now()), Seconds(0));
}

class ResizeOnNode : public HollowKubeletTest {
 protected:
  /// Sets the requests and limits of the pod "a".
  void resize(const std::string& amounts) {
    const std::string patch =
        fmt::format("spec: {{containers: [{{name: a, resources: {{requests: {0}, limits: {0}}}}}]}}", amounts);
    const auto patched = client_.patch<Pod>("default", "a", client::PatchType::kStrategicMerge,
                                            api::yaml_to_json(patch).value(), "resize");
    EXPECT_TRUE(patched.ok()) << patched.status().to_string();
  }
};

TEST_F(ResizeOnNode, EndsACrashLoopsBackOff) {
  clock_ = std::make_shared<test::VirtualClock>(real_clock()->now());  // No back-off ends by time.
  restart();
  create_pod("a", "", "resources: {limits: {memory: 10Mi}}");
  for (int starts = 1; starts <= 2; ++starts) {
    ASSERT_TRUE(soon([&] {
      const auto statuses = client_.get<Pod>("default", "a")->status.container_statuses;
      return !statuses.empty() && statuses[0].state.running && statuses[0].restart_count == starts - 1;
    }));
    runtime_->exit(runtime_->container_id("a"), 137);
  }
  ASSERT_TRUE(reports("Back-off restarting"));
  resize("{memory: 20Mi}");
  EXPECT_TRUE(soon([&] { return config_of("a").resources.memory_limit_bytes == 20 << 20; }));
}

TEST_F(ResizeOnNode, TheStaticCpuPolicyRefusesOnlyAChangeOfCpu) {
  if (node().status.capacity.get("cpu").value() < 2) GTEST_SKIP() << "needs two CPUs";
  options_.cpu_manager_policy = "static";
  options_.reserved_cpus = "0";
  restart();
  create_pod("a", "", "resources: {limits: {cpu: 1, memory: 10Mi}}");
  ASSERT_TRUE(runs("a"));
  resize("{memory: 20Mi}");
  ASSERT_TRUE(soon([&] { return config_of("a").resources.memory_limit_bytes == 20 << 20; }));
  EXPECT_EQ(config_of("a").resources.cpu_quota, 0);
  resize("{cpu: 500m}");
  EXPECT_TRUE(reports("ResizeInfeasible"));
}

using ImageAgesOnNode = HollowKubeletTest;

TEST_F(ImageAgesOnNode, TheMaximumAgeRemovesNoImageBeforeTheMinimumAge) {
  kubelet_.reset();
  options_.image_maximum_gc_age = std::chrono::minutes(1);
  options_.image_minimum_gc_age = std::chrono::minutes(10);
  client::EventBroadcaster broadcaster(client_, clock_, client::EventBroadcaster::Mode::kStepped);
  client::EventRecorder events = broadcaster.recorder("kubelet");
  ImageCollector collector(*runtime_, options_, events, "");
  const WallTime start = clock_->now();
  const auto is_kept_after = [&](int minutes) {
    collector.collect(start + std::chrono::minutes(minutes));
    return runtime_->image_status("docker.io/library/unused:1").ok();
  };
  collector.collect(start);
  runtime_->add_image("docker.io/library/unused:1");
  EXPECT_TRUE(is_kept_after(0));
  EXPECT_TRUE(is_kept_after(9));
  EXPECT_FALSE(is_kept_after(11));
}

}  // namespace
}  // namespace trireme::kubelet
