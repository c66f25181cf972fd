#include "kubelet/images/credential_providers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "base/virtual_clock.h"
#include "linux/file.h"
#include "support/temp_folder.h"

namespace trireme::kubelet {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

class CredentialProviderTest : public ::testing::Test {
 protected:
  /// A provider for *.example.com whose program records its requests, then runs `script`.
  Result<CredentialProviders> provider(const std::string& script, const std::string& more_fields = "") {
    EXPECT_TRUE(
        linux::write_file(folder_ + "/login", "#!/bin/sh\ncat >> " + folder_ + "/requests\n" + script, 0700).ok());
    EXPECT_TRUE(linux::write_file(folder_ + "/config.yaml", R"(
apiVersion: kubelet.config.k8s.io/v1
kind: CredentialProviderConfig
providers:
- name: login
  apiVersion: credentialprovider.kubelet.k8s.io/v1
  matchImages: ["*.example.com"]
  defaultCacheDuration: 10m
  args: [ann]
  env: [{name: HOME, value: secret}]
)" + more_fields)
                    .ok());
    return read_credential_providers(folder_, folder_, clock_);
  }

  static std::string answer(const std::string& cache_fields) {
    return R"(cat <<END
{"apiVersion": "credentialprovider.kubelet.k8s.io/v1", "kind": "CredentialProviderResponse", )" +
           cache_fields + R"(,
 "auth": {"*.example.com": {"username": "$1", "password": "$HOME"}}}
END
)";
  }

  static std::string login(const CredentialProviders& providers, std::string_view image) {
    const auto logins = providers.front()->logins(*parse_image_name(image));
    if (!logins.ok()) return logins.status().message();
    return logins->empty() ? "none" : logins->front().username + ":" + logins->front().password;
  }

  std::string requests() const { return linux::read_file(folder_ + "/requests").value_or(""); }
  ptrdiff_t runs() const { return std::ranges::count(requests(), '{'); }

  test::TempFolder directory_;
  const std::string folder_ = directory_.path();
  const std::shared_ptr<VirtualClock> clock_ = std::make_shared<VirtualClock>();
};

TEST_F(CredentialProviderTest, RunsForMatchingImagesWithArgumentsAndEnvironment) {
  const auto providers = provider(answer(R"("cacheKeyType": "Image")"));
  ASSERT_TRUE(providers.ok()) << providers.status().message();
  EXPECT_EQ(login(*providers, "redis"), "none");
  EXPECT_EQ(runs(), 0);
  EXPECT_EQ(login(*providers, "eu.example.com/app:1"), "ann:secret");
  EXPECT_THAT(requests(), HasSubstr(R"("image":"eu.example.com/app")"));
}

TEST_F(CredentialProviderTest, AnswersAreCachedForTheirScopeAndDuration) {
  const auto providers = provider(answer(R"("cacheKeyType": "Registry", "cacheDuration": "1h")"));
  ASSERT_TRUE(providers.ok());
  login(*providers, "eu.example.com/a");
  clock_->advance(std::chrono::minutes(59));
  EXPECT_EQ(login(*providers, "eu.example.com/b"), "ann:secret");
  EXPECT_EQ(runs(), 1);
  login(*providers, "us.example.com/a");
  EXPECT_EQ(runs(), 2);
  clock_->advance(std::chrono::minutes(1));
  login(*providers, "eu.example.com/a");
  EXPECT_EQ(runs(), 3);
}

TEST_F(CredentialProviderTest, FailuresNameTheCauseButNotTheOutput) {
  EXPECT_THAT(login(*provider("echo expired role >&2; exit 1"), "eu.example.com/a"), HasSubstr("expired role"));
  const std::string garbled = login(*provider("echo hunter2"), "eu.example.com/a");
  EXPECT_THAT(garbled, HasSubstr("credential provider login: the output is not a CredentialProviderResponse"));
  EXPECT_THAT(garbled, Not(HasSubstr("hunter2")));
}

TEST_F(CredentialProviderTest, WrongConfigurationNamesTheFields) {
  const std::string problems = provider("", "  tokenAttributes: {}\n- name: absent\n").status().message();
  EXPECT_THAT(problems, HasSubstr("providers[0].tokenAttributes: Forbidden"));
  EXPECT_THAT(problems, HasSubstr("providers[1].name: Invalid value: \"absent\": must name a program in"));
  EXPECT_THAT(problems, HasSubstr("providers[1].defaultCacheDuration: Required"));
}

}  // namespace
}  // namespace trireme::kubelet
