// What is etcd's alone; the behaviour that all backends share is in store_suite_test.cc.

#include "store/etcd_store.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <thread>

#include "net/x509.h"
#include "store/checks.h"
#include "store/etcd/client.h"
#include "store/etcd/feed.h"
#include "store/etcd/key_space.h"
#include "store/snapshot.h"
#include "store/store_test_support.h"
#include "support/broken_grpc_server.h"
#include "support/etcd_server.h"
#include "support/eventually.h"
#include "support/free_port.h"
#include "support/stalling_proxy.h"
#include "support/virtual_clock.h"

namespace trireme::store {
namespace {

using namespace std::chrono_literals;
using test::EtcdServer;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

class EtcdStoreTest : public ::testing::Test {
 protected:
  void SetUp() override {
    if (const auto reason = EtcdServer::why_not()) GTEST_SKIP() << *reason;
  }

  static std::unique_ptr<Store> open(const EtcdServer& server, EtcdOptions options = {.compaction_interval = {}}) {
    options.servers = server.urls();
    auto store = etcd_store(std::move(options));
    EXPECT_TRUE(store.ok()) << store.status().to_string();
    return store.ok() ? *std::move(store) : nullptr;
  }
  static Revision must_put(Store& store, std::string_view key, std::string value, Revision expected = 0) {
    auto revision = store.put(key, share(std::move(value)), expected);
    EXPECT_TRUE(revision.ok()) << revision.status().to_string();
    return std::move(revision).value_or(0);
  }
  static std::unique_ptr<Watch> watch(Store& store, Revision after, std::shared_ptr<Recorder> sink) {
    auto running = store.watch("/registry/", prefix_end("/registry/"), after, std::move(sink));
    EXPECT_TRUE(running.ok()) << running.status().to_string();
    return running.ok() ? *std::move(running) : nullptr;
  }
  static constexpr test::Eventually eventually{};
  static std::vector<std::string> keys(const std::vector<Event>& events) {
    std::vector<std::string> found;
    for (const Event& event : events) found.push_back(event.entry.key);
    return found;
  }
};

TEST_F(EtcdStoreTest, LeasesEndByThemselvesAndTakeTheirKeysInOneRevision) {
  const EtcdServer server;
  const auto store = open(server);
  const LeaseId lease = store->grant_lease(1).value();
  ASSERT_TRUE(store->keep_alive(lease).ok());
  ASSERT_TRUE(store->put("/registry/a", share("v"), 0, lease).ok());
  ASSERT_TRUE(store->put("/registry/b", share("v"), 0, lease).ok());
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, store->current_revision().value(), sink);
  const std::vector<Event> events = sink->wait_for_events(2);
  ASSERT_THAT(keys(events), ElementsAre("/registry/a", "/registry/b"));
  EXPECT_EQ(events[0].entry.mod_revision, events[1].entry.mod_revision);
  EXPECT_THAT(sink->batches(), ElementsAre(2u));
  EXPECT_TRUE(store->keep_alive(lease).is(Reason::kNotFound));
}

TEST_F(EtcdStoreTest, ARevisionInSeveralFragmentsArrivesWhole) {
  const EtcdServer server;
  const auto store = open(server);
  const LeaseId lease = store->grant_lease(1000).value();
  for (int i = 0; i < 12; ++i) {
    ASSERT_TRUE(store->put("/registry/" + std::to_string(i), share(std::string(1 << 20, 'x')), 0, lease).ok());
  }
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, store->current_revision().value(), sink);
  ASSERT_TRUE(store->revoke_lease(lease).ok());
  EXPECT_EQ(sink->wait_for_events(12).size(), 12u);
  EXPECT_THAT(sink->batches(), ElementsAre(12u));
}

TEST_F(EtcdStoreTest, LargeRangesAreReadInPagesOfOneRevision) {
  const EtcdServer server;
  const auto store = open(server);
  std::vector<std::jthread> writers;
  for (int writer = 0; writer < 4; ++writer) {
    writers.emplace_back([&, writer] {
      for (int i = writer; i < 1300; i += 4)
        must_put(*store, fmt::format("/registry/{:04}", i), std::string(9000, 'x'));
    });
  }
  writers.clear();
  const auto all = store->range("/registry/", prefix_end("/registry/"), {});
  ASSERT_TRUE(all.ok()) << all.status().to_string();
  EXPECT_EQ(all->count, 1300);
  ASSERT_EQ(all->entries.size(), 1300u);
  EXPECT_EQ(all->entries[1299].key, "/registry/1299");
  EXPECT_EQ(store->range("/registry/", prefix_end("/registry/"), {.limit = 700})->entries.size(), 700u);
}

