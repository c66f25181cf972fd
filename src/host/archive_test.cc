#include "host/archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <utility>

#include "host/tar_tree.h"
#include "linux/file.h"
#include "linux/process.h"
#include "support/temp_folder.h"

namespace trireme::host {
namespace {

using testing::HasSubstr;

/// A tree with each kind of entry, and with names that a conversion of character sets would change.
constexpr const char* kMakeTree = R"sh(
mkdir -p from/v/closed "from/v/$(printf '%0200d' 0)/$(printf '%0200d' 1)"; cd from/v
echo data >file; ln file hard; ln -s /etc/passwd link; mkfifo pipe; echo x >closed/inner; : >empty
for name in 'e\314\201' '\303\251' 'latin\351' 'line\nbreak'; do echo x >"$(printf "$name")"; ln -s "$(printf "$name")" "$(printf "to-$name")"; done
truncate -s 64M hollow; truncate -s 32M holes; echo middle >>holes; truncate -s 64M holes; truncate -s 8M tail; echo end >>tail
[ "$(id -u)" != 0 ] || chown -h 3000000:7 file link
python3 -c '
import os, struct
acl = struct.pack("<I" + "HHi" * 5, 2, 1, 6, -1, 2, 6, 1234, 4, 0, -1, 16, 6, -1, 32, 0, -1)
try:
    os.setxattr("file", "user.colour", b"bl\0ue")
    os.setxattr("file", "user.rsync.%stat", b"1")
    os.setxattr("file", "user.a=b%25", b"2")
    os.setxattr("empty", "system.posix_acl_access", acl)
    os.setxattr("closed", "system.posix_acl_default", acl)
except OSError:
    pass'
chmod 4751 file; chmod 500 closed)sh";

constexpr const char* kDescribeTree = R"sh(cd "$0"; find v -printf '%p %y %m %U:%G %n %T@ %l\n' | LC_ALL=C sort
find v -type f -exec cksum {} + | LC_ALL=C sort; du -sm v; chmod 700 v/closed
python3 -c '
import os
for path in ("v/file", "v/empty", "v/closed", "v/closed/inner"):
    print(path, sorted((name, os.getxattr(path, name)) for name in os.listxattr(path)))')sh";

class TarTest : public testing::Test {
 protected:
  std::string shell(const std::string& script, const std::string& argument = "sh") const {
    auto output = linux::run_program({"sh", "-ec", script, argument}, {.folder = folder_.path()});
    EXPECT_TRUE(output.ok()) << output.status().message();
    return std::move(output).value_or("");
  }
  std::string path(const std::string& name) const { return folder_.path() + "/" + name; }
  Status unpack(const std::string& file) const {
    TRY(linux::remove_tree(path("to")));
    TRY(linux::make_dirs(path("to")));
    TRY_ASSIGN(std::string stream, linux::read_file(path(file)));
    return unpack_trees([&]() -> Result<std::string> { return std::exchange(stream, {}); }, path("to"));
  }

  const test::TempFolder folder_;
};

TEST_F(TarTest, TreesSurviveBothWaysAndBesideGnuTar) {
  shell(kMakeTree);
  std::string stream;
  ASSERT_TRUE(pack_trees(path("from"), {"v", "deleted"}, [&](std::string_view bytes) {
                stream += bytes;
                return Status();
              }).ok());
  EXPECT_LT(stream.size(), 1U << 20) << "holes take no room";
  ASSERT_TRUE(linux::write_file(path("ours.tar"), stream).ok());
  const std::string flags = " --numeric-owner --xattrs '--xattrs-include=*' ";
  shell("tar -cf gnu.tar --format=pax --sparse --acls" + flags + "-C from v; mkdir gnu; tar -xpf ours.tar -C gnu" +
        flags);
  const std::string original = shell(kDescribeTree, "from");
  EXPECT_EQ(shell(kDescribeTree, "gnu"), original);
  for (const char* file : {"ours.tar", "gnu.tar"}) {
    ASSERT_EQ(unpack(file).message(), "") << file;
    EXPECT_EQ(shell(kDescribeTree, "to"), original) << file;
  }
}

TEST_F(TarTest, NoMemberIsUnpackedOutsideTheFolder) {
  shell(R"(mkdir outside real; ln -s "$PWD/outside" link; echo x >real/file; ln real/file second
    tar -cf through-link.tar link real/file --transform=s,^real,link,
    tar -cPf up.tar real/file --transform=s,^real,../outside,; tar -cPf absolute.tar "$PWD/real/file"
    tar -cPf hard.tar real second --transform=s,^real,../real,RS)");
  for (const char* file : {"through-link.tar", "up.tar", "absolute.tar", "hard.tar"})
    EXPECT_THAT(unpack(file).message(), HasSubstr("is not in a folder of the archive")) << file;
  EXPECT_EQ(shell("ls outside"), "");
}

TEST_F(TarTest, DecompressesWholeFilesOnly) {
  for (const std::string program : {"gzip", "xz", "zstd"}) {
    if (!linux::find_program(program)) continue;
    shell("seq 100000 >text; (head -n 5 text | $0; tail -n +6 text | $0) >packed; head -c -50 packed >cut", program);
    ASSERT_EQ(decompress_file(path("packed"), path("out")).message(), "") << program;
    shell("cmp text out");
    EXPECT_TRUE(decompress_file(path("cut"), path("out")).is(Reason::kBadRequest)) << program;
  }
}

}  // namespace
}  // namespace trireme::host
