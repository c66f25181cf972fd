#include "kubelet/server/node_logs.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "linux/file.h"

namespace trireme::kubelet {
namespace {

TEST(NodeLogsTest, PassesEachValueToJournalctlAsOneOption) {
  EXPECT_THAT(
      *journal_command(net::Query("query=ssh&tailLines=5&pattern=a+--b&sinceTime=1970-01-01T00:01:00Z&boot=-1")),
      ::testing::IsSupersetOf({"--unit=ssh", "--lines=5", "--grep=a --b", "--since=@60", "--boot=-1"}));
  EXPECT_THAT(*journal_command(net::Query("query=ssh&pattern=a")),
              ::testing::Each(::testing::Not(::testing::StartsWith("--lines"))));
  for (const char* query : {"", "query=a+b", "query=a&tailLines=100001", "query=a&boot=1", "query=a&untilTime=now"})
    EXPECT_TRUE(journal_command(net::Query(query)).status().is(Reason::kBadRequest)) << query;
}

TEST(NodeLogsTest, AreNotServedWithoutTheSystemLogHandler) {
  KubeletOptions options;
  EXPECT_FALSE(serves_node_logs(options));
  options.enable_system_log_query = true;
  EXPECT_TRUE(serves_node_logs(options));
  options.enable_system_log_handler = false;
  EXPECT_FALSE(serves_node_logs(options));
}

TEST(NodeLogsTest, ReadsNoFileOutsideTheFolder) {
  const std::string root = ::testing::TempDir() + "node-logs-" + std::to_string(::getpid());
  ASSERT_TRUE(linux::make_dirs(root + "/log/app").ok());
  ASSERT_TRUE(linux::write_file(root + "/log/app/a.log", "inside").ok());
  ASSERT_TRUE(linux::write_file(root + "/secret", "outside").ok());
  std::filesystem::create_symlink(root, root + "/log/link");
  EXPECT_EQ(query_node_logs(net::Query("query=/app/a.log"), root + "/log").value_or(""), "inside");
  ASSERT_TRUE(linux::write_file(root + "/log/app/app.log", "of the service").ok());
  EXPECT_EQ(query_node_logs(net::Query("query=app"), root + "/log").value_or(""), "of the service");
  EXPECT_TRUE(query_node_logs(net::Query("query=app&tailLines=1"), root + "/log").status().is(Reason::kBadRequest));
  for (const char* query : {"query=/../secret", "query=/link/secret", "query=/app", "query=/"})
    EXPECT_FALSE(query_node_logs(net::Query(query), root + "/log").ok()) << query;
  std::filesystem::remove_all(root);
}

}  // namespace
}  // namespace trireme::kubelet
