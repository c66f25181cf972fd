#include "linux/survivors.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>

#include "base/text.h"
#include "linux/file.h"
#include "linux/process.h"

namespace trireme::linux {
namespace {

TEST(SurvivorsTest, TheManualListsEach) {
  const std::string manual = read_file(TRIREME_NODE_MANUAL).value();
  for (const Survivor& survivor : kSurvivors)
    EXPECT_THAT(manual, testing::HasSubstr("\n| " + std::string(survivor.name) + " | "));
}

/// A copy of `sleep` stands in for the program.
class KeptProcessTest : public testing::TestWithParam<size_t> {
 protected:
  void SetUp() override {
    ASSERT_TRUE(make_dirs(folder_ + "/certs").ok());
    ::setenv("PATH", (folder_ + ":" + path_).c_str(), /*replace=*/1);
    ::setenv("SSL_CERT_DIR", (folder_ + "/certs").c_str(), /*replace=*/1);
    install();
    const auto before = std::signal(SIGTERM, SIG_IGN);  // The child inherits that.
    pid_ = ChildProcess::spawn({.arguments = {name_, "600"}}).value().pid();
    std::signal(SIGTERM, before);
    kept_.record(pid_, "--flag");
  }
  void TearDown() override {
    terminate_process(pid_, Duration::zero());
    EXPECT_EQ(outdated(), "");
    ::setenv("PATH", path_.c_str(), /*replace=*/1);
    ::unsetenv("SSL_CERT_DIR");
    EXPECT_TRUE(remove_tree(folder_).ok());
  }
  void install() const { ASSERT_TRUE(replace_file(folder_ + "/" + name_, read_file("/bin/sleep").value(), 0755).ok()); }
  std::string outdated() const { return join_texts(kept_.outdated(::getpid()), ", "); }

  const Survivor survivor_ = kSurvivors[GetParam()];
  const std::string name_{survivor_.name};
  const std::string folder_ = std::filesystem::temp_directory_path() / ("kept-" + std::to_string(::getpid()));
  const std::string path_ = std::getenv("PATH");
  const KeptProcess kept_{survivor_, folder_};
  pid_t pid_ = 0;
};

TEST_P(KeptProcessTest, EachChangeIsNamed) {
  EXPECT_TRUE(kept_.needs_renewal(pid_, "--other-flag"));
  for (const std::string& variable : {std::string("GODEBUG"), std::string(survivor_.variable_prefix) + "SETTING"}) {
    ::setenv(variable.c_str(), "1", /*replace=*/1);
    EXPECT_EQ(outdated(), "environment");
    ::unsetenv(variable.c_str());
  }

  rlimit before{};
  ASSERT_EQ(::getrlimit(RLIMIT_NOFILE, &before), 0);
  const rlimit lower{before.rlim_cur - 1, before.rlim_max};
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &lower), 0);
  EXPECT_EQ(outdated(), "resource limits");
  ASSERT_EQ(::setrlimit(RLIMIT_NOFILE, &before), 0);

  install();
  EXPECT_EQ(outdated(), "program");
  EXPECT_TRUE(kept_.needs_renewal(pid_, "--flag"));
  ASSERT_TRUE(write_file(folder_ + "/certs/company.pem", "CA").ok());
  EXPECT_EQ(outdated(), survivor_.caches_system_cas ? "CAs, program" : "program");
}

TEST_P(KeptProcessTest, ASilentProcessIsNeitherRenewedNorKilled) {
  ::kill(pid_, SIGSTOP);
  ::setenv("INVOCATION_ID", "another", /*replace=*/1);
  EXPECT_FALSE(kept_.needs_renewal(pid_, "--flag"));
  ::unsetenv("INVOCATION_ID");
  EXPECT_TRUE(end_for_renewal(name_, pid_, Duration::zero()).is(Reason::kTimeout));
  EXPECT_TRUE(executable_of(pid_).has_value());
}

std::vector<size_t> kept_survivors() {
  std::vector<size_t> indexes;
  for (size_t i = 0; i < std::size(kSurvivors); ++i) {
    if (!kSurvivors[i].folder.empty()) indexes.push_back(i);
  }
  return indexes;
}

INSTANTIATE_TEST_SUITE_P(Survivors, KeptProcessTest, testing::ValuesIn(kept_survivors()));

}  // namespace
}  // namespace trireme::linux
