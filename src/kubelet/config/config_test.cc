#include "kubelet/config/config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "api/value.h"
#include "kubelet/config/validation.h"

namespace trireme::kubelet {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

// As kubeadm 1.32 writes it.
constexpr const char* kOfKubeadm = R"(
apiVersion: kubelet.config.k8s.io/v1beta1
authentication:
  anonymous: {enabled: false}
  webhook: {cacheTTL: 0s, enabled: true}
  x509: {clientCAFile: /etc/kubernetes/pki/ca.crt}
authorization:
  mode: Webhook
  webhook: {cacheAuthorizedTTL: 0s, cacheUnauthorizedTTL: 0s}
cgroupDriver: systemd
clusterDNS: [10.96.0.10]
clusterDomain: cluster.local
containerRuntimeEndpoint: ""
cpuManagerReconcilePeriod: 0s
crashLoopBackOff: {}
evictionPressureTransitionPeriod: 0s
fileCheckFrequency: 0s
healthzBindAddress: 127.0.0.1
healthzPort: 10248
httpCheckFrequency: 0s
imageMaximumGCAge: 0s
imageMinimumGCAge: 0s
kind: KubeletConfiguration
logging:
  flushFrequency: 0
  options: {json: {infoBufferSize: "0"}, text: {infoBufferSize: "0"}}
  verbosity: 0
memorySwap: {}
nodeStatusReportFrequency: 0s
nodeStatusUpdateFrequency: 0s
rotateCertificates: true
runtimeRequestTimeout: 0s
shutdownGracePeriod: 0s
shutdownGracePeriodCriticalPods: 0s
staticPodPath: /etc/kubernetes/manifests
streamingConnectionIdleTimeout: 0s
syncFrequency: 0s
volumeStatsAggPeriod: 0s
)";

TEST(KubeletConfiguration, ReadsWhatKubeadmWrites) {
  const auto config = parse_configuration({kOfKubeadm});
  ASSERT_TRUE(config.ok()) << config.status().to_string();
  EXPECT_EQ(config->options.client_ca_file, "/etc/kubernetes/pki/ca.crt");
  EXPECT_THAT(config->options.cluster_dns, ElementsAre("10.96.0.10"));
  EXPECT_EQ(config->options.container_runtime_endpoint, KubeletOptions().container_runtime_endpoint);
  EXPECT_EQ(config->options.node_status_update_frequency, KubeletOptions().node_status_update_frequency);
  EXPECT_THAT(config->without_effect, ElementsAre("rotateCertificates"));
  EXPECT_EQ(config->options.static_pod_path, "/etc/kubernetes/manifests");
  EXPECT_TRUE(validate(config->options).ok());
}

const std::string kConfigHead = "kind: KubeletConfiguration\napiVersion: kubelet.config.k8s.io/v1beta1\n";

TEST(KubeletConfiguration, TakesSettings) {
  const auto config = parse_configuration(
      {kConfigHead + "maxPods: 20\ncontainerLogMaxSize: 5Mi\nevictionHard: {memory.available: 200Mi}\nmemorySwap: "
                     "{swapBehavior: LimitedSwap}\n"
                     "registerWithTaints: [{key: a, value: b, effect: NoSchedule}]\nsystemReserved: {cpu: 1}\n"
                     "reservedMemory: [{numaNode: 1, limits: {memory: 1Gi}}]\n"});
  ASSERT_TRUE(config.ok()) << config.status().to_string();
  const KubeletOptions& options = config->options;
  EXPECT_EQ(options.max_pods, 20);
  EXPECT_EQ(options.container_log_max_size, uint64_t{5} << 20);
  EXPECT_EQ(options.eviction_hard, (Amounts{{"memory.available", "200Mi"}}));
  EXPECT_EQ(options.swap_behavior, "LimitedSwap");
  EXPECT_THAT(options.register_with_taints, ElementsAre("a=b:NoSchedule"));
  EXPECT_EQ(options.system_reserved.at("cpu"), "1");
  EXPECT_EQ(options.reserved_memory.at(1).at("memory"), "1Gi");
}

