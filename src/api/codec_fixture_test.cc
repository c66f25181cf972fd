#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "api/codec.h"
#include "api/kinds.h"
#include "api/level.h"
#include "api/object.h"
#include "api/scheme.h"

// Upstream's type packages carry every kind filled with values, in JSON and protobuf, as its own servers write them.
namespace trireme::api {
namespace {

namespace fs = std::filesystem;

const fs::path kTestData = fs::path(TRIREME_GO_SOURCES) / "k8s.io/api/testdata";

/// The folder with the fixtures of the API level; empty if there is none. A release calls its own "HEAD".
std::string level_folder() {
  const auto folder_of = [](int minor) { return "v1." + std::to_string(minor) + ".0"; };
  if (fs::exists(kTestData / folder_of(Level::kNewest))) return folder_of(Level::kNewest);
  return fs::exists(kTestData / folder_of(Level::kNewest - 1)) ? "HEAD" : "";
}

const std::string kLevelFolder = level_folder();

std::string read_file(const fs::path& path) {
  std::ifstream stream(path, std::ios::binary);
  std::ostringstream text;
  text << stream.rdbuf();
  return text.str();
}

/// Drops the space outside strings, as the fixtures are indented.
std::string compact(std::string_view json) {
  std::string out;
  bool in_string = false;
  for (size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    if (in_string && c == '\\') {
      out += c;
      out += json[++i];
      continue;
    }
    if (c == '"') in_string = !in_string;
    if (in_string || (c != ' ' && c != '\n')) out += c;
  }
  return out;
}

/// The fixtures are of bare types, in which claim templates have no kind; an API server writes it.
std::string without_nested_kinds(std::string json) {
  constexpr std::string_view kNested = R"({"kind":"PersistentVolumeClaim","apiVersion":"v1","metadata")";
  // The first occurrence may be the object itself.
  for (size_t at = json.find(kNested, 1); at != std::string::npos; at = json.find(kNested, at)) {
    json.replace(at, kNested.size(), R"({"metadata")");
  }
  return json;
}

struct Fixture {
  std::string name;
  const TypeInfo* type;
};

/// The fixtures of a folder that are of kinds served here.
std::vector<Fixture> fixtures(const std::string& folder) {
  std::vector<Fixture> found;
  for (const auto& entry : fs::directory_iterator(kTestData / folder)) {
    // NAME.after_roundtrip.pb is what the package's own, newer types make of a fixture.
    if (entry.path().extension() != ".pb" || entry.path().stem().extension() == ".after_roundtrip") continue;
    const std::string bytes = read_file(entry.path());
    const Result<UnwrappedProto> envelope = unwrap_proto(bytes);
    if (!envelope.ok()) continue;
    const TypeInfo* type = find_type(envelope->api_version, envelope->kind);
    // ListOptions, which is never a body, has the field of an alpha feature that the API level leaves out.
    if (type != nullptr && envelope->kind != "ListOptions") found.push_back({entry.path().stem().string(), type});
  }
  return found;
}

/// A package has the fixtures of its last few releases only.
class LevelFixtures : public testing::Test {
  void SetUp() override {
    if (kLevelFolder.empty()) GTEST_SKIP() << "the Go packages are absent, or have no fixtures of the API level";
  }
};

TEST_F(LevelFixtures, JsonRoundTripsByteForByte) {
  const std::vector<Fixture> all = fixtures(kLevelFolder);
  EXPECT_GT(all.size(), 60U);
  for (const auto& [name, type] : all) {
    const std::string json = compact(read_file(kTestData / kLevelFolder / (name + ".json")));
    Object object(*type);
    DecodeNotes notes;
    const Status status = parse_json(*type, json, object.data(), &notes);
    ASSERT_TRUE(status.ok()) << name << ": " << status.to_string();
    EXPECT_TRUE(notes.unknown.empty()) << name << ": " << notes.unknown.front();
    EXPECT_TRUE(notes.duplicate.empty()) << name << ": " << notes.duplicate.front();
    std::string again;
    append_json(*type, object.data(), again);
    EXPECT_EQ(without_nested_kinds(again), json) << name;
  }
}

TEST_F(LevelFixtures, ProtobufRoundTripsByteForByte) {
  for (const auto& [name, type] : fixtures(kLevelFolder)) {
    const std::string bytes = read_file(kTestData / kLevelFolder / (name + ".pb"));
    const Result<UnwrappedProto> envelope = unwrap_proto(bytes);
    ASSERT_TRUE(envelope.ok()) << name;
    Object object(*type);
    const Status status = parse_proto(*type, envelope->raw, object.data());
    ASSERT_TRUE(status.ok()) << name << ": " << status.to_string();
    std::string raw;
    append_proto(*type, object.data(), raw);
    EXPECT_EQ(wrap_proto(type->api_version, type->kind, raw), bytes) << name;
  }
}

TEST_F(LevelFixtures, JsonAndProtobufHoldTheSameObject) {
  for (const auto& [name, type] : fixtures(kLevelFolder)) {
    const std::string bytes = read_file(kTestData / kLevelFolder / (name + ".pb"));
    const std::string json = compact(read_file(kTestData / kLevelFolder / (name + ".json")));
    Object object(*type);
    ASSERT_TRUE(parse_proto(*type, unwrap_proto(bytes)->raw, object.data()).ok()) << name;
    std::string from_proto;
    append_json(*type, object.data(), from_proto);
    EXPECT_EQ(without_nested_kinds(from_proto), json) << name;
  }
}

TEST(CodecFixtures, EveryReleaseDecodes) {
  if (!fs::exists(kTestData)) GTEST_SKIP() << "the Go packages are absent";
  for (const auto& release : fs::directory_iterator(kTestData)) {
    if (!release.is_directory()) continue;
    const std::string folder = release.path().filename().string();
    for (const auto& [name, type] : fixtures(folder)) {
      const std::string bytes = read_file(kTestData / folder / (name + ".pb"));
      Object from_proto(*type);
      EXPECT_TRUE(parse_proto(*type, unwrap_proto(bytes)->raw, from_proto.data()).ok()) << folder << ' ' << name;
      const fs::path json = kTestData / folder / (name + ".json");
      if (!fs::exists(json)) continue;
      Object from_json(*type);
      EXPECT_TRUE(parse_json(*type, read_file(json), from_json.data()).ok()) << folder << ' ' << name;
    }
  }
}

}  // namespace
}  // namespace trireme::api
