// How a machine joins, against a control plane with its controllers in this process, over TLS on loopback.
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "api/node_authority.h"
#include "api/types/certificatesv1.h"
#include "api/types/rbacv1.h"
#include "client/client.h"
#include "controlplane/control_plane.h"
#include "join/bootstrap_token.h"
#include "join/cluster_info.h"
#include "join/discovery.h"
#include "join/joining.h"
#include "join/node_certificates.h"
#include "linux/file.h"
#include "net/x509.h"
#include "pki/credentials.h"
#include "pki/pki.h"
#include "pki/rotation.h"
#include "settings/resolve.h"
#include "support/forwarding_clock.h"

namespace trireme::machine {
namespace {

using api::corev1::Node;
using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

constexpr const char* kApproval = "kubeadm:node-autoapprove-bootstrap";

class JoinFlowTest : public testing::Test {
 protected:
  void SetUp() override {
    folder_ = std::filesystem::temp_directory_path() / ("join-" + std::to_string(::getpid()));
    settings::Input input(settings::Role::kApiServer, "");
    ASSERT_TRUE(input
                    .read({"--data-dir=" + folder_ + "/server", "--node-ip=127.0.0.1", "--bind-address=127.0.0.1",
                           "--https-port=0",
                           "--controllers=csrapproving,csrsigning,bootstrapsigner,kubelet-serving-approving-controller",
                           "--cluster-signing-duration=12s"})
                    .ok());
    const settings::Settings settings = settings::resolve(input, {}, {}).checked().value();
    options_ = settings.machine;
    ASSERT_TRUE(linux::make_dirs(options_.data_dir + "/store", 0700).ok());
    auto pki = pki::Pki::open(options_.pki_folder(), *clock_);
    ASSERT_TRUE(pki.ok());
    pki_.emplace(std::move(*pki));
    auto plane = controlplane::ControlPlane::start(*settings.server, *pki_, clock_);
    ASSERT_TRUE(plane.ok()) << plane.status().message();
    plane_ = std::move(*plane);
    ASSERT_TRUE(plane_->start_controllers().ok());
    admin_.emplace(std::make_shared<client::RawClient>(plane_->transport("admin", {"system:masters"}), "test"));
    server_ = pki::server_address("127.0.0.1", plane_->port());
    const Status opened = join::open_cluster(*admin_, {server_, pki_->authority_pem()}, {"10.1.0.0/16", "10.2.0.0/16"});
    ASSERT_TRUE(opened.ok()) << opened.message();
    ASSERT_TRUE(admin_->create(*join::token_secret(token_, {}, clock_->now())).ok());
  }
  void TearDown() override {
    if (plane_) plane_->stop();
    EXPECT_TRUE(linux::remove_tree(folder_).ok());
  }

  join::DiscoveryOptions discovery() {
    join::DiscoveryOptions out;
    out.address = server_;
    out.token = token_;
    out.ca_hashes = {*net::public_key_fingerprint(pki_->authority_pem())};
    return out;
  }
  join::NodeCertificateOptions certificate_options(const std::string& node) {
    const std::string folder = folder_ + "/" + node;
    EXPECT_TRUE(linux::make_dirs(folder, 0700).ok());
    return {folder, node, {server_, pki_->authority_pem()}};
  }
  client::Client bootstrap() { return *join::bootstrap_client({server_, pki_->authority_pem()}, token_); }
  static client::Client client_of(const join::NodeCertificates& certificates) {
    return client::Client(std::make_shared<client::RawClient>(certificates.transport(), "test"));
  }
  static Node node_of(const std::string& name, const std::vector<std::string>& addresses) {
    Node node;
    node.metadata.name = name;
    for (const std::string& address : addresses) {
      auto& entry = node.status.addresses.emplace_back();
      entry.type = "InternalIP";
      entry.address = address;
    }
    return node;
  }
  net::CertificateInfo certificate_in(const std::string& file) {
    auto text = linux::read_file(file);
    auto info = net::parse_certificate(text.ok() ? *text : "");
    return info.ok() ? *info : net::CertificateInfo();
  }
  bool within(Duration time, const std::function<bool()>& condition) {
    for (const Duration end = clock_->monotonic() + time; clock_->monotonic() < end;) {
      if (condition()) return true;
      clock_->sleep_for(std::chrono::milliseconds(20), {});
    }
    return condition();
  }

