#include "operations/upgrade/service.h"

#include <gtest/gtest.h>

#include "linux/process.h"

namespace trireme::operations {
namespace {

TEST(UpgradeServiceTest, AProgramOfAPackageIsLeftAlone) {
  if (!linux::find_program("dpkg-query")) GTEST_SKIP() << "needs dpkg";
  EXPECT_TRUE(check_not_packaged("/usr/bin/dpkg-query").is(Reason::kForbidden));
  EXPECT_TRUE(check_not_packaged("/opt/elsewhere/trireme").ok());
}

}  // namespace
}  // namespace trireme::operations