TEST_F(EtcdStoreTest, LargeValuesAreNotReadInOnePage) {
  const EtcdServer server;
  const auto store = open(server);
  for (int i = 0; i < 40; ++i) must_put(*store, fmt::format("/registry/{:02}", i), std::string(1 << 20, 'x'));
  const auto ranges_served = [&] {
    const std::string metrics =
        (*net::http_transport({.base_url = server.url()}))->round_trip({.target = "/metrics"})->body;
    constexpr std::string_view kCounter = "grpc_server_started_total{grpc_method=\"Range\"";
    return std::stoi(metrics.substr(metrics.find("} ", metrics.find(kCounter)) + 2, 10));
  };
  const int before = ranges_served();
  EXPECT_EQ(store->range("/registry/", prefix_end("/registry/"), {})->entries.size(), 40u);
  EXPECT_GE(ranges_served() - before, 7) << "16 values, then pages of 4 MiB";
}

/// Copies the data of a stopped member, which has the effect of `etcdctl snapshot restore` with the same name and URL.
class RestoredEtcdTest : public EtcdStoreTest {
 protected:
  static void save(EtcdServer& server) {
    server.stop();
    std::filesystem::copy(server.folder() + "/m0", server.folder() + "/saved",
                          std::filesystem::copy_options::recursive);
    server.start_all();
  }
  static void stop_and_restore(EtcdServer& server) {
    server.stop();
    std::filesystem::remove_all(server.folder() + "/m0");
    std::filesystem::rename(server.folder() + "/saved", server.folder() + "/m0");
  }
  /// Writes ten keys, and returns when `sink` has them.
  static std::unique_ptr<Watch> write_lost_keys(Store& store, const std::shared_ptr<Recorder>& sink) {
    auto running = watch(store, store.current_revision().value(), sink);
    for (int i = 0; i < 10; ++i) must_put(store, fmt::format("/registry/lost{}", i), "1");
    EXPECT_EQ(sink->wait_for_events(10).size(), 10u);
    return running;
  }
};

TEST_F(RestoredEtcdTest, WatchesOfTheLostStateEndAndNewWritesAreSeen) {
  EtcdServer server;
  save(server);
  const auto store = open(server);
  const auto lost = std::make_shared<Recorder>();
  const auto old_watch = write_lost_keys(*store, lost);
  stop_and_restore(server);
  server.start_all();
  ASSERT_TRUE(eventually([&] { return store->current_revision().ok(); }));
  ASSERT_TRUE(lost->wait_for_end().has_value());

  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, store->current_revision().value(), sink);
  must_put(*store, "/registry/fresh", "1");
  EXPECT_THAT(keys(sink->wait_for_events(1)), ElementsAre("/registry/fresh"));
}

TEST_F(RestoredEtcdTest, IsNoticedAfterOtherClientsHaveWrittenBeyondTheLostRevisions) {
  EtcdServer server;
  save(server);
  const auto store = open(server);
  const auto lost = std::make_shared<Recorder>();
  const auto old_watch = write_lost_keys(*store, lost);
  stop_and_restore(server);
  const uint16_t elsewhere = test::free_port();
  server.start(0, elsewhere);
  server.wait_until_healthy(elsewhere);
  {
    const auto other = etcd_store({.servers = {fmt::format("http://127.0.0.1:{}", elsewhere)}}).value();
    for (int i = 0; i < 20; ++i) must_put(*other, fmt::format("/registry/other{}", i), "1");
  }
  server.stop();
  server.start_all();
  EXPECT_TRUE(lost->wait_for_end().has_value());
}

