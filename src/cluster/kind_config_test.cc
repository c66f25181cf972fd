#include "cluster/kind_config.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/node_command.h"
#include "cluster/toml.h"

namespace trireme::cluster {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;

Result<KindConfig> read_body(const std::string& body) {
  return read_kind_config("kind: Cluster\napiVersion: kind.x-k8s.io/v1alpha4\n" + body, "");
}

TEST(KindConfig, WithoutNodesHasOneUntaintedServer) {
  const KindConfig config = read_body("").value_or({});
  ASSERT_EQ(config.spec.nodes.size(), 1U);
  EXPECT_EQ(config.spec.nodes[0].name, "kind-control-plane");
  EXPECT_THAT(config.spec.nodes[0].settings, IsEmpty());
  EXPECT_THAT(config.ignored, IsEmpty());
}

TEST(KindConfig, NamesAndTaintsNodesAsKindDoes) {
  const KindConfig config =
      read_body("name: a\nnodes: [{role: worker}, {}, {role: worker}, {role: control-plane}]").value_or({});
  std::vector<std::string> names;
  for (const NodeSpec& node : config.spec.nodes) names.push_back(node.name);
  ASSERT_THAT(names, ElementsAre("a-control-plane", "a-control-plane2", "a-worker", "a-worker2"));
  EXPECT_THAT(config.spec.nodes[1].settings,
              ElementsAre("node-taints=node-role.kubernetes.io/control-plane=:NoSchedule"));
  EXPECT_THAT(config.spec.settings, ElementsAre("etcd=true"));
  EXPECT_EQ(check_settings(config.spec).status().message(), "");
}

TEST(KindConfig, ReadsBothFormsOfKubeadmsFlags) {
  const KindConfig config = read_body(R"(
nodes:
- kubeadmConfigPatches:
  - |
    kind: InitConfiguration
    nodeRegistration: {taints: [], kubeletExtraArgs: {node-labels: "ingress-ready=true,a=b"}}
    ---
    kind: ClusterConfiguration
    apiServer: {certSANs: [docker], extraArgs: [{name: service-node-port-range, value: 80-32767}]}
- role: worker
  kubeadmConfigPatches: ["{kind: JoinConfiguration, nodeRegistration: {kubeletExtraArgs: [{name: max-pods, value: '7'}]}}"]
)")
                                .value_or({});
  ASSERT_EQ(config.spec.nodes.size(), 2U);
  EXPECT_THAT(config.spec.nodes[0].settings, ElementsAre("node-labels=ingress-ready=true,a=b"));
  EXPECT_THAT(config.spec.nodes[1].settings, ElementsAre("kubelet-arg=max-pods=7"));
  EXPECT_THAT(config.spec.settings,
              ElementsAre("apiserver-cert-extra-sans=docker", "service-node-port-range=80-32767"));
  EXPECT_EQ(check_settings(config.spec).status().message(), "");
}

TEST(KindConfig, NamesEachFieldWithoutACounterpart) {
  const KindConfig config = read_body(R"(
containerdConfigPatches: [x = 1]
networking: {dnsSearch: []}
kubeadmConfigPatches:
- "{kind: KubeProxyConfiguration, metricsBindAddress: 0.0.0.0}"
- "{kind: ClusterConfiguration, etcd: {}, scheduler: {extraArgs: {bind-address: 0.0.0.0}}}"
nodes:
- image: kindest/node:v1.21.1
  extraMount: []
  extraMounts: [{hostPath: /a, containerPath: /b, propagation: Bidirectional}]
  extraPortMappings: [{containerPort: 1, protocol: SCTP}]
)")
                                .value_or({});
  std::vector<std::string> paths;
  for (const std::string& line : config.ignored) paths.push_back(line.substr(0, line.find(' ')));
  EXPECT_THAT(paths, testing::UnorderedElementsAre(
                         "containerdConfigPatches[0].x", "networking.dnsSearch", "kubeadmConfigPatches[0]",
                         "kubeadmConfigPatches[1].etcd", "kubeadmConfigPatches[1].scheduler.extraArgs.bind-address",
                         "nodes[0].image", "nodes[0].extraMount", "nodes[0].extraMounts[0].propagation",
                         "nodes[0].extraPortMappings[0]"));
}

TEST(KindConfig, RefusesAWrongFieldByItsPath) {
  const std::pair<const char*, const char*> cases[] = {
      {"nodes: 3", "nodes: expected a list"},
      {"nodes: [worker]", "nodes[0]: expected a map"},
      {"nodes: [{role: worker}]", "nodes: one node needs"},
      {"nodes: [{role: master}]", "nodes[0].role: "},
      {"nodes: [{extraPortMappings: [{hostPort: 80}]}]", "nodes[0].extraPortMappings[0].containerPort: "},
      {"nodes: [{extraMounts: [{hostPath: /a}]}]", "nodes[0].extraMounts[0]: "},
      {"containerdConfigPatches: [x]", "containerdConfigPatches[0]: line 1: "},
      {"containerdConfigPatches: ['[=]']", "containerdConfigPatches[0]: line 1: "},
      {"containerdConfigPatches: ['a = [}']", "containerdConfigPatches[0]: line 1: "},
      {"networking: {ipFamily: both}", "networking.ipFamily: "},
      {"kubeadmConfigPatches: ['a: [']", "kubeadmConfigPatches[0]: "}};
  for (const auto& [body, message] : cases) EXPECT_THAT(read_body(body).status().message(), StartsWith(message));
  EXPECT_THAT(read_kind_config("kind: Simple\napiVersion: k3d.io/v1alpha5", "").status().message(),
              HasSubstr("kind's configuration"));
}

TEST(KindMirrors, BecomeSettingsOrPortsOfTheHost) {
  const auto config = read_kind_config(R"(
kind: Cluster
apiVersion: kind.x-k8s.io/v1alpha4
containerdConfigPatches:
- |
  [plugins."io.containerd.grpc.v1.cri".registry.mirrors."localhost:5001"]
    endpoint = ["http://a-container:5000"]
  [plugins."io.containerd.grpc.v1.cri".registry.mirrors."docker.io"]
    endpoint = ["https://one.test", "https://two.test"]
)",
                                       "");
  ASSERT_TRUE(config.ok()) << config.status().message();
  EXPECT_THAT(config->spec.host_ports, testing::ElementsAre(5001));
  EXPECT_THAT(config->spec.values_of("registry-mirror"),
              testing::ElementsAre("docker.io=https://one.test", "docker.io=https://two.test"));
  EXPECT_TRUE(config->ignored.empty());
}

