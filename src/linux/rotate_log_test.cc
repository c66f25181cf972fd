#include "linux/rotate_log.h"

#include <gtest/gtest.h>

#include <fstream>

#include "linux/file.h"
#include "support/temp_folder.h"

namespace trireme::linux {
namespace {

TEST(RotateLogTest, KeepsTheEndAndLetsTheWriterContinue) {
  const test::TempFolder folder;
  const std::string path = folder.path() + "/log";
  EXPECT_TRUE(rotate_log(path, 4).ok());
  std::ofstream writer(path, std::ios::app);

  writer << "1234" << std::flush;
  ASSERT_TRUE(rotate_log(path, 4).ok());
  EXPECT_EQ(read_file(path).value_or("?"), "1234");
  EXPECT_FALSE(exists(path + ".1"));

  writer << "56" << std::flush;
  ASSERT_TRUE(rotate_log(path, 4).ok());
  writer << "7" << std::flush;
  EXPECT_EQ(read_file(path + ".1").value_or("?"), "3456");
  EXPECT_EQ(read_file(path).value_or("?"), "7");
}

}  // namespace
}  // namespace trireme::linux
