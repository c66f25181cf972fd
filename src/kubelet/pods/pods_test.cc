#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstdlib>
#include <filesystem>

#include "api/conditions.h"
#include "kubelet/cri/labels.h"
#include "kubelet/eviction/disk_limits.h"
#include "kubelet/pods/actions.h"
#include "kubelet/pods/container_runner.h"
#include "kubelet/pods/status.h"
#include "kubelet/spec/container_config.h"
#include "kubelet/spec/environment.h"
#include "kubelet/spec/resources.h"
#include "kubelet/support/backoff.h"
#include "linux/file.h"
#include "support/virtual_clock.h"

namespace trireme::kubelet {
namespace {

using std::chrono::minutes;
using std::chrono::seconds;
using testing::ElementsAre;

Pod make_pod(const std::string& restart_policy = "Always") {
  Pod pod;
  pod.metadata.name = "redis";
  pod.metadata.namespace_ = "shop";
  pod.metadata.uid = "u1";
  pod.spec.restart_policy = restart_policy;
  auto& container = pod.spec.containers.emplace_back();
  container.name = "main";
  container.image = "redis";
  return pod;
}

Quantity quantity(const char* text) { return *Quantity::parse(text); }

TEST(Expand, ReplacesKnownNamesOnly) {
  const Variables variables{{"A", "1"}, {"B", "$(A)"}};
  const std::pair<const char*, const char*> rows[] = {
      {"plain", "plain"}, {"$(A)", "1"},  {"x$(A)y", "x1y"}, {"$$(A)", "$(A)"}, {"$(C)", "$(C)"}, {"$A", "$A"},
      {"$", "$"},         {"$(A", "$(A"}, {"$(B)", "$(A)"},  {"$$$(A)", "$1"},  {"$()", "$()"},   {"a$$", "a$"},
  };
  for (const auto& [text, expected] : rows) EXPECT_EQ(expand(text, variables, 100), expected) << text;
}

std::shared_ptr<const api::corev1::Service> service(const char* ns, const char* name, const char* ip) {
  api::corev1::Service result;
  result.metadata.namespace_ = ns;
  result.metadata.name = name;
  result.spec.cluster_ip = ip;
  auto& port = result.spec.ports.emplace_back();
  port.name = "p-1";
  port.port = 6379;
  port.protocol = "TCP";
  return std::make_shared<api::corev1::Service>(result);
}

TEST(ServiceEnvironment, HasTheDockerLinkForm) {
  std::vector services{service("shop", "redis-master", "10.0.0.11"), service("other", "hidden", "10.0.0.12"),
                       service("default", "kubernetes", "10.0.0.1"), service("shop", "headless", "None")};
  auto variables = service_environment(services, "shop", true);
  EXPECT_EQ(variables["REDIS_MASTER_SERVICE_HOST"], "10.0.0.11");
  EXPECT_EQ(variables["REDIS_MASTER_SERVICE_PORT"], "6379");
  EXPECT_EQ(variables["REDIS_MASTER_SERVICE_PORT_P_1"], "6379");
  EXPECT_EQ(variables["REDIS_MASTER_PORT"], "tcp://10.0.0.11:6379");
  EXPECT_EQ(variables["REDIS_MASTER_PORT_6379_TCP"], "tcp://10.0.0.11:6379");
  EXPECT_EQ(variables["REDIS_MASTER_PORT_6379_TCP_PROTO"], "tcp");
  EXPECT_EQ(variables["REDIS_MASTER_PORT_6379_TCP_PORT"], "6379");
  EXPECT_EQ(variables["REDIS_MASTER_PORT_6379_TCP_ADDR"], "10.0.0.11");
  EXPECT_EQ(variables["KUBERNETES_SERVICE_HOST"], "10.0.0.1");
  EXPECT_FALSE(variables.contains("HIDDEN_SERVICE_HOST"));
  EXPECT_FALSE(variables.contains("HEADLESS_SERVICE_HOST"));
  auto without = service_environment(services, "shop", false);
  EXPECT_FALSE(without.contains("REDIS_MASTER_SERVICE_HOST"));
  EXPECT_TRUE(without.contains("KUBERNETES_SERVICE_HOST"));
}

TEST(Environment, ResolvesInOrderAndFromReferences) {
  Pod pod = make_pod();
  pod.metadata.labels["app"] = "cache";
  auto& container = pod.spec.containers[0];
  auto add = [&](const char* name, const char* value) -> api::corev1::EnvVar& {
    auto& variable = container.env.emplace_back();
    variable.name = name;
    variable.value = value;
    return variable;
  };
  container.env_from.emplace_back().prefix = "P_";
  container.env_from[0].config_map_ref.emplace().local_object_reference.name = "map";
  add("FIRST", "1");
  add("SECOND", "$(FIRST)-$(P_KEY)-$(SVC)-$(LATER)");
  add("LATER", "x");
  add("LABEL", "").value_from.emplace().field_ref.emplace().field_path = "metadata.labels['app']";
  add("CPU", "").value_from.emplace().resource_field_ref.emplace().resource = "limits.cpu";
  auto& missing = add("MISSING", "").value_from.emplace().secret_key_ref.emplace();
  missing.local_object_reference.name = "none";
  missing.key = "k";
  missing.optional = true;
  EnvironmentSources sources;
  sources.config_map = [](std::string_view) -> Result<std::shared_ptr<const api::corev1::ConfigMap>> {
    auto map = std::make_shared<api::corev1::ConfigMap>();
    map->data["KEY"] = "from-map";
    return std::shared_ptr<const api::corev1::ConfigMap>(map);
  };
  sources.secret = [](std::string_view) -> Result<std::shared_ptr<const api::corev1::Secret>> {
    return Status::not_found("secret \"none\" not found");
  };
  DownwardContext context;
  context.allocatable_milli_cpu = 1500;
  auto result = make_environment(pod, container, {{"SVC", "s"}, {"FIRST", "shadowed"}}, context, sources, 1000);
  ASSERT_TRUE(result.ok()) << result.status().to_string();
  std::map<std::string, std::string> values;
  for (const auto& variable : *result) values[variable.name] = variable.value;
  EXPECT_EQ(values["P_KEY"], "from-map");
  EXPECT_EQ(values["SECOND"], "1-from-map-s-$(LATER)");
  EXPECT_EQ(values["LABEL"], "cache");
  EXPECT_EQ(values["CPU"], "2");
  EXPECT_EQ(values["SVC"], "s");
  EXPECT_EQ(values["FIRST"], "1");
  EXPECT_FALSE(values.contains("MISSING"));

  container.env.back().value_from->secret_key_ref->optional = false;
  result = make_environment(pod, container, {}, context, sources, 1000);
  ASSERT_FALSE(result.ok());
  EXPECT_EQ(result.status().message(), "secret \"none\" not found");
}

TEST(Resources, QosClassAndKernelNumbers) {
  Pod pod = make_pod();
  EXPECT_EQ(qos_class(pod), QosClass::kBestEffort);
  EXPECT_EQ(oom_score_adjust(pod, pod.spec.containers[0], 1000), 1000);
  auto& resources = pod.spec.containers[0].resources;
  resources.requests["cpu"] = quantity("250m");
  EXPECT_EQ(qos_class(pod), QosClass::kBurstable);
  resources.limits["cpu"] = quantity("500m");
  resources.limits["memory"] = quantity("100Mi");
  resources.requests["memory"] = quantity("50Mi");
  EXPECT_EQ(qos_class(pod), QosClass::kBurstable);
  EXPECT_EQ(oom_score_adjust(pod, pod.spec.containers[0], uint64_t{200} << 20), 750);
  EXPECT_EQ(oom_score_adjust(pod, pod.spec.containers[0], uint64_t{300} << 20), 834);  // The share is rounded down.
  api::corev1::Container sidecar;
  sidecar.restart_policy = "Always";
  EXPECT_EQ(oom_score_adjust(pod, sidecar, uint64_t{200} << 20), 750);
  cri::Resources made = container_resources(pod, pod.spec.containers[0], uint64_t{1} << 30, true);
  EXPECT_EQ(made.cpu_shares, 256);
  EXPECT_EQ(made.cpu_quota, 50'000);
  EXPECT_EQ(made.cpu_period, 100'000);
  EXPECT_EQ(made.memory_limit_bytes, 100 << 20);
  EXPECT_EQ(made.unified["memory.oom.group"], "1");
  EXPECT_EQ(*pod_limits(pod).memory_bytes, 100 << 20);
  EXPECT_EQ(pod_cgroup("", pod), "/kubepods/burstable/podu1");
  resources.requests = resources.limits;
  EXPECT_EQ(qos_class(pod), QosClass::kGuaranteed);
  EXPECT_EQ(pod_cgroup("/test", pod), "/test/kubepods/podu1");
  EXPECT_EQ(milli_cpu_to_shares(0), 2u);
  EXPECT_EQ(milli_cpu_to_shares(1), 2u);
  EXPECT_EQ(milli_cpu_to_quota(1), 1000);
}

TEST(Resources, AVolumeInMemoryIsNoLargerThanItsPodMayBe) {
  Pod pod = make_pod();
  api::corev1::EmptyDirVolumeSource source;
  EXPECT_EQ(memory_volume_size(pod, source, 0), 0u);
  EXPECT_EQ(memory_volume_size(pod, source, 1 << 30), 1u << 30);
  pod.spec.containers[0].resources.limits["memory"] = quantity("64Mi");
  EXPECT_EQ(memory_volume_size(pod, source, 1 << 30), 64u << 20);
  source.size_limit = quantity("128Mi");
  EXPECT_EQ(memory_volume_size(pod, source, 1 << 30), 64u << 20);
  source.size_limit = quantity("16Mi");
  EXPECT_EQ(memory_volume_size(pod, source, 1 << 30), 16u << 20);
  pod.spec.containers.emplace_back().name = "unlimited";
  source.size_limit.reset();
  EXPECT_EQ(memory_volume_size(pod, source, 1 << 30), 1u << 30);
}

TEST(Eviction, KnowsWhichLimitOfTheDiskIsPassed) {
  Pod pod = make_pod();
  pod.spec.containers.emplace_back().name = "second";
  auto& volume = pod.spec.volumes.emplace_back();
  volume.name = "scratch";
  volume.volume_source.empty_dir.emplace().size_limit = quantity("1Ki");
  const auto told = [&](const DiskUse& use) {
    const auto failure = over_disk_limit(pod, use);
    return failure ? failure->message : "";
  };
  const DiskUse much{{{"scratch", 1000}}, {{"main", 1500}, {"second", 600}}};
  EXPECT_EQ(told(much), "");
  EXPECT_EQ(told({{{"scratch", 1025}}, {}}), "Usage of EmptyDir volume \"scratch\" exceeds the limit \"1Ki\". ");
  pod.spec.containers[0].resources.limits["ephemeral-storage"] = quantity("1Ki");
  pod.spec.containers[1].resources.limits["ephemeral-storage"] = quantity("2Ki");
  EXPECT_EQ(told(much), "Pod ephemeral local storage usage exceeds the total limit of containers 3Ki. ");
  EXPECT_EQ(told({{}, {{"main", 1500}, {"second", 600}}}),
            "Container main exceeded its local ephemeral storage limit \"1Ki\". ");
  EXPECT_EQ(told({{}, {{"main", 600}, {"second", 1500}}}), "");
}

TEST(Dns, FollowsThePolicy) {
  NodeContext node;
  node.cluster_dns = {"10.96.0.10"};
  node.cluster_domain = "cluster.local";
  node.host_dns = parse_resolv_conf("# comment\nnameserver 9.9.9.9\nsearch home.example\noptions edns0 trust-ad\n");
  Pod pod = make_pod();
  cri::DnsConfig dns = pod_dns(pod, node);
  EXPECT_THAT(dns.servers, ElementsAre("10.96.0.10"));
  EXPECT_THAT(dns.searches,
              ElementsAre("shop.svc.cluster.local", "svc.cluster.local", "cluster.local", "home.example"));
  EXPECT_THAT(dns.options, ElementsAre("ndots:5"));
  pod.spec.host_network = true;
  EXPECT_THAT(pod_dns(pod, node).servers, ElementsAre("9.9.9.9"));
  pod.spec.dns_policy = "ClusterFirstWithHostNet";
  EXPECT_THAT(pod_dns(pod, node).servers, ElementsAre("10.96.0.10"));
  pod.spec.dns_policy = "None";
  auto& config = pod.spec.dns_config.emplace();
  config.nameservers = {"1.2.3.4"};
  config.options.emplace_back().name = "ndots";
  config.options[0].value = "2";
  EXPECT_THAT(pod_dns(pod, node).servers, ElementsAre("1.2.3.4"));
  EXPECT_THAT(pod_dns(pod, node).options, ElementsAre("ndots:2"));
}

TEST(Dns, LimitsAreKeptAndTold) {
  NodeContext node;
  node.cluster_domain = "cluster.local";
  Pod pod = make_pod();
  pod.metadata.uid = "u1";
  std::vector<DnsWarning> warnings;
  EXPECT_TRUE(pod_dns(pod, node, &warnings).servers.empty());
  ASSERT_EQ(warnings.size(), 1u);
  EXPECT_EQ(warnings[0].reason, "MissingClusterDNS");
  EXPECT_THAT(warnings[0].message, testing::EndsWith("Falling back to \"Default\" policy."));

  warnings.clear();
  node.cluster_dns = {"10.96.0.10"};
  auto& config = pod.spec.dns_config.emplace();
  config.nameservers = {"10.96.0.10", "1.1.1.1", "2.2.2.2", "3.3.3.3"};
  config.searches = {std::string(254, 'x'), "short.example"};
  config.options.emplace_back().name = "rotate";
  config.options[0].value = "";
  const cri::DnsConfig dns = pod_dns(pod, node, &warnings);
  EXPECT_THAT(dns.servers, ElementsAre("10.96.0.10", "1.1.1.1", "2.2.2.2"));
  EXPECT_THAT(dns.searches,
              ElementsAre("shop.svc.cluster.local", "svc.cluster.local", "cluster.local", "short.example"));
  EXPECT_THAT(dns.options, ElementsAre("ndots:5", "rotate"));
  ASSERT_EQ(warnings.size(), 2u);
  EXPECT_EQ(warnings[0].message,
            "Nameserver limits were exceeded, some nameservers have been omitted, the applied nameserver line is: "
            "10.96.0.10 1.1.1.1 2.2.2.2");
  EXPECT_EQ(warnings[1].message,
            "Search Line limits were exceeded, some search paths have been omitted, the applied search line is: "
            "shop.svc.cluster.local svc.cluster.local cluster.local short.example");

  warnings.clear();
  config.nameservers.clear();
  config.searches.clear();
  for (int i = 0; i < 40; ++i) config.searches.push_back(fmt::format("{:0>100}", i));
  size_t length = 0;
  for (const std::string& search : pod_dns(pod, node, &warnings).searches) length += search.size() + 1;
  EXPECT_LE(length, 2049u);
  EXPECT_GT(length, 1900u);
  EXPECT_EQ(warnings.size(), 1u);
}

TEST(Dns, ReadsResolvConf) {
  const auto dns = parse_resolv_conf("search a.example. b.example .\nnameserver 1.1.1.1 # x\n");
  EXPECT_THAT(dns.searches, ElementsAre("a.example", "b.example"));
  EXPECT_THAT(dns.servers, ElementsAre("1.1.1.1"));
}

TEST(Dns, AResolverOfTheHostAloneIsPassedOver) {
  char folder[] = "/tmp/trireme-dns-XXXXXX";
  ASSERT_NE(::mkdtemp(folder), nullptr);
  const auto file = [&](const char* name, std::string_view text) {
    std::string path = std::string(folder) + "/" + name;
    EXPECT_TRUE(linux::write_file(path, text).ok());
    return path;
  };
  const std::string stub = file("stub", "nameserver 127.0.0.53\noptions edns0\nsearch home\n");
  const std::string mixed = file("mixed", "nameserver 127.0.0.1\nnameserver 9.9.9.9\n");
  const std::string behind = file("behind", "nameserver 192.0.2.1\nsearch home\n");
  EXPECT_THAT(read_host_dns(stub, behind).servers, ElementsAre("192.0.2.1"));
  EXPECT_THAT(read_host_dns(stub, "").servers, ElementsAre("127.0.0.53"));
  EXPECT_THAT(read_host_dns(stub, behind + "-not").servers, ElementsAre("127.0.0.53"));
  EXPECT_THAT(read_host_dns(mixed, behind).servers, ElementsAre("127.0.0.1", "9.9.9.9"));
  std::filesystem::remove_all(folder);
}

TEST(Names, AFullHostNameMustFitTheKernel) {
  Pod pod = make_pod();
  pod.spec.subdomain = "sub";
  pod.spec.hostname = std::string(40, 'h');
  EXPECT_TRUE(check_host_name(pod, "cluster.local").ok());
  pod.spec.set_hostname_as_fqdn = true;
  EXPECT_THAT(check_host_name(pod, "cluster.local").message(),
              testing::HasSubstr("is too long (64 characters is the max, 67 characters requested)"));
  pod.spec.hostname = "h";
  EXPECT_TRUE(check_host_name(pod, "cluster.local").ok());
  EXPECT_EQ(make_sandbox_config(pod, 0, {}).hostname, "h.sub.shop.svc.");
}

TEST(ContainerConfig, SecurityContextsMerge) {
  Pod pod = make_pod();
  auto& pod_context = pod.spec.security_context.emplace();
  pod_context.run_as_user = 1000;
  pod_context.fs_group = 2000;
  auto& own = pod.spec.containers[0].security_context.emplace();
  own.run_as_group = 3000;
  own.allow_privilege_escalation = false;
  own.capabilities.emplace().drop = {"ALL"};
  pod.spec.containers[0].command = {"run", "$(X)"};
  ContainerInputs inputs{pod, pod.spec.containers[0], 2, "s", {}, "sha256:1", {{"X", "y"}}, {}, {}};
  auto config = make_container_config(inputs, {});
  ASSERT_TRUE(config.ok());
  EXPECT_EQ(config->security.run_as_user, 1000);
  EXPECT_EQ(config->security.run_as_group, 3000);
  EXPECT_THAT(config->security.supplemental_groups, ElementsAre(2000));
  EXPECT_TRUE(config->security.no_new_privileges);
  EXPECT_THAT(config->security.drop_capabilities, ElementsAre("ALL"));
  EXPECT_THAT(config->security.masked_paths, testing::Contains("/proc/interrupts"));
  EXPECT_THAT(config->command, ElementsAre("run", "y"));
  EXPECT_EQ(config->log_path, "main/2.log");
  EXPECT_EQ(config->annotations[std::string(labels::kRestartCount)], "2");

  own.run_as_non_root = true;
  own.run_as_user = 0;
  EXPECT_FALSE(make_container_config(inputs, {}).ok());
  own.run_as_user.reset();
  pod_context.run_as_user.reset();
  inputs.image.username = "redis";
  auto unverifiable = make_container_config(inputs, {});
  ASSERT_FALSE(unverifiable.ok());
  EXPECT_THAT(unverifiable.status().message(), testing::HasSubstr("non-numeric user (redis)"));
  inputs.image.uid = 999;
  EXPECT_TRUE(make_container_config(inputs, {}).ok());
}

TEST(ContainerConfig, AGroupNeverComesWithoutAUser) {
  Pod pod = make_pod();
  pod.spec.containers[0].security_context.emplace().run_as_group = 3000;
  ContainerInputs inputs{pod, pod.spec.containers[0], 0, "s", {}, "sha256:1", {}, {}, {}};
  EXPECT_EQ(make_container_config(inputs, {})->security.run_as_user, 0);
  inputs.image.username = "redis";
  EXPECT_FALSE(make_container_config(inputs, {})->security.run_as_user);
  EXPECT_EQ(make_container_config(inputs, {})->security.run_as_username, "redis");
}

TEST(ContainerConfig, LabelsOfSecurityModules) {
  Pod pod = make_pod();
  ContainerInputs inputs{pod, pod.spec.containers[0], 0, "s", {}, "sha256:1", {}, {}, {}};
  EXPECT_FALSE(make_container_config(inputs, {})->security.apparmor) << "the runtime's to choose";
  auto& context = pod.spec.security_context.emplace();
  context.app_armor_profile.emplace().type = "RuntimeDefault";
  context.se_linux_options.emplace().level = "s0:c1";
  context.sysctls.emplace_back().name = "net/ipv4/tcp_rmem";
  EXPECT_EQ(make_container_config(inputs, {})->security.apparmor->type, cri::SecurityProfile::Type::kRuntimeDefault);
  EXPECT_EQ(make_container_config(inputs, {})->security.selinux->level, "s0:c1");
  EXPECT_EQ(make_sandbox_config(pod, 0, {}).security.selinux->level, "s0:c1");
  EXPECT_TRUE(make_sandbox_config(pod, 0, {}).sysctls.contains("net.ipv4.tcp_rmem"));
  pod.metadata.annotations["container.apparmor.security.beta.kubernetes.io/main"] = "localhost/old";
  EXPECT_EQ(make_container_config(inputs, {})->security.apparmor->localhost_ref, "old");
  auto& own = pod.spec.containers[0].security_context.emplace();
  own.app_armor_profile.emplace().type = "Localhost";
  own.app_armor_profile->localhost_profile = "strict";
  own.se_linux_options.emplace().type = "spc_t";
  const auto config = make_container_config(inputs, {});
  EXPECT_EQ(config->security.apparmor->localhost_ref, "strict");
  EXPECT_EQ(config->security.selinux->type, "spc_t");
  EXPECT_EQ(config->security.selinux->level, "");
}

TEST(BackoffTest, DoublesAndForgets) {
  auto clock = std::make_shared<test::VirtualClock>();
  Backoff backoff(clock, seconds(10), minutes(5));
  WallTime ended = clock->now();
  EXPECT_EQ(backoff.remaining("a", ended), Duration::zero());
  std::vector<int64_t> delays;
  for (int i = 0; i < 7; ++i) {
    backoff.next("a", ended);
    delays.push_back(std::chrono::duration_cast<seconds>(backoff.delay("a")).count());
    ended = clock->now();
    EXPECT_EQ(backoff.remaining("a", ended), backoff.delay("a"));
    clock->advance(backoff.delay("a"));
    EXPECT_EQ(backoff.remaining("a", ended), Duration::zero());
  }
  EXPECT_THAT(delays, ElementsAre(10, 20, 40, 80, 160, 300, 300));
  clock->advance(minutes(11));
  EXPECT_EQ(backoff.remaining("a", clock->now()), Duration::zero());
  backoff.next("a", clock->now());
  EXPECT_EQ(backoff.delay("a"), Duration(seconds(10)));
}

/// A runtime's view with one ready sandbox.
class RuntimeView {
 public:
  RuntimeView() {
    cri::SandboxStatus sandbox;
    sandbox.id = "s1";
    sandbox.state = cri::SandboxState::kReady;
    sandbox.ips = {"10.1.1.1"};
    pod.sandboxes.push_back(sandbox);
  }
  RuntimeView& add(const Container& container, cri::ContainerState state, int exit_code = 0, uint32_t attempt = 0) {
    cri::ContainerStatus status;
    status.id = container.name + std::to_string(attempt);
    status.name = container.name;
    status.sandbox_id = "s1";
    status.state = state;
    status.exit_code = exit_code;
    status.attempt = attempt;
    status.reason = exit_code == 0 ? "Completed" : "Error";
    status.annotations[std::string(labels::kHash)] = container_hash(container);
    status.started_at = 1'700'000'000'000'000'000;
    status.finished_at = state == cri::ContainerState::kExited ? 1'700'000'001'000'000'000 : 0;
    pod.containers.insert(pod.containers.begin(), status);
    return *this;
  }
  RuntimePod pod;
};

std::vector<std::string> names(const std::vector<const Container*>& containers) {
  std::vector<std::string> result;
  for (const Container* container : containers) result.push_back(container->name);
  return result;
}

TEST(Actions, FollowTheRestartPolicy) {
  struct Row {
    const char* policy;
    int exit_code;
    bool start;
    bool finished;
  };
  for (const Row& row :
       {Row{"Always", 0, true, false}, Row{"Always", 1, true, false}, Row{"OnFailure", 0, false, true},
        Row{"OnFailure", 1, true, false}, Row{"Never", 0, false, true}, Row{"Never", 1, false, true}}) {
    Pod pod = make_pod(row.policy);
    RuntimeView view;
    view.add(pod.spec.containers[0], cri::ContainerState::kExited, row.exit_code);
    PodActions actions = compute_actions(pod, view.pod, {});
    EXPECT_EQ(!actions.start.empty(), row.start) << row.policy << row.exit_code;
    EXPECT_EQ(actions.finished, row.finished) << row.policy << row.exit_code;
  }
}

TEST(Actions, PolicyNeverStartsNoContainerTwice) {
  using enum cri::ContainerState;
  for (const bool is_init : {false, true}) {
    for (const auto sandbox : {cri::SandboxState::kReady, cri::SandboxState::kNotReady}) {
      for (const auto state : {kCreated, kRunning, kExited, kUnknown}) {
        SCOPED_TRACE(
            fmt::format("init {}, sandbox {}, state {}", is_init, static_cast<int>(sandbox), static_cast<int>(state)));
        Pod pod = make_pod("Never");
        if (is_init) pod.spec.init_containers.emplace_back().name = "init";
        const Container& container = is_init ? pod.spec.init_containers[0] : pod.spec.containers[0];
        RuntimeView view;
        view.add(container, state, 255).pod.sandboxes[0].state = sandbox;
        EXPECT_EQ(compute_actions(pod, view.pod, {}).start.size(), state == kCreated ? 1U : 0U);
        auto& reported = (is_init ? pod.status.init_container_statuses : pod.status.container_statuses).emplace_back();
        reported.name = container.name;
        reported.container_id = "containerd://" + container.name + "0";
        reported.state.running.emplace();
        EXPECT_TRUE(compute_actions(pod, view.pod, {}).start.empty());
        pod.spec.restart_policy = "OnFailure";
        const bool continues = state == kRunning && sandbox == cri::SandboxState::kReady;
        EXPECT_EQ(compute_actions(pod, view.pod, {}).start.empty(), continues);
      }
    }
  }
}

TEST(Actions, NewPodGetsASandboxAndItsFirstInitContainer) {
  Pod pod = make_pod();
  for (const char* name : {"one", "two"}) pod.spec.init_containers.emplace_back().name = name;
  PodActions actions = compute_actions(pod, {}, {});
  EXPECT_TRUE(actions.create_sandbox);
  EXPECT_FALSE(actions.stop_sandboxes);
  EXPECT_THAT(names(actions.start), ElementsAre("one"));

  RuntimeView view;
  view.add(pod.spec.init_containers[0], cri::ContainerState::kExited, 0);
  EXPECT_THAT(names(compute_actions(pod, view.pod, {}).start), ElementsAre("two"));
  view.add(pod.spec.init_containers[1], cri::ContainerState::kRunning);
  EXPECT_TRUE(compute_actions(pod, view.pod, {}).start.empty());
}

TEST(Actions, SidecarsStartBeforeAndStay) {
  Pod pod = make_pod("Never");
  auto& sidecar = pod.spec.init_containers.emplace_back();
  sidecar.name = "sidecar";
  sidecar.restart_policy = "Always";
  RuntimeView view;
  EXPECT_THAT(names(compute_actions(pod, view.pod, {}).start), ElementsAre("sidecar"));
  view.add(sidecar, cri::ContainerState::kRunning);
  EXPECT_THAT(names(compute_actions(pod, view.pod, {}).start), ElementsAre("main"));
  view.add(pod.spec.containers[0], cri::ContainerState::kExited, 0);
  EXPECT_TRUE(compute_actions(pod, view.pod, {}).finished);
}

TEST(Actions, ReplacesWhatChangedOrFailedItsProbe) {
  Pod pod = make_pod();
  RuntimeView view;
  view.add(pod.spec.containers[0], cri::ContainerState::kRunning);
  ProbeResults probes;
  EXPECT_TRUE(compute_actions(pod, view.pod, probes).kill.empty());
  probes.set("main0", ProbeKind::kLiveness, false);
  PodActions actions = compute_actions(pod, view.pod, probes);
  ASSERT_EQ(actions.kill.size(), 1u);
  EXPECT_EQ(actions.kill[0].message, "Container main failed liveness probe, will be restarted");
  EXPECT_THAT(names(actions.start), ElementsAre("main"));
  probes.set("main0", ProbeKind::kLiveness, true);
  pod.spec.containers[0].image = "redis:8";
  EXPECT_EQ(compute_actions(pod, view.pod, probes).kill.size(), 1u);
}

TEST(Actions, PolicyNeverStartsANewImageButNotAfterAFailedProbe) {
  Pod pod = make_pod();
  pod.spec.restart_policy = "Never";
  RuntimeView view;
  view.add(pod.spec.containers[0], cri::ContainerState::kRunning);
  ProbeResults probes;
  probes.set("main0", ProbeKind::kLiveness, false);
  EXPECT_TRUE(compute_actions(pod, view.pod, probes).start.empty());
  pod.spec.containers[0].image = "redis:8";
  EXPECT_THAT(names(compute_actions(pod, view.pod, {}).start), ElementsAre("main"));
}

TEST(Actions, ALostSandboxIsMadeAgainUnlessAllIsDone) {
  Pod pod = make_pod();
  RuntimeView view;
  view.add(pod.spec.containers[0], cri::ContainerState::kExited, 137);
  view.pod.sandboxes[0].state = cri::SandboxState::kNotReady;
  PodActions actions = compute_actions(pod, view.pod, {});
  EXPECT_TRUE(actions.stop_sandboxes);
  EXPECT_TRUE(actions.create_sandbox);
  EXPECT_EQ(actions.sandbox_attempt, 1u);
  view.pod.sandboxes.push_back(view.pod.sandboxes[0]);
  view.pod.sandboxes.back().metadata.attempt = 3;
  EXPECT_EQ(compute_actions(pod, view.pod, {}).sandbox_attempt, 4u) << "the names of all are taken";
  pod.spec.restart_policy = "Never";
  EXPECT_TRUE(compute_actions(pod, view.pod, {}).finished);
}

TEST(Actions, InitContainersRunAgainForANewSandbox) {
  for (const char* policy : {"Always", "OnFailure"}) {
    Pod pod = make_pod(policy);
    pod.spec.init_containers.emplace_back().name = "init";
    RuntimeView view;
    view.add(pod.spec.init_containers[0], cri::ContainerState::kExited, 0);
    view.add(pod.spec.containers[0], cri::ContainerState::kExited, 137);
    view.pod.sandboxes[0].state = cri::SandboxState::kNotReady;
    PodActions actions = compute_actions(pod, view.pod, {});
    EXPECT_TRUE(actions.create_sandbox) << policy;
    EXPECT_THAT(names(actions.start), ElementsAre("init")) << policy;
    view.pod.sandboxes[0].state = cri::SandboxState::kReady;
    view.pod.sandboxes[0].id = "s2";
    EXPECT_THAT(names(compute_actions(pod, view.pod, {}).start), ElementsAre("init")) << policy;
  }
}

struct StatusFixture {
  Pod pod = make_pod();
  RuntimePod runtime;
  std::map<std::string, WaitingReason> waiting;
  std::map<std::string, std::string> messages;
  ProbeResults probes;
  bool terminal = false;
  std::optional<PodFailure> failure;
  bool has_volumes = true;

  api::corev1::PodStatus make() {
    return make_pod_status({pod,
                            runtime,
                            waiting,
                            probes,
                            {"192.168.0.1"},
                            messages,
                            "containerd",
                            terminal,
                            failure,
                            test::VirtualClock::kDefaultStart,
                            /*recursive_read_only=*/false,
                            has_volumes});
  }
};

TEST(InterruptedStarts, DoNotFinishAPodWhoseContainerHasYetToRun) {
  using enum cri::ContainerState;
  for (const auto& [earlier, exit_code, phase] :
       {std::tuple{kCreated, 0, "Pending"}, {kCreated, 128, "Pending"}, {kExited, 128, "Running"}}) {
    StatusFixture given;
    given.pod = make_pod("Never");
    RuntimeView view;
    given.runtime = view.add(given.pod.spec.containers[0], kCreated, 0).pod;
    cri::ContainerStatus& first = given.runtime.containers.emplace_back();
    first.id = "first";
    first.name = "main";
    first.state = earlier;
    first.exit_code = exit_code;
    EXPECT_EQ(given.make().phase, phase) << exit_code;
  }
}

std::string condition(const api::corev1::PodStatus& status, std::string_view type) {
  const auto* found = api::find_condition(status.conditions, type);
  return found == nullptr ? "" : found->status + (found->reason.empty() ? "" : "/" + found->reason);
}

TEST(PodStatus, AnEphemeralContainerThatTheRuntimeLostHasEnded) {
  StatusFixture fixture;
  fixture.runtime = RuntimeView().add(fixture.pod.spec.containers[0], cri::ContainerState::kRunning).pod;
  fixture.pod.spec.ephemeral_containers.emplace_back().ephemeral_container_common.name = "debugger";
  EXPECT_THAT(names(compute_actions(fixture.pod, fixture.runtime, {}).start), ElementsAre("debugger"));
  auto& before = fixture.pod.status.ephemeral_container_statuses.emplace_back();
  before.name = "debugger";
  before.container_id = "containerd://lost";
  before.state.running.emplace();
  EXPECT_THAT(names(compute_actions(fixture.pod, fixture.runtime, {}).start), ElementsAre());
  const auto status = fixture.make().ephemeral_container_statuses.at(0);
  ASSERT_TRUE(status.state.terminated);
  EXPECT_EQ(status.state.terminated->reason, "ContainerStatusUnknown");
}

TEST(PodStatus, OfANewPod) {
  StatusFixture fixture;
  auto status = fixture.make();
  EXPECT_EQ(status.phase, "Pending");
  EXPECT_EQ(status.container_statuses[0].state.waiting->reason, "ContainerCreating");
  EXPECT_EQ(condition(status, "Ready"), "False/ContainersNotReady");
  EXPECT_EQ(condition(status, "PodReadyToStartContainers"), "False");
  EXPECT_EQ(condition(status, "Initialized"), "True");
  EXPECT_EQ(status.host_ip, "192.168.0.1");
}

TEST(PodStatus, IsNotReadyToStartContainersWithoutItsVolumes) {
  StatusFixture fixture;
  fixture.runtime = RuntimeView().pod;
  fixture.has_volumes = false;
  EXPECT_EQ(condition(fixture.make(), "PodReadyToStartContainers"), "False");
  fixture.has_volumes = true;
  fixture.pod.status = fixture.make();
  EXPECT_EQ(condition(fixture.pod.status, "PodReadyToStartContainers"), "True");
  fixture.has_volumes = false;
  EXPECT_EQ(condition(fixture.make(), "PodReadyToStartContainers"), "True") << "after a restart of the kubelet";
}

TEST(PodStatus, OfARunningPod) {
  StatusFixture fixture;
  fixture.runtime = RuntimeView().add(fixture.pod.spec.containers[0], cri::ContainerState::kRunning).pod;
  auto status = fixture.make();
  EXPECT_EQ(status.phase, "Running");
  EXPECT_EQ(status.pod_ip, "10.1.1.1");
  EXPECT_TRUE(status.container_statuses[0].ready);
  EXPECT_EQ(status.container_statuses[0].container_id, "containerd://main0");
  EXPECT_EQ(condition(status, "Ready"), "True");
  fixture.pod.spec.containers[0].readiness_probe.emplace();
  EXPECT_EQ(condition(fixture.make(), "Ready"), "False/ContainersNotReady");
  fixture.probes.set("main0", ProbeKind::kReadiness, true);
  EXPECT_EQ(condition(fixture.make(), "Ready"), "True");
  fixture.pod.spec.readiness_gates.emplace_back().condition_type = "example.com/gate";
  EXPECT_EQ(condition(fixture.make(), "Ready"), "False/ReadinessGatesNotReady");
}

TEST(PodStatus, OfACrashLoop) {
  StatusFixture fixture;
  fixture.runtime = RuntimeView().add(fixture.pod.spec.containers[0], cri::ContainerState::kExited, 3, 2).pod;
  fixture.waiting["main"] = {"CrashLoopBackOff", "back-off 20s"};
  fixture.messages["main2"] = "last words";
  auto status = fixture.make();
  EXPECT_EQ(status.phase, "Running");
  EXPECT_EQ(status.container_statuses[0].state.waiting->reason, "CrashLoopBackOff");
  EXPECT_EQ(status.container_statuses[0].restart_count, 2);
  EXPECT_EQ(status.container_statuses[0].last_state.terminated->exit_code, 3);
  EXPECT_EQ(status.container_statuses[0].last_state.terminated->message, "last words");
}

TEST(PodStatus, KeepsLastWordsWhoseFileIsGone) {
  StatusFixture fixture;
  fixture.pod = make_pod("Never");
  fixture.runtime = RuntimeView().add(fixture.pod.spec.containers[0], cri::ContainerState::kExited, 3).pod;
  fixture.messages["main0"] = "last words";
  fixture.pod.status = fixture.make();
  fixture.messages["main0"] = "";
  EXPECT_EQ(fixture.make().container_statuses[0].state.terminated->message, "last words");
  fixture.runtime.containers[0].id = "another";
  EXPECT_EQ(fixture.make().container_statuses[0].state.terminated->message, "");
}

TEST(PodStatus, ContainersShareTheRoomForLastWords) {
  StatusFixture fixture;
  fixture.pod.spec.containers.resize(4);
  fixture.runtime = RuntimeView().add(fixture.pod.spec.containers[0], cri::ContainerState::kExited, 3).pod;
  fixture.messages["main0"] = std::string(4096, 'a');
  const auto status = fixture.make();
  const auto& statuses = status.container_statuses;
  const auto main = std::ranges::find(statuses, "main", &api::corev1::ContainerStatus::name);
  ASSERT_NE(main, statuses.end());
  EXPECT_EQ(main->state.terminated->message.size(), 3072u);
}

TEST(PodStatus, ARepeatedInitContainerKeepsItsSuccess) {
  StatusFixture fixture;
  fixture.pod = make_pod("OnFailure");
  auto& init = fixture.pod.spec.init_containers.emplace_back();
  init.name = "init";
  fixture.runtime = RuntimeView().add(init, cri::ContainerState::kExited, 0).pod;
  fixture.pod.status = fixture.make();
  fixture.runtime = RuntimeView().add(init, cri::ContainerState::kRunning, 0, 1).pod;
  EXPECT_TRUE(fixture.make().init_container_statuses[0].state.terminated) << "the API takes nothing else";
  fixture.pod.spec.restart_policy = "Always";
  EXPECT_TRUE(fixture.make().init_container_statuses[0].state.running);
  EXPECT_EQ(condition(fixture.make(), "Initialized"), "True");
}

TEST(PodStatus, IsPendingWhileInitContainersRunAgainForANewSandbox) {
  using enum cri::ContainerState;
  StatusFixture fixture;
  auto& init = fixture.pod.spec.init_containers.emplace_back();
  init.name = "init";
  RuntimeView view;
  view.add(init, kExited, 0).add(fixture.pod.spec.containers[0], kExited, 255);
  fixture.runtime = view.pod;
  fixture.pod.status = fixture.make();
  EXPECT_EQ(fixture.pod.status.phase, "Running");
  fixture.runtime = view.add(init, kRunning, 0, 1).pod;
  fixture.runtime.sandboxes[0].id = fixture.runtime.containers[0].sandbox_id = "s2";
  EXPECT_EQ(fixture.make().phase, "Pending");
  fixture.runtime.containers[0].state = kExited;
  EXPECT_EQ(fixture.make().phase, "Running");
}

TEST(PodStatus, AnInitContainerThatWasRemovedBeforeItsEndWasReportedHasCompleted) {
  StatusFixture fixture;
  fixture.pod = make_pod("Never");
  auto& inits = fixture.pod.spec.init_containers;
  for (const char* name : {"init1", "init2"}) inits.emplace_back().name = name;
  fixture.runtime = RuntimeView().add(inits[0], cri::ContainerState::kRunning).pod;
  fixture.pod.status = fixture.make();
  fixture.runtime = RuntimeView().add(inits[1], cri::ContainerState::kRunning).pod;
  const auto status = fixture.make();
  EXPECT_EQ(status.phase, "Pending");
  EXPECT_EQ(status.init_container_statuses[0].state.terminated->reason, "Completed");
}

TEST(PodStatus, ARunningInitContainerIsIncomplete) {
  StatusFixture fixture;
  auto& inits = fixture.pod.spec.init_containers;
  for (const char* name : {"init1", "init2"}) inits.emplace_back().name = name;
  for (const auto state : {cri::ContainerState::kRunning, cri::ContainerState::kExited}) {
    fixture.runtime = RuntimeView().add(inits[0], state, 1).pod;
    const auto status = fixture.make();
    EXPECT_EQ(api::find_condition(status.conditions, "Initialized")->message,
              "containers with incomplete status: [init1 init2]");
    EXPECT_FALSE(status.init_container_statuses[0].ready);
  }
}

TEST(PodStatus, OfFinishedPods) {
  struct Row {
    const char* policy;
    int exit_code;
    bool terminal;
    const char* phase;
  };
  for (const Row& row :
       {Row{"Never", 0, false, "Succeeded"}, Row{"Never", 1, false, "Failed"}, Row{"OnFailure", 1, false, "Running"},
        Row{"Always", 0, false, "Running"}, Row{"Always", 0, true, "Succeeded"}, Row{"Always", 143, true, "Failed"}}) {
    StatusFixture fixture;
    fixture.pod = make_pod(row.policy);
    fixture.terminal = row.terminal;
    fixture.runtime =
        RuntimeView().add(fixture.pod.spec.containers[0], cri::ContainerState::kExited, row.exit_code).pod;
    EXPECT_EQ(fixture.make().phase, row.phase) << row.policy << row.exit_code << row.terminal;
  }
  StatusFixture fixture;
  fixture.failure = PodFailure{"DeadlineExceeded", "too long"};
  auto status = fixture.make();
  EXPECT_EQ(status.phase, "Failed");
  EXPECT_EQ(status.reason, "DeadlineExceeded");
}

TEST(PodStatus, KeepsTransitionTimesAndForeignConditions) {
  StatusFixture fixture;
  auto& before = fixture.pod.status.conditions.emplace_back();
  before.type = "Ready";
  before.status = "False";
  before.last_transition_time = api::Time::from_unix(1000);
  auto& foreign = fixture.pod.status.conditions.emplace_back();
  foreign.type = "example.com/other";
  foreign.status = "True";
  auto status = fixture.make();
  EXPECT_EQ(api::find_condition(status.conditions, "Ready")->last_transition_time, api::Time::from_unix(1000));
  EXPECT_NE(api::find_condition(status.conditions, "example.com/other"), nullptr);
}

TEST(PodLevelResources, AContainerWithoutARequestIsWeightedByThePodsLimit) {
  Pod pod = make_pod();
  pod.spec.resources.emplace().limits["cpu"] = quantity("2");
  EXPECT_EQ(container_resources(pod, pod.spec.containers[0], 1 << 30, true).cpu_shares, 2048);
  pod.spec.containers[0].resources.requests["cpu"] = quantity("250m");
  EXPECT_EQ(container_resources(pod, pod.spec.containers[0], 1 << 30, true).cpu_shares, 256);
}

}  // namespace
}  // namespace trireme::kubelet