  std::string folder_;
  config::Machine options_;
  const std::shared_ptr<Clock> clock_ = real_clock();
  std::optional<pki::Pki> pki_;
  std::unique_ptr<controlplane::ControlPlane> plane_;
  std::optional<client::Client> admin_;
  std::string server_;
  const join::BootstrapToken token_{"abcdef", "0123456789abcdef"};
};

TEST_F(JoinFlowTest, AwaitSignatureReturnsOnceTheTokenHasSigned) {
  const join::BootstrapToken token = join::BootstrapToken::generate();
  EXPECT_TRUE(join::await_signature(*admin_, token, std::chrono::milliseconds(50)).is(Reason::kServiceUnavailable));

  ASSERT_TRUE(admin_->create(*join::token_secret(token, {}, clock_->now())).ok());
  ASSERT_TRUE(join::await_signature(*admin_, token).ok());
  const auto map = admin_->get<api::corev1::ConfigMap>(join::kPublicNamespace, join::kClusterInfo);
  EXPECT_TRUE(join::check_signature(*map, token).ok());
}

TEST_F(JoinFlowTest, TheClusterIsFoundAndNothingElseIsTakenForIt) {
  auto found = join::discover(discovery(), *clock_);
  ASSERT_TRUE(found.ok()) << found.status().message();
  EXPECT_EQ(found->server, server_);
  EXPECT_EQ(found->ca_pem, pki_->authority_pem());

  join::DiscoveryOptions wrong = discovery();
  wrong.ca_hashes = {"sha256:" + std::string(64, '0')};
  EXPECT_TRUE(join::discover(wrong, *clock_).status().is(Reason::kUnauthorized));
  wrong = discovery();
  wrong.token.secret = "0123456789abcdee";
  EXPECT_TRUE(join::discover(wrong, *clock_).status().message().starts_with("the token's secret is wrong"));
  wrong.token = {"zzzzzz", "0123456789abcdef"};
  EXPECT_TRUE(join::discover(wrong, *clock_).status().message().starts_with("the cluster does not know the token"));
  wrong = discovery();
  wrong.address = "127.0.0.1:1";
  EXPECT_TRUE(join::discover(wrong, *clock_).status().is(Reason::kServiceUnavailable));

  // A name that the server's certificate does not have leads to the address that the cluster gives itself.
  wrong = discovery();
  wrong.address = "127.0.0.2:" + std::to_string(plane_->port());
  EXPECT_FALSE(join::discover(wrong, *clock_).ok());

  test::SettableClock behind(real_clock(), -hours(3));
  EXPECT_TRUE(
      join::discover(discovery(), behind).status().message().starts_with("this machine's clock is 3h0m0s behind the"))
      << join::discover(discovery(), behind).status().message();
  test::SettableClock ahead(real_clock(), minutes(30));
  EXPECT_NE(join::discover(discovery(), ahead).status().message().find("ahead of the server's"), std::string::npos);
}

TEST_F(JoinFlowTest, TheClustersAddressMayChangeDuringDiscovery) {
  // Discovery reads the time of day between its unverified and its verified read.
  struct ChangingClock final : test::ForwardingClock {
    WallTime now() const override {
      change();
      return ForwardingClock::now();
    }
    std::function<void()> change;
  };
  ChangingClock clock;
  clock.change = [&] {
    auto map = admin_->get<api::corev1::ConfigMap>(join::kPublicNamespace, join::kClusterInfo).value();
    map.metadata.resource_version.clear();
    map.data = join::cluster_info_map({"https://192.0.2.8:6443", pki_->authority_pem()}).data;
    EXPECT_TRUE(admin_->update(map).ok());
  };
  EXPECT_EQ(join::discover(discovery(), clock).status().message(), "");
}

TEST_F(JoinFlowTest, TheKeysOfTokensAreFoundWhereTheServerIs) {
  const auto metadata = [&] {
    auto answer =
        plane_->transport("admin", {"system:masters"})
            ->round_trip({.target = "/.well-known/openid-configuration", .headers = {}, .body = {}, .peer = {}});
    return answer.ok() ? answer->body : answer.status().message();
  };
  EXPECT_NE(metadata().find("\"" + server_ + "/openid/v1/jwks\""), std::string::npos) << metadata();
  ASSERT_TRUE(plane_->advertise("192.0.2.8").ok());
  EXPECT_NE(metadata().find("\"https://192.0.2.8:"), std::string::npos) << metadata();
}

TEST_F(JoinFlowTest, WithoutAMapForItNobodyJoins) {
  ASSERT_TRUE(admin_->remove<api::corev1::ConfigMap>("kube-public", "cluster-info").ok());
  const Status status = join::discover(discovery(), *clock_).status();
  EXPECT_NE(status.message().find("lets no machine join"), std::string::npos) << status.message();
}

TEST_F(JoinFlowTest, ALivingNodesNameIsTaken) {
  EXPECT_TRUE(join::check_name_is_free(bootstrap(), "n1").ok());
  Node node = node_of("n1", {});
  auto& ready = node.status.conditions.emplace_back();
  ready.type = "Ready";
  ready.status = "True";
  ASSERT_TRUE(admin_->create(node).ok());
  EXPECT_TRUE(join::check_name_is_free(bootstrap(), "n1").is(Reason::kConflict));
  auto present = admin_->get<Node>("", "n1");
  ASSERT_TRUE(present.ok());
  present->status.conditions[0].status = "Unknown";
  ASSERT_TRUE(admin_->update_status(*present).ok());
  EXPECT_TRUE(join::check_name_is_free(bootstrap(), "n1").ok()) << "a dead one's name is free";
}

TEST_F(JoinFlowTest, CertificatesAreObtainedAndRenewedWhileTheyAreInUse) {
  join::NodeCertificates certificates(certificate_options("n1"), clock_);
  EXPECT_TRUE(certificates.load().is(Reason::kNotFound));
  ASSERT_TRUE(certificates.obtain(bootstrap()).ok());
  client::Client client = client_of(certificates);
  ASSERT_TRUE(client.create(node_of("n1", {"192.0.2.1"})).ok()) << "as system:node:n1";
  EXPECT_TRUE(client.create(node_of("n2", {})).status().is(Reason::kForbidden)) << "and as nobody else";
  // The cluster's facts are for nodes to read.
  const auto facts = client.get<api::corev1::ConfigMap>(join::kSystemNamespace, join::kClusterFacts);
  ASSERT_TRUE(facts.ok()) << facts.status().message();
  EXPECT_EQ(join::read_facts(*facts).cluster_cidr, "10.1.0.0/16");

  ASSERT_TRUE(certificates.prepare_serving({"192.0.2.1"}).ok());
  const std::string serving = certificates.serving_file();
  EXPECT_EQ(certificate_in(serving).issuer_common_name, "n1") << "until the cluster has issued one";
  certificates.start();
  ASSERT_TRUE(certificates.wait_serving(seconds(20)));
  const net::CertificateInfo first = certificate_in(serving);
  EXPECT_EQ(first.issuer_common_name, "kubernetes");
  EXPECT_EQ(first.ip_addresses, std::vector<std::string>{"192.0.2.1"});
  EXPECT_EQ(first.dns_names, std::vector<std::string>{"n1"});

  // Both run out after twelve seconds and are replaced before, and the client never notices.
  const std::string client_file = folder_ + "/n1/kubelet-client.pem";
  const std::string first_serial = certificate_in(client_file).serial;
  const WallTime first_end = certificate_in(client_file).not_after;
  ASSERT_TRUE(within(seconds(40), [&] { return certificate_in(client_file).serial != first_serial; }));
  EXPECT_LT(clock_->now(), first_end) << "renewed before its end";
  ASSERT_TRUE(within(seconds(40), [&] { return certificate_in(serving).serial != first.serial; }));
  ASSERT_TRUE(within(seconds(30), [&] { return clock_->now() > first_end; }));
  EXPECT_TRUE(client.get<Node>("", "n1").ok()) << "by the new certificate, through the same transport";
  std::string metrics;
  certificates.print_metrics(metrics);
  EXPECT_NE(metrics.find("\nkubelet_certificate_manager_client_ttl_seconds "), std::string::npos) << metrics;

  // An address that comes later is in the certificate when the Node object has it.
  certificates.set_addresses({"192.0.2.1", "2001:db8::1"});
  auto node = client.get<Node>("", "n1");
  ASSERT_TRUE(node.ok());
  auto& added = node->status.addresses.emplace_back();
  added.type = "InternalIP";
  added.address = "2001:db8::1";
  ASSERT_TRUE(client.update_status(*node).ok());
  EXPECT_TRUE(certificates.wait_serving(seconds(20)));
  EXPECT_EQ(certificate_in(serving).ip_addresses, (std::vector<std::string>{"192.0.2.1", "2001:db8::1"}));
  certificates.stop();

  // What has been obtained is there for the next start, until it runs out.
  join::NodeCertificates again(certificate_options("n1"), clock_);
  ASSERT_TRUE(again.load().ok());
  EXPECT_TRUE(client_of(again).get<Node>("", "n1").ok());
  join::NodeCertificates late(certificate_options("n1"), std::make_shared<test::SettableClock>(real_clock(), hours(1)));
  EXPECT_TRUE(late.load().is(Reason::kExpired));
}

TEST_F(JoinFlowTest, ANodeFollowsTheClustersAuthority) {
  const std::string first = pki_->authority_pem();
  const join::DiscoveryOptions early_command = discovery();
  join::NodeCertificateOptions options = certificate_options("n1");
  options.authority_interval = std::chrono::milliseconds(100);
  join::NodeCertificates certificates(options, clock_);
  ASSERT_TRUE(certificates.obtain(bootstrap()).ok());
  client::Client client = client_of(certificates);
  ASSERT_TRUE(client.create(node_of("n1", {"192.0.2.1"})).ok());
  ASSERT_TRUE(certificates.prepare_serving({"192.0.2.1"}).ok());
  certificates.start();
  ASSERT_TRUE(certificates.wait_serving(seconds(20)));

  // As the server's process does when it notices.
  const auto publish = [&] {
    ASSERT_TRUE(plane_->renew_certificates(*pki_, options_).ok());
    join::ClusterFacts facts{"10.1.0.0/16", "10.2.0.0/16"};
    facts.authorities_pem = pki_->authority_pem();
    ASSERT_TRUE(join::open_cluster(*admin_, {server_, pki_->authority_pem()}, facts).ok());
  };
  ASSERT_TRUE(pki::trust_next_authority(*pki_, "ca").ok());
  publish();
  ASSERT_TRUE(pki::sign_with_next_authority(*pki_, "ca").ok());
  publish();
  EXPECT_TRUE(within(seconds(20), [&] {
    return join::is_known_server(server_, net::first_certificate(pki_->authority_pem()));
  })) << "the server takes a moment to notice its new certificate";
  const auto found = join::discover(early_command, *clock_);
  EXPECT_TRUE(found.ok()) << "a join command from before: " << found.status().message();
  const std::string hash = *net::public_key_fingerprint(pki_->authority_pem());
  EXPECT_TRUE(within(seconds(30), [&] {
    const auto node = admin_->get<Node>("", "n1");
    return node.ok() && node->metadata.annotations.get(api::kNodeAuthorityAnnotation) == hash;
  }));
  EXPECT_EQ(certificate_in(folder_ + "/n1/kubelet-client.pem").issuer_common_name, "kubernetes-2");
  EXPECT_EQ(certificate_in(certificates.serving_file()).issuer_common_name, "kubernetes-2");

  ASSERT_TRUE(pki::drop_earlier_authority(*pki_, "ca").ok());
  publish();
  EXPECT_TRUE(within(seconds(20),
                     [&] { return linux::read_file(folder_ + "/n1/ca.crt").value_or("") == pki_->authority_pem(); }));
  EXPECT_TRUE(client.get<Node>("", "n1").ok()) << "through the same transport";
  certificates.stop();
  // A machine that was off all the time recognises the server, and joins again by a new command.
  EXPECT_TRUE(join::is_known_server(server_, first));
  EXPECT_FALSE(join::is_known_server(
      server_, net::create_authority("kubernetes", clock_->now(), clock_->now() + hours(1))->certificate_pem));
  EXPECT_FALSE(join::discover(early_command, *clock_).ok());
  EXPECT_TRUE(join::discover(discovery(), *clock_).ok());
}

TEST_F(JoinFlowTest, ANodeMayBeApprovedByHand) {
  using api::certificatesv1::CertificateSigningRequest;
  const auto rule_is_gone = [&] {
    return admin_->get<api::rbacv1::ClusterRoleBinding>("", kApproval).status().is(Reason::kNotFound);
  };
  ASSERT_TRUE(admin_->remove<api::rbacv1::ClusterRoleBinding>("", kApproval).ok());
  // The server's next start leaves it at that.
  ASSERT_TRUE(join::open_cluster(*admin_, {server_, pki_->authority_pem()}, {"10.1.0.0/16", "10.2.0.0/16"}).ok());
  EXPECT_TRUE(rule_is_gone());

  join::NodeCertificateOptions options = certificate_options("n1");
  options.approval_timeout = seconds(1);
  std::vector<std::string> asked;
  const auto waiting = [&](const std::string& name) { asked.push_back(name); };
  EXPECT_TRUE(join::NodeCertificates(options, clock_).obtain(bootstrap(), waiting).is(Reason::kTimeout));
  ASSERT_EQ(asked.size(), 1U);
  auto request = admin_->get<CertificateSigningRequest>("", asked[0]);
  ASSERT_TRUE(request.ok()) << request.status().message();
  auto& approved = request->status.conditions.emplace_back();
  approved.type = "Approved";
  approved.status = "True";
  approved.reason = "ByHand";
  ASSERT_TRUE(admin_->update_subresource(*request, "approval").ok());
  join::NodeCertificates later(options, clock_);
  const Status obtained = later.obtain(bootstrap(), waiting);
  ASSERT_TRUE(obtained.ok()) << obtained.message();
  EXPECT_EQ(asked.size(), 1U) << "the same request";
  EXPECT_TRUE(client_of(later).create(node_of("n1", {})).ok());
}

TEST_F(JoinFlowTest, AJoinThatFailsLeavesNothingBehind) {
  config::Machine node;
  node.data_dir = folder_ + "/n1";
  node.node_name = "n1";
  ASSERT_TRUE(linux::make_dirs(node.data_dir, 0700).ok());
  const join::Invitation invitation{server_, token_.text(), discovery().ca_hashes};
  ASSERT_TRUE(admin_->remove<api::corev1::ConfigMap>(join::kSystemNamespace, join::kClusterFacts).ok());
  EXPECT_FALSE(join::join_cluster(invitation, node, {}, clock_).ok());
  EXPECT_TRUE(pki::Pki::open(node.pki_folder(), *clock_).ok()) << "a cluster of its own can begin here";
  ASSERT_TRUE(linux::remove_tree(node.pki_folder()).ok());

  ASSERT_TRUE(join::open_cluster(*admin_, {server_, pki_->authority_pem()}, {"10.1.0.0/16", "10.2.0.0/16"}).ok());
  const auto joined = join::join_cluster(invitation, node, {"--ingress"}, clock_);
  ASSERT_TRUE(joined.ok()) << joined.status().message();
  EXPECT_EQ(join::read_membership(node.membership_file())->flags, std::vector<std::string>{"--ingress"});
  const auto authority = linux::read_file(node.pki_folder() + "/ca.crt");
  ASSERT_TRUE(authority.ok());
  EXPECT_TRUE(join::check_same_cluster(*authority, invitation.ca_hashes).ok());
  EXPECT_TRUE(join::check_same_cluster(*authority, {}).ok());
  const Status other = join::check_same_cluster(*authority, {"sha256:" + std::string(64, '0')});
  EXPECT_NE(other.message().find("`trireme detach`"), std::string::npos) << other.message();
}

TEST_F(JoinFlowTest, ANodeGetsNoCertificateForOthersAddresses) {
  join::NodeCertificates certificates(certificate_options("n1"), clock_);
  ASSERT_TRUE(certificates.obtain(bootstrap()).ok());
  client::Client client = client_of(certificates);
  ASSERT_TRUE(client.create(node_of("n1", {"192.0.2.1", "192.0.2.2"})).ok());
  ASSERT_TRUE(admin_->create(node_of("n2", {"192.0.2.2"})).ok());
  ASSERT_TRUE(certificates.prepare_serving({"192.0.2.1", "192.0.2.2"}).ok());
  certificates.start();
  ASSERT_TRUE(certificates.wait_serving(seconds(20)));
  const auto issued = net::parse_certificate(linux::read_file(certificates.serving_file()).value_or(""));
  ASSERT_TRUE(issued.ok());
  EXPECT_EQ(issued->ip_addresses, std::vector<std::string>{"192.0.2.1"});
  // The request with both addresses is left for a person: neither approved nor denied.
  auto requests =
      admin_->list<api::certificatesv1::CertificateSigningRequest, api::certificatesv1::CertificateSigningRequestList>(
          "");
  ASSERT_TRUE(requests.ok());
  int waiting = 0;
  for (const auto& request : requests->items) {
    if (request.spec.signer_name != "kubernetes.io/kubelet-serving") continue;
    waiting += request.status.conditions.empty() ? 1 : 0;
  }
  EXPECT_EQ(waiting, 1);
}

}  // namespace
}  // namespace trireme::machine
