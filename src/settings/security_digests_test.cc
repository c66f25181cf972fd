#include "controlplane/security_digests.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "linux/file.h"
#include "settings/input.h"
#include "store/store_test_support.h"

namespace trireme::controlplane {
namespace {

using testing::HasSubstr;

class SecurityDigestsTest : public testing::Test {
 protected:
  /// What keeps a server with the flags `joining` from a cluster with the flags `running`.
  static std::string refusal(const std::vector<std::string>& joining, const std::vector<std::string>& running) {
    const Status status = check_same_security(digests(joining), digests(running));
    return status.ok() ? "" : status.message();
  }
  static SecurityDigests digests(const std::vector<std::string>& words) {
    settings::Input input(settings::Role::kServer, "");
    EXPECT_TRUE(input.flags().parse(words).ok());
    return security_digests(input.flags(), settings::Input(settings::Role::kServer, "").flags()).value();
  }
  std::string file(const std::string& name, std::string_view content) {
    EXPECT_TRUE(linux::write_file(folder_.file(name), content).ok());
    return folder_.file(name);
  }

  store::TempDirectory folder_;
};

TEST_F(SecurityDigestsTest, EachDifferingFlagIsNamed) {
  EXPECT_THAT(refusal({}, {"--oidc-client-id=a"}), HasSubstr("--oidc-client-id is missing here"));
  EXPECT_THAT(refusal({"--audit-log-path=-"}, {}), HasSubstr("--audit-log-path is set only here"));
  EXPECT_THAT(refusal({"--disable-admission-plugins=A", "--oidc-client-id=b"},
                      {"--disable-admission-plugins=B", "--oidc-client-id=a"}),
              HasSubstr("--disable-admission-plugins differs; --oidc-client-id differs"));
}

TEST_F(SecurityDigestsTest, SettingsOfOneMachineMayDiffer) {
  EXPECT_EQ(
      refusal({"--audit-log-path=/a", "--max-requests-inflight=1", "--node-name=a", "--enable-admission-plugins=A,B"},
              {"--audit-log-path=/b", "--audit-log-maxage=3", "--enable-admission-plugins=B,A"}),
      "");
}

TEST_F(SecurityDigestsTest, FilesAreComparedByContent) {
  const std::string flag = "--encryption-provider-config=";
  const std::string running = flag + file("a", "{kind: A, secret: one}");
  EXPECT_EQ(refusal({flag + file("b", "# A copy.\nsecret: one\nkind: A\n")}, {running}), "");
  EXPECT_THAT(refusal({flag + file("c", "{kind: A, secret: two}")}, {running}), HasSubstr("config differs"));
}

TEST_F(SecurityDigestsTest, TheFilesOfAdmissionPluginsAreComparedToo) {
  const std::vector<std::string> words = {"--admission-control-config-file",
                                          file("admission", "plugins: [{name: PodSecurity, path: pods}]")};
  file("pods", "defaults: {enforce: restricted}");
  const SecurityDigests strict = digests(words);
  file("pods", "defaults: {enforce: privileged}");
  EXPECT_NE(digests(words), strict);
}

}  // namespace
}  // namespace trireme::controlplane
