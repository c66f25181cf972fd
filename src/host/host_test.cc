#include "host/host.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <sys/file.h>
#include <unistd.h>

#include "base/descriptor.h"
#include "linux/file.h"
#include "support/temp_folder.h"

namespace trireme::host {
namespace {

TEST(RunningProcess, IsTheHolderOfTheLockWhateverItsProgramIsCalled) {
  const trireme::test::TempFolder folder;
  const Host host{{folder.path()}};
  const std::string file = folder.path() + "/lock";
  EXPECT_EQ(host.running_process(), 0);
  ASSERT_TRUE(linux::write_file(file, std::to_string(::getpid())).ok());
  EXPECT_EQ(host.running_process(), 0) << "the process id is from an earlier boot";
  const Descriptor lock(::open(file.c_str(), O_RDWR | O_CLOEXEC));
  ASSERT_EQ(::flock(lock.get(), LOCK_EX), 0);
  EXPECT_EQ(host.running_process(), ::getpid());
  ASSERT_TRUE(linux::write_file(file, std::to_string(::getppid())).ok());
  EXPECT_EQ(host.running_process(), 0) << "the process id is from another namespace";
}

}  // namespace
}  // namespace trireme::host
