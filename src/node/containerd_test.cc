#include "node/containerd.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>

#include "linux/file.h"
#include "linux/process.h"
#include "node/runtime.h"
#include "support/raw_listener.h"
#include "support/virtual_clock.h"

namespace trireme::node {
namespace {

using ::testing::IsEmpty;
using ::testing::SizeIs;

/// With a program in containerd's place that names its configuration as that does.
class ContainerdTest : public ::testing::Test {
 protected:
  void SetUp() override {
    options_.data_dir = folder_;
    ::setenv("PATH", (folder_ + "/bin:" + path_).c_str(), /*replace=*/1);
  }
  void TearDown() override {
    ::setenv("PATH", path_.c_str(), /*replace=*/1);
    for (const pid_t pid : running()) linux::terminate_process(pid, Duration::zero());
    EXPECT_TRUE(linux::remove_tree(folder_).ok());
  }

  /// `before`: a line of shell that it begins with.
  void install(const std::string& before, const std::string& version = "1.6.20~ds1") const {
    const std::string program = "#!/bin/sh\n[ $1 = --version ] && exec echo containerd example.com/v2 " + version +
                                " abc\n[ \"$4\" = dump ] && exit\n" + before + "\nexec tail -f \"$2\"\n";
    ASSERT_TRUE(linux::write_file(folder_ + "/bin/containerd", program, 0755).ok());
  }
  std::vector<pid_t> running() const {
    std::vector<pid_t> found = linux::all_processes();
    std::erase_if(found, [&](pid_t pid) {
      const std::vector<std::string> words = linux::command_line_of(pid);
      return std::ranges::find(words, options_.containerd_folder() + "/config.toml") == words.end();
    });
    return found;
  }

  static std::string make_folder() {
    std::string folder = std::filesystem::temp_directory_path() / ("containerd-" + std::to_string(::getpid()));
    EXPECT_TRUE(linux::make_dirs(folder + "/bin").ok());
    return folder;
  }

