#include "pki/rotation.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "linux/file.h"
#include "net/jwt.h"
#include "pki/certificates.h"
#include "pki/credentials.h"
#include "support/virtual_clock.h"

namespace trireme::pki {
namespace {

constexpr auto kOneDay = std::chrono::hours(24);

class RotationTest : public testing::Test {
 protected:
  RotationTest() {
    std::string name = testing::TempDir() + "rotation-XXXXXX";
    options_.data_dir = ::mkdtemp(name.data());
    options_.node_name = "n1";
    options_.advertise_address = options_.addresses.emplace_back("192.0.2.1");
    options_.network.service_ranges = {*IpPrefix::parse("10.96.0.0/16")};
  }
  ~RotationTest() override { std::filesystem::remove_all(options_.data_dir); }

  /// As another process sees the folder.
  Pki open() {
    auto pki = Pki::open(options_.pki_folder(), clock_);
    EXPECT_TRUE(pki.ok()) << pki.status().to_string();
    return std::move(*pki);
  }
  bool accepts(const std::string& authorities, const net::CertifiedKey& pair, net::CertificateUse use) {
    return net::verify_certificate(pair.certificate_pem, authorities, use, clock_.now()).ok();
  }

  test::VirtualClock clock_;
  config::Machine options_;
};

TEST_F(RotationTest, TheNextAccountKeyIsAcceptedBeforeItSigns) {
  Pki pki = open();
  const std::string first = pki.service_account_key_pem();
  EXPECT_EQ(account_key_step(pki), RotationStep::kNone);
  EXPECT_TRUE(sign_with_next_account_key(pki).is(Reason::kConflict));

  ASSERT_TRUE(trust_next_account_key(pki).ok());
  EXPECT_EQ(account_key_step(open()), RotationStep::kTrusted);
  EXPECT_EQ(open().service_account_key_pem(), first);
  ASSERT_EQ(open().accepted_account_keys().size(), 2U);
  const std::string next_id = next_account_key_id(pki);
  EXPECT_EQ(next_id, *net::key_id(pki.accepted_account_keys()[1]));
  ASSERT_TRUE(trust_next_account_key(pki).ok()) << "repeated it changes nothing";
  EXPECT_EQ(next_account_key_id(pki), next_id);

  ASSERT_TRUE(sign_with_next_account_key(pki).ok());
  EXPECT_EQ(account_key_step(open()), RotationStep::kSigning);
  EXPECT_EQ(*net::key_id(open().service_account_key_pem()), next_id);
  EXPECT_EQ(open().accepted_account_keys()[1], *net::public_key(first));
  EXPECT_TRUE(trust_next_account_key(pki).is(Reason::kConflict)) << "one after the other";

  ASSERT_TRUE(drop_earlier_account_keys(pki).ok());
  EXPECT_EQ(account_key_step(open()), RotationStep::kNone);
  EXPECT_EQ(open().accepted_account_keys(), std::vector<std::string>{*net::public_key(pki.service_account_key_pem())});
}

TEST_F(RotationTest, AnInterruptedStepIsFinishedByRepeatingIt) {
  Pki pki = open();
  ASSERT_TRUE(trust_next_account_key(pki).ok());
  // Ended between writing the key and what follows.
  const std::string next = *linux::read_file(pki.path("sa-next.key"));
  ASSERT_TRUE(linux::replace_file(pki.path("sa.key"), next).ok());
  Pki later = open();
  EXPECT_EQ(account_key_step(later), RotationStep::kSigning);
  ASSERT_TRUE(sign_with_next_account_key(later).ok());
  EXPECT_FALSE(linux::exists(pki.path("sa-next.key")));
  EXPECT_EQ(net::public_keys(*linux::read_file(pki.path("sa.pub")))->front(), *net::public_key(next));

  ASSERT_TRUE(trust_next_authority(later, "ca").ok());
  const std::string next_authority = next_authority_pem(later, "ca");
  ASSERT_TRUE(linux::replace_file(pki.path("ca.key"), *linux::read_file(pki.path("ca-next.key"))).ok());
  Pki last = open();
  EXPECT_EQ(authority_step(last, "ca"), RotationStep::kSigning);
  EXPECT_EQ(net::first_certificate(last.authority_pem()), next_authority) << "the one whose key is there signs";
  ASSERT_TRUE(sign_with_next_authority(last, "ca").ok());
  EXPECT_EQ(net::first_certificate(*linux::read_file(pki.path("ca.crt"))), next_authority);
  EXPECT_FALSE(linux::exists(pki.path("ca-next.key")));
}

TEST_F(RotationTest, ANewAuthorityIsKnownToThoseWhoTrustTheEarlierOne) {
  Pki pki = open();
  const std::string first = pki.authority_pem();
  const net::CertifiedKey early = *pki.ensure(admin_identity());
  ASSERT_TRUE(trust_next_authority(pki, "ca").ok());
  EXPECT_EQ(authority_step(pki, "ca"), RotationStep::kTrusted);
  EXPECT_EQ(pki.ensure(admin_identity())->certificate_pem, early.certificate_pem) << "nothing is signed anew yet";

  ASSERT_TRUE(sign_with_next_authority(pki, "ca").ok());
  EXPECT_EQ(authority_step(pki, "ca"), RotationStep::kSigning);
  const std::string second = net::first_certificate(pki.authority_pem());
  EXPECT_EQ(net::parse_certificate(second)->common_name, "kubernetes-2");
  const net::CertifiedKey late = *pki.ensure(admin_identity());
  EXPECT_NE(late.certificate_pem, early.certificate_pem);
  EXPECT_TRUE(net::check_key_pair(late.certificate_pem, late.key_pem).ok());
  for (const auto& [authorities, what] : {std::pair(first, "old"), {second, "new"}, {pki.authority_pem(), "both"}}) {
    EXPECT_TRUE(accepts(authorities, late, net::CertificateUse::kClient)) << what;
  }
  EXPECT_TRUE(accepts(pki.authority_pem(), early, net::CertificateUse::kClient));

  ASSERT_TRUE(drop_earlier_authority(pki, "ca").ok());
  EXPECT_EQ(open().authority_pem(), second);
  EXPECT_FALSE(accepts(open().authority_pem(), early, net::CertificateUse::kClient));
  EXPECT_EQ(open().ensure(admin_identity())->certificate_pem, late.certificate_pem) << "still good, with its chain";

  // Who slept through two rotations still knows the server.
  ASSERT_TRUE(trust_next_authority(pki, "ca").ok());
  ASSERT_TRUE(sign_with_next_authority(pki, "ca").ok());
  ASSERT_TRUE(drop_earlier_authority(pki, "ca").ok());
  const net::CertifiedKey last = *pki.ensure(admin_identity());
  EXPECT_EQ(net::parse_certificate(pki.authority_pem())->common_name, "kubernetes-3");
  EXPECT_TRUE(accepts(first, last, net::CertificateUse::kClient));
  EXPECT_TRUE(accepts(second, last, net::CertificateUse::kClient));
}

TEST_F(RotationTest, CertificatesAndKubeconfigsFollowTheAuthority) {
  Pki pki = open();
  ASSERT_TRUE(ensure_server_certificate(options_, pki).ok());
  ASSERT_TRUE(write_component_kubeconfigs(pki, options_, 6443).ok());
  const std::string before = *linux::read_file(options_.kubeconfig_file());
  ASSERT_TRUE(trust_next_authority(pki, "ca").ok());
  ASSERT_TRUE(renew_outdated(pki, options_.data_dir).ok());
  const std::string trusting = *linux::read_file(options_.kubeconfig_file());
  EXPECT_NE(trusting, before) << "both authorities are trusted";
  ASSERT_TRUE(sign_with_next_authority(pki, "ca").ok());
  ASSERT_TRUE(renew_outdated(pki, options_.data_dir).ok());
  for (const KeptCertificate& each : kept_certificates(options_.data_dir)) {
    EXPECT_EQ(each.info.issuer_common_name, each.info.is_ca ? each.info.issuer_common_name : "kubernetes-2")
        << each.name;
  }
  const auto names = net::parse_certificate(*linux::read_file(pki.path("apiserver.crt")));
  EXPECT_EQ(names->ip_addresses,
            net::parse_certificate(pki.ensure(server_identity(options_))->certificate_pem)->ip_addresses);
  // What the running cluster then does finds nothing more to do.
  const std::string after = *linux::read_file(options_.kubeconfig_file());
  ASSERT_TRUE(write_component_kubeconfigs(pki, options_, 6443).ok());
  EXPECT_EQ(*linux::read_file(options_.kubeconfig_file()), after);
}

TEST_F(RotationTest, AnAuthorityCloseToItsEndIsReplacedInTime) {
  Pki pki = open();
  clock_.advance(kOneDay * 3630);
  // Nothing can last longer than what signs it.
  const net::CertifiedKey pair = *pki.ensure(admin_identity());
  EXPECT_EQ(net::parse_certificate(pair.certificate_pem)->not_after,
            net::parse_certificate(pki.authority_pem())->not_after);
  EXPECT_EQ(pki.ensure(admin_identity())->certificate_pem, pair.certificate_pem) << "nor is it made again and again";
  ASSERT_TRUE(trust_next_authority(pki, "ca").ok());
  ASSERT_TRUE(sign_with_next_authority(pki, "ca").ok());
  EXPECT_GT(net::parse_certificate(pki.ensure(admin_identity())->certificate_pem)->not_after,
            clock_.now() + kOneDay * 364);
  clock_.advance(kOneDay * 21);
  EXPECT_TRUE(pki.ensure(admin_identity()).ok()) << "after the end of the earlier one";
}

}  // namespace
}  // namespace trireme::pki