TEST(KindMirrors, AreReadInAnyTomlSpellingAndTheLastPatchWins) {
  const KindConfig config = read_body(R"(
containerdConfigPatches:
- plugins."io.containerd.grpc.v1.cri".registry.mirrors."quay.io".endpoint = ["https://replaced.test"]
- |
  [plugins.'io.containerd.cri.v1.images'.registry]
  config_path = "/etc/containerd/certs.d"
  mirrors.'quay.io' = {endpoint = [
    'one.test',  # "https://comment.test"
  ]}
)")
                                .value_or({});
  EXPECT_THAT(config.spec.settings, ElementsAre("registry-mirror=quay.io=https://one.test"));
  EXPECT_THAT(config.ignored, IsEmpty());
}

TEST(KindConfig, RegistryLoginsAreStoredAndDisableTheCache) {
  Spec spec = read_body(R"(
containerdConfigPatches:
- plugins."io.containerd.grpc.v1.cri".registry.configs."a.test".auth.identitytoken = 'ä"\'
)")
                  .value_or({})
                  .spec;
  EXPECT_EQ(Spec::parse(spec.to_json()).value_or({}).registry_config,
            R"({"configs":{"a.test":{"auth":{"identity_token":"ä\"\\"}}}})");
  EXPECT_THAT(cached_registries(spec), IsEmpty());
  spec.settings.emplace_back("registry-config=/dev/null");
  EXPECT_THAT(check_settings(spec).status().message(), HasSubstr("use only one"));
}

TEST(KindConfig, RefusesDeeplyNestedToml) {
  for (const int depth : {1999, 100000}) {
    std::string key;
    for (int level = 0; level < depth; ++level) key += "a.";
    EXPECT_FALSE(read_body("containerdConfigPatches: ['" + key + "a = 1']").ok());
  }
}

TEST(KindConfig, NonAsciiTomlOutsideQuotesIsAMistakeWithALine) {
  for (const std::string letter : {"\u00e9", "\u0436", "\u3042", "\ufe70"}) {
    for (const std::string& toml : {letter + " = 1", "a = " + letter, "a = [" + letter + "]", "a = 1" + letter})
      EXPECT_THAT(parse_toml(toml).status().message(), StartsWith("line 1: ")) << toml;
    const api::Value joined = parse_toml("a = \"\"\"b\\\n  " + letter + "\"\"\"").value_or({});
    EXPECT_EQ(api::to_json(joined), R"({"a":"b)" + letter + R"("})");
  }
}

TEST(KindConfig, JsonPatchesSetFieldsAndAddToLists) {
  const KindConfig config = read_body(R"(
kubeadmConfigPatchesJSON6902:
- kind: ClusterConfiguration
  patch: |
    - {op: add, path: /apiServer/certSANs/-, value: docker}
    - {op: replace, path: /networking/dnsDomain, value: shop.test}
    - {op: remove, path: /apiServer/certSANs/0}
nodes:
- kubeadmConfigPatchesJSON6902:
  - kind: KubeletConfiguration
    patch: "[{op: add, path: /systemReserved/cpu, value: 1m}, {op: add, path: /systemReserved/memory, value: 1Mi}]"
)")
                                .value_or({});
  EXPECT_THAT(config.spec.settings, ElementsAre("apiserver-cert-extra-sans=docker", "cluster-domain=shop.test"));
  EXPECT_THAT(config.spec.kubelet_config, HasSubstr(R"({"cpu":"1m","memory":"1Mi"})"));
  EXPECT_THAT(config.ignored, ElementsAre(StartsWith("kubeadmConfigPatchesJSON6902[0].patch[2] is ignored")));
}

}  // namespace
}  // namespace trireme::cluster
