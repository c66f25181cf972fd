#include "upgrade/release.h"

#include <gtest/gtest.h>

#include <filesystem>

#include "host/programs.h"
#include "linux/file.h"
#include "linux/process.h"
#include "store/store_test_support.h"
#include "upgrade/record.h"
#include "upgrade/shipped_programs.h"

namespace trireme::upgrade {
namespace {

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

TEST(ReleaseTest, OnlyTheNewBuildsProgramsAreUnpackedAndUnchangedOnesAreLinked) {
  const store::TempDirectory folder;
  const char* script = R"(
    mkdir -p bin/trireme-programs/aaaa trireme-programs/bbbb/cni trireme-programs/cccc
    echo same | tee bin/trireme-programs/aaaa/etcd trireme-programs/bbbb/etcd trireme-programs/cccc/etcd escape
    echo old >bin/trireme-programs/aaaa/runc
    echo '#!new' | tee trireme-programs/bbbb/runc trireme-programs/bbbb/cni/bridge
    ln -s /etc/passwd trireme-programs/bbbb/link
    tar -czPf release --transform 's,^escape,trireme-programs/bbbb/../../escape,' trireme-programs escape)";
  ASSERT_TRUE(linux::run_program({"sh", "-ec", script}, {.folder = folder.file("")}).ok());
  const Release release = read_release(folder.file("release"), "").value_or({});
  const std::string program = folder.file("bin/trireme");
  const std::string old_folder = host::shipped_folder_of(program, "aaaa");
  const std::string new_folder = host::shipped_folder_of(program, "bbbb");

  EXPECT_TRUE(unpack_shipped_programs(release, program, "bbbb", old_folder).value_or(false));

  using Names = std::vector<std::string>;
  EXPECT_EQ(linux::list_dir(folder.file("bin")), Names{"trireme-programs"});
  EXPECT_EQ(linux::list_dir(folder.file("bin/trireme-programs")), (Names{"aaaa", "bbbb"}));
  EXPECT_EQ(linux::list_dir(new_folder), (Names{"cni", "etcd", "runc"}));
  EXPECT_TRUE(std::filesystem::equivalent(old_folder + "/etcd", new_folder + "/etcd"));
  EXPECT_EQ(linux::read_file(old_folder + "/runc").value_or(""), "old\n");
  EXPECT_TRUE(linux::find_program(new_folder + "/cni/bridge"));
  EXPECT_FALSE(unpack_shipped_programs(release, program, "dddd", old_folder).value_or(true));
}

}  // namespace
}  // namespace trireme::upgrade