TEST_F(RestoredEtcdTest, RaisedRevisionsLeaveTheLostOnesExpired) {
  EtcdServer server;
  const Revision kept = must_put(*open(server), "/registry/kept", "1");
  save(server);
  const Revision lost = must_put(*open(server), "/registry/kept", "lost", kept);
  stop_and_restore(server);
  server.start_all();
  ASSERT_TRUE(raise_etcd_revisions({.servers = server.urls()}, 0, 100).ok());

  const auto store = open(server);
  const KeyValue found = store->get("/registry/kept").value();
  EXPECT_GT(found.create_revision, lost);
  EXPECT_EQ(found.mod_revision, found.create_revision);
  EXPECT_TRUE(store->put("/registry/kept", share("2"), kept).status().is(Reason::kConflict));
  EXPECT_TRUE(store->remove("/registry/kept", kept).status().is(Reason::kConflict));
  EXPECT_TRUE(store->range("/registry/", "", {.revision = lost}).status().is(Reason::kExpired));
  const auto stale = std::make_shared<Recorder>();
  const auto refused = store->watch("/registry/", "", lost, stale);
  EXPECT_TRUE((refused.ok() ? stale->wait_for_end().value_or(Status()) : refused.status()).is(Reason::kExpired));

  const Revision written = must_put(*store, "/registry/kept", "2", found.mod_revision);
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, found.mod_revision, sink);
  const Revision removed = store->remove("/registry/kept", written).value();
  const std::vector<Event> events = sink->wait_for_events(2);
  ASSERT_EQ(events.size(), 2u);
  EXPECT_EQ(events[0].entry.mod_revision, written);
  EXPECT_EQ(events[1].entry.mod_revision, removed);
  EXPECT_TRUE(store->compact(lost).ok());
  EXPECT_TRUE(store->compact(written).ok());
  EXPECT_EQ(store->range("/registry/", "", {.revision = written}).value().entries.size(), 1u);
  EXPECT_TRUE(store->range("/registry/", "", {.revision = written - 1}).status().is(Reason::kExpired));
}

TEST_F(EtcdStoreTest, ARunningStoreFindsRaisedRevisionsWhenItConnectsAgain) {
  EtcdServer server;
  const auto store = open(server);
  const auto before = std::make_shared<Recorder>();
  const auto ended = watch(*store, 0, before);
  ASSERT_TRUE(raise_etcd_revisions({.servers = server.urls()}, 5000, 0).ok());
  server.stop();
  server.start_all();
  EXPECT_TRUE(before->wait_for_end().has_value());

  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, store->current_revision().value(), sink);
  EXPECT_GT(must_put(*store, "/registry/fresh", "1"), 5000);
  EXPECT_THAT(keys(sink->wait_for_events(1)), ElementsAre("/registry/fresh"));
}

TEST_F(EtcdStoreTest, AFullEtcdRefusesWritesOnlyAndStillTellsConflicts) {
  const EtcdServer server({.flags = {"--quota-backend-bytes=1000000"}});
  const auto store = open(server);
  const Revision a = must_put(*store, "/registry/a", "1");
  Status refused;
  for (int i = 0; i < 100 && refused.ok(); ++i) {
    refused = store->put(fmt::format("/registry/large{}", i), share(std::string(1'100'000, 'x')), 0).status();
  }
  EXPECT_TRUE(is_full(refused)) << refused.to_string();
  EXPECT_TRUE(is_full(store->put("/registry/b", share("1"), 0).status()));
  EXPECT_TRUE(store->put("/registry/a", share("2"), 0).status().is(Reason::kConflict));
  EXPECT_TRUE(store->remove("/registry/a", a).ok());
}

TEST_F(EtcdStoreTest, AnImportLeavesOutTheNotesOfAnEmbeddedStore) {
  const EtcdServer server;
  const auto store = open(server);
  const auto import = import_into(*store);
  ASSERT_TRUE(import->add({"/registry/a", share("1")}).ok());
  ASSERT_TRUE(import->add({"/trireme/encoding", share("1.34")}).ok());
  EXPECT_TRUE(import->finish().ok());
  EXPECT_EQ(store->range("", "", {})->count, 1);
}

TEST_F(EtcdStoreTest, AWatchBeginsAsSoonAsALateEtcdAnswers) {
  EtcdServer server;
  server.stop();
  const auto store = open(server);
  const auto sink = std::make_shared<Recorder>();
  EXPECT_TRUE(store->watch("/registry/", prefix_end("/registry/"), 1, sink).status().is(Reason::kServiceUnavailable));
  server.start_all();
  ASSERT_TRUE(eventually([&] { return store->current_revision().ok(); }));
  EXPECT_NE(watch(*store, 1, sink), nullptr);
}

