#include <gtest/gtest.h>

#include <chrono>

#include "apiserver/strategy/certificate_texts.h"
#include "net/x509.h"

namespace trireme::apiserver::strategy {
namespace {

TEST(CertificateTexts, SayWhyAPairIsOfNoUse) {
  const WallTime now{};
  const auto first = *net::create_authority("a", now, now + std::chrono::hours(1));
  const auto second = *net::create_authority("b", now, now + std::chrono::hours(1));
  const std::string& certificate = first.certificate_pem;
  const std::string other = "-----BEGIN FOO-----\nAAAA\n-----END FOO-----\n";
  const std::string broken = "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n";
  EXPECT_EQ(key_pair_problem(certificate, first.key_pem), "");
  EXPECT_EQ(key_pair_problem(first.key_pem + certificate, certificate + first.key_pem), "");
  EXPECT_EQ(key_pair_problem("", ""), "tls: failed to find any PEM data in certificate input");
  EXPECT_EQ(key_pair_problem(certificate, "x"), "tls: failed to find any PEM data in key input");
  EXPECT_EQ(key_pair_problem(certificate, second.key_pem), "tls: private key does not match public key");
  EXPECT_EQ(key_pair_problem(certificate, *net::generate_rsa_key()),
            "tls: private key type does not match public key type");
  EXPECT_EQ(key_pair_problem(first.key_pem, certificate),
            "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs may "
            "have been switched");
  EXPECT_EQ(key_pair_problem(certificate, certificate),
            "tls: found a certificate rather than a key in the PEM for the private key");
  EXPECT_EQ(
      key_pair_problem(other, first.key_pem),
      "tls: failed to find \"CERTIFICATE\" PEM block in certificate input after skipping PEM blocks of the following "
      "types: [FOO]");
  EXPECT_EQ(key_pair_problem(broken, first.key_pem), "x509: malformed certificate");
}

}  // namespace
}  // namespace trireme::apiserver::strategy
