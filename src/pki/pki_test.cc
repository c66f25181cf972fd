#include "pki/pki.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <algorithm>
#include <filesystem>

#include "linux/file.h"
#include "net/x509.h"
#include "pki/certificates.h"
#include "pki/credentials.h"
#include "support/virtual_clock.h"

namespace trireme::pki {
namespace {

using std::chrono::hours;

constexpr auto kDay = hours(24);

class PkiTest : public testing::Test {
 protected:
  PkiTest() {
    std::string name = testing::TempDir() + "pki-XXXXXX";
    folder_ = ::mkdtemp(name.data());
  }
  ~PkiTest() override { std::filesystem::remove_all(folder_); }

  Pki open() {
    auto pki = Pki::open(folder_ + "/pki", clock_);
    EXPECT_TRUE(pki.ok()) << pki.status().to_string();
    return std::move(*pki);
  }
  static Pki::Identity server(std::vector<std::string> addresses) {
    return {.name = "apiserver",
            .common_name = "kube-apiserver",
            .organizations = {},
            .use = net::CertificateUse::kServer,
            .dns_names = {"kubernetes"},
            .ip_addresses = std::move(addresses)};
  }
  unsigned mode(const std::string& file) const {
    struct stat about {};
    EXPECT_EQ(::stat((folder_ + "/pki" + file).c_str(), &about), 0) << file;
    return about.st_mode & 0777U;
  }

