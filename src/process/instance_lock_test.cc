#include "process/instance_lock.h"

#include <gtest/gtest.h>
#include <unistd.h>

#include <cstdlib>
#include <filesystem>
#include <string>

namespace trireme::process {
namespace {

class InstanceLockTest : public testing::Test {
 protected:
  InstanceLockTest() {
    std::string name = testing::TempDir() + "lock-XXXXXX";
    folder_ = ::mkdtemp(name.data());
  }
  ~InstanceLockTest() override { std::filesystem::remove_all(folder_); }
  std::string folder_;
};

TEST_F(InstanceLockTest, OneHoldsIt) {
  {
    auto held = InstanceLock::take(folder_);
    ASSERT_TRUE(held.ok()) << held.status().to_string();
    auto second = InstanceLock::take(folder_);
    ASSERT_FALSE(second.ok());
    EXPECT_TRUE(second.status().is(Reason::kServiceUnavailable));
    EXPECT_EQ(second.status().message(),
              folder_ + " is in use by another trireme (process " + std::to_string(::getpid()) + ")");
    InstanceLock moved = std::move(*held);
    EXPECT_FALSE(InstanceLock::take(folder_).ok());
  }
  EXPECT_TRUE(InstanceLock::take(folder_).ok());
  EXPECT_FALSE(InstanceLock::take(folder_ + "/absent").ok());
}

}  // namespace
}  // namespace trireme::process