TEST_F(EtcdStoreTest, WatchesGoOnAfterEtcdWasAway) {
  EtcdServer server;
  const auto store = open(server);
  const auto other = open(server);
  const Revision a = must_put(*store, "/registry/a", "1");
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, a - 1, sink);
  EXPECT_EQ(sink->wait_for_events(1).size(), 1u);
  server.stop();
  const Status lost = store->put("/registry/b", share("1"), 0).status();
  EXPECT_TRUE(lost.is(Reason::kServiceUnavailable)) << lost.to_string();
  EXPECT_THAT(lost.message(), HasSubstr(server.url() + ": etcd cannot be reached: Connection refused"));
  server.start_all();
  Status again;
  ASSERT_TRUE(eventually([&] {
    again = other->put("/registry/b", share("1"), 0).status();
    return again.ok();
  })) << again.to_string();
  must_put(*other, "/registry/c", "1");
  EXPECT_THAT(keys(sink->wait_for_events(3)), ElementsAre("/registry/a", "/registry/b", "/registry/c"));
}

TEST_F(EtcdStoreTest, WatchesEndWithExpiredWhenEtcdWasCompactedMeanwhile) {
  EtcdServer server;
  const auto store = open(server);
  const Revision a = must_put(*store, "/registry/a", "1");
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, a, sink);
  running->request_progress();
  ASSERT_EQ(sink->wait_for_progress(a), a);
  server.stop();
  const uint16_t elsewhere = test::free_port();
  server.start(0, elsewhere);  // where only the other one finds it
  server.wait_until_healthy(elsewhere);
  {
    auto other = etcd_store({.servers = {fmt::format("http://127.0.0.1:{}", elsewhere)}, .compaction_interval = {}});
    ASSERT_TRUE(other.ok());
    const Revision gone = (*other)->remove("/registry/a", a).value();
    ASSERT_TRUE((*other)->compact(gone).ok());
  }
  server.stop();
  server.start_all();
  const auto end = sink->wait_for_end();
  ASSERT_TRUE(end.has_value());
  EXPECT_TRUE(end->is(Reason::kExpired)) << end->to_string();
  // The store itself goes on.
  const auto fresh = std::make_shared<Recorder>();
  const auto later = watch(*store, 0, fresh);
  must_put(*store, "/registry/b", "1");
  EXPECT_THAT(keys(fresh->wait_for_events(1)), ElementsAre("/registry/b"));
}

TEST_F(EtcdStoreTest, AStoppedProcessLeavesTheOutcomeUnknown) {
  EtcdServer server;
  auto client = etcd::connect({.endpoints = server.urls(), .timeout = 300ms});
  ASSERT_TRUE(client.ok());
  ASSERT_TRUE(eventually([&] { return (*client)->put("/a", share("1"), std::nullopt).ok(); }));
  server.pause();
  Status unknown;
  for (int i = 0; i < 1000 && unknown.ok(); ++i)
    unknown = (*client)->put(fmt::format("/b{}", i), share("1"), 0).status();
  EXPECT_TRUE(unknown.is(Reason::kTimeout)) << unknown.to_string();
  EXPECT_THAT(unknown.message(), HasSubstr("outcome is unknown"));
  server.go_on();
}

TEST_F(EtcdStoreTest, WithoutQuorumWritesFailAtOnceAndAllResumes) {
  EtcdServer server({.members = 3});
  const auto store = open(server);
  Revision a = must_put(*store, "/registry/a", "1");
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, a, sink);
  server.stop(0);
  ASSERT_TRUE(eventually([&] { return store->current_revision().ok(); }));
  a = must_put(*store, "/registry/a", "2", a);
  server.stop(1);
  Status refused;
  ASSERT_TRUE(eventually([&] {
    refused = store->put("/registry/a", share("x"), 424242).status();  // never carried out
    return refused.is(Reason::kServiceUnavailable);
  })) << refused.to_string();
  EXPECT_THAT(refused.message(), HasSubstr("etcd"));
  server.start_all();
  ASSERT_TRUE(eventually([&] { return store->current_revision().ok(); }));
  a = must_put(*store, "/registry/a", "3", a);
  EXPECT_THAT(keys(sink->wait_for_events(2)), ElementsAre("/registry/a", "/registry/a"));
}

