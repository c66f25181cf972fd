#include "linux/process.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <signal.h>
#include <unistd.h>

#include <condition_variable>
#include <filesystem>
#include <fstream>
#include <map>
#include <mutex>
#include <sstream>

#include "linux/file.h"
#include "linux/process_keeper.h"
#include "linux/write_all.h"
#include "support/eventually.h"

namespace trireme::linux {
namespace {

using std::chrono::seconds;
using testing::ElementsAre;
using testing::HasSubstr;

TEST(Process, KillsAProgramThatTakesTooLongOrWritesWithoutEnd) {
  EXPECT_TRUE(run_program({"sleep", "1000"}, {.timeout = std::chrono::milliseconds(10)}).status().is(Reason::kTimeout));
  EXPECT_EQ(run_program({"yes"}).status().message(), "yes: the program wrote more than 16 MiB");
}

TEST(Process, RunsAProgramAndReturnsItsOutput) {
  auto output = run_program({"sh", "-c", "echo hello; echo noise >&2"});
  ASSERT_TRUE(output.ok()) << output.status().to_string();
  EXPECT_EQ(*output, "hello\n");
}

TEST(Process, AProgramInheritsNothingOfThisProcess) {
  int ends[2];
  ASSERT_EQ(::pipe(ends), 0);  // NOLINT: without O_CLOEXEC by intent
  const std::string names = std::to_string(ends[0]) + " " + std::to_string(ends[1]);
  auto output = run_program({"sh", "-c", "for n in " + names + "; do [ -e /proc/self/fd/$n ] && echo $n; done; true"});
  ::close(ends[0]);
  ::close(ends[1]);
  ASSERT_TRUE(output.ok()) << output.status().to_string();
  EXPECT_EQ(*output, "");
}

TEST(ProcessKeeper, StartsWhatHasEndedAgain) {
  std::mutex mutex;
  std::condition_variable changed;
  std::vector<pid_t> started;
  const auto start = [&]() -> Result<pid_t> {
    TRY_ASSIGN(const ChildProcess child, ChildProcess::spawn({{"sleep", "1000"}, {}, {}, false}));
    const std::lock_guard lock(mutex);
    started.push_back(child.pid());
    changed.notify_all();
    return child.pid();
  };
  const auto wait_for = [&](size_t count) {
    std::unique_lock lock(mutex);
    return changed.wait_for(lock, seconds(20), [&] { return started.size() >= count; }) ? started.back() : 0;
  };
  {
    ProcessKeeper keeper("sleep", "none", real_clock(), start);
    keeper.watch(start().value());
    const pid_t first = wait_for(1);
    ASSERT_EQ(::kill(first, SIGKILL), 0);
    const pid_t second = wait_for(2);
    ASSERT_NE(second, 0);
    EXPECT_NE(second, first);
    EXPECT_FALSE(executable_of(first).has_value());
    // Another one is watched from now on, and nobody misses the one before.
    keeper.watch(start().value());
    ::kill(second, SIGKILL);
    ::kill(wait_for(3), SIGKILL);
    ASSERT_NE(wait_for(4), 0);
  }
  EXPECT_EQ(started.size(), 4u);
  EXPECT_TRUE(executable_of(started.back()).has_value());
  for (const pid_t pid : started) terminate_process(pid, seconds(0));
}

TEST(Process, APipedChildStreamsAndReportsItsEnd) {
  for (const bool succeeds : {true, false}) {
    auto child = PipedChild::spawn({.arguments = {"sh", "-c", succeeds ? "cat" : "cat; exit 1"}}).value();
    ASSERT_TRUE(write_all(child.input.get(), "the pipe", "salve").ok());
    child.input = {};
    std::string printed;
    const auto keep = [&](std::string_view piece) {
      printed += piece;
      return Status();
    };
    ASSERT_TRUE(read_pieces(child.output.get(), keep).ok());
    EXPECT_EQ(printed, "salve");
    EXPECT_EQ(child.finish(), succeeds);
  }
}

TEST(Process, AFailingProgramTellsItsError) {
  EXPECT_THAT(run_program({"sh", "-c", "echo broken >&2; exit 3"}).status().message(), HasSubstr("broken"));
  EXPECT_TRUE(run_program({"no-such-program-here"}).status().is(Reason::kNotFound));
}

TEST(Process, LogsToAFileThatOnlyItsOwnerReads) {
  auto file = std::filesystem::temp_directory_path() / ("process_test." + std::to_string(::getpid()));
  auto child = ChildProcess::spawn({{"sh", "-c", "echo $GREETING"}, {{"GREETING", "salve"}}, file.string(), false});
  ASSERT_TRUE(child.ok()) << child.status().to_string();
  while (child->running()) ::usleep(1000);
  std::ifstream stream(file);
  std::string line;
  std::getline(stream, line);
  EXPECT_EQ(line, "salve");
  EXPECT_EQ(std::filesystem::status(file).permissions(),
            std::filesystem::perms::owner_read | std::filesystem::perms::owner_write);
  std::filesystem::remove(file);
}

TEST(Process, TerminateEndsAlsoWhoIgnoresIt) {
  auto file = std::filesystem::temp_directory_path() / ("process_test.ignores." + std::to_string(::getpid()));
  auto child = ChildProcess::spawn(
      {{"sh", "-c", "trap '' TERM; echo ready; while :; do sleep 0.05; done"}, {}, file.string(), true});
  ASSERT_TRUE(child.ok());
  EXPECT_THAT(command_line_of(child->pid()), testing::Contains("-c"));
  while (std::filesystem::file_size(file) == 0) ::usleep(1000);  // the trap is set
  child->terminate(std::chrono::milliseconds(50));
  EXPECT_FALSE(child->running());
  EXPECT_EQ(executable_of(child->pid()), std::nullopt);
  std::filesystem::remove(file);
}

TEST(Process, AProgramWhoseFileWasReplacedKeepsItsName) {
  const auto file = std::filesystem::canonical(std::filesystem::temp_directory_path()) /
                    ("process_test.replaced." + std::to_string(::getpid()));
  std::filesystem::copy_file(find_program("sleep").value(), file);
  auto child = ChildProcess::spawn({{file.string(), "1000"}, {}, {}, false});
  std::filesystem::remove(file);
  ASSERT_TRUE(child.ok()) << child.status().to_string();
  EXPECT_EQ(executable_of(child->pid()), file.string());
  child->terminate(seconds(0));
}

TEST(Process, HasACommandLineAlsoWhileItStartsAnotherProgram) {
  const std::string program = std::filesystem::temp_directory_path() / ("again-" + std::to_string(::getpid()));
  std::ofstream(program) << "#!/bin/sh\nexec \"$0\" \"$@\"\n";
  std::filesystem::permissions(program, std::filesystem::perms::owner_all);
  auto child = ChildProcess::spawn({{program, "word"}, {}, program + ".log", /*new_session=*/true});
  ASSERT_TRUE(child.ok()) << child.status().to_string();
  for (int i = 0; i < 2000; ++i) {
    const std::vector<std::string> words = command_line_of(child->pid());
    ASSERT_FALSE(words.empty()) << "after " << i << " looks";
    ASSERT_EQ(words.back(), "word");
  }
  child->terminate(seconds(1));
  std::filesystem::remove(program);
  std::filesystem::remove(program + ".log");
}

TEST(Process, FindsADaemonWithoutItsPidFile) {
  const std::string duration = "1000." + std::to_string(::getpid());
  EXPECT_EQ(find_daemon("/nonexistent", "sleep", duration), 0);
  ChildProcess child = ChildProcess::spawn({.arguments = {"sleep", duration}}).value();
  // The kernel renames the process a moment after the spawn has returned.
  EXPECT_TRUE(test::Eventually()([&] { return find_daemon("/nonexistent", "sleep", duration) == child.pid(); }));
  EXPECT_EQ(find_daemon("/nonexistent", "etcd", duration), 0);
  child.terminate(seconds(1));
}

TEST(Process, ReadsPidFiles) {
  const auto file = std::filesystem::temp_directory_path() / ("process_test.pid." + std::to_string(::getpid()));
  EXPECT_EQ(read_pid_file(file), 0);
  for (const auto& [text, pid] : std::map<std::string, pid_t>{{"", 0}, {"x", 0}, {"-1\n", 0}, {"123\n", 123}}) {
    std::ofstream(file) << text;
    EXPECT_EQ(read_pid_file(file), pid) << text;
  }
  std::filesystem::remove(file);
}

TEST(Process, AProgramThatCannotStartIsAnError) {
  EXPECT_TRUE(ChildProcess::spawn({{"/etc"}, {}, "", false}).status().is(Reason::kInternalError));
}

}  // namespace
}  // namespace trireme::linux
