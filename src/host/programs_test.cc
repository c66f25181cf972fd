#include "host/programs.h"

#include <gtest/gtest.h>

#include "linux/process.h"

namespace trireme::host {
namespace {

TEST(ProgramsTest, AProgramOfAPackageIsLeftAlone) {
  if (!linux::find_program("dpkg-query")) GTEST_SKIP() << "needs dpkg";
  EXPECT_TRUE(check_not_packaged("/usr/bin/dpkg-query", "remedy").is(Reason::kForbidden));
  EXPECT_TRUE(check_not_packaged("/opt/elsewhere/trireme", "remedy").ok());
}

}  // namespace
}  // namespace trireme::host