TEST_F(EtcdStoreTest, ProgressReachesWhatAnotherServerWrote) {
  const EtcdServer server;
  const auto ours = open(server);
  const auto theirs = open(server);
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*ours, 0, sink);
  for (int i = 0; i < 50; ++i) {
    const Revision written = must_put(*theirs, "/registry/" + std::to_string(i), "v");
    const Revision newest = ours->current_revision().value();
    ASSERT_GE(newest, written);
    running->request_progress();
    ASSERT_GE(sink->wait_for_progress(newest), newest);
    ASSERT_GE(sink->events_at_progress(), static_cast<size_t>(i + 1));
  }
}

TEST_F(EtcdStoreTest, ALongHistoryIsReplayedInSlices) {
  const EtcdServer server;
  const auto writer = open(server);
  const Revision first = must_put(*writer, "/registry/pods/a", "v");
  must_put(*writer, "/registry/pods/b", "v");
  for (int i = 0; i < 1200; ++i) must_put(*writer, "/registry/other/" + std::to_string(i), "v");
  must_put(*writer, "/registry/pods/c", "v");
  const auto reader = open(server);
  const auto sink = std::make_shared<Recorder>();
  const auto running = reader->watch("/registry/pods/", prefix_end("/registry/pods/"), first, sink);
  EXPECT_THAT(keys(sink->wait_for_events(2)), ElementsAre("/registry/pods/b", "/registry/pods/c"));
  EXPECT_THAT(sink->batches(), ElementsAre(1, 1));
}

// The race is rare without `./check long delays`.
TEST_F(EtcdStoreTest, AWatchThatBeginsWhileAChangeArrivesGetsItOnce) {
  const EtcdServer server;
  const auto store = open(server);
  Revision last = must_put(*store, "/registry/a", "v");
  for (int round = 0; round < 100; ++round) {
    const Revision before = last;
    for (int i = 0; i < 2; ++i) last = must_put(*store, "/registry/a", "v", last);
    const auto sink = std::make_shared<Recorder>();
    const auto running = watch(*store, before, sink);
    last = must_put(*store, "/registry/a", "v", last);
    ASSERT_EQ(sink->wait_for_events(3).at(2).entry.mod_revision, last) << "round " << round;
  }
}

TEST_F(EtcdStoreTest, ServersAgreeOnWhoCompacts) {
  const EtcdServer server;
  const auto clock = std::make_shared<test::VirtualClock>();
  const auto first = open(server, {.compaction_interval = 5min, .clock = clock});
  const auto second = open(server, {.compaction_interval = 5min, .clock = clock});
  auto client = *etcd::connect({.endpoints = server.urls()});
  const auto count = [&] {
    const auto found = client->range("compact_rev_key", std::string("compact_rev_key\0", 16), {});
    return found.ok() && !found->entries.empty() ? found->entries[0].mod_revision : 0;
  };
  const Revision old = must_put(*first, "/registry/a", "1");
  must_put(*first, "/registry/a", "2", old);
  Revision last = 0;
  for (int interval = 0; interval < 3; ++interval) {
    ASSERT_TRUE(clock->wait_for_waiters(2));
    clock->advance(5min);
    ASSERT_TRUE(eventually([&] { return count() > last; }));
    last = count();
  }
  EXPECT_TRUE(
      eventually([&] { return first->range("/registry/", "", {.revision = old}).status().is(Reason::kExpired); }));
  EXPECT_EQ(*first->get("/registry/a")->value, "2");
}

