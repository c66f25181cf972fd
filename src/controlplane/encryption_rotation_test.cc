#include "controlplane/encryption_rotation.h"

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>

#include "api/yaml.h"

namespace trireme::controlplane {
namespace {

/// "aesgcm(a b) identity()" for each entry.
std::string providers_of(const std::string& config) {
  std::vector<std::string> words;
  api::Value value = api::parse_yaml(config).value();
  for (api::Value& entry : value["resources"].as_array()) {
    for (api::Value& provider : entry["providers"].as_array()) {
      auto& [cipher, settings] = *provider.as_object().begin();
      std::vector<std::string_view> names;
      if (const api::Value* keys = settings.find("keys")) {
        for (const api::Value& key : keys->as_array()) names.push_back(key.text_at({"name"}));
      }
      words.push_back(fmt::format("{}({})", cipher, fmt::join(names, " ")));
    }
    words.emplace_back("|");
  }
  return fmt::format("{}", fmt::join(words, " "));
}

TEST(EncryptionRotationTest, ANewKeyReadsThenWritesThenIsAlone) {
  const std::string first = R"(resources:
- providers: [{aesgcm: {keys: [{name: a, secret: A}]}}, {aescbc: {keys: [{name: b, secret: B}]}}, {identity: {}}]
- providers: [{identity: {}}, {aesgcm: {keys: [{name: c, secret: C}]}}]
)";
  const std::string trusted = after_encryption_step(first).value();
  EXPECT_EQ(providers_of(trusted), "aesgcm(a rotated-1) aescbc(b) identity() | identity() aesgcm(c) |");
  const std::string writing = after_encryption_step(trusted).value();
  EXPECT_EQ(providers_of(writing), "aesgcm(rotated-1 a) aescbc(b) identity() | identity() aesgcm(c) |");
  const std::string alone = after_encryption_step(writing).value();
  EXPECT_EQ(providers_of(alone), "aesgcm(rotated-1) identity() | identity() aesgcm(c) |");
  EXPECT_EQ(providers_of(after_encryption_step(alone).value()),
            "aesgcm(rotated-1 rotated-2) identity() | identity() aesgcm(c) |");
  EXPECT_FALSE(drops_encryption_keys(first, writing));
  EXPECT_TRUE(drops_encryption_keys(writing, alone));
}

TEST(EncryptionRotationTest, AConfigurationWithoutAKeyOfItsOwnIsRefused) {
  for (const char* config : {"resources: [{providers: [{kms: {name: a}}]}]", "resources: [{providers: []}]", "[]", ""})
    EXPECT_TRUE(after_encryption_step(config).status().is(Reason::kBadRequest)) << config;
}

}  // namespace
}  // namespace trireme::controlplane
