#include "upgrade/release.h"

#include <gtest/gtest.h>

#include "linux/file.h"
#include "linux/process.h"
#include "store/store_test_support.h"
#include "upgrade/record.h"

namespace trireme::upgrade {
namespace {

TEST(ReleaseTest, ReleasesAreComparedByTheirNumbers) {
  EXPECT_TRUE(is_older("0.9.3", "0.10.0"));
  EXPECT_FALSE(is_older("1.0.0", "0.10.0"));
  EXPECT_FALSE(is_older("0.1.0", "0.1.0_linux_amd64.tar.gz"));
  EXPECT_FALSE(is_older("0.1.0", ""));
}

TEST(ReleaseTest, SignaturesOfOpensslCountOnlyForTheSignedChecksums) {
  for (const char* sign :
       {"openssl genpkey -algorithm RSA -out key; openssl dgst -sha256 -sign key -out $0.sig $0",
        "openssl genpkey -algorithm ED25519 -out key; openssl pkeyutl -sign -rawin -inkey key -in $0 -out $0.sig"}) {
    const store::TempDirectory folder;
    const auto run = [&](const std::string& script) {
      return linux::run_program({"sh", "-ec", script, kSumsFile}, {.folder = folder.file("")}).status();
    };
    ASSERT_TRUE(
        run(std::string("echo 1 >file; sha256sum -b file >$0; ") + sign + "; openssl pkey -in key -pubout -out pub")
            .ok());
    const auto read = [&] { return read_release(folder.file("file"), folder.file("pub")).status(); };
    EXPECT_TRUE(read().ok()) << read().message();
    ASSERT_TRUE(run("echo 2 >file").ok());
    EXPECT_TRUE(read().is(Reason::kBadRequest));
    ASSERT_TRUE(run("sha256sum file >$0").ok());
    EXPECT_TRUE(read().is(Reason::kForbidden));
    ASSERT_TRUE(run("rm $0.sig").ok());
    EXPECT_TRUE(read().is(Reason::kNotFound));
  }
}

TEST(ReleaseTest, AnOrderCannotNameAFileOutsideTheShelf) {
  EXPECT_TRUE(read_order(R"({"id": "1", "file": "a.tar.gz", "timeout": "1m"})").ok());
  EXPECT_FALSE(read_order(R"({"id": "1", "file": "../a.tar.gz", "timeout": "1m"})").ok());
  EXPECT_FALSE(read_order(R"({"id": "1", "timeout": "1m"})").ok()) << "going back must be asked for";
  EXPECT_FALSE(read_order(R"({"id": "1", "back": true, "file": "..", "timeout": "1m"})").ok());
}

}  // namespace
}  // namespace trireme::upgrade