  test::VirtualClock clock_;
  std::string folder_;
};

TEST_F(PkiTest, MakesWhatIsMissingAndKeepsIt) {
  Pki first = open();
  auto pair = first.ensure(server({"10.96.0.1"}));
  ASSERT_TRUE(pair.ok()) << pair.status().to_string();
  EXPECT_TRUE(
      net::verify_certificate(pair->certificate_pem, first.authority_pem(), net::CertificateUse::kServer, clock_.now())
          .ok());
  EXPECT_FALSE(
      net::verify_certificate(pair->certificate_pem, first.authority_pem(), net::CertificateUse::kClient, clock_.now())
          .ok());
  auto info = net::parse_certificate(pair->certificate_pem);
  ASSERT_TRUE(info.ok());
  EXPECT_EQ(info->common_name, "kube-apiserver");
  EXPECT_EQ(info->ip_addresses, std::vector<std::string>{"10.96.0.1"});

  Pki second = open();
  EXPECT_EQ(second.authority_pem(), first.authority_pem());
  EXPECT_EQ(second.service_account_key_pem(), first.service_account_key_pem());
  auto again = second.ensure(server({"10.96.0.1"}));
  ASSERT_TRUE(again.ok());
  EXPECT_EQ(again->certificate_pem, pair->certificate_pem);
  EXPECT_EQ(again->key_pem, pair->key_pem);
}

TEST_F(PkiTest, KeysAreReadableByTheOwnerOnly) {
  mode_t before = ::umask(0);
  Pki pki = open();
  ASSERT_TRUE(pki.ensure(server({})).ok());
  ::umask(before);
  EXPECT_EQ(mode(""), 0700U);
  for (const char* key : {"/ca.key", "/sa.key", "/apiserver.key"}) EXPECT_EQ(mode(key), 0600U) << key;
  for (const char* open_file : {"/ca.crt", "/sa.pub", "/apiserver.crt"}) EXPECT_EQ(mode(open_file), 0644U) << open_file;
}

TEST_F(PkiTest, RenewsThirtyDaysBeforeTheEnd) {
  Pki pki = open();
  std::string first = pki.ensure(server({}))->certificate_pem;
  clock_.advance(kDay * (365 - 31));
  EXPECT_EQ(pki.ensure(server({}))->certificate_pem, first);
  clock_.advance(kDay * 2);
  auto second = pki.ensure(server({}));
  ASSERT_TRUE(second.ok());
  EXPECT_NE(second->certificate_pem, first);
  EXPECT_GT(net::parse_certificate(second->certificate_pem)->not_after, clock_.now() + kDay * 364);
  EXPECT_EQ(open().ensure(server({}))->certificate_pem, second->certificate_pem);
}

TEST_F(PkiTest, AClockBehindTheAuthorityReplacesNoCertificate) {
  clock_.advance(kDay * 500);
  const std::string first = open().ensure(server({}))->certificate_pem;
  test::VirtualClock behind;
  EXPECT_EQ(Pki::open(folder_ + "/pki", behind)->ensure(server({}))->certificate_pem, first);
}

TEST_F(PkiTest, AClockThatWasHoursAheadAtTheFirstStartGetsValidCertificates) {
  clock_.advance(hours(10));
  ASSERT_TRUE(open().ensure(server({})).ok());
  test::VirtualClock corrected;
  Pki pki = *Pki::open(folder_ + "/pki", corrected);
  const std::string renewed = pki.ensure(server({}))->certificate_pem;
  EXPECT_TRUE(
      net::verify_certificate(renewed, pki.authority_pem(), net::CertificateUse::kServer, corrected.now()).ok());
}

TEST_F(PkiTest, TheRemedyForAnExpiredCertificateRenewsIt) {
  Pki pki = open();
  ASSERT_TRUE(pki.ensure(server({})).ok());
  clock_.advance(kDay * 366);
  const KeptCertificate expired = kept_certificates(folder_).front();
  ASSERT_LT(expired.info.not_after, clock_.now());
  EXPECT_EQ(remedy_for(expired), "run `trireme certs renew`");
  ASSERT_TRUE(renew_certificate(pki, folder_, expired.name).ok());
  EXPECT_GT(kept_certificates(folder_).front().info.not_after, clock_.now());
}

TEST_F(PkiTest, ANewNameOrAddressMakesANewCertificate) {
  Pki pki = open();
  std::string first = pki.ensure(server({"10.0.0.1", "127.0.0.1"}))->certificate_pem;
  EXPECT_EQ(pki.ensure(server({"127.0.0.1"}))->certificate_pem, first) << "more names than wanted do no harm";
  EXPECT_NE(pki.ensure(server({"10.0.0.2", "127.0.0.1"}))->certificate_pem, first);
  Pki::Identity admin{.name = "admin", .common_name = "admin", .organizations = {"system:masters"}};
  std::string before = pki.ensure(admin)->certificate_pem;
  admin.organizations = {"dev"};
  std::string after = pki.ensure(admin)->certificate_pem;
  EXPECT_NE(after, before);
  EXPECT_EQ(net::parse_certificate(after)->organizations, std::vector<std::string>{"dev"});
}

TEST_F(PkiTest, TheServersNamesAreOfTheClustersDomain) {
  Pki pki = open();
  config::Machine options;
  options.advertise_address = options.addresses.emplace_back("192.0.2.1");
  options.network.service_ranges = {*IpPrefix::parse("10.96.0.0/16")};
  options.network.domain = "example.test";
  ASSERT_TRUE(pki::ensure_server_certificate(options, pki).ok());
  const auto names = net::parse_certificate(*linux::read_file(pki.path("apiserver.crt")))->dns_names;
  EXPECT_EQ(std::ranges::count(names, "kubernetes.default.svc.example.test"), 1);
}

TEST_F(PkiTest, AHalfWrittenPairIsReplaced) {
  Pki pki = open();
  std::string first = pki.ensure(server({}))->certificate_pem;
  Pki::Identity other = server({});
  other.name = "other";
  ASSERT_TRUE(pki.ensure(other).ok());
  std::filesystem::copy_file(pki.path("other.key"), pki.path("apiserver.key"),
                             std::filesystem::copy_options::overwrite_existing);
  auto repaired = pki.ensure(server({}));
  ASSERT_TRUE(repaired.ok());
  EXPECT_NE(repaired->certificate_pem, first);
  EXPECT_TRUE(net::check_key_pair(repaired->certificate_pem, repaired->key_pem).ok());
  std::filesystem::remove(pki.path("apiserver.crt"));
  EXPECT_TRUE(pki.ensure(server({})).ok());
}

TEST_F(PkiTest, ADamagedAuthorityIsNotReplacedSilently) {
  std::string authority = open().authority_pem();
  ASSERT_TRUE(linux::write_file(folder_ + "/pki/ca.crt", "nonsense").ok());
  EXPECT_FALSE(Pki::open(folder_ + "/pki", clock_).ok());
  ASSERT_TRUE(linux::write_file(folder_ + "/pki/ca.crt", authority).ok());
  EXPECT_EQ(open().authority_pem(), authority);
  // Nor does the other half of another one make it good.
  ASSERT_TRUE(linux::write_file(folder_ + "/pki/ca.key", *net::generate_key()).ok());
  EXPECT_FALSE(Pki::open(folder_ + "/pki", clock_).ok());
}

TEST_F(PkiTest, AnAuthorityWhoseKeyIsElsewhereIsAskedByRequests) {
  const net::CertifiedKey authority =
      *net::create_authority("their CA", clock_.now() - kDay, clock_.now() + kDay * 4000);
  ASSERT_TRUE(linux::make_dirs(folder_ + "/pki", 0700).ok());
  ASSERT_TRUE(linux::write_file(folder_ + "/pki/ca.crt", authority.certificate_pem).ok());
  Pki pki = open();
  config::Machine options;
  options.node_name = "n1";
  options.advertise_address = options.addresses.emplace_back("192.0.2.1");
  options.network.service_ranges = {*IpPrefix::parse("10.96.0.0/16")};
  const Status missing = check_external_certificates(options, /*has_node=*/true, pki);
  EXPECT_TRUE(missing.is(Reason::kForbidden));
  EXPECT_TRUE(missing.message().ends_with("NAME is apiserver, apiserver-kubelet-client, admin, kubelet-server"))
      << missing.message();

  const auto sign = [&](const std::string& name, WallTime end) {
    const std::string request = *linux::read_file(pki.path(name + ".csr"));
    const net::CertificateInfo wanted = *net::parse_request(request);
    net::CertificateSpec spec;
    spec.common_name = wanted.common_name;
    spec.organizations = wanted.organizations;
    spec.dns_names = wanted.dns_names;
    spec.ip_addresses = wanted.ip_addresses;
    spec.not_before = clock_.now() - kDay;
    spec.not_after = end;
    const auto certificate = net::sign_request(authority, request, spec);
    ASSERT_TRUE(certificate.ok()) << certificate.status().message();
    ASSERT_TRUE(linux::write_file(pki.path(name + ".crt"), *certificate).ok());
  };
  for (const char* name : {"apiserver", "apiserver-kubelet-client", "admin", "kubelet-server"}) {
    sign(name, clock_.now() + kDay * 100);
  }
  EXPECT_TRUE(check_external_certificates(options, /*has_node=*/true, pki).ok());
  const std::string first = pki.ensure(admin_identity())->certificate_pem;

  // A month before its end it is asked for again, and stays in use until it has ended.
  EXPECT_TRUE(ending_certificates(kept_certificates(folder_), clock_.now()).empty());
  clock_.advance(kDay * 80);
  const auto ending = ending_certificates(kept_certificates(folder_), clock_.now());
  ASSERT_EQ(ending.size(), 4U);
  EXPECT_EQ(remedy_for(ending[0]),
            fmt::format("sign {0}/pki/admin.csr by the CA and replace {0}/pki/admin.crt", folder_));
  EXPECT_EQ(pki.ensure(admin_identity())->certificate_pem, first);
  options.data_dir = folder_;
  ASSERT_TRUE(write_client_kubeconfig(pki, options, 6443, "admin", "kubernetes-admin", {"system:masters"}).ok());
  const auto shown = ending_certificates(kept_certificates(folder_), clock_.now());
  EXPECT_EQ(shown[0].name, "admin.kubeconfig");
  EXPECT_EQ(remedy_for(shown[0]), remedy_for(ending[0])) << "it is made of the same pair";
  clock_.advance(kDay * 21);
  EXPECT_TRUE(pki.ensure(admin_identity()).status().is(Reason::kForbidden));
  sign("admin", clock_.now() + kDay * 365);
  EXPECT_NE(pki.ensure(admin_identity())->certificate_pem, first) << "signed for the same key";
}

TEST_F(PkiTest, EveryCertificateIsListedAndCanBeRenewedAtAnyTime) {
  Pki pki = open();
  config::Machine options;
  options.data_dir = folder_;
  options.node_name = "n1";
  options.advertise_address = options.addresses.emplace_back("192.0.2.1");
  options.network.service_ranges = {*IpPrefix::parse("10.96.0.0/16")};
  ASSERT_TRUE(ensure_server_certificate(options, pki).ok());
  ASSERT_TRUE(write_client_kubeconfig(pki, options, 6443, "admin", "kubernetes-admin", {"system:masters"}).ok());
  const auto all = kept_certificates(folder_);
  std::vector<std::string> names;
  for (const auto& each : all) names.push_back(each.name + " " + each.authority);
  EXPECT_EQ(names, (std::vector<std::string>{"admin.kubeconfig ca", "apiserver ca", "ca ca",
                                             "front-proxy-ca front-proxy-ca"}));
  const std::string metrics = certificate_metrics(folder_);
  EXPECT_NE(metrics.find(fmt::format(R"(_seconds{{name="apiserver",authority="ca"}} {})",
                                     std::chrono::system_clock::to_time_t(all[1].info.not_after))),
            std::string::npos)
      << metrics;

  const std::string before = *linux::read_file(options.kubeconfig_file());
  ASSERT_TRUE(write_client_kubeconfig(pki, options, 6443, "admin", "kubernetes-admin", {"system:masters"}).ok());
  EXPECT_EQ(*linux::read_file(options.kubeconfig_file()), before);
  clock_.advance(kDay * 10);
  for (const char* name : {"admin", "apiserver"}) {
    const Status renewed = renew_certificate(pki, folder_, name);
    EXPECT_TRUE(renewed.ok()) << renewed.message();
  }
  const auto renewed = kept_certificates(folder_);
  for (size_t i = 0; i < 2; ++i) {
    EXPECT_EQ(renewed[i].info.not_after, all[i].info.not_after + kDay * 10);
    EXPECT_EQ(renewed[i].info.common_name, all[i].info.common_name);
    EXPECT_EQ(renewed[i].info.organizations, all[i].info.organizations);
    EXPECT_EQ(renewed[i].info.dns_names, all[i].info.dns_names);
    EXPECT_EQ(renewed[i].info.ip_addresses, all[i].info.ip_addresses);
  }
  EXPECT_NE(*linux::read_file(options.kubeconfig_file()), before);
  EXPECT_TRUE(renew_certificate(pki, folder_, "ca").is(Reason::kBadRequest));
  EXPECT_TRUE(renew_certificate(pki, folder_, "nothing").is(Reason::kNotFound));

  // Etcd has an authority of its own.
  const net::CertifiedKey etcd = *net::create_authority("etcd-ca", clock_.now() - kDay, clock_.now() + kDay * 4000);
  ASSERT_TRUE(linux::make_dirs(pki.path("etcd"), 0700).ok());
  ASSERT_TRUE(pki.save("etcd/ca", etcd).ok());
  net::CertificateSpec member;
  member.common_name = "etcd:n1";
  member.not_before = clock_.now() - kDay;
  member.not_after = clock_.now() + kDay;
  ASSERT_TRUE(pki.save("etcd/member", *net::issue_certificate(etcd, member)).ok());
  ASSERT_TRUE(renew_certificate(pki, folder_, "etcd/member").ok());
  EXPECT_TRUE(pki.is_current("etcd/member"));
  EXPECT_EQ(kept_certificates(folder_)[2].authority, "etcd/ca");
  EXPECT_EQ(kept_certificates(folder_)[2].info.not_after, clock_.now() + kDay * 365);

  // An authority is replaced by its rotation: somebody has to begin it.
  clock_.advance(kDay * (3650 - 30));
  const auto ending = ending_certificates(kept_certificates(folder_), clock_.now());
  ASSERT_EQ(ending.size(), 2U);
  EXPECT_EQ(remedy_for(ending[0]), "`trireme certs rotate ca` replaces it while everything runs");
}

}  // namespace
}  // namespace trireme::pki
