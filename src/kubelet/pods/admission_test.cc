#include "kubelet/pods/admission.h"

#include <gtest/gtest.h>

#include "kubelet/spec/priority.h"

namespace trireme::kubelet {
namespace {

using api::corev1::Node;
using api::corev1::Pod;
using PodPointer = std::shared_ptr<const Pod>;

Pod with_port(int32_t port, const std::string& address = "", const std::string& protocol = "TCP") {
  Pod pod;
  auto& each = pod.spec.containers.emplace_back().ports.emplace_back();
  each.host_port = port;
  each.container_port = port;
  each.host_ip = address;
  each.protocol = protocol;
  return pod;
}

Pod asking(const char* name, const char* amount) {
  Pod pod;
  pod.spec.containers.emplace_back().resources.requests.insert_or_assign(name, *Quantity::parse(amount));
  return pod;
}

std::string reason(const Pod& pod, const std::vector<Pod>& present, const Node* node = nullptr) {
  std::vector<PodPointer> others;
  for (const Pod& each : present) others.push_back(std::make_shared<const Pod>(each));
  const auto refused = refusal(pod, others, node);
  return refused ? refused->reason + ": " + refused->status_message() : "";
}

TEST(Refusal, PortsThatAreTaken) {
  const std::string taken =
      "NodePorts: Pod was rejected: Predicate NodePorts failed: node(s) didn't have free ports for the requested pod "
      "ports: 80/TCP is used by pod /";
  EXPECT_EQ(reason(with_port(80), {}), "");
  EXPECT_EQ(reason(with_port(80), {with_port(81)}), "");
  EXPECT_EQ(reason(with_port(80), {with_port(81), with_port(80)}), taken);
  EXPECT_EQ(reason(with_port(80, "10.0.0.1"), {with_port(80, "10.0.0.2")}), "");
  EXPECT_EQ(reason(with_port(80, "10.0.0.1"), {with_port(80, "0.0.0.0")}), taken);
  EXPECT_EQ(reason(with_port(80), {with_port(80, "", "UDP")}), "");
  Pod starting;
  starting.spec.init_containers = with_port(80).spec.containers;
  EXPECT_EQ(reason(with_port(80), {starting}), "") << "it ends before the others begin";
}

TEST(Refusal, WhatTheNodeDoesNotHave) {
  Node node;
  node.metadata.labels.insert_or_assign("disk", "ssd");
  node.status.allocatable.insert_or_assign("cpu", *Quantity::parse("1"));
  node.status.allocatable.insert_or_assign("pods", *Quantity::parse("3"));
  EXPECT_EQ(reason(asking("cpu", "500m"), {asking("cpu", "500m")}, &node), "");
  EXPECT_EQ(reason(asking("cpu", "600m"), {asking("cpu", "500m")}, &node),
            "OutOfcpu: Pod was rejected: Node didn't have enough resource: cpu, requested: 600, used: 500, capacity: "
            "1000");
  EXPECT_EQ(reason(Pod(), {Pod(), Pod(), Pod()}, &node),
            "OutOfpods: Pod was rejected: Node didn't have enough resource: pods, requested: 1, used: 3, capacity: 3");
  EXPECT_EQ(reason(asking("example.com/dongle", "1"), {}, &node), "") << "nothing is known of it";
  Pod picky;
  picky.spec.node_selector.insert_or_assign("disk", "hdd");
  EXPECT_EQ(reason(picky, {}, &node).substr(0, 13), "NodeAffinity:");
  picky.spec.node_selector.insert_or_assign("disk", "ssd");
  EXPECT_EQ(reason(picky, {}, &node), "");
}

TEST(Refusal, PodsForAnotherOperatingSystem) {
  Pod pod;
  pod.spec.os.emplace().name = "linux";
  EXPECT_EQ(reason(pod, {}), "");
  pod.spec.os->name = "windows";
  EXPECT_EQ(reason(pod, {}),
            "PodOSNotSupported: Pod was rejected: Failed to admit pod as the OS field doesn't match node OS");
  pod.metadata.labels["kubernetes.io/os"] = "windows";
  EXPECT_EQ(reason(pod, {}),
            "PodOSSelectorNodeLabelDoesNotMatch: Pod was rejected: Failed to admit pod as the `kubernetes.io/os` label "
            "doesn't match node label");
}

TEST(Refusal, WhatTheKernelIsAskedFor) {
  const auto refused = [](const Pod& pod, bool apparmor = false) {
    const auto why = kernel_refusal(pod, apparmor);
    return why ? why->reason + ": " + why->status_message() : "";
  };
  Pod pod;
  EXPECT_EQ(refused(pod), "");
  auto& sysctl = pod.spec.security_context.emplace().sysctls.emplace_back();
  sysctl.name = "net/ipv4/tcp_syncookies";
  EXPECT_EQ(refused(pod), "");
  pod.spec.host_network = true;
  EXPECT_EQ(
      refused(pod),
      "SysctlForbidden: Pod was rejected: forbidden sysctl: \"net.ipv4.tcp_syncookies\" not allowed with host Net "
      "enabled");
  sysctl.name = "kernel.msgmax";
  EXPECT_EQ(refused(pod), "SysctlForbidden: Pod was rejected: forbidden sysctl: \"kernel.msgmax\" not allowlisted");

  pod.spec.security_context->sysctls.clear();
  auto& container = pod.spec.containers.emplace_back();
  container.name = "main";
  pod.spec.security_context->app_armor_profile.emplace().type = "RuntimeDefault";
  EXPECT_EQ(refused(pod), "AppArmor: Pod was rejected: Cannot enforce AppArmor: AppArmor is not enabled on the host");
  EXPECT_EQ(refused(pod, true), "");
  container.security_context.emplace().app_armor_profile.emplace().type = "Unconfined";
  EXPECT_EQ(refused(pod), "");
}

TEST(Refusal, UnsafeSysctlsNeedPermission) {
  Pod pod;
  pod.spec.security_context.emplace().sysctls.emplace_back().name = "kernel.msgmax";
  EXPECT_FALSE(kernel_refusal(pod, false, {"kernel.msg*"}));
  EXPECT_TRUE(kernel_refusal(pod, false, {"kernel.msg"}));
  pod.spec.host_ipc = true;
  EXPECT_TRUE(kernel_refusal(pod, false, {"kernel.msg*"}));
}

TEST(Refusal, ANoExecuteTaintMustBeTolerated) {
  Node node;
  node.spec.taints.emplace_back().effect = "NoSchedule";
  Pod pod;
  EXPECT_EQ(reason(pod, {}, &node), "");
  node.spec.taints[0].effect = "NoExecute";
  EXPECT_TRUE(reason(pod, {}, &node).starts_with("TaintToleration"));
  pod.spec.tolerations.emplace_back().operator_ = "Exists";
  EXPECT_EQ(reason(pod, {}, &node), "");
}

TEST(Refusal, ImageVolumesNeedARuntimeThatMountsThem) {
  Pod pod;
  auto& volume = pod.spec.volumes.emplace_back();
  volume.name = "model";
  volume.volume_source.image.emplace();
  auto& mount = pod.spec.init_containers.emplace_back().volume_mounts.emplace_back();
  mount.name = "model";
  cri::RuntimeFeatures features;
  features.image_sub_paths = false;
  EXPECT_FALSE(runtime_refusal(pod, features));
  mount.sub_path = "weights";
  EXPECT_NE(runtime_refusal(pod, features).value().message.find("containerd 2.2"), std::string::npos);
  features.image_volumes = false;
  EXPECT_NE(runtime_refusal(pod, features).value().message.find("containerd 2.1"), std::string::npos);
}

TEST(Refusal, UnderPressure) {
  Pod best_effort, burstable = asking("cpu", "1"), critical;
  critical.spec.priority = kCriticalPriority;
  EXPECT_EQ(pressure_refusal(best_effort, {.memory = true})->status_message(),
            "Pod was rejected: The node had condition: [MemoryPressure]. ");
  EXPECT_FALSE(pressure_refusal(burstable, {.memory = true}));
  EXPECT_TRUE(pressure_refusal(burstable, {.disk = true}));
  EXPECT_FALSE(pressure_refusal(critical, {.disk = true}));
  // The annotation alone does not make a pod of the API static.
  best_effort.metadata.annotations["kubernetes.io/config.source"] = "file";
  best_effort.metadata.resource_version = "1";
  EXPECT_TRUE(pressure_refusal(best_effort, {.disk = true}));
}

TEST(Preemption, EndsAsFewAndAsLowlyPodsAsSuffice) {
  Node node;
  node.status.allocatable["cpu"] = Quantity::of(4);
  const auto running = [](const char* cpu, int32_t priority = 0) {
    Pod pod = asking("cpu", cpu);
    pod.spec.priority = priority;
    return std::make_shared<const Pod>(pod);
  };
  const PodPointer system = running("1", kCriticalPriority), large = running("2"), small = running("1");
  using Pods = std::vector<PodPointer>;
  EXPECT_EQ(victims_for(*running("1", kCriticalPriority), {small, system, large}, node), Pods{small});
  EXPECT_EQ(victims_for(*running("2", kCriticalPriority), {small, system, large}, node), Pods{large});
  EXPECT_EQ(victims_for(*running("4", kCriticalPriority), {small, system, large}, node), Pods{});
}

TEST(Refusal, ConcernsWhatHasNotStarted) {
  Pod pod;
  EXPECT_TRUE(awaits_admission(pod));
  pod.status.phase = "Running";
  EXPECT_FALSE(awaits_admission(pod));
  pod.status.phase = "Pending";
  pod.status.start_time = api::Time::from_unix(1);
  EXPECT_FALSE(awaits_admission(pod));
}

}  // namespace
}  // namespace trireme::kubelet