TEST(KubeletConfiguration, DropInsOverrideSingleFields) {
  const auto config =
      parse_configuration({kConfigHead + "maxPods: 20\nkubeReserved: {cpu: 1, memory: 1Gi}\nclusterDNS: [a, b]\n",
                           kConfigHead + "kubeReserved: {cpu: 2}\nclusterDNS: [c]\nevictionHard: {pid.available: "
                                         "5%}\nmergeDefaultEvictionSettings: true\n"});
  ASSERT_TRUE(config.ok()) << config.status().to_string();
  EXPECT_EQ(config->options.max_pods, 20);
  EXPECT_EQ(config->options.kube_reserved, (Amounts{{"cpu", "2"}, {"memory", "1Gi"}}));
  EXPECT_THAT(config->options.cluster_dns, ElementsAre("c"));
  EXPECT_EQ(config->options.eviction_hard.size(), KubeletOptions().eviction_hard.size() + 1);
}

TEST(KubeletConfiguration, NamesEverythingThatIsWrong) {
  const auto config =
      parse_configuration({kConfigHead + "maxPods: many\nmaxPodz: 1\nauthentication: {webhook: {enable: true}}\n"});
  EXPECT_THAT(config.status().message(),
              testing::AllOf(HasSubstr("maxPods"), HasSubstr("maxPodz"), HasSubstr("authentication.webhook.enable")));
}

/// Why the kubelet does not start with these flags.
std::string objection_to(const std::vector<std::string>& words) {
  KubeletOptions options;
  FlagSet flags("");
  add_flags(flags, options);
  const Status parsed = flags.parse(words).status();
  return (parsed.ok() ? validate(options) : parsed).message();
}

TEST(KubeletFlags, AreChecked) {
  EXPECT_EQ(objection_to({"--eviction-hard=memory.available<1Gi,nodefs.available<5%", "--node-labels=disk=ssd",
                          "--reserved-memory=0:memory=1Gi;1:memory=2Gi", "--allowed-unsafe-sysctls=net.core.*"}),
            "");
  EXPECT_THAT(objection_to({"--node-labels=disk"}), HasSubstr("\"disk\" is not key=value"));
  EXPECT_THAT(objection_to({"--port=70000"}), HasSubstr("port: Invalid value: 70000"));
  EXPECT_THAT(objection_to({"--eviction-hard=memory<1Gi"}), HasSubstr("evictionHard: Unsupported value: \"memory\""));
  EXPECT_THAT(objection_to({"--eviction-hard=nodefs.available<200%"}), HasSubstr("must be a quantity or a percentage"));
  EXPECT_THAT(objection_to({"--eviction-soft=memory.available<1Gi"}), HasSubstr("needs a grace period"));
  EXPECT_THAT(objection_to({"--cpu-manager-policy=static"}), HasSubstr("reservedSystemCPUs: Required"));
  EXPECT_THAT(objection_to({"--allowed-unsafe-sysctls=vm.*"}), HasSubstr("not known to be namespaced"));
  EXPECT_THAT(objection_to({"--register-with-taints=a=b"}), HasSubstr("registerWithTaints.effect"));
}

TEST(KubeletConfiguration, ConfigzCanBeReadBack) {
  KubeletOptions options;
  options.max_pods = 7;
  options.token_cache_ttl = std::chrono::seconds(90);
  const api::Value shown = api::parse_value(configz(options)).value()["kubeletconfig"];
  const auto config = parse_configuration({api::to_json(shown)});
  ASSERT_TRUE(config.ok()) << config.status().to_string();
  EXPECT_EQ(config->options.max_pods, 7);
  EXPECT_EQ(configz(config->options), configz(options));
}

TEST(KubeletConfiguration, IdsPerPodAreWholeBlocks) {
  const auto with = [](const std::string& ids) {
    return parse_configuration({kConfigHead + "userNamespaces: {idsPerPod: " + ids + "}"}).value().options;
  };
  EXPECT_EQ(with("131072").ids_per_pod, 131072);
  EXPECT_TRUE(validate(with("131072")).ok());
  for (const char* wrong : {"100000", "-65536", "4294967296"})
    EXPECT_THAT(validate(with(wrong)).message(), HasSubstr("userNamespaces.idsPerPod"));
}

}  // namespace
}  // namespace trireme::kubelet
