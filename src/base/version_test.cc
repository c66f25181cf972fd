#include "base/version.h"

#include <gtest/gtest.h>

#include "base/semver.h"

namespace trireme {
namespace {

TEST(ReleaseOrderTest, FollowsSemanticVersions) {
  const std::vector<std::string_view> rising = {"",
                                                "0.1.0 (commit 5e6f7a8b) v1.36.3+trireme build 1a2b",
                                                "0.2.0-rc.2",
                                                "0.2.0-rc.10",
                                                "0.2.0_linux_amd64.tar.gz",
                                                "0.9.3~git20270104.090000.1a2b3c4d_linux_amd64.tar.gz",
                                                "0.10.0",
                                                "1.0.0"};
  for (size_t a = 0; a < rising.size(); ++a) {
    for (size_t b = 0; b < rising.size(); ++b) EXPECT_EQ(is_earlier_release(rising[a], rising[b]), a < b) << a << b;
  }
  EXPECT_FALSE(is_earlier_release("0.1.0", "0.1.0_linux_amd64.tar.gz"));
  EXPECT_FALSE(is_earlier_release(kRelease, "v1.34.1+trireme build 1a2b")) << "a note from before release numbers";
}

TEST(ReleaseOrderTest, ANodeShowsTheReleaseWithoutChangingItsKubernetesVersion) {
  EXPECT_TRUE(node_version().ends_with(kRelease));
  const auto shown = Semver::parse(node_version().substr(1));
  EXPECT_TRUE(shown.has_value());
  EXPECT_EQ(shown, Semver::parse(kVersion.substr(1)));
}

}  // namespace
}  // namespace trireme
