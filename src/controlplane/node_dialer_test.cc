#include "controlplane/node_dialer.h"

#include <gtest/gtest.h>

namespace trireme::controlplane {
namespace {

TEST(KubeletCertificate, OfANodeCountsByItsSubjectAlone) {
  const net::CertificateInfo of_a{
      .common_name = "system:node:a", .dns_names = {"a", "b"}, .ip_addresses = {"192.0.2.2"}};
  EXPECT_TRUE(check_kubelet_certificate(of_a, "a", "192.0.2.1").ok());
  EXPECT_FALSE(check_kubelet_certificate(of_a, "b", "192.0.2.2").ok());
  EXPECT_FALSE(check_kubelet_certificate(of_a, "b", "b").ok());
}

TEST(KubeletCertificate, OfAnAdministratorMustNameTheHost) {
  const net::CertificateInfo issued{.common_name = "a", .dns_names = {"a.example"}, .ip_addresses = {"192.0.2.1"}};
  EXPECT_TRUE(check_kubelet_certificate(issued, "a", "192.0.2.1").ok());
  EXPECT_TRUE(check_kubelet_certificate(issued, "a", "a.example").ok());
  EXPECT_FALSE(check_kubelet_certificate(issued, "a", "192.0.2.2").ok());
}

}  // namespace
}  // namespace trireme::controlplane
