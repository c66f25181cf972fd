#include "process/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "api/yaml.h"
#include "linux/file.h"

namespace trireme::process {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

class CommandLineTest : public testing::Test {
 protected:
  CommandLineTest() {
    add_config_flag(flags_, files_);
    flags_.section("Server");
    flags_.add("https-port", &port_, "port of the API server").in_configz("Serving.Port");
    flags_.add("no-node", &no_node_, "start no containers");
    flags_.add("dns-upstream", &upstreams_, "ask these servers <first>").in_configz("Upstreams");
    flags_.add("grace", &grace_, "time to end").in_configz("Grace");
  }
  ~CommandLineTest() override { std::filesystem::remove_all(folder_); }

  std::string write(const std::string& name, const std::string& text) {
    EXPECT_TRUE(linux::make_dirs(folder_).ok());
    EXPECT_TRUE(linux::write_file(folder_ + "/" + name, text, 0644).ok());
    return folder_ + "/" + name;
  }
  Status parse(const std::vector<std::string>& words) { return parse_with_files(flags_, words, files_).status(); }
  std::string printed(const char* word) {
    testing::internal::CaptureStdout();
    EXPECT_TRUE(print_help_if_asked(flags_, {word}));
    std::fflush(stdout);
    return testing::internal::GetCapturedStdout();
  }

  const std::string folder_ = testing::TempDir() + "command-line-" + std::to_string(::getpid());
  std::vector<std::string> files_;
  int port_ = 6443;
  bool no_node_ = false;
  std::vector<std::string> upstreams_ = {"192.0.2.1"};
  Duration grace_ = std::chrono::minutes(1);
  FlagSet flags_{"trireme server [flags]"};
};

TEST_F(CommandLineTest, FlagsCountForMoreThanFiles) {
  const std::string file = write(
      "a.yaml", "# a comment\nhttps-port: 7000\nno_node: true\ndns-upstream: [192.0.2.2, 192.0.2.3]\ngrace: 5s\n");
  ASSERT_TRUE(parse({"--config", file, "--https-port=8000"}).ok());
  EXPECT_EQ(port_, 8000);
  EXPECT_TRUE(no_node_);
  EXPECT_THAT(upstreams_, ElementsAre("192.0.2.2", "192.0.2.3"));
  EXPECT_EQ(grace_, std::chrono::seconds(5));
  ASSERT_TRUE(parse({"--config", file, "--dns-upstream=192.0.2.9"}).ok());
  EXPECT_THAT(upstreams_, ElementsAre("192.0.2.9")) << "a list is replaced, not continued";
}

TEST_F(CommandLineTest, EveryDocumentOfAFileCounts) {
  ASSERT_TRUE(parse({"--config", write("a.yaml", "---\nhttps-port: 1\nno-node: true\n---\nhttps-port: 2\n")}).ok());
  EXPECT_EQ(port_, 2);
  EXPECT_TRUE(no_node_);
  EXPECT_THAT(parse({"--config", write("b.yaml", "https-port: 1\n---\ngrace: 1s\ngrace: 2s\n")}).message(),
              HasSubstr("line 4"));
}

TEST_F(CommandLineTest, OnlyTheOptionsOfAnotherCommandAreSkipped) {
  FlagSet other("");
  bool etcd = false;
  other.add("etcd", &etcd, "");
  const auto read = [&](const std::string& text) {
    return parse_with_files(flags_, {"--config", write("a.yaml", text)}, files_, &other).status();
  };
  EXPECT_TRUE(read("etcd: true\nhttps-port: 3\n").ok());
  EXPECT_EQ(port_, 3);
  EXPECT_THAT(read("etcf: true\n").message(), HasSubstr("unknown option \"etcf\""));
}

TEST_F(CommandLineTest, AFolderStandsForItsFilesInTheOrderOfTheirNames) {
  write("20-b.yaml", "https-port: 7002\n");
  write("10-a.yaml", "https-port: 7001\ngrace: 2s\n");
  write("notes.txt", "not: read\n");
  ASSERT_TRUE(parse({"--config=" + folder_}).ok());
  EXPECT_EQ(port_, 7002);
  EXPECT_EQ(grace_, std::chrono::seconds(2));
}

TEST_F(CommandLineTest, ErrorsNameTheFileAndTheOption) {
  const auto refusal = [&](const std::string& text) { return parse({"--config=" + write("a.yaml", text)}).message(); };
  EXPECT_THAT(refusal("http-port: 1\n"), HasSubstr("a.yaml: unknown option \"http-port\", did you mean --https-port?"));
  EXPECT_THAT(refusal("https-port: many\n"), HasSubstr("a.yaml: https-port: \"many\" is not a whole number"));
  EXPECT_THAT(refusal("https-port: [1, 2]\n"), HasSubstr("https-port: one value, not a list"));
  EXPECT_THAT(refusal("- https-port\n"), HasSubstr("must be a map of options"));
  EXPECT_THAT(refusal("config: b.yaml\n"), HasSubstr("cannot name further ones"));
  EXPECT_THAT(parse({"--config=" + folder_ + "/absent"}).message(), HasSubstr("absent"));
  EXPECT_TRUE(parse({"--config=" + write("empty.yaml", "# nothing\n")}).ok());
}

TEST_F(CommandLineTest, ThePrintedFileReadsAsTheDefaults) {
  std::string text = printed("--help=yaml");
  EXPECT_THAT(text, HasSubstr("# port of the API server\n# https-port: 6443\n"));
  const auto read = api::parse_yaml(text);
  ASSERT_TRUE(read.ok());
  EXPECT_TRUE(read->is_null()) << "everything is a comment";
  // Without the comment signs every line is an option.
  std::string options;
  for (size_t at = 0; (at = text.find("\n# ", at)) != std::string::npos; ++at) {
    const std::string line = text.substr(at + 3, text.find('\n', at + 1) - at - 2);
    if (const size_t colon = line.find(": "); colon != std::string::npos && line.find(' ') > colon) options += line;
  }
  port_ = 1;
  upstreams_.clear();
  ASSERT_TRUE(parse({"--config=" + write("all.yaml", options)}).ok()) << options;
  EXPECT_EQ(port_, 6443);
  EXPECT_THAT(upstreams_, ElementsAre("192.0.2.1"));
  EXPECT_EQ(grace_, std::chrono::minutes(1));
}

TEST_F(CommandLineTest, HelpIsATableOnRequest) {
  EXPECT_THAT(printed("-h"), HasSubstr("--https-port"));
  const std::string table = printed("--help=markdown");
  EXPECT_THAT(table, HasSubstr("### Server"));
  EXPECT_THAT(table, HasSubstr("| `https-port` | `6443` | port of the API server |"));
  EXPECT_THAT(table, HasSubstr("\\<first>"));
  EXPECT_FALSE(print_help_if_asked(flags_, {"--", "--help"}));
}

TEST_F(CommandLineTest, ConfigzShowsWhatIsInEffect) {
  ASSERT_TRUE(parse({"--https-port=7", "--dns-upstream=a,b"}).ok());
  EXPECT_EQ(configz(flags_, "server"), R"({"server":{"Grace":"1m0s","Serving":{"Port":7},"Upstreams":["a","b"]}})");
}

}  // namespace
}  // namespace trireme::process
