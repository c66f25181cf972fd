#include "linux/process_usage.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include "linux/file.h"
#include "linux/unix_socket.h"
#include "support/temp_folder.h"

namespace trireme::linux {
namespace {

TEST(ProcessUsage, ReadsTheFilesOfAProcess) {
  const test::TempFolder folder;
  const std::string proc = folder.path() + "/7";
  ASSERT_TRUE(make_dirs(proc).ok());
  for (const auto& [name, text] :
       {std::pair("/../stat", "cpu  1 2 3\nbtime 1700000000\n"),
        {"/stat", "7 (a) b) S 1 7 7 0 -1 4194560 900 5 11 6 150 50 9 9 20 0 4 0 3000 1000 100\n"},
        {"/status", "Name:\ta\nVmRSS:\t    2048 kB\nRssAnon:\t     512 kB\nVmSwap:\t       8 kB\n"},
        {"/cgroup", "4:memory:/other\n0::/system.slice/a.service\n"},
        {"/limits", "Max processes             9 9 processes\nMax open files            1024     4096     files\n"}})
    ASSERT_TRUE(write_file(proc + name, text).ok());
  const auto process = process_usage(proc);
  ASSERT_TRUE(process.ok()) << process.status().to_string();
  EXPECT_EQ(process->usage.cpu_nanoseconds, 2'000'000'000U);
  EXPECT_EQ(process->usage.memory_working_set_bytes, 2U << 20);
  EXPECT_EQ(process->usage.memory_rss_bytes, 512U << 10);
  EXPECT_EQ(process->usage.page_faults, 911U);
  EXPECT_EQ(process->usage.major_page_faults, 11U);
  EXPECT_EQ(process->started, WallTime(std::chrono::seconds(1'700'000'030)));
  EXPECT_EQ(process->swap_bytes, 8U << 10);
  EXPECT_EQ(process->cgroup, "/system.slice/a.service");
  EXPECT_EQ(open_files_limit(proc), 1024U);

  EXPECT_FALSE(process_usage(folder.path() + "/8").ok());
  EXPECT_EQ(open_files_limit(folder.path() + "/8"), std::nullopt);
}

TEST(ProcessUsage, CountsASocketAndFindsItsListener) {
  const test::TempFolder folder;
  const OpenFiles before = open_files("/proc/self");
  const auto socket = open_unix_socket(folder.path() + "/socket", SocketRole::kListen);
  ASSERT_TRUE(socket.ok());
  EXPECT_EQ(open_files("/proc/self").descriptors, before.descriptors + 1);
  EXPECT_EQ(open_files("/proc/self").sockets, before.sockets + 1);
  EXPECT_EQ(listening_process(folder.path() + "/socket").value_or(0), ::getpid());
}

TEST(CgroupLimitsInStatistics, AreReadFromBothVersions) {
  using Files = std::vector<std::pair<std::string, std::string>>;
  const Files v1 = {{"cpu/cgroup.procs", ""},
                    {"pids/cgroup.procs", ""},
                    {"pids/a/pids.max", "50\n"},
                    {"pids/b/pids.max", "max\n"},
                    {"memory/cgroup.procs", ""},
                    {"memory/a/memory.stat", ""},
                    {"memory/a/memory.limit_in_bytes", "4096\n"},
                    {"memory/a/memory.soft_limit_in_bytes", "1024\n"},
                    {"memory/a/memory.memsw.limit_in_bytes", "8192\n"},
                    {"memory/b/memory.stat", ""},
                    {"memory/b/memory.limit_in_bytes", "9223372036854771712\n"},
                    {"memory/b/memory.soft_limit_in_bytes", "9223372036854771712\n"},
                    {"memory/b/memory.memsw.limit_in_bytes", "9223372036854771712\n"}};
  const Files v2 = {{"cgroup.controllers", ""},      {"a/memory.stat", ""},      {"a/cpu.stat", ""},
                    {"a/pids.max", "50\n"},          {"a/memory.max", "4096\n"}, {"a/memory.min", "1024\n"},
                    {"a/memory.swap.max", "8192\n"}, {"b/memory.stat", ""},      {"b/cpu.stat", ""},
                    {"b/pids.max", "max\n"},         {"b/memory.max", "max\n"},  {"b/memory.swap.max", "max\n"}};
  for (const Files& files : {v1, v2}) {
    const test::TempFolder root;
    for (const auto& [name, text] : files) {
      const std::string path = root.path() + "/" + name;
      ASSERT_TRUE(make_dirs(path.substr(0, path.rfind('/'))).ok() && write_file(path, text).ok());
    }
    const auto cgroups = Cgroups::detect(root.path());
    ASSERT_TRUE(cgroups.ok());
    const auto limits = [&](const char* group) {
      const CgroupDetails details = cgroups->details(group);
      return std::vector{cgroups->memory_limit(group), details.memory_reservation_bytes, details.swap_limit_bytes,
                         details.threads_limit};
    };
    EXPECT_EQ(limits("/a"), (std::vector<uint64_t>{4096, 1024, 8192, 50})) << cgroups->v2();
    EXPECT_EQ(limits("/b"), (std::vector<uint64_t>{0, 0, 0, 0})) << cgroups->v2();
  }
}

}  // namespace
}  // namespace trireme::linux
