#include "apiserver/strategy/warning_list.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::apiserver {
namespace {

using testing::ElementsAre;

TEST(WarningList, RepeatsTakeNoRoom) {
  WarningList warnings;
  for (int i = 0; i < 5000; ++i) warnings.add("b");
  warnings.add("a");
  EXPECT_THAT(warnings.header_texts(), ElementsAre("b", "a"));
}

TEST(WarningList, CutsWarningsOnlyWhenTogetherTheyAreTooLong) {
  const std::string first_256 = std::string(255, 'a') + "ä";
  const std::string all_4096 = first_256 + std::string(3840, 'a');
  WarningList warnings;
  warnings.add(all_4096);
  EXPECT_THAT(warnings.header_texts(), ElementsAre(all_4096));
  warnings.add("b");
  EXPECT_THAT(warnings.header_texts(), ElementsAre(first_256, "b"));
}

TEST(WarningList, DropsWhatNoHeaderHasRoomFor) {
  WarningList warnings;
  for (char letter = 'a'; letter <= 'z'; ++letter) warnings.add(std::string(1000, letter));
  EXPECT_TRUE(warnings.full());
  EXPECT_EQ(warnings.size(), 16U);
  EXPECT_EQ(warnings.header_texts().back(), std::string(256, 'p'));
}

}  // namespace
}  // namespace trireme::apiserver
