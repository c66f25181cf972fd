#include "controlplane/store_layers.h"

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>

#include "apiserver/encryption/encrypted_store.h"
#include "controlplane/store_quota.h"
#include "linux/file.h"
#include "store/checks.h"
#include "store/memory_store.h"
#include "store/sqlite_past.h"
#include "store/sqlite_snapshot.h"
#include "store/store_test_support.h"

namespace trireme::controlplane {
namespace {

using apiserver::encryption::Cipher;
using apiserver::encryption::CurrentKeyring;
using apiserver::encryption::EncryptedStore;
using apiserver::encryption::Key;
using apiserver::encryption::Keyring;

constexpr int64_t kMiB = 1 << 20;

std::string object_with(std::string_view metadata, std::string_view rest = R"("spec":{})") {
  return fmt::format(R"({{"metadata":{{"namespace":"shop"{}}},{}}})", metadata, rest);
}

TEST(QuotaClaimTest, DeletionsNeedNoRoomAndUpkeepUsesTheReserve) {
  const auto claim = [](std::string_view key, const std::string& before, const std::string& after) {
    return quota_claim(key, before.empty() ? nullptr : &before, after);
  };
  const std::string widget = "/registry/example.com/widgets/shop/a";
  const std::string plain = object_with("");
  const std::string ending = object_with(R"(,"deletionTimestamp":"2026-01-01T00:00:00Z","finalizers":["a"])");
  const std::string ending_with_status =
      object_with(R"(,"deletionTimestamp":"2026-01-01T00:00:00Z","finalizers":["a"])", R"("spec":{},"status":{"a":1})");
  EXPECT_EQ(claim(widget, "", plain), QuotaClaim::kNone);
  EXPECT_EQ(claim(widget, plain, object_with(R"(,"labels":{"a":"b"})")), QuotaClaim::kNone);
  EXPECT_EQ(claim(widget, object_with(R"(,"labels":{"a":"b"})"), plain), QuotaClaim::kAlways);
  // A StatefulSet that scales down first makes the pod the owner of its claim.
  EXPECT_EQ(claim(widget, plain, object_with(R"(,"ownerReferences":[{"uid":"a"}])")), QuotaClaim::kHalfReserve);
  EXPECT_EQ(claim(widget, plain, ending), QuotaClaim::kAlways);
  EXPECT_EQ(claim(widget, ending,
                  object_with(R"(,"deletionTimestamp":"2026-01-01T00:00:00Z","managedFields":[{"manager":"a"}])")),
            QuotaClaim::kAlways);
  EXPECT_EQ(claim(widget, ending, ending_with_status), QuotaClaim::kHalfReserve);
  EXPECT_EQ(claim("/registry/pods/shop/a", ending, ending_with_status), QuotaClaim::kWholeReserve);
  EXPECT_EQ(claim(widget, object_with("", R"("spec":{"replicas":99})"),
                  object_with(R"(,"managedFields":[{"subresource":"scale"}])", R"("spec":{"replicas":0})")),
            QuotaClaim::kHalfReserve);
  EXPECT_EQ(claim("/registry/leases/shop/a", "", plain), QuotaClaim::kHalfReserve);
  EXPECT_EQ(claim("/registry/leases/shop/a", "", plain + std::string(100'000, ' ')), QuotaClaim::kNone);
  EXPECT_EQ(claim("/registry/leases/kube-node-lease/a", "", R"({"metadata":{"namespace":"kube-node-lease"}})"),
            QuotaClaim::kWholeReserve);
  EXPECT_EQ(claim("/registry/events/kube-system/a", "", R"({"metadata":{"namespace":"kube-system"}})"),
            QuotaClaim::kNone);
}

class StoreLayersTest : public testing::Test {
 protected:
  store::Store& open(int64_t quota, const std::string& config = "") {
    layers_.reset();
    OpenedStore opened = open_embedded(path_, quota, config, real_clock()).value();
    space_ = opened.traits.space;
    layers_ = StoreLayers::create(std::move(opened.store), opened.traits, config, real_clock()).value();
    return *layers_->top();
  }
  static Status write(store::Store& store, const std::string& key, std::string value) {
    const auto stored = store.get(key);
    return store.put(key, share(std::move(value)), stored.ok() ? stored->mod_revision : 0).status();
  }
  static Status erase(store::Store& store, const std::string& key) {
    return store.remove(key, store.get(key)->mod_revision).status();
  }

  store::TempDirectory folder_;
  const std::string path_ = folder_.file("state.db");
  std::shared_ptr<const store::SpaceLedger> space_;
  std::unique_ptr<StoreLayers> layers_;
};

TEST_F(StoreLayersTest, AFullStoreResumesAfterOneDeletionAlsoAfterARestart) {
  store::Store* store = &open(2 * kMiB);
  for (const char* key : {"/registry/a", "/registry/b"}) ASSERT_TRUE(write(*store, key, std::string(kMiB, 'x')).ok());
  const Status refused = write(*store, "/registry/c", "1");
  EXPECT_TRUE(store::is_full(refused));
  EXPECT_THAT(refused.message(), testing::HasSubstr("--store-quota"));
  EXPECT_TRUE(store->put("/registry/a", share("1"), 0).status().is(Reason::kConflict));
  ASSERT_TRUE(write(*store, "/registry/a", std::string(kMiB, 'y')).ok());

  const int64_t counted = space_->current_bytes();
  store = &open(2 * kMiB);
  EXPECT_EQ(space_->current_bytes(), counted);
  EXPECT_TRUE(store::is_full(write(*store, "/registry/c", "1")));
  ASSERT_TRUE(erase(*store, "/registry/a").ok());
  EXPECT_TRUE(write(*store, "/registry/c", "1").ok());
}

TEST_F(StoreLayersTest, AUserCannotUseUpTheReserveOfTheControlPlane) {
  store::Store& store = open(kMiB);
  int leases = 0;
  while (leases < 1000 &&
         write(store, fmt::format("/registry/leases/shop/{}", leases), std::string(60'000, 'x')).ok()) {
    ++leases;
  }
  EXPECT_LT(space_->current_bytes(), 6 * kMiB);
  EXPECT_TRUE(write(store, "/registry/minions/a", "{}").ok());
}

TEST_F(StoreLayersTest, OldVersionsDoNotGrowTheFileWithoutBound) {
  store::Store& store = open(4 * kMiB);
  for (int i = 0; i < 100; ++i) ASSERT_TRUE(write(store, "/registry/a", std::string(kMiB, 'x')).ok());
  EXPECT_LT(*store.size_bytes(), 40 * kMiB);
}

TEST_F(StoreLayersTest, EncryptionLeavesNoPlainVersionInTheFiles) {
  const std::string secrets = "/registry/secrets/shop/";
  store::Store* store = &open(0);
  for (const char* name : {"past", "past", "deleted", "live"}) {
    ASSERT_TRUE(write(*store, secrets + name, R"({"data":"plain-marker"})").ok());
    ASSERT_TRUE(write(*store, "/registry/configmaps/shop/a", "{}").ok());
    ASSERT_TRUE(store->compact(*store->current_revision()).ok());
  }
  ASSERT_TRUE(erase(*store, secrets + "deleted").ok());
  const std::string config = folder_.file("keys.yaml");
  ASSERT_TRUE(linux::write_file(config, R"({apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
    resources: [{resources: [secrets], providers: [{aesgcm: {keys: [{name: a, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}]}]})")
                  .ok());
  store = &open(0, config);
  ASSERT_TRUE(layers_->rewrite_encrypted({}).ok());
  EXPECT_EQ(*store->get(secrets + "live")->value, R"({"data":"plain-marker"})");
  for (const std::string& file : {path_, path_ + "-wal"}) {
    EXPECT_EQ(linux::read_file(file)->find("plain-marker"), std::string::npos) << file;
  }
  EXPECT_EQ(store::past_versions(path_, "/registry/configmaps/shop/a", 10)->size(), 4U);
}

class OldVersionsTest : public StoreLayersTest {
 protected:
  /// Writes a configuration that encrypts Secrets with the key `first`, and also reads those of the key "old".
  std::string config(const std::string& first) {
    const std::string file = folder_.file("keys.yaml");
    const std::string text = R"({apiVersion: apiserver.config.k8s.io/v1, kind: EncryptionConfiguration,
      resources: [{resources: [secrets], providers: [{aesgcm: {keys: [{secret: MDEyMzQ1Njc4OWFiY2RlZg==, name: )" +
                             first + "}, {secret: MDEyMzQ1Njc4OWFiY2RlZg==, name: old}]}}]}]}";
    EXPECT_TRUE(linux::write_file(file, text).ok());
    return file;
  }
  store::Store& start(const std::string& key) {
    store::Store& store = open(0, config(key));
    EXPECT_TRUE(layers_->rewrite_encrypted({}).ok());
    return store;
  }
  void write_and_delete(store::Store& store) {
    ASSERT_TRUE(write(store, secret_, "plain-marker").ok());
    ASSERT_TRUE(erase(store, secret_).ok());
  }
  bool files_contain(std::string_view text) {
    return (*linux::read_file(path_) + *linux::read_file(path_ + "-wal")).contains(text);
  }

  const std::string secret_ = "/registry/secrets/shop/a";
};

TEST_F(OldVersionsTest, AnUnchangedKeyKeepsTheHistory) {
  write_and_delete(start("old"));
  EXPECT_TRUE(start("old").range("", "", {.revision = 1}).ok());
}

TEST_F(OldVersionsTest, AStartWithoutEncryptionBetweenTwoWithOneKeyLeavesNothing) {
  start("old");
  write_and_delete(open(0));
  ASSERT_TRUE(files_contain("plain-marker"));
  start("old");
  EXPECT_FALSE(files_contain("plain-marker"));
}

TEST_F(OldVersionsTest, AStartThatEndedBeforeItsCompactionIsCompleted) {
  ASSERT_TRUE(write(open(0), secret_, "plain-marker").ok());
  ASSERT_TRUE(write(open(0, config("old")), secret_, "plain-marker").ok());
  ASSERT_TRUE(files_contain("plain-marker"));
  start("old");
  EXPECT_FALSE(files_contain("plain-marker"));
}

TEST_F(OldVersionsTest, ARestoredStoreOfAnySizeLosesItsPlainVersions) {
  // A step of the compaction takes 256 rows, so one of these sizes leaves a single row for the second step.
  for (const int count : {255, 256, 257}) {
    layers_.reset();
    for (const char* suffix : {"", "-wal", "-shm"}) std::filesystem::remove(path_ + suffix);
    const auto import = store::sqlite_import(path_, 1).value();
    for (int i = 0; i < count; ++i) ASSERT_TRUE(import->add({secret_ + std::to_string(i), share("plain-marker")}).ok());
    ASSERT_TRUE(import->finish().ok());
    start("old");
    EXPECT_FALSE(files_contain("plain-marker")) << count;
  }
}

TEST_F(OldVersionsTest, ANewKeyErasesTheVersionsOfDeletedObjects) {
  for (const bool compacted : {false, true}) {
    for (const bool restarts : {false, true}) {
      store::Store& store = start("old");
      write_and_delete(store);
      ASSERT_TRUE(!compacted || store.compact(*store.current_revision()).ok());
      ASSERT_TRUE(files_contain("aesgcm:v1:old:"));
      if (restarts) {
        start("new");
      } else {
        ASSERT_TRUE(layers_->use_keys(config("new")).ok());
        ASSERT_TRUE(layers_->rewrite_encrypted({}).ok());
      }
      EXPECT_FALSE(files_contain("aesgcm:v1:old:")) << compacted << restarts;
    }
  }
}

class EncryptedStoreTest : public testing::Test {
 protected:
  const Key key_{Cipher::kAesGcm, "k8s:enc:aesgcm:v1:a:", std::string(32, 'k')};
  const std::string place_ = "/registry/secrets/shop/a";
  const std::shared_ptr<store::Store> inner_ = store::memory_store(real_clock());
};

TEST_F(EncryptedStoreTest, ValuesAreBoundToTheirKeyInEtcdAndEarlierOnesAreRewritten) {
  ASSERT_TRUE(inner_->put(place_, share(*key_.encrypt("password", place_)), 0).ok());
  EncryptedStore store(inner_, std::make_shared<CurrentKeyring>(Keyring({{"/registry/secrets/", {key_}}}, "/other")));
  EXPECT_EQ(*store.get(place_)->value, "password");
  EXPECT_EQ(*store.rewrite_stale({}), 1);
  EXPECT_EQ(key_.decrypt(*inner_->get(place_)->value, "/other/secrets/shop/a").value_or(""), "password");
  EXPECT_EQ(*store.get(place_)->value, "password");
  EXPECT_EQ(*store.rewrite_stale({}), 0);
}

TEST_F(EncryptedStoreTest, AValueWithoutAKeyEndsWatchesAndFailsTheCheckUntilItIsDeleted) {
  EncryptedStore store(inner_, std::make_shared<CurrentKeyring>(Keyring({})));
  const auto sink = std::make_shared<store::Recorder>();
  const auto watch = store.watch("", "", 0, sink).value();
  EXPECT_TRUE(store.check_readable().ok());
  const store::Revision written = *inner_->put(place_, share(*key_.encrypt("password", place_)), 0);
  EXPECT_TRUE(sink->wait_for_end().has_value());
  EXPECT_FALSE(store.check_readable().ok());
  ASSERT_TRUE(inner_->remove(place_, written).ok());
  EXPECT_TRUE(store.check_readable().ok());
}

}  // namespace
}  // namespace trireme::controlplane