TEST_F(EtcdStoreTest, KeysBeginWithThePrefixInEtcdOnly) {
  const EtcdServer server;
  const auto store = open(server, {.prefix = "clusters/one", .compaction_interval = {}});
  const auto other = open(server);
  const auto sink = std::make_shared<Recorder>();
  const auto running = watch(*store, 0, sink);
  must_put(*other, "/registry/pods/a", "other");
  must_put(*store, "/registry/pods/a", "mine");
  EXPECT_EQ(describe(sink->wait_for_events(1)), std::vector<std::string>{"3 put /registry/pods/a=mine"});
  const auto all = store->range("", "", {});
  ASSERT_EQ(all->entries.size(), 1u);
  EXPECT_EQ(all->entries[0].key, "/registry/pods/a");
  auto client = *etcd::connect({.endpoints = server.urls()});
  EXPECT_EQ(*client->range("/clusters/one/pods/a", "/clusters/one/pods/b", {})->entries.at(0).value, "mine");
  EXPECT_TRUE(store->put("/elsewhere", share("x"), 0).status().is(Reason::kBadRequest));
}

TEST_F(EtcdStoreTest, AUserMayBeConfinedToThePrefix) {
  const EtcdServer server;
  const auto transport = *net::http_transport({.base_url = server.url()});
  std::string token;
  const auto post = [&](std::string path, std::string body) {
    net::Request request{.method = "POST", .target = "/v3/auth/" + path, .body = std::move(body)};
    const auto answer = transport->round_trip(request);
    ASSERT_TRUE(answer.ok() && answer->status == 200) << path << (answer.ok() ? answer->body : "");
  };
  post("user/add", R"({"name": "root", "password": "r"})");
  post("user/add", R"({"name": "kube", "password": "k"})");
  post("role/add", R"({"name": "registry"})");
  // "/registry/" to "/registry0", reading and writing.
  post("role/grant", R"({"name": "registry", "perm": {"permType": "READWRITE", "key": "L3JlZ2lzdHJ5Lw==",)"
                     R"( "range_end": "L3JlZ2lzdHJ5MA=="}})");
  post("user/grant", R"({"user": "kube", "role": "registry"})");
  post("user/grant", R"({"user": "root", "role": "root"})");
  post("enable", "{}");
  auto refused = *etcd::connect({.endpoints = server.urls()});
  EXPECT_FALSE(refused->range("/registry/", "/registry0", {}).ok());
  auto client = *etcd::connect({.endpoints = server.urls(), .username = "kube", .password = "k"});
  ASSERT_TRUE(client->put("/registry/a", share("1"), 0).ok());
  EXPECT_TRUE(client->put("/else", share("1"), 0).status().is(Reason::kForbidden));
  EXPECT_TRUE(client->watch("", "", 0, {}).status().is(Reason::kForbidden));
  EXPECT_TRUE(client->watch("/registry/", "/registry0", 0, {}).ok());

  // What others write elsewhere is known by progress alone.
  etcd::Feed feed(client, etcd::KeySpace("/registry"));
  const auto hub = feed.hub(10s);
  ASSERT_TRUE(hub.ok()) << hub.status().to_string();
  const auto sink = std::make_shared<Recorder>();
  const auto running = (*hub)->add("/registry/", "/registry0", 0, sink);
  ASSERT_TRUE(client->put("/registry/b", share("1"), 0).ok());
  EXPECT_THAT(keys(sink->wait_for_events(1)), ElementsAre("/registry/b"));
  auto root = *etcd::connect({.endpoints = server.urls(), .username = "root", .password = "r"});
  const Revision elsewhere = root->put("/elsewhere", share("1"), 0).value();
  ASSERT_TRUE(feed.answered(elsewhere, feed.mark()).ok());
  running->request_progress();
  EXPECT_EQ(sink->wait_for_progress(elsewhere), elsewhere);
}

