#include "host/program_versions.h"

#include <gtest/gtest.h>

namespace trireme::host {
namespace {

TEST(ProgramVersionTest, EachProgramsOutputIsUnderstood) {
  const std::pair<const char*, const char*> cases[] = {
      {"containerd github.com/containerd/containerd 1.6.20~ds1 1.6.20~ds1-1+deb12u1", "1.6.20"},
      {"containerd github.com/containerd/containerd/v2 v2.4.2 ", "2.4.2"},
      {"containerd containerd.io v2.2.1 dea7da59", "2.2.1"},
      {"runc version 1.1.5+ds1\ncommit: 1.1.5+ds1-1\nspec: 1.0.2-dev", "1.1.5"},
      {"etcd Version: 3.3.25\nGit SHA: Not provided", "3.3.25"},
      {"nginx version: nginx/1.18.0 (Ubuntu)", "1.18.0"},
      {R"(version.BuildInfo{Version:"v4.3", GitCommit:""})", "4.3.0"}};
  for (const auto& [output, version] : cases)
    EXPECT_EQ(ProgramVersion::find_in(output).value_or(ProgramVersion()).text(), version) << output;
  EXPECT_FALSE(ProgramVersion::find_in("not_decided"));
}

TEST(ProgramVersionTest, EtcdNeitherSkipsAMinorVersionNorGoesBack) {
  EXPECT_TRUE(check_etcd_reads({3, 5, 1}, {3, 5, 0}).ok());
  EXPECT_TRUE(check_etcd_reads({3, 5, 36}, {3, 4, 0}).ok());
  EXPECT_EQ(check_etcd_reads({3, 6, 2}, {3, 4, 0}).message(),
            "etcd 3.6.2 cannot take over the data of etcd 3.4: use 3.4, or first 3.5 on all servers");
  EXPECT_EQ(check_etcd_reads({3, 4, 23}, {3, 5, 0}).message(),
            "etcd 3.4.23 cannot take over the data of etcd 3.5: use 3.5 or later");
}

TEST(ProgramVersionTest, ContainerdDoesNotGoBackAMajorVersion) {
  EXPECT_TRUE(check_containerd_reads({2, 4, 2}, {1, 6, 20}, "folder").ok());
  EXPECT_TRUE(check_containerd_reads({2, 3, 0}, {2, 4, 2}, "folder").ok());
  EXPECT_FALSE(check_containerd_reads({1, 7, 24}, {2, 4, 2}, "folder").ok());
}

}  // namespace
}  // namespace trireme::host
