#include "machine/certificate_check.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "support/temp_folder.h"

namespace trireme::machine {
namespace {

TEST(CertificateCheckTest, FailsWithARemedyOnceACertificateHasExpired) {
  const test::TempFolder folder;
  const auto clock = real_clock();
  pki::Pki pki = pki::Pki::open(folder.path() + "/pki", *clock).value();
  ASSERT_TRUE(pki.ensure({.name = "apiserver", .common_name = "apiserver"}).ok());
  CertificateCheck check(folder.path());
  EXPECT_TRUE(check.run(clock->now()).status.ok());
  const health::Outcome later = check.run(clock->now() + std::chrono::hours(2 * 365 * 24));
  EXPECT_EQ(later.status.message(), "apiserver has expired");
  EXPECT_THAT(later.remedy, testing::HasSubstr("trireme certs renew"));
}

}  // namespace
}  // namespace trireme::machine
