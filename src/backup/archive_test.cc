#include "backup/archive.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/stat.h>

#include <fstream>
#include <map>

#include "linux/file.h"
#include "linux/process.h"
#include "store/store_test_support.h"

namespace trireme::backup {
namespace {

using store::TempDirectory;
using ::testing::HasSubstr;

using Members = std::map<std::string, std::string>;

Status write_archive(const std::string& path, const Members& members) {
  TRY_ASSIGN(auto archive, ArchiveWriter::create(path));
  for (const auto& [name, data] : members) TRY(archive->add(name, data));
  return archive->finish();
}

Result<Members> read_archive(const std::string& path) {
  Members members;
  TRY_ASSIGN(auto archive, ArchiveReader::open(path));
  while (true) {
    TRY_ASSIGN(std::optional<ArchiveMember> member, archive->next());
    if (!member) return members;
    members[member->name] = std::move(member->data);
  }
}

class ArchiveTest : public ::testing::Test {
 protected:
  TempDirectory directory_;
  std::string path_ = directory_.file("one.backup");
  Members members_ = {{"backup.json", "{}"}, {"pki/ca.crt", std::string(1500, 'c')}, {"state/000001", ""}};
};

TEST_F(ArchiveTest, ReadsWhatWasWritten) {
  ASSERT_TRUE(write_archive(path_, members_).ok());
  EXPECT_EQ(*read_archive(path_), members_);
  struct stat info = {};
  ASSERT_EQ(::stat(path_.c_str(), &info), 0);
  EXPECT_EQ(info.st_mode & 0777, 0600u);
}

TEST_F(ArchiveTest, IsATarFileThatSha256sumChecks) {
  ASSERT_TRUE(write_archive(path_, members_).ok());
  const std::string folder = directory_.path().string();
  ASSERT_TRUE(linux::run_program({"tar", "-C", folder, "-xzf", path_}).ok());
  EXPECT_EQ(*linux::read_file(directory_.file("pki/ca.crt")), members_["pki/ca.crt"]);
  const auto checked = linux::run_program({"sh", "-c", "cd " + folder + " && sha256sum -c SHA256SUMS"});
  EXPECT_TRUE(checked.ok()) << checked.status().to_string();
}

TEST_F(ArchiveTest, EveryCutIsNoticed) {
  ASSERT_TRUE(write_archive(path_, members_).ok());
  const std::string whole = *linux::read_file(path_);
  for (std::size_t size = 0; size < whole.size(); ++size) {
    ASSERT_TRUE(linux::write_file(path_, whole.substr(0, size)).ok());
    const auto members = read_archive(path_);
    ASSERT_FALSE(members.ok()) << size << " of " << whole.size() << " bytes";
    EXPECT_TRUE(members.status().is(Reason::kBadRequest));
    EXPECT_THAT(members.status().message(), HasSubstr(path_));
  }
}

TEST_F(ArchiveTest, NoChangedByteChangesWhatIsRead) {
  ASSERT_TRUE(write_archive(path_, members_).ok());
  const std::string whole = *linux::read_file(path_);
  int refused = 0;
  for (std::size_t at = 0; at < whole.size(); ++at) {
    std::string changed = whole;
    changed[at] = static_cast<char>(changed[at] ^ 0x10);
    ASSERT_TRUE(linux::write_file(path_, changed).ok());
    const auto members = read_archive(path_);
    refused += members.ok() ? 0 : 1;
    if (members.ok()) {
      ASSERT_EQ(*members, members_) << "byte " << at;  // of gzip's header, or the same data said in another way
    }
  }
  EXPECT_GT(refused, static_cast<int>(whole.size() / 2));
}

TEST_F(ArchiveTest, UnfinishedArchivesLeaveNothing) {
  {
    auto archive = ArchiveWriter::create(path_);
    ASSERT_TRUE(archive.ok());
    ASSERT_TRUE((*archive)->add("backup.json", "{}").ok());
    EXPECT_FALSE(linux::exists(path_));
  }
  EXPECT_TRUE(linux::list_dir(directory_.path().string()).empty());
}

TEST_F(ArchiveTest, ASecondWriterOfOneFileIsRefused) {
  ASSERT_TRUE(linux::write_file(path_ + std::string(kUnfinishedEnding), "abandoned").ok());
  const auto first = ArchiveWriter::create(path_).value();
  ASSERT_TRUE(first->add("a", "1").ok());
  EXPECT_THAT(write_archive(path_, {{"a", "2"}}).message(), HasSubstr("another command is writing"));
  ASSERT_TRUE(first->finish().ok());
  EXPECT_EQ(*read_archive(path_), (Members{{"a", "1"}}));
}

TEST_F(ArchiveTest, ReplacesOnlyOtherArchives) {
  ASSERT_TRUE(write_archive(path_, {{"a", "1"}}).ok());
  EXPECT_TRUE(write_archive(path_, {{"a", "2"}}).ok());
  EXPECT_EQ(*read_archive(path_), (Members{{"a", "2"}}));
  ASSERT_TRUE(linux::write_file(path_, "a letter").ok());
  EXPECT_THAT(write_archive(path_, {{"a", "3"}}).message(), HasSubstr("is no backup: choose another name"));
  EXPECT_EQ(*linux::read_file(path_), "a letter");
  EXPECT_THAT(write_archive(directory_.path().string(), {}).message(), HasSubstr("is a folder"));
}

TEST_F(ArchiveTest, RefusesOtherFiles) {
  EXPECT_TRUE(read_archive(path_).status().is(Reason::kNotFound));
  const std::string zeros(4096, '\0');
  for (const std::string& text : {std::string(), std::string("a letter"), zeros}) {
    ASSERT_TRUE(linux::write_file(path_, text).ok());
    EXPECT_TRUE(read_archive(path_).status().is(Reason::kBadRequest)) << text.size();
  }
  EXPECT_THAT(read_archive(directory_.path().string()).status().message(), HasSubstr("is no file"));
}

TEST_F(ArchiveTest, NamesStayInTheirFolder) {
  auto archive = ArchiveWriter::create(path_);
  ASSERT_TRUE(archive.ok());
  for (const char* name : {"", "/etc/passwd", "../up", "a/../../b", "a//b", "line\nbreak"}) {
    EXPECT_FALSE((*archive)->add(name, "").ok()) << name;
  }
  EXPECT_TRUE((*archive)->add("pki/an old key (copy).key~", "").ok());
}

}  // namespace
}  // namespace trireme::backup
