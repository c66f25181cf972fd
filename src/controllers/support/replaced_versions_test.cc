#include "controllers/support/replaced_versions.h"

#include <gtest/gtest.h>

#include "support/virtual_clock.h"

namespace trireme::controllers {
namespace {

class ReplacedVersionsTest : public ::testing::Test {
 protected:
  static api::metav1::ObjectMeta at(const char* version) {
    api::metav1::ObjectMeta metadata;
    metadata.name = "a";
    metadata.resource_version = version;
    return metadata;
  }
  bool is_replaced(const char* version) {
    const auto cached = at(version);
    return replaced_.contains("a", &cached);
  }

  test::VirtualClock clock_;
  ReplacedVersions replaced_{clock_};
};

TEST_F(ReplacedVersionsTest, APassWaitsUntilTheCacheShowsTheWrite) {
  EXPECT_FALSE(is_replaced("9"));
  replaced_.note(at("10"));
  EXPECT_TRUE(is_replaced("9"));
  EXPECT_FALSE(is_replaced("10"));
}

TEST_F(ReplacedVersionsTest, ARestoredServerHoldsUpAPassOnlyBriefly) {
  replaced_.note(at("10"));
  clock_.advance(ReplacedVersions::kPatience);
  EXPECT_FALSE(is_replaced("9"));
}

TEST_F(ReplacedVersionsTest, ADeletedObjectIsForgotten) {
  replaced_.note(at("10"));
  EXPECT_FALSE(replaced_.contains("a", nullptr));
  EXPECT_FALSE(is_replaced("9"));
}

}  // namespace
}  // namespace trireme::controllers
