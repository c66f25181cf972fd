#include "apiserver/watch/resource_cache.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <atomic>
#include <chrono>

#include "api/types/apiextensionsv1.h"
#include "api/types/corev1.h"
#include "apiserver/watch/storage.h"
#include "apiserver/watch/watcher.h"
#include "integration/support/test_api_server.h"
#include "store/memory_store.h"

namespace trireme::apiserver {
namespace {

using namespace std::chrono_literals;
using api::corev1::ConfigMap;
using test::Answer;
using test::config_map;
using test::TestApiServer;
using test::TestWatch;

constexpr const char* kMaps = "/api/v1/namespaces/default/configmaps";
const std::string kWatchMaps = std::string(kMaps) + "?watch=1";

/// A memory store whose watches are counted, and ended when the test says so.
class BreakableStore final : public store::Store {
 public:
  explicit BreakableStore(std::shared_ptr<Clock> clock) : store_(store::memory_store(std::move(clock))) {}

  Result<store::RangeResult> range(std::string_view start, std::string_view end,
                                   const store::RangeOptions& options) override {
    return store_->range(start, end, options);
  }
  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override {
    return store_->put(key, std::move(value), expected, lease);
  }
  Result<store::Revision> remove(std::string_view key, store::Revision expected) override {
    return store_->remove(key, expected);
  }
  Result<std::unique_ptr<store::Watch>> watch(std::string_view start, std::string_view end, store::Revision after,
                                              std::shared_ptr<store::WatchSink> sink) override {
    if (is_unavailable) return Status::unavailable("etcd has no leader");
    newest_ = sink;
    if (silent) sink = std::make_shared<Deaf>();
    TRY_ASSIGN(auto watch, store_->watch(start, end, after, std::move(sink)));
    return std::unique_ptr<store::Watch>(std::make_unique<Counted>(watches_, std::move(watch)));
  }
  Result<store::Revision> current_revision() override { return store_->current_revision(); }
  Status compact(store::Revision revision) override { return store_->compact(revision); }
  Result<store::LeaseId> grant_lease(int64_t ttl_seconds) override { return store_->grant_lease(ttl_seconds); }
  Status keep_alive(store::LeaseId lease) override { return store_->keep_alive(lease); }
  Status revoke_lease(store::LeaseId lease) override { return store_->revoke_lease(lease); }
  Result<int64_t> size_bytes() override { return store_->size_bytes(); }

  void break_newest_watch() { newest_->ended(Status::unavailable("the disk failed")); }
  int watches() const { return watches_; }
  store::WatchSink& newest_watch() { return *newest_; }

  /// Watches that begin while it is set are told what the test tells them.
  bool silent = false;
  std::atomic<bool> is_unavailable = false;  ///< For new watches.
  void report(store::Event event) { newest_->events({std::move(event)}); }

 private:
  class Deaf final : public store::WatchSink {
   public:
    void events(std::vector<store::Event>) override {}
    void progress(store::Revision) override {}
    void ended(const Status&) override {}
  };
  class Counted final : public store::Watch {
   public:
    Counted(int& count, std::unique_ptr<store::Watch> watch) : count_(count), watch_(std::move(watch)) { ++count_; }
    ~Counted() override { --count_; }
    void request_progress() override { watch_->request_progress(); }

   private:
    int& count_;
    const std::unique_ptr<store::Watch> watch_;
  };

