#include <gtest/gtest.h>

#include "api/codec.h"
#include "api/conditions.h"
#include "controllers/certificates/request_checks.h"
#include "controllers/certificates/server_names.h"
#include "controllers/testing/suite.h"

namespace trireme::controllers {
namespace {

using namespace api::certificatesv1;  // NOLINT: the constants of conditions and signers
using std::chrono::hours;
using std::chrono::minutes;
using std::chrono::seconds;

CertificateSigningRequest make_request(const std::string& name, std::string_view signer,
                                       const net::CertificateSpec& spec, std::vector<std::string> usages) {
  CertificateSigningRequest out;
  out.metadata.name = name;
  out.spec.request = *net::create_request(*net::generate_key(), spec);
  out.spec.signer_name = signer;
  out.spec.usages = std::move(usages);
  return out;
}

net::CertificateSpec node_spec() {
  net::CertificateSpec spec;
  spec.common_name = "system:node:n1";
  spec.organizations = {"system:nodes"};
  return spec;
}

TEST(RequestChecksTest, EachSignerTakesItsKindOnly) {
  struct Case {
    const char* what;
    std::string_view signer;
    std::string common_name;
    std::vector<std::string> organizations, dns, usages;
    bool fits;
  };
  const std::vector<std::string> nodes{"system:nodes"};
  const std::vector<std::string> client{"client auth", "digital signature"};
  const std::vector<std::string> server{"server auth", "digital signature", "key encipherment"};
  const Case cases[] = {
      {"a kubelet's", kKubeAPIServerClientKubeletSignerName, "system:node:n1", nodes, {}, client, true},
      {"with a name", kKubeAPIServerClientKubeletSignerName, "system:node:n1", nodes, {"n1"}, client, false},
      {"of nobody", kKubeAPIServerClientKubeletSignerName, "n1", nodes, {}, client, false},
      {"of a stranger", kKubeAPIServerClientKubeletSignerName, "system:node:n1", {"dev"}, {}, client, false},
      {"for serving too", kKubeAPIServerClientKubeletSignerName, "system:node:n1", nodes, {}, server, false},
      {"serving", kKubeletServingSignerName, "system:node:n1", nodes, {"n1"}, server, true},
      {"serving no name", kKubeletServingSignerName, "system:node:n1", nodes, {}, server, false},
      {"a user's", kKubeAPIServerClientSignerName, "jane", {"dev"}, {}, client, true},
      {"a user's for serving", kKubeAPIServerClientSignerName, "jane", {"dev"}, {}, server, false},
      {"legacy", kLegacyUnknownSigner, "jane", {}, {"x"}, server, true},
      {"another signer's", "example.com/signer", "jane", {}, {}, client, false},
  };
  for (const Case& each : cases) {
    net::CertificateInfo info;
    info.common_name = each.common_name;
    info.organizations = each.organizations;
    info.dns_names = each.dns;
    CertificateSigningRequestSpec spec;
    spec.signer_name = each.signer;
    spec.usages = each.usages;
    EXPECT_EQ(check_for_signer(info, spec).ok(), each.fits) << each.what;
  }
}

TEST(RequestChecksTest, LifetimesAreBounded) {
  const WallTime now{std::chrono::duration_cast<WallTime::duration>(hours(480'000))};
  CertificateSigningRequestSpec spec;
  const auto end = [&](Duration longest) { return certificate_validity(spec, longest, now).end - now; };
  EXPECT_EQ(certificate_validity(spec, hours(8760), now).begin, now - minutes(5));
  EXPECT_EQ(end(hours(8760)), hours(8760) - minutes(5));
  spec.expiration_seconds = 8 * 3600;
  EXPECT_EQ(end(hours(8760)), hours(8) - minutes(5));
  spec.expiration_seconds = 8 * 3600 - 1;
  EXPECT_EQ(end(hours(8760)), hours(8) - seconds(1)) << "a short one lasts as long as asked";
  spec.expiration_seconds = 60;
  EXPECT_EQ(end(hours(8760)), minutes(10));
  EXPECT_EQ(end(minutes(5)), minutes(5));
}

TEST(RequestChecksTest, AnApprovedRequestWaitsForItsCertificate) {
  const WallTime start{std::chrono::duration_cast<WallTime::duration>(hours(480'000))};
  const auto due = [&](std::string_view condition, bool issued) {
    CertificateSigningRequest request;
    request.metadata.creation_timestamp = api::Time(start);
    if (!condition.empty()) {
      auto& each = request.status.conditions.emplace_back();
      each.type = condition;
      each.last_update_time = api::Time(start + hours(2));
    }
    if (issued) request.status.certificate = "PEM";
    return clean_up_at(request);
  };
  EXPECT_EQ(due("", false), start + hours(24));
  EXPECT_EQ(due(kCertificateApproved, false), std::nullopt);
  EXPECT_EQ(due(kCertificateApproved, true), start + hours(3));
  EXPECT_EQ(due(kCertificateDenied, false), start + hours(3));
  EXPECT_EQ(due(kCertificateFailed, false), start + hours(3));
}

class CertificatesSuite : public ControllersSuite {
 protected:
  ControllerOptions options() {
    ControllerOptions out;
    authority_ = *net::create_authority("test", clock_->now() - hours(1), clock_->now() + hours(24 * 3650));
    out.cluster_signing_certificate_pem = authority_.certificate_pem;
    out.cluster_signing_key_pem = authority_.key_pem;
    return out;
  }
  void decide(const std::string& name, std::string_view type) {
    Result<CertificateSigningRequest> request = client().get<CertificateSigningRequest>({}, name);
    ASSERT_TRUE(request.ok());
    auto& condition = request->status.conditions.emplace_back();
    condition.type = type;
    condition.status = "True";
    condition.reason = "Test";
    condition.last_update_time = api::Time(clock_->now());
    const auto done = client().update_subresource(*request, "approval");
    EXPECT_TRUE(done.ok()) << done.status().to_string();
  }
  net::CertifiedKey authority_;
};

TEST_F(CertificatesSuite, AKubeletGetsItsCertificateWithoutAnybodysHelp) {
  run("csrapproving,csrsigning", options());
  Watched<CertificateSigningRequest> requests(raw());
  auto request =
      make_request("n1", kKubeAPIServerClientKubeletSignerName, node_spec(), {"digital signature", "client auth"});
  request.spec.expiration_seconds = 7200;
  create(request);
  ASSERT_TRUE(requests.until([&] {
    const auto now = requests.get("", "n1");
    return now && !now->status.certificate.empty();
  }));
  const auto issued = requests.get("", "n1");
  EXPECT_EQ(api::find_condition(issued->status.conditions, kCertificateApproved)->reason, "AutoApproved");
  const auto info = net::parse_certificate(issued->status.certificate);
  ASSERT_TRUE(info.ok());
  EXPECT_EQ(info->common_name, "system:node:n1");
  EXPECT_EQ(info->organizations, std::vector<std::string>{"system:nodes"});
  EXPECT_LE(info->not_after - (clock_->now() + hours(2)), seconds(1));
  EXPECT_TRUE(net::verify_certificate(issued->status.certificate, authority_.certificate_pem,
                                      net::CertificateUse::kClient, clock_->now())
                  .ok());
  EXPECT_FALSE(net::verify_certificate(issued->status.certificate, authority_.certificate_pem,
                                       net::CertificateUse::kServer, clock_->now())
                   .ok())
      << "for what was asked only";
}

TEST_F(CertificatesSuite, OthersWaitForAPersonAndWrongOnesFail) {
  run("csrapproving,csrsigning", options());
  Watched<CertificateSigningRequest> requests(raw());
  net::CertificateSpec jane;
  jane.common_name = "jane";
  create(make_request("jane", kKubeAPIServerClientSignerName, jane, {"client auth"}));
  create(make_request("server", kKubeAPIServerClientSignerName, jane, {"server auth"}));
  create(make_request("denied", kKubeAPIServerClientSignerName, jane, {"client auth"}));
  // The approving controller has been past all three when this one, which came after them, is done.
  create(make_request("n2", kKubeAPIServerClientKubeletSignerName, node_spec(), {"digital signature", "client auth"}));
  ASSERT_TRUE(requests.until([&] {
    const auto now = requests.get("", "n2");
    return now && !now->status.certificate.empty();
  }));
  EXPECT_FALSE(is_decided(*requests.get("", "jane")));
  decide("denied", kCertificateDenied);
  decide("server", kCertificateApproved);
  decide("jane", kCertificateApproved);
  EXPECT_TRUE(requests.until([&] { return !requests.get("", "jane")->status.certificate.empty(); }));
  EXPECT_TRUE(requests.until([&] {
    const auto* failed = api::find_condition(requests.get("", "server")->status.conditions, kCertificateFailed);
    return failed && failed->reason == "SignerValidationFailure";
  }));
  EXPECT_TRUE(requests.get("", "server")->status.certificate.empty());
  EXPECT_TRUE(requests.get("", "denied")->status.certificate.empty());
}

/// The nodes "old" and "n1" have the same address, and n1 has asked for a serving certificate.
class ContestedAddressSuite : public CertificatesSuite {
 protected:
  void contest(Watched<CertificateSigningRequest>& requests) {
    for (const char* name : {"old", "n1"}) {
      create(node(name));
      change<Node>(
          "", name,
          [](Node& each) {
            auto& address = each.status.addresses.emplace_back();
            address.type = "InternalIP";
            address.address = "192.0.2.7";
          },
          true);
    }
    ServerNamesPublisher().publish(client(), {"https://192.0.2.1:6443", {"192.0.2.1"}});
    run("kubelet-serving-approving-controller", options());
    net::CertificateSpec spec = node_spec();
    spec.dns_names = {"n1"};
    spec.ip_addresses = {"192.0.2.7"};
    net::Request post{.method = "POST", .target = "/apis/certificates.k8s.io/v1/certificatesigningrequests"};
    post.headers = {{"Content-Type", "application/json"}};
    post.body =
        api::encode_json(make_request("n1", kKubeletServingSignerName, spec, {"server auth", "digital signature"}));
    const net::Response made = server_->call(std::move(post), {.name = "system:node:n1", .groups = {"system:nodes"}});
    ASSERT_EQ(made.status, 201) << made.body;
    ASSERT_TRUE(requests.until([&] { return requests.get("", "n1") != nullptr; }));
    ASSERT_TRUE(until_quiet());
    ASSERT_FALSE(is_decided(*requests.get("", "n1"))) << "the old node has the address, too";
  }
};

TEST_F(ContestedAddressSuite, TheRequestWaitsUntilTheOldNodeIsDeleted) {
  Watched<CertificateSigningRequest> requests(raw());
  ASSERT_NO_FATAL_FAILURE(contest(requests));
  ASSERT_TRUE(remove<Node>("", "old").ok());
  EXPECT_TRUE(requests.until([&] { return is_decided(*requests.get("", "n1")); }));
}

TEST_F(ContestedAddressSuite, TheRequestIsDeletedWithItsNode) {
  Watched<CertificateSigningRequest> requests(raw());
  ASSERT_NO_FATAL_FAILURE(contest(requests));
  ASSERT_TRUE(remove<Node>("", "n1").ok());
  EXPECT_TRUE(requests.until([&] { return requests.get("", "n1") == nullptr; }));
}

TEST_F(CertificatesSuite, ServingCertificatesWaitForTheNamesOfEveryServer) {
  run("kubelet-serving-approving-controller", options());
  Watched<CertificateSigningRequest> requests(raw());
  for (const std::string name : {"api.example.com", "n1"}) {
    create(node(name));
    net::CertificateSpec spec = node_spec();
    spec.common_name = "system:node:" + name;
    spec.dns_names = {name};
    net::Request post{.method = "POST", .target = "/apis/certificates.k8s.io/v1/certificatesigningrequests"};
    post.headers = {{"Content-Type", "application/json"}};
    post.body =
        api::encode_json(make_request(name, kKubeletServingSignerName, spec, {"server auth", "digital signature"}));
    ASSERT_EQ(server_->call(std::move(post), {.name = spec.common_name, .groups = {"system:nodes"}}).status, 201);
  }
  const auto decided = [&](const char* name) {
    EXPECT_TRUE(until_quiet());
    return is_decided(*client().get<CertificateSigningRequest>("", name));
  };
  EXPECT_FALSE(decided("n1"));
  ServerNamesPublisher().publish(client(), {"https://192.0.2.2:6443", {"192.0.2.2", "api.example.com"}});
  EXPECT_FALSE(decided("n1")) << "the server at 192.0.2.1 has not published its names";
  ServerNamesPublisher().publish(client(), {"https://192.0.2.1:6443", {"192.0.2.1"}});
  EXPECT_TRUE(requests.until([&] { return requests.get("", "n1") && is_decided(*requests.get("", "n1")); }));
  EXPECT_FALSE(decided("api.example.com"));
}

TEST_F(CertificatesSuite, RequestsGoWhenTheirTimeIsOver) {
  run("csrcleaner", options());
  Watched<CertificateSigningRequest> requests(raw());
  net::CertificateSpec jane;
  jane.common_name = "jane";
  create(make_request("waiting", kKubeAPIServerClientSignerName, jane, {"client auth"}));
  create(make_request("denied", kKubeAPIServerClientSignerName, jane, {"client auth"}));
  decide("denied", kCertificateDenied);
  const auto names = [&] {
    std::string out;
    for (const auto& each : requests.list()) out += each->metadata.name + " ";
    return out;
  };
  ASSERT_TRUE(requests.until([&] { return names() == "denied waiting "; }));
  ASSERT_TRUE(advance_until(requests, minutes(30), [&] { return names() == "waiting "; }));
  EXPECT_TRUE(advance_until(requests, hours(12), [&] { return names().empty(); }));
}

}  // namespace
}  // namespace trireme::controllers
