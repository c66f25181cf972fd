#include "apiserver/encryption/providers.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace trireme::apiserver::encryption {
namespace {

TEST(EncryptionKeyTest, SecretboxRefusesAChangedOrShortenedValue) {
  const Key key{Cipher::kSecretbox, "k8s:enc:secretbox:v1:a:", std::string(32, 'k')};
  std::string value = *key.encrypt("password", "/here");
  EXPECT_EQ(*key.decrypt(value, "/here"), "password");
  for (size_t size = key.marker.size(); size < value.size(); ++size)
    EXPECT_FALSE(key.decrypt(value.substr(0, size), "/here").ok()) << size;
  value.back() ^= 1;
  EXPECT_FALSE(key.decrypt(value, "/here").ok());
}

TEST(EncryptionKeyTest, AesGcmRefusesAChangedOrMovedValue) {
  const Key key{Cipher::kAesGcm, "k8s:enc:aesgcm:v1:a:", std::string(32, 'k')};
  std::string value = *key.encrypt("very secret", "/here");
  EXPECT_THAT(value, testing::Not(testing::HasSubstr("secret")));
  EXPECT_NE(value, *key.encrypt("very secret", "/here"));
  EXPECT_EQ(*key.decrypt(value, "/here"), "very secret");
  EXPECT_FALSE(key.decrypt(value, "/there").ok());
  for (size_t size = key.marker.size(); size < value.size(); ++size) {
    EXPECT_FALSE(key.decrypt(value.substr(0, size), "/here").ok()) << size;
  }
  value.back() ^= 1;
  EXPECT_FALSE(key.decrypt(value, "/here").ok());
}

}  // namespace
}  // namespace trireme::apiserver::encryption