  const std::unique_ptr<store::Store> store_;
  std::shared_ptr<store::WatchSink> newest_;
  int watches_ = 0;
};

/// Keeps the last callback, which the test calls when the timer has long been cancelled: as one that had begun.
class LateClock final : public Clock {
 public:
  WallTime now() const override { return {}; }
  Duration monotonic() const override { return {}; }
  bool sleep_for(Duration, std::stop_token) override { return true; }
  std::unique_ptr<Timer> call_after(Duration, std::function<void()> callback) override {
    last = std::move(callback);
    return std::make_unique<Timer>();
  }
  std::function<void()> last;
};

// Whoever holds the last reference to the old cache may be the store's own thread, which cannot end its watch.
TEST(ResourceCacheTest, ABrokenCacheLeavesTheStoreWhenItIsReplaced) {
  auto clock = std::make_shared<VirtualClock>();
  auto store = std::make_shared<BreakableStore>(clock);
  Caches caches({.store = store, .clock = clock});
  const std::shared_ptr<ResourceCache> old = *caches.of(api::resource_of<ConfigMap>());
  store->break_newest_watch();
  EXPECT_TRUE(old->broken());
  EXPECT_NE(*caches.of(api::resource_of<ConfigMap>()), old);
  EXPECT_EQ(store->watches(), 1);
}

TEST(ResourceCacheTest, WhatWasWrittenIsReadBeforeTheStoreReportsIt) {
  auto clock = std::make_shared<VirtualClock>();
  auto store = std::make_shared<BreakableStore>(clock);
  store->silent = true;
  auto caches = std::make_shared<Caches>(CachesOptions{.store = store, .clock = clock, .sole_writer = true});
  Storage storage(caches, clock, 1h);
  const api::ResourceInfo& maps = api::resource_of<ConfigMap>();
  const auto put = [&](std::string value, store::Revision expected) {
    ConfigMap map;
    map.metadata.name = "a";
    map.metadata.namespace_ = "default";
    map.data["k"] = std::move(value);
    return *storage.put(maps, api::Object::of(std::move(map)), expected, false);
  };
  EXPECT_TRUE(storage.get(maps, "default", "a").status().is(Reason::kNotFound));
  const CachedPointer first = put("1", 0);
  EXPECT_EQ(*storage.get(maps, "default", "a"), first);
  const CachedPointer second = put("2", first->revision());
  EXPECT_EQ(*storage.get(maps, "default", "a"), second);

  // The store's report is late, and of no use but for its revision.
  const auto report = [&](const CachedPointer& object) {
    store->report({.type = store::Event::Type::kPut,
                   .entry = {object->key(), share("no object"), first->revision(), object->revision(), 0}});
  };
  report(second);
  EXPECT_EQ(*storage.get(maps, "default", "a"), second);
  EXPECT_EQ((*caches->of(maps))->latest().tree.find(second->key()), second);

  ASSERT_TRUE(storage.remove(maps, *second, false).ok());
  EXPECT_TRUE(storage.get(maps, "default", "a").status().is(Reason::kNotFound));
}

TEST(CachedObjectTest, ADefinitionIsWholeForAllButReadersOfItsOutline) {
  using api::apiextensionsv1::CustomResourceDefinition;
  CustomResourceDefinition definition;
  definition.metadata.name = "things.example.com";
  definition.spec.versions.emplace_back().schema.emplace().open_apiv_3_schema.emplace().properties["size"].type =
      "integer";
  const auto cached =
      std::make_shared<const CachedObject>("key", 1, api::Object::of(CustomResourceDefinition(definition)));
  const auto json_of = [](const api::Object& object) {
    return api::encode_json(*object.as<CustomResourceDefinition>());
  };

  EXPECT_FALSE(cached->outline().as<CustomResourceDefinition>()->spec.versions.at(0).schema);
  EXPECT_EQ(cached->metadata().name, "things.example.com");
  EXPECT_TRUE(api::encode_json(definition).ends_with(**cached->body(cached->outline().type(), Encoding::kJson)));
  EXPECT_EQ(json_of(CachedObject::unpacked(cached)->object()), api::encode_json(definition));
  EXPECT_EQ(json_of(cached->object()), api::encode_json(definition));
}

TEST(CachedObjectTest, EncodingsAreKeptForThoseWhoMayComeBack) {
  const api::Object object = api::Object::of(ConfigMap());
  const auto json = [&](const CachedObject& cached) { return *cached.body(object.type(), Encoding::kJson); };

  const CachedObject old("k", 2, object);
  const SharedBytes once = json(old);
  const SharedBytes twice = json(old);
  EXPECT_NE(once, twice);
  EXPECT_EQ(json(old), twice);

  const CachedObject fresh("k", 2, object, /*fresh=*/true);
  std::weak_ptr<const std::string> kept = json(fresh);
  EXPECT_FALSE(kept.expired());
  EXPECT_EQ(json(fresh), kept.lock());
  fresh.drop_encodings();
  EXPECT_TRUE(kept.expired());
}

TEST(CachedObjectTest, ALargeEncodingIsSharedOnlyWhileItIsInUse) {
  ConfigMap map;
  map.data["k"] = std::string(100'000, 'x');
  const CachedObject large("k", 2, api::Object::of(std::move(map)), /*fresh=*/true);
  const auto json = [&] { return *large.body(large.object().type(), Encoding::kJson); };
  SharedBytes sending = json();
  EXPECT_EQ(json(), sending);
  const std::weak_ptr<const std::string> sent = std::exchange(sending, nullptr);
  EXPECT_TRUE(sent.expired());
  EXPECT_GT(json()->size(), 100'000U);
}

TEST(ResourceCacheTest, ATimerThatFiresAtTheEndFindsNothing) {
  auto clock = std::make_shared<LateClock>();
  Caches caches({.store = store::memory_store(std::make_shared<VirtualClock>()), .clock = clock});
  auto cache = *caches.of(api::resource_of<ConfigMap>());
  WatcherOptions options;
  options.scope.key_prefix = cache->prefix();
  options.bookmarks = true;
  const auto watcher = std::make_shared<Watcher>(std::move(options));
  ASSERT_TRUE(cache->add_watcher(watcher, cache->latest().revision).ok());
  cache->remove_watcher(watcher.get());
  cache.reset();
  caches.stop();
  ASSERT_TRUE(clock->last);
  clock->last();  // the address sanitizer looks on
}

TEST(ResourceCacheTest, ReadersSeeWhatAnotherServerWrote) {
  auto clock = std::make_shared<VirtualClock>();
  const std::shared_ptr<store::Store> store = store::memory_store(clock);
  const auto caches = [&] {
    return std::make_shared<Caches>(CachesOptions{.store = store, .clock = clock, .sole_writer = false});
  };
  const auto& maps = api::resource_of<ConfigMap>();
  Storage other(caches(), clock, 1h);
  const auto ours = caches();
  ASSERT_TRUE(ours->get_current(maps, "default", "none").status().is(Reason::kNotFound));
  store::Revision revision = 0;
  for (int i = 0; i < 300; ++i) {
    ConfigMap map;
    map.metadata.name = "m";
    map.metadata.namespace_ = "default";
    map.data["i"] = std::to_string(i);
    const auto written = other.put(maps, api::Object::of(std::move(map)), revision, /*dry_run=*/false);
    ASSERT_TRUE(written.ok()) << written.status().to_string();
    revision = (*written)->revision();
    // Another resource's change, of which the cache of this one hears by progress alone.
    ASSERT_TRUE(store->put("/registry/x/" + std::to_string(i), share("v"), 0).ok());
    const auto read = ours->get_current(maps, "default", "m");
    ASSERT_TRUE(read.ok()) << read.status().to_string();
    ASSERT_EQ((*read)->revision(), revision);
  }
  EXPECT_FALSE(ours->at_hand(maps)) << "the event loop must not answer from the cache alone";
}

TEST(ResourceCacheTest, ARevisionWithSeveralChangesIsAppliedWhole) {
  auto clock = std::make_shared<VirtualClock>();
  auto store = std::make_shared<BreakableStore>(clock);
  Caches caches({.store = store, .clock = clock, .sole_writer = false});
  const auto& maps = api::resource_of<ConfigMap>();
  const auto cache = *caches.of(maps);
  Storage storage(std::shared_ptr<Caches>(&caches, [](Caches*) {}), clock, 1h);
  std::vector<store::Event> deletions;
  store::Revision last = 0;
  for (const char* name : {"a", "b", "c"}) {
    ConfigMap map;
    map.metadata.name = name;
    map.metadata.namespace_ = "default";
    last = (*storage.put(maps, api::Object::of(std::move(map)), 0, /*dry_run=*/false))->revision();
    deletions.push_back({.type = store::Event::Type::kDelete,
                         .entry = {.key = cache->prefix() + "default/" + name, .mod_revision = 100}});
  }
  ASSERT_TRUE(cache->current().ok());
  // As etcd reports the end of a lease.
  store->newest_watch().events(deletions);
  EXPECT_EQ(cache->latest().revision, 100);
  EXPECT_EQ(cache->latest().tree.size(), 0u);
  Watcher watcher{WatcherOptions{}};
  EXPECT_EQ(cache->changes_after(last, 1, watcher)->size(), 3u);
}

TEST(ResourceCacheTest, NobodyWaitsLongForWhatIsYetToBeWritten) {
  TestApiServer server;
  const auto begin = std::chrono::steady_clock::now();
  Answer future = server.get(std::string(kMaps) + "?resourceVersion=999999");
  EXPECT_LT(std::chrono::steady_clock::now() - begin, 2s);
  EXPECT_EQ(future.status, 504) << future.body;
  EXPECT_EQ(future.at({"details", "causes", "0", "reason"}), "ResourceVersionTooLarge");
  EXPECT_EQ(future.at({"details", "retryAfterSeconds"}), "1");
}

TEST(ResourceCacheTest, AWatchFromAVersionThatTheStoreHasNotReachedIsExpired) {
  TestApiServer server;
  const std::string newest = server.post(kMaps, config_map("a")).at({"metadata", "resourceVersion"});
  TestWatch own = server.watch(kWatchMaps + "&resourceVersion=" + newest);
  const test::WatchedEvent error = server.watch(kWatchMaps + "&resourceVersion=999999").next();
  EXPECT_EQ(error.type, "ERROR");
  const api::Value* reason = error.object.find("reason");
  ASSERT_NE(reason, nullptr);
  EXPECT_EQ(reason->string_or_empty(), "Expired");
  server.post(kMaps, config_map("b"));
  EXPECT_EQ(own.next().name(), "b");
}

TEST(ResourceCacheTest, NoWatchResumesFromBeforeItsResourceWasForgotten) {
  TestApiServer server;
  const std::string version = server.post(kMaps, config_map("a")).at({"metadata", "resourceVersion"});
  server.post(kMaps, config_map("b"));
  const auto caches =
      std::make_shared<Caches>(CachesOptions{.store = server.store_pointer(), .clock = server.clock_pointer()});
  server.restart({.caches = caches});
  const std::string target = kWatchMaps + "&resourceVersion=" + version;
  EXPECT_EQ(server.watch(target).next().name(), "b");
  caches->forget(api::resource_of<ConfigMap>());
  EXPECT_EQ(server.watch(target).next().type, "ERROR");
}

TEST(ResourceCacheTest, AWatchResumesFromAnotherServersRevisionAlsoAfterAnOutage) {
  TestApiServer server;
  const auto store = std::make_shared<BreakableStore>(server.clock_pointer());
  const auto caches =
      std::make_shared<Caches>(CachesOptions{.store = store, .clock = server.clock_pointer(), .sole_writer = false});
  ASSERT_TRUE(caches->of(api::resource_of<api::corev1::Namespace>()).ok());
  const auto put = [&](const std::string& name) {
    ConfigMap map;
    map.metadata.namespace_ = "default";
    map.metadata.name = name;
    api::Object object = api::Object::of(std::move(map));
    return store->put("/registry/configmaps/default/" + name, share(encode_stored(object)), 0, 0).value();
  };
  const store::Revision seen = put("a");
  put("b");
  ASSERT_TRUE(caches->of(api::resource_of<ConfigMap>()).ok());
  server.restart({.store = store, .caches = caches});

  const std::string target = kWatchMaps + "&resourceVersion=" + std::to_string(seen);
  store->is_unavailable = true;
  EXPECT_THAT(server.get(target + "&timeoutSeconds=1").body, testing::HasSubstr("etcd has no leader"));
  store->is_unavailable = false;
  EXPECT_EQ(server.watch(target).next().name(), "b");
}

TEST(ResourceCacheTest, OnlyAShortHistoryOfASharedStoreIsReplayed) {
  TestApiServer server;
  const auto post = [&](const char* name) -> std::string {
    return server.post(kMaps, config_map(name)).at({"metadata", "resourceVersion"});
  };
  const std::string distant = post("a");
  for (int i = 0; i < 50'000; ++i)
    ASSERT_TRUE(server.store().put("/registry/other/" + std::to_string(i), share("x"), 0).ok());
  const std::string near = post("b");
  post("c");
  server.restart({.caches = std::make_shared<Caches>(CachesOptions{
                      .store = server.store_pointer(), .clock = server.clock_pointer(), .sole_writer = false})});
  EXPECT_EQ(server.watch(kWatchMaps + "&resourceVersion=" + distant).next().type, "ERROR");
  EXPECT_EQ(server.watch(kWatchMaps + "&resourceVersion=" + near).next().name(), "c");
}

TEST(ResourceCacheTest, EventsAreCachedOnlyWhileTheyAreListedOrWatched) {
  TestApiServer server;
  const std::string events = "/api/v1/namespaces/default/events";
  const auto post = [&](const std::string& name, const std::string& query = "") {
    return server.post(events + query,
                       R"({"involvedObject":{"namespace":"default"},"metadata":{"name":")" + name + "\"}}");
  };
  const auto is_cached = [&] { return server.server().caches().at_hand(api::resource_of<api::corev1::Event>()); };
  const std::string version = post("a").at({"metadata", "resourceVersion"});
  EXPECT_EQ(post("a").status, 409);
  EXPECT_EQ(post("a", "?dryRun=All").status, 409);
  EXPECT_EQ(post("b").status, 201);
  EXPECT_EQ(server.patch(events + "/a", R"({"message":"again"})").status, 200);
  EXPECT_EQ(server.get(events + "/a").at({"message"}), "again");
  EXPECT_EQ(server.remove(events + "/b").status, 200);
  EXPECT_EQ(server.get(events + "/b").status, 404);
  EXPECT_FALSE(is_cached());
  {
    TestWatch resumed = server.watch(events + "?watch=1&timeoutSeconds=3600&resourceVersion=" + version);
    EXPECT_EQ(resumed.next_names(3), (std::vector<std::string>{"ADDED b", "MODIFIED a", "DELETED b"}));
    server.clock().advance(11min);
    post("c");
    EXPECT_EQ(resumed.next().name(), "c");
  }
  server.clock().advance(11min);
  EXPECT_FALSE(is_cached());
  post("d");
  EXPECT_EQ(server.get(events).names(), (std::vector<std::string>{"a", "c", "d"}));
  EXPECT_TRUE(is_cached());
}

/// Has two objects of a cached kind, whose last change is compacted. The parameters are `sole_writer` and the kind.
class QuietKindTest : public testing::TestWithParam<std::tuple<bool, std::string>> {
 protected:
  void SetUp() override {
    restart();
    post("a");
    post("b");
    ASSERT_EQ(server_.get(path_).status, 200);
  }
  void post(const std::string& name) {
    ASSERT_EQ(server_.post(path_, config_map(name, R"("involvedObject":{"namespace":"default"})")).status, 201);
  }
  void restart() {
    server_.restart({.caches = std::make_shared<Caches>(CachesOptions{.store = server_.store_pointer(),
                                                                      .clock = server_.clock_pointer(),
                                                                      .sole_writer = std::get<0>(GetParam())})});
  }
  void compact_after_other_writes() {
    store::Store& store = server_.store();
    const store::Revision last = *store.remove("/registry/other", *store.put("/registry/other", share("x"), 0));
    // A compaction ends the store's watches that lag behind it. A list waits until the write before it was delivered.
    const std::string secrets = "/api/v1/namespaces/default/secrets";
    for (int round = 0; round < 3; ++round) {
      ASSERT_EQ(server_.post(secrets, R"({"metadata":{"generateName":"other-"}})").status, 201);
      ASSERT_EQ(server_.get(secrets).status, 200);
    }
    ASSERT_TRUE(store.compact(last).ok());
    server_.server().caches().note_compaction(last);
  }

  TestApiServer server_;
  const std::string path_ = "/api/v1/namespaces/default/" + std::get<1>(GetParam());
};

TEST_P(QuietKindTest, ANewContinueTokenIsValid) {
  std::vector<std::string> queries = {"", "&labelSelector=!x", "&resourceVersion=1&resourceVersionMatch=NotOlderThan"};
  if (path_.ends_with("events")) queries.emplace_back("&resourceVersion=0");
  for (const std::string& query : queries) {
    compact_after_other_writes();
    const std::string token = server_.get(path_ + "?limit=1" + query).at({"metadata", "continue"});
    EXPECT_EQ(server_.get(path_ + "?limit=1&continue=" + token).names(), std::vector<std::string>{"b"}) << query;
  }
}

TEST_P(QuietKindTest, TheRevisionOfAListCanBeListedAndWatchedAlsoAfterARestart) {
  compact_after_other_writes();
  const std::string from = path_ + "?resourceVersion=" + server_.get(path_).at({"metadata", "resourceVersion"});
  post("c");
  for (int start = 0; start < 2; ++start) {
    EXPECT_EQ(server_.get(from + "&resourceVersionMatch=Exact").names(), (std::vector<std::string>{"a", "b"}));
    EXPECT_EQ(server_.watch(from + "&watch=1").next().name(), "c");
    restart();
  }
}

INSTANTIATE_TEST_SUITE_P(All, QuietKindTest,
                         testing::Combine(testing::Bool(), testing::Values("configmaps", "events")));

TEST(ResourceCacheTest, ALargeKindIsLoadedWholeAndInOrder) {
  constexpr size_t kCount = 10'000;
  auto clock = std::make_shared<VirtualClock>();
  const std::shared_ptr<store::Store> store = store::memory_store(clock);
  const auto key_of = [](size_t number) { return "/registry/configmaps/default/" + std::to_string(kCount + number); };
  api::Object map = api::Object::of(ConfigMap());
  const SharedBytes value = share(encode_stored(map));
  for (size_t i = 0; i < kCount; ++i) ASSERT_TRUE(store->put(key_of(i), value, 0).ok());
  Caches caches({.store = store, .clock = clock});
  ObjectTree tree = (*caches.of(api::resource_of<ConfigMap>()))->latest().tree;
  ASSERT_EQ(tree.size(), kCount);
  ObjectTree::Cursor cursor(tree, "", "");
  for (size_t i = 0; i < kCount; ++i) {
    ASSERT_EQ((*cursor.next())->key(), key_of(i));
    tree = tree.without(key_of(i));
    ASSERT_EQ(tree.size(), kCount - i - 1);
  }
}

TEST(ResourceCacheTest, ANodeResumesOverManyChangesOfALargeKindAfterARestart) {
  constexpr int kPods = 40'000;
  constexpr int kChanges = 4500;  // more than a small kind remembers
  TestApiServer server;
  const auto put = [&](int number, const std::string& node) {
    api::corev1::Pod pod;
    pod.metadata.namespace_ = "default";
    pod.metadata.name = "p" + std::to_string(number);
    pod.spec.node_name = node;
    const std::string key = "/registry/pods/default/" + pod.metadata.name;
    api::Object object = api::Object::of(std::move(pod));
    return *server.store().put(key, share(encode_stored(object)), 0);
  };
  store::Revision after = 0;
  for (int i = 0; i < kPods - kChanges; ++i) after = put(i, "other");
  std::vector<std::string> expected;
  for (int i = kPods - kChanges; i < kPods; ++i) {
    const bool is_own = i % 50 == 0;
    put(i, is_own ? "own" : "other");
    if (is_own) expected.push_back("ADDED p" + std::to_string(i));
  }
  server.restart();
  TestWatch watch =
      server.watch("/api/v1/pods?watch=1&fieldSelector=spec.nodeName%3Down&resourceVersion=" + std::to_string(after));
  EXPECT_EQ(watch.next_names(expected.size()), expected);
  put(kPods, "own");
  EXPECT_EQ(watch.next().name(), "p" + std::to_string(kPods));
}

TEST(ResourceCacheTest, TheEndOfOneWatchIsNoNewsToOthers) {
  TestApiServer server;
  TestWatch ending = server.watch(kWatchMaps + "&allowWatchBookmarks=true&timeoutSeconds=10");
  TestWatch other = server.watch(kWatchMaps + "&allowWatchBookmarks=true&timeoutSeconds=1000");
  server.clock().advance(11s);
  EXPECT_EQ(ending.next().type, "BOOKMARK");
  EXPECT_EQ(ending.next().type, "");
  server.post(kMaps, config_map("a"));
  EXPECT_EQ(other.next().type, "ADDED");
}

TEST(ResourceCacheTest, DeletedLargeObjectsAreFreedWithoutAFurtherChange) {
  TestApiServer server;
  const std::string data = R"("data":{"k":")" + std::string(1'000'000, 'x') + R"("})";
  std::vector<std::weak_ptr<const ConfigMap>> objects;
  for (int i = 0; i < 20; ++i) {
    ASSERT_EQ(server.post(kMaps, config_map("m", data)).status, 201);
    objects.push_back(server.server().caches().list<ConfigMap>("default")->at(0));
    ASSERT_EQ(server.remove(test::map_path("m")).status, 200);
  }
  ASSERT_EQ(server.get(kMaps).status, 200);  // until the cache has the changes
  const auto held = [&] { return std::ranges::count_if(objects, [](const auto& each) { return !each.expired(); }); };
  EXPECT_EQ(held(), 20) << "for watches that resume";
  server.clock().advance(76s);
  EXPECT_LE(held(), 4);
}

TEST(ResourceCacheTest, WatchesAndDeletionsBySelectorAreTheSameWithAnIndex) {
  TestApiServer server;
  for (int i = 100; i < 200; ++i) {
    const std::string node = i % 50 == 0 ? "a" : "b";
    const std::string pod =
        test::pod("p" + std::to_string(i), R"("on":")" + node + '"', R"("nodeName":")" + node + '"');
    ASSERT_EQ(server.post(test::kPods, pod).status, 201);
  }
  // The index is built for the second request.
  for (int i = 0; i < 3; ++i) {
    for (const char* selector : {"labelSelector=on%3Da", "fieldSelector=spec.nodeName%3Da"}) {
      TestWatch watch = server.watch(std::string(test::kPods) + "?watch=1&sendInitialEvents=true&" + selector +
                                     "&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true");
      EXPECT_EQ(watch.next().name(), "p100");
      EXPECT_EQ(watch.next().name(), "p150");
      EXPECT_EQ(watch.next().type, "BOOKMARK");
    }
  }
  ASSERT_EQ(server.remove(std::string(test::kPods) + "?labelSelector=on%3Da&gracePeriodSeconds=0").status, 200);
  EXPECT_EQ(server.get(test::kPods).names().size(), 98U);
}

TEST(ResourceCacheTest, FreshChangesOfLargeObjectsAreRemembered) {
  TestApiServer server;
  const std::string big(50 * 1024, 'x');
  const auto body = [&](int i) { return config_map("m", R"("data":{"k":")" + std::to_string(i) + big + R"("})"); };
  const std::string first = server.post(kMaps, body(0)).at({"metadata", "resourceVersion"});
  const std::string path = std::string(kMaps) + "/m";
  // By their size all but the last 60 or so could go.
  for (int i = 1; i <= 150; ++i) ASSERT_EQ(server.put(path, body(i)).status, 200);
  const std::string resume = kWatchMaps + "&resourceVersion=" + first;
  EXPECT_EQ(server.watch(resume).next().type, "MODIFIED");
  server.clock().advance(80s);
  const std::string last = server.put(path, body(151)).at({"metadata", "resourceVersion"});
  ASSERT_EQ(server.get(std::string(kMaps) + "?resourceVersion=" + last).status, 200);  // until the cache has it
  EXPECT_EQ(server.watch(resume).next().type, "ERROR");
}

}  // namespace
}  // namespace trireme::apiserver