  const std::string folder_ = make_folder();
  const std::string path_ = std::getenv("PATH");
  config::DataFolder options_;
};

TEST_F(ContainerdTest, OneIsLeftWhenItIsStartedAnew) {
  const test::RawListener socket(folder_ + "/socket");
  install("ln -s " + folder_ + "/socket " + options_.containerd_folder() + "/containerd.sock");
  // On this clock a keeper does not wait before it starts again what has ended.
  Runtime runtime(std::make_shared<VirtualClock>(VirtualClock::kDefaultStart, VirtualClock::Sleep::kAdvances));
  for (const char* network : {"/one", "/another"}) {
    const Status prepared =
        runtime.prepare({.machine = {options_}, .runtime = {.cni_config_folder = network, .cni_bin_dir = folder_}});
    ASSERT_TRUE(prepared.ok()) << prepared.to_string();
    EXPECT_THAT(running(), SizeIs(1));
  }
  runtime.stop(/*remove_pods=*/false);
  EXPECT_THAT(running(), IsEmpty());
}

TEST_F(ContainerdTest, KeepsASmallHeapUnlessTheOperatorSaysOtherwise) {
  const test::RawListener socket(folder_ + "/socket");
  install("echo $GOGC >>" + folder_ + "/percents; ln -s " + folder_ + "/socket " + options_.containerd_folder() +
          "/containerd.sock");
  Runtime runtime(real_clock());
  const auto prepare = [&] {
    return runtime.prepare({.machine = {options_}, .runtime = {.cni_config_folder = "/one", .cni_bin_dir = folder_}});
  };
  ::setenv("GOGC", "200", /*replace=*/1);
  EXPECT_TRUE(prepare().ok());
  runtime.stop(/*remove_pods=*/false);
  ::unsetenv("GOGC");
  EXPECT_TRUE(prepare().ok());
  runtime.stop(/*remove_pods=*/false);
  EXPECT_EQ(linux::read_file(folder_ + "/percents").value_or(""), "200\n40\n");
}

TEST_F(ContainerdTest, OutlivesTheNodeWhileItHasContainers) {
  const test::RawListener socket(folder_ + "/socket");
  install("ln -s " + folder_ + "/socket " + options_.containerd_folder() + "/containerd.sock");
  ASSERT_TRUE(linux::make_dirs(options_.containerd_folder() + "/state/io.containerd.runtime.v2.task/k8s.io/a").ok());
  Runtime runtime(real_clock());
  ASSERT_TRUE(runtime.prepare({.machine = {options_}, .runtime = {.cni_bin_dir = folder_}}).ok());
  runtime.stop(/*remove_pods=*/false);
  EXPECT_THAT(running(), SizeIs(1));
}

TEST_F(ContainerdTest, IsReplacedForAnotherVersionOrProxyButNotForSilence) {
  const auto started = [&] {
    EXPECT_TRUE(Containerd::start({.folder = options_.containerd_folder()}).ok());
    EXPECT_THAT(running(), SizeIs(1));
    return running();
  };
  install("");
  const std::vector<pid_t> first = started();
  EXPECT_EQ(started(), first);
  install("", "1.6.21");
  const std::vector<pid_t> upgraded = started();
  EXPECT_NE(upgraded, first);
  ::setenv("NO_PROXY", "registry.test", /*replace=*/1);
  EXPECT_NE(started(), upgraded);
  ::unsetenv("NO_PROXY");
}

TEST_F(ContainerdTest, RunsAndStopsWithoutItsPidFile) {
  install("");
  ASSERT_TRUE(linux::make_dirs(options_.containerd_folder() + "/containerd.pid").ok());  // no file takes its place
  ContainerdOptions options;
  options.folder = options_.containerd_folder();
  const auto containerd = Containerd::start(options);
  ASSERT_TRUE(containerd.ok()) << containerd.status().to_string();
  EXPECT_THAT(running(), SizeIs(1));
  (*containerd)->stop();
  EXPECT_THAT(running(), IsEmpty());
}

TEST_F(ContainerdTest, MirrorsAreListedInOrderAndRemovedWithTheirSetting) {
  install("");
  ContainerdOptions options;
  options.folder = options_.containerd_folder();
  const std::string registries = options.folder + "/registries";
  const auto put = [&](const std::string& host, const std::string& more) {
    ASSERT_TRUE(linux::make_dirs(registries + "/" + host).ok());
    const std::string text =
        "server = \"https://" + host + "\"\n\n[host.\"http://m\"]\n  capabilities = [\"pull\", \"resolve\"]\n" + more;
    ASSERT_TRUE(linux::write_file(registries + "/" + host + "/hosts.toml", text).ok());
  };
  put("earlier-release.test", "");
  put("by-hand.test", "  skip_verify = true\n");
  const auto start = [&] {
    const auto started = Containerd::start(options);
    ASSERT_TRUE(started.ok()) << started.status().to_string();
    (*started)->stop();
  };
  options.registries.mirrors = {{"a.test", "http://z"}, {"a.test", "http://b"}, {"a.test", "http://z"}};
  start();
  EXPECT_THAT(linux::list_dir(registries), testing::ElementsAre("a.test", "by-hand.test"));
  EXPECT_THAT(*linux::read_file(registries + "/a.test/hosts.toml"),
              testing::EndsWith("\"https://a.test\"\n\n[host.\"http://z\"]\n  capabilities = [\"pull\", \"resolve\"]\n"
                                "\n[host.\"http://b\"]\n  capabilities = [\"pull\", \"resolve\"]\n"));
  options.registries.mirrors.clear();
  start();
  EXPECT_THAT(linux::list_dir(registries), testing::ElementsAre("by-hand.test"));
}

TEST_F(ContainerdTest, TheFolderOfCniPluginsIsSetAsItsVersionExpects) {
  ContainerdOptions options;
  options.folder = options_.containerd_folder();
  options.cni_program_folder = "/cni";
  for (const auto& [version, line] : {std::pair("1.7.24~ds1", "bin_dir = \"/cni\"\n"),
                                      {"v2.0.5", "bin_dir = \"/cni\"\n"},
                                      {"v2.1.0", "bin_dirs = [\"/cni\"]\n"}}) {
    install("", version);
    const auto started = Containerd::start(options);
    ASSERT_TRUE(started.ok()) << started.status().to_string();
    (*started)->stop();
    EXPECT_THAT(*linux::read_file(options.folder + "/config.toml"), testing::HasSubstr(line)) << version;
    EXPECT_EQ(last_containerd_options(options.folder)->cni_program_folder, "/cni") << version;
  }
}

}  // namespace
}  // namespace trireme::node
