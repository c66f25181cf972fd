#include "base/semver.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme {
namespace {

TEST(SemverTest, OrdersAsTheSpecificationDoes) {
  const char* ascending[] = {
      "1.0.0-alpha", "1.0.0-alpha.1", "1.0.0-alpha.beta", "1.0.0-beta", "1.0.0-beta.2", "1.0.0-beta.11", "1.0.0-rc.1",
      "1.0.0",       "1.9.0",         "1.10.0",           "2.0.0"};
  for (size_t i = 1; i < std::size(ascending); ++i) {
    EXPECT_TRUE(Semver::parse(ascending[i - 1]).value() < Semver::parse(ascending[i]).value()) << ascending[i];
  }
  EXPECT_TRUE(Semver::parse("1.0.0+a").value() == Semver::parse("1.0.0+b").value());
}

TEST(SemverTest, RefusesOtherForms) {
  for (const char* text : {"", "1", "1.2", "v1.2.3", "01.2.3", "1.2.3.4", "1.2.3-", "1.2.3-01", "1.2.3+", "1.2.x"}) {
    EXPECT_FALSE(Semver::parse(text)) << text;
  }
}

}  // namespace
}  // namespace trireme