TEST_F(EtcdStoreTest, CertificatesAreReadAgainWhenTheyAreReplaced) {
  const TempDirectory directory;
  const auto now = std::chrono::system_clock::now();
  const auto write = [&](const std::string& name, const net::CertifiedKey& pair) {
    ASSERT_TRUE(linux::replace_file(directory.file(name + ".crt"), pair.certificate_pem).ok());
    ASSERT_TRUE(linux::replace_file(directory.file(name + ".key"), pair.key_pem).ok());
  };
  const auto issue = [&](const net::CertifiedKey& authority) {
    return *net::issue_certificate(
        authority, {.common_name = "x", .ip_addresses = {"127.0.0.1"}, .not_before = now - 1h, .not_after = now + 1h});
  };
  const net::CertifiedKey trusted = *net::create_authority("trusted", now - 1h, now + 1h);
  const net::CertifiedKey stranger = *net::create_authority("stranger", now - 1h, now + 1h);
  write("ca", trusted);
  write("server", issue(trusted));
  write("client", issue(stranger));
  const EtcdServer server(
      {.flags = {"--cert-file", directory.file("server.crt"), "--key-file", directory.file("server.key"),
                 "--client-cert-auth", "--trusted-ca-file", directory.file("ca.crt")},
       .scheme = "https"});
  const auto store = open(server, {.ca_file = directory.file("ca.crt"),
                                   .certificate_file = directory.file("client.crt"),
                                   .key_file = directory.file("client.key"),
                                   .compaction_interval = {}});
  Status refused;
  ASSERT_TRUE(eventually([&] {
    refused = store->current_revision().status();
    return refused.message().contains("does not trust the client certificate");
  })) << refused.to_string();
  write("client", issue(trusted));
  EXPECT_TRUE(eventually([&] { return store->current_revision().ok(); }))
      << store->current_revision().status().message();
}

TEST(EtcdOptionsTest, WrongOnesAreRefusedWithTheReason) {
  const auto complaint = [](EtcdOptions options) { return etcd_store(std::move(options)).status().message(); };
  EXPECT_THAT(complaint({.servers = {}}), HasSubstr("there is no etcd endpoint"));
  for (const char* url :
       {"ftp://127.0.0.1:2379", "http://127.0.0.1", "https://:2379", "http://a:b", "http://a:1/path"}) {
    EXPECT_THAT(complaint({.servers = {url}}), HasSubstr("is not the URL of an etcd endpoint")) << url;
  }
  EXPECT_THAT(complaint({.ca_file = "/absent/ca.crt"}), HasSubstr("/absent/ca.crt"));
}

TEST(EtcdKeySpaceTest, RangesAreCutToWhatTheStoreHolds) {
  const etcd::KeySpace own("/registry");
  using Range = std::pair<std::string, std::string>;
  EXPECT_EQ(own.range_to_etcd("", ""), Range("/registry/", "/registry0"));
  EXPECT_EQ(own.range_to_etcd("/registry/pods/", "/registry/pods0"), Range("/registry/pods/", "/registry/pods0"));
  const etcd::KeySpace other("a/b/");
  EXPECT_EQ(other.range_to_etcd("/registry/pods/", "/registry/pods0"), Range("/a/b/pods/", "/a/b/pods0"));
  EXPECT_EQ(other.range_to_etcd("/registry/pods/", ""), Range("/a/b/pods/", "/a/b0"));
  EXPECT_EQ(other.range_to_etcd("/z", ""), Range("/a/b0", "/a/b0"));
  EXPECT_EQ(other.range_to_etcd("/a", "/b"), Range("/a/b/", "/a/b/"));
  EXPECT_EQ(etcd::KeySpace("").range_to_etcd("", "x"), Range("", "x"));
}

TEST(EtcdClient, ReportsAnAnswerWithoutAStatusAsAFailure) {
  const test::BrokenGrpcServer server;
  const auto client = etcd::connect({.endpoints = {fmt::format("http://127.0.0.1:{}", server.port())}});
  ASSERT_TRUE(client.ok()) << client.status().message();
  EXPECT_FALSE((*client)->put("/key", share(std::string("value")), std::nullopt).ok());
}

TEST_F(EtcdStoreTest, ConnectionIsReplacedAfterACallOrAWatchTimedOut) {
  const EtcdServer server;
  test::StallingProxy proxy(static_cast<uint16_t>(std::stoi(server.url().substr(server.url().rfind(':') + 1))));
  const auto client =
      etcd::connect({.endpoints = {fmt::format("http://127.0.0.1:{}", proxy.port())}, .timeout = 3s}).value();
  ASSERT_TRUE(client->range("/a", "/b", {}).ok());
  proxy.stall();
  EXPECT_FALSE(client->range("/a", "/b", {}).ok());
  EXPECT_TRUE(client->range("/a", "/b", {}).ok());
  proxy.stall();
  EXPECT_FALSE(client->watch("/a", "/b", 0, {}).ok());
  EXPECT_TRUE(client->watch("/a", "/b", 0, {}).ok());
}

}  // namespace
}  // namespace trireme::store
