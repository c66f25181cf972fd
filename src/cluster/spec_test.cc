#include "cluster/spec.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "cluster/host_network.h"
#include "cluster/node_command.h"

namespace trireme::cluster {
namespace {

using testing::HasSubstr;

IpPrefix range(const char* text) { return IpPrefix::parse(text).value_or(IpPrefix()); }

TEST(Port, IsOnLoopbackUnlessItNamesAnAddress) {
  const std::pair<const char*, const char*> cases[] = {{"80", "127.0.0.1:80:80"},
                                                       {"8080:80", "127.0.0.1:8080:80"},
                                                       {"0:80/TCP", "127.0.0.1:0:80"},
                                                       {"0.0.0.0:53:5353/udp@node-2", "0.0.0.0:53:5353/udp@node-2"},
                                                       {"[::1]:8080:80", "[::1]:8080:80"}};
  for (const auto& [text, full] : cases) EXPECT_EQ(Port::parse(text).value_or({}).to_string(), full);
  for (const char* text :
       {"", "0", "80:", ":80", "80:0", "65536:80", "-1:80", "80/sctp", "localhost:80:80", "1.2.3.4:80", "80:80:80"})
    EXPECT_FALSE(Port::parse(text).ok()) << text;
}

TEST(Mount, HasTheSamePathInTheNodeByDefault) {
  EXPECT_EQ(Mount::parse("/src/").value_or({}).to_string(), "/src:/src");
  EXPECT_EQ(Mount::parse("/src:ro").value_or({}).to_string(), "/src:/src:ro");
  EXPECT_EQ(Mount::parse("/a,b:/c/../d:rw").value_or({}).to_string(), "/a,b:/d");
  for (const char* text : {"", ":/a", "/a:b", "/a:/b:/c", "/a:/", "/a:/b/.."})
    EXPECT_FALSE(Mount::parse(text).ok()) << text;
}

// Clusters and snapshots of this format must open in every later release.
TEST(Spec, ReadsAndWritesFormatOne) {
  const std::string json =
      R"({"api":"127.0.0.1:20001:6443","context":"trireme-dev","format":1,"hostPorts":[5001],"kubeconfig":"/home/a/.kube/config",)"
      R"("kubeconfigOwner":1000,"kubeletConfig":"{}","mounts":["/src:/src:ro"],"network":"10.213.1.0/24","noNode":false,)"
      R"("nodes":[{"mounts":["/a:/b"],"name":"node-1","number":1,"server":true,"settings":["node-labels=a=b"],"stopped":true}],)"
      R"("originNetwork":"10.213.0.0/24","podRanges":["fd00::/56","10.244.0.0/16"],"ports":["127.0.0.1:53:53/udp@node-1"],)"
      R"("registryPort":5001,"settings":["ingress=true"]})"
      "\n";
  const auto spec = Spec::parse(json);
  ASSERT_TRUE(spec.ok()) << spec.status().message();
  EXPECT_EQ(spec->to_json(), json);
  EXPECT_EQ(spec->node_addresses(1).at(0).to_string(), "fd74:7269:ad5:100::1");
  EXPECT_EQ(spec->node_addresses(1).at(1).to_string(), "10.213.1.1");
  EXPECT_THAT(Spec::parse(R"({"format":2})").status().message(), HasSubstr("a later release"));
}

TEST(FreeNetwork, AvoidsTheHostsRoutes) {
  std::vector<IpPrefix> taken = {range("10.213.0.7/32"), range("10.213.1.0/24")};
  EXPECT_EQ(free_network(taken).value_or({}), range("10.213.2.0/24"));
  taken.push_back(range("10.0.0.0/8"));
  EXPECT_EQ(free_network(taken).value_or({}), range("172.29.0.0/24"));
  taken.insert(taken.end(), {range("172.16.0.0/12"), range("192.168.0.0/16")});
  EXPECT_THAT(free_network(taken).status().message(), HasSubstr("no network is free"));
}

TEST(NodeCommand, GivesAWorkerOnlyItsOwnSettings) {
  const Spec spec{.nodes = {{"node-1", 1, true}, {"node-2", 2}},
                  .settings = {"max-pods=7", "emulated-version=1.33"},
                  .network = range("10.213.0.0/24"),
                  .pod_ranges = {"10.244.0.0/16"}};
  const auto [words, settings] = node_command({"/nowhere"}, spec, spec.nodes[1], &spec.nodes[0]);
  EXPECT_THAT(words, testing::IsSupersetOf({"join", "10.213.0.1:6443", "--node-ip=10.213.0.2"}));
  EXPECT_THAT(words, testing::Not(testing::Contains(HasSubstr("emulated-version"))));
  EXPECT_EQ(settings, R"({"max-pods":["7"]})");
}

TEST(NodeCommand, KeepsTheUsersSettingsOffTheCommandLine) {
  const Spec spec{.nodes = {{.name = "node-1", .number = 1, .is_server = true, .settings = {"max_pods=8"}}},
                  .settings = {"max-pods=7", "dns-host=db=10.0.0.1", "config=/own.yaml"},
                  .network = range("10.213.0.0/24"),
                  .pod_ranges = {"10.244.0.0/16"}};
  const auto [words, settings] = node_command({"/nowhere"}, spec, spec.nodes[0], &spec.nodes[0]);
  EXPECT_THAT(words, testing::Not(testing::Contains(testing::ContainsRegex("pods|dns-host"))));
  EXPECT_THAT(std::vector(words.end() - 2, words.end()),
              testing::ElementsAre("--config=/own.yaml", "--config=/etc/trireme/cluster-settings.yaml"));
  EXPECT_EQ(settings, R"({"dns-host":["host.trireme.internal=10.213.0.254","host.docker.internal=10.213.0.254",)"
                      R"("db=10.0.0.1"],"max-pods":["8"]})");
}

TEST(CachedRegistries, NeverBypassAMirror) {
  const auto with = [](const char* setting) { return cached_registries({.settings = {setting}}); };
  EXPECT_THAT(with("registry-mirror=docker.io=http://mirror"),
              testing::Contains(
                  testing::Pair("docker.io", testing::ElementsAre("http://mirror", "https://registry-1.docker.io"))));
  EXPECT_THAT(with("registry-mirror=*=http://mirror"), testing::IsEmpty());
  EXPECT_THAT(with("registry-config=/etc/registries.yaml"), testing::IsEmpty());
}

}  // namespace
}  // namespace trireme::cluster
