#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "settings/resolve.h"

namespace trireme::settings {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;
using testing::StartsWith;
using Words = std::vector<std::string>;

class ResolveTest : public testing::Test {
 protected:
  Resolved resolved(Words words, Role role = Role::kServer) const {
    Input input(role, "");
    words.insert(words.begin(), "--data-dir=/tmp/../nowhere/cluster/");
    const auto read = input.read(words);
    EXPECT_TRUE(read.ok()) << read.status().message();
    return resolve(input, host_, records_);
  }
  Settings settings(const Words& words, Role role = Role::kServer) const {
    Resolved outcome = resolved(words, role);
    for (const Status& error : outcome.errors) ADD_FAILURE() << error.message();
    return outcome.settings;
  }
  Words errors(const Words& words, Role role = Role::kServer) const {
    Words messages;
    for (const Status& error : resolved(words, role).errors) messages.push_back(error.message());
    return messages;
  }

  Host host_{.name = "pi", .addresses = {"192.0.2.7"}};
  Records records_;
  const join::ClusterFacts facts_{.cluster_cidr = "10.42.0.0/16",
                                  .service_cidr = "10.43.0.0/16",
                                  .cluster_domain = "example.test",
                                  .network = R"({"Network": "10.42.0.0/16", "Backend": {"Type": "host-gw"}})",
                                  .disabled = "proxy",
                                  .dns_hosts = "nas.example=192.0.2.9"};
};

TEST_F(ResolveTest, TheOverlaysInterfaceHasTheAddressOfAMachineThatHasNotRunElsewhere) {
  host_.interfaces = {{"eth0", {"192.0.2.7"}}, {"eth1", {"10.0.0.7"}}};
  EXPECT_EQ(settings({"--overlay-interface=eth1"}).machine.advertise_address, "10.0.0.7");
  EXPECT_EQ(settings({"--overlay-interface=eth1", "--node-ip=192.0.2.7"}).machine.advertise_address, "192.0.2.7");
  records_.server_address = "192.0.2.7";
  EXPECT_EQ(settings({"--overlay-interface=eth1"}).machine.advertise_address, "192.0.2.7");
}

TEST_F(ResolveTest, AStartDoesNotWaitForAnInterfaceThatCannotExist) {
  for (const std::string name : {"10.0.0.0/8", "eth 0", "sixteen-letters0"})
    EXPECT_THAT(errors({"--overlay-interface=" + name}), ElementsAre(HasSubstr("nor the name of an interface")));
}

TEST_F(ResolveTest, AServersCertificateHasTheNamesByWhichNewMachinesCallIt) {
  const Words words = {"--initial-servers=a.example:7443,[2001:db8::2]:6443", "--server-token=abcdef.0123456789abcdef",
                       "--unsafe-skip-ca-verification"};
  EXPECT_THAT(settings(words).machine.extra_names, ElementsAre("a.example", "2001:db8::2"));
}

TEST_F(ResolveTest, AnUnattendedMachineDoesNotWaitWithSettingsThatCannotWork) {
  const std::string servers = "--initial-servers=192.0.2.1,192.0.2.2";
  const std::string token = "abcdef.0123456789abcdef";
  EXPECT_THAT(errors({servers}), ElementsAre(HasSubstr("--server-token")));
  EXPECT_THAT(errors({servers, "--token=" + token}, Role::kJoin), ElementsAre(HasSubstr("--ca-hash")));
  EXPECT_THAT(errors({servers, "--token=" + token, "--unsafe-skip-ca-verification"}, Role::kJoin), IsEmpty());
  EXPECT_THAT(errors({"--token=" + token, "--server-token=" + token}), ElementsAre(HasSubstr("must differ")));
}

TEST_F(ResolveTest, TheHostFillsInWhatIsNotGiven) {
  const config::Machine detected = settings({}).machine;
  EXPECT_EQ(detected.kubeconfig_file(), "/nowhere/cluster/admin.kubeconfig");
  EXPECT_EQ(detected.node_name, "pi");
  EXPECT_EQ(detected.advertise_address, "192.0.2.7");
  EXPECT_TRUE(detected.follows_addresses);
  const config::Machine given =
      settings({"--node-name=n1", "--node-ip=192.0.2.1", "--advertise-address=192.0.2.8"}).machine;
  EXPECT_EQ(given.node_name, "n1");
  EXPECT_EQ(given.with_addresses({"192.0.2.2"}).advertise_address, "192.0.2.8");
  EXPECT_FALSE(given.follows_addresses);
}

TEST_F(ResolveTest, AllErrorsComeAtOnceAndNameTheirFlags) {
  EXPECT_THAT(
      errors({"--kubelet-port=-1", "--network=vxlam", "--registry-mirror=docker.io", "--cluster-cidr=10.0.0.0/33",
              "--snapshot-schedule=daily", "--dns-host=nonsense", "--authorization-mode=Open"}),
      ElementsAre("flag --kubelet-port: -1 is not a port number", StartsWith("flag --network: \"vxlam\""),
                  "flag --registry-mirror: \"docker.io\" is not HOST=URL", StartsWith("flag --cluster-cidr: "),
                  StartsWith("flag --snapshot-schedule: "), StartsWith("flag --authorization-mode: "),
                  StartsWith("flag --dns-host: ")));
}

TEST_F(ResolveTest, KubeletArgumentsWithoutEffectAreNoted) {
  const auto node = settings({"--kubelet-arg=read-only-port=0", "--kubelet-arg=anonymous-auth=false"}).node;
  EXPECT_THAT(node.value_or(node::NodeSettings()).kubelet.flag_notes,
              ElementsAre(HasSubstr("read-only-port"), HasSubstr("anonymous-auth")));
  EXPECT_THAT(errors({"--kubelet-arg=manifest-url=https://example.test"}), ElementsAre(HasSubstr("manifest-url")));
}

TEST_F(ResolveTest, HostsAreAddressesOrNames) {
  for (const std::string flag : {"--advertise-address", "--apiserver-cert-extra-sans"}) {
    for (const char* good : {"192.0.2.1", "fd00::1", "Pi_4.example.test"})
      EXPECT_THAT(errors({flag + "=" + good}), IsEmpty()) << flag << " " << good;
    for (const char* bad : {"127.0.0.1/8", "https://pi", "pi:6443", "two words"})
      EXPECT_THAT(errors({flag + "=" + bad}), ElementsAre(StartsWith("flag " + flag))) << bad;
  }
  EXPECT_THAT(errors({"--apiserver-cert-extra-sans=*.example.test,pi.example.test."}), IsEmpty());
}

TEST_F(ResolveTest, TheRootIsNoDataFolder) {
  EXPECT_EQ(Input(Role::kInspect, "").read({"--data-dir=//"}).status().message(),
            "flag --data-dir: / cannot be the data folder");
}

TEST_F(ResolveTest, RangesAreOneOfEachFamily) {
  for (const std::string good :
       {"192.168.7.128/30", "fd00::/64", "10.96.0.0/16,fd00:96::/112", "fd00:96::/112, 10.96.0.0/16"})
    EXPECT_THAT(errors({"--service-cluster-ip-range=" + good, "--cluster-dns=none"}), IsEmpty()) << good;
  for (const std::string wrong :
       {"", "10.96.0.0", "10.96.0.0/", "10.96.0.0/x", "10.96.0.0/16x", "10.96.0.0/31", "10.96.0.0/7", "10.96.0/16",
        "/16", "10.96.0.0/-1", "10.96.0.5/16", "10.96.0.0/16,10.97.0.0/16", "fd00:96::/112,fd00:97::/112",
        "10.96.0.0/16,fd00:96::/112,10.97.0.0/16", "fd00:96::1/112"}) {
    EXPECT_THAT(errors({"--service-cluster-ip-range=" + wrong}),
                ElementsAre(StartsWith("flag --service-cluster-ip-range")))
        << wrong;
  }
  EXPECT_EQ(settings({"--cluster-cidr=10.244.0.64/26"}).server->controller_options.node_cidr_mask_size_ipv4, 26);
}

TEST_F(ResolveTest, MirrorsAreHostAndUrlInTheirOrder) {
  using Mirror = std::pair<std::string, std::string>;
  EXPECT_THAT(settings({"--registry-mirror=docker.io=http://127.0.0.1:5000",
                        "--registry-mirror=localhost:5000=https://m/v2?a=b"})
                  .node->runtime.registries.mirrors,
              ElementsAre(Mirror("docker.io", "http://127.0.0.1:5000"), Mirror("localhost:5000", "https://m/v2?a=b")));
  for (const std::string wrong : {"docker.io", "=http://x", "docker.io=x", "http://x=y", "../x=http://y"})
    EXPECT_THAT(errors({"--registry-mirror=" + wrong}), ElementsAre(HasSubstr("is not HOST=URL"))) << wrong;
}

TEST_F(ResolveTest, OnlyANodeNeedsANameThatTheApiServerTakes) {
  for (const std::string good : {"n1", "pi.home.example", "0-a"})
    EXPECT_THAT(errors({"--node-name=" + good}), IsEmpty());
  for (const std::string wrong : {"Pi4", "my_laptop", "-a", "a."}) {
    EXPECT_THAT(errors({"--node-name=" + wrong}), ElementsAre(HasSubstr("--node-name"))) << wrong;
    EXPECT_THAT(errors({"--node-name=" + wrong, "--no-node"}), IsEmpty()) << wrong;
  }
}

TEST_F(ResolveTest, TheDnsAddressIsTheTenthServiceUnlessItIsGiven) {
  EXPECT_THAT(settings({}).node->dns->addresses, ElementsAre("10.96.0.10"));
  EXPECT_THAT(settings({"--service-cluster-ip-range=10.0.0.0/24,fd00:10:96::/112"}).node->kubelet.options.cluster_dns,
              ElementsAre("10.0.0.10", "fd00:10:96::a"));
  EXPECT_THAT(settings({"--cluster-dns=10.0.0.53"}).node->dns->addresses, ElementsAre("10.0.0.53"));
  EXPECT_FALSE(settings({"--cluster-dns=none"}).node->dns);
}

TEST_F(ResolveTest, TheRecordReplacesDefaultsAndRefusesAContradiction) {
  records_.cluster = {"10.42.0.0/16", "10.43.0.0/16", "example.test"};
  records_.node_name = "before";
  const Settings kept = settings({});
  EXPECT_EQ(config::record_of(kept.machine.network), records_.cluster);
  EXPECT_EQ(kept.machine.node_name, "before");
  EXPECT_THAT(errors({"--cluster-cidr=10.1.0.0/16"}), ElementsAre(HasSubstr("this cluster has 10.42.0.0/16")));
}

TEST_F(ResolveTest, ANodeInheritsWhatItDoesNotSet) {
  records_.membership = {.node_name = "n1", .facts = facts_};
  const node::NodeSettings plain =
      *settings({"--cluster-domain=other.test", "--disable=network-policy"}, Role::kJoin).node;
  EXPECT_EQ(plain.machine.network.domain, "example.test");
  EXPECT_THAT(plain.dns->addresses, ElementsAre("10.43.0.10"));
  EXPECT_THAT(plain.dns->hosts, ElementsAre("nas.example=192.0.2.9"));
  EXPECT_EQ(plain.overlay->config.backend, overlay::Backend::kHostGw);
  EXPECT_FALSE(plain.proxy);
  EXPECT_FALSE(plain.enforces_policies);
  const node::NodeSettings own = *settings({"--network=none", "--dns-host=a.example=192.0.2.1"}, Role::kJoin).node;
  EXPECT_FALSE(own.overlay);
  EXPECT_THAT(own.dns->hosts, ElementsAre("a.example=192.0.2.1"));
  EXPECT_THAT(errors({"--node-name=n2"}, Role::kJoin), ElementsAre(HasSubstr("belongs to node n1")));
  EXPECT_THAT(errors({}, Role::kUp), ElementsAre(HasSubstr("belongs to a node")));
}

TEST_F(ResolveTest, AServerThatHasJoinedTakesTheClustersNetworkAndEtcd) {
  records_.joined_server = {.facts = facts_, .etcd_servers = {"https://192.0.2.1:2379"}};
  const Settings joined = settings({"--etcd", "--network=vxlan", "--cluster-dns=10.0.0.53"});
  EXPECT_EQ(joined.node->overlay->config.backend, overlay::Backend::kHostGw);
  EXPECT_THAT(joined.machine.network.dns_addresses, ElementsAre("10.43.0.10"));
  EXPECT_EQ(joined.facts.dns_hosts, facts_.dns_hosts);
  EXPECT_THAT(joined.server->store.etcd->servers, ElementsAre("https://127.0.0.1:2379", "https://192.0.2.1:2379"));
}

TEST_F(ResolveTest, AServerThatHasLostItsMemberJoinsTheOthersOfItsRoster) {
  records_.roster = {{{"1", "pi", {}, {"https://192.0.2.7:2379"}}, {"2", "other", {}, {"https://192.0.2.2:2379"}}}};
  const controlplane::StoreSettings store = settings({}).server->store;
  EXPECT_TRUE(store.runs_member);
  EXPECT_THAT(store.member.join, ElementsAre("https://192.0.2.2:2379"));
  records_.has_store_file = true;  // A backup was restored.
  EXPECT_FALSE(settings({}).server->store.etcd);
}

TEST_F(ResolveTest, TheStoreIsTheOneThatHasTheObjects) {
  records_.has_store_file = true;
  EXPECT_THAT(errors({"--etcd"}), ElementsAre(HasSubstr("`trireme store migrate` moves them")));
  records_ = {.last_etcd = {"--etcd-servers=http://127.0.0.1:2379"}};
  EXPECT_THAT(errors({}), ElementsAre(HasSubstr("the objects of this cluster are in etcd")));
  records_.has_etcd_member = true;
  EXPECT_TRUE(settings({}).server->store.runs_member);
}

TEST(DataFolder, OtherThanTheDefaultHasAControlGroupAndABridgeOfItsOwn) {
  EXPECT_EQ(config::DataFolder().cgroup_root(), "");
  const config::DataFolder one{"/tmp/one"};
  EXPECT_EQ(one.cgroup_root(), "/" + one.bridge_name());
  EXPECT_NE(one.bridge_name(), config::DataFolder{"/tmp/two"}.bridge_name());
  EXPECT_EQ(config::DataFolder().bridge_name(), "tri5e9919b1");
}

}  // namespace
}  // namespace trireme::settings
