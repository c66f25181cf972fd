#include "node/cni_state.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "linux/file.h"
#include "support/temp_folder.h"

namespace trireme::node {
namespace {

TEST(CniState, OnlyTornFilesAreRemoved) {
  const test::TempFolder folder;
  const std::string results = folder.path() + "/results";
  const std::string leases = folder.path() + "/leases/trireme";
  ASSERT_TRUE(linux::make_dirs(results).ok() && linux::make_dirs(leases).ok());
  const std::pair<std::string, std::string> files[] = {{results + "/whole", R"({"kind":"cniCacheV1"})"},
                                                       {results + "/empty", ""},
                                                       {results + "/cut", R"({"kind":"cni)"},
                                                       {leases + "/10.244.0.2", "sandbox\r\neth0"},
                                                       {leases + "/10.244.0.3", ""},
                                                       {leases + "/fd00::4", std::string(70, '\0')},
                                                       {leases + "/lock", ""}};
  for (const auto& [path, text] : files) ASSERT_TRUE(linux::write_file(path, text).ok());
  remove_torn_cni_files(results, folder.path() + "/leases");
  EXPECT_THAT(linux::list_dir(results), testing::ElementsAre("whole"));
  EXPECT_THAT(linux::list_dir(leases), testing::ElementsAre("10.244.0.2", "lock"));
}

TEST(CniState, UnreadableFilesStay) {
  const test::TempFolder folder;
  const std::string results = folder.path() + "/results";
  const std::string leases = folder.path() + "/leases/trireme";
  ASSERT_TRUE(linux::make_dirs(results).ok() && linux::make_dirs(leases).ok());
  // Not even root can read a link to itself.
  for (const std::string& path : {results + "/pod", leases + "/10.244.0.2"})
    std::filesystem::create_symlink(path, path);
  remove_torn_cni_files(results, folder.path() + "/leases");
  EXPECT_THAT(linux::list_dir(results), testing::ElementsAre("pod"));
  EXPECT_THAT(linux::list_dir(leases), testing::ElementsAre("10.244.0.2"));
}

}  // namespace
}  // namespace trireme::node
