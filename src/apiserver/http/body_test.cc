#include "apiserver/http/body.h"

#include <gtest/gtest.h>

namespace trireme::apiserver {
namespace {

TEST(PeekType, FindsTheEndOfStringsWithEscapes) {
  for (const std::string value : {R"()", R"(\")", R"(\\)", R"(\\\")", R"(a\\\\)", R"(\",\"kind\":\"Other)"}) {
    const auto type = peek_type(R"({"a":")" + value + R"(","b":[")" + value + R"("],"kind":"Pod"})");
    ASSERT_TRUE(type.ok()) << value;
    EXPECT_EQ(type->kind, "Pod") << value;
  }
  for (const char* open : {R"({"a":")", R"({"a":"\")", R"({"a":"\)"}) EXPECT_FALSE(peek_type(open).ok()) << open;
}

}  // namespace
}  // namespace trireme::apiserver
