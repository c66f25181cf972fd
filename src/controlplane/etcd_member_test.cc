#include "controlplane/etcd_member.h"

#include <fmt/format.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <map>

#include "api/value.h"
#include "controlplane/etcd_members.h"
#include "controlplane/etcd_upkeep.h"
#include "linux/file.h"
#include "linux/process.h"
#include "net/transport.h"
#include "store/checks.h"
#include "store/etcd_store.h"
#include "support/eventually.h"
#include "support/free_port.h"
#include "support/virtual_clock.h"

namespace trireme::controlplane {
namespace {

TEST(EtcdMembersTest, AnswersAreRead) {
  const auto peers = read_etcd_peers(R"({"header":{"cluster_id":"1"},"member":{"ID":"11"},"members":[
    {"ID":"10276657743932975437","name":"a","peerURLs":["https://192.0.2.1:2380"],"clientURLs":["https://192.0.2.1:2379"]},
    {"ID":"11","peerURLs":["https://192.0.2.2:2380"],"isLearner":true}]})");
  ASSERT_TRUE(peers.ok()) << peers.status().to_string();
  ASSERT_EQ(peers->size(), 2U);
  EXPECT_EQ((*peers)[0].id, "10276657743932975437") << "larger than a double holds";
  EXPECT_FALSE((*peers)[0].is_learner);
  EXPECT_EQ((*peers)[1].name, "");
  EXPECT_TRUE((*peers)[1].is_learner);
  EXPECT_EQ(initial_cluster(*peers, "b", "https://192.0.2.2:2380"),
            "a=https://192.0.2.1:2380,b=https://192.0.2.2:2380");
  EXPECT_FALSE(read_etcd_peers("{}").ok());
}

TEST(EtcdMembersTest, FailuresAreReadInTheFormsOfAllVersions) {
  for (const char* json : {R"({"error":"etcdserver: unhealthy cluster","code":14})",
                           R"({"code":14,"message":"etcdserver: unhealthy cluster"})"}) {
    const Status failure = read_etcd_failure(503, json);
    EXPECT_TRUE(failure.is(Reason::kConflict)) << json;
    EXPECT_EQ(failure.message(), "etcd: etcdserver: unhealthy cluster");
  }
  EXPECT_EQ(read_etcd_failure(502, "<html>").message(), "etcd: answered with status 502");
}

class EtcdMemberTest : public testing::Test {
 protected:
  void SetUp() override {
    if (!linux::find_program("etcd")) GTEST_SKIP() << "etcd is not installed (Debian: etcd-server)";
    const std::string parent = linux::is_directory("/dev/shm") ? "/dev/shm" : "/tmp";
    folder_ = fmt::format("{}/etcd-member-{}", parent, ::getpid());
  }
  void TearDown() override { EXPECT_TRUE(linux::remove_tree(folder_).ok()); }

  EtcdMemberOptions options(const std::string& name, std::vector<std::string> join = {}) {
    EtcdMemberOptions out;
    out.folder = folder_ + "/" + name;
    out.name = name;
    out.address = "127.0.0.1";
    // One authority for all, as the servers of a cluster have it.
    const config::Machine machine{{folder_}, "test", "trireme", {out.address}, {}, out.address};
    const Status made = ensure_etcd_certificates(machine, *clock_);
    EXPECT_TRUE(made.ok()) << made.to_string();
    out.files = etcd_files(machine);
    out.client_port = test::free_port();
    out.peer_port = test::free_port();
    out.join = std::move(join);
    urls_[name] = out.client_url();
    return out;
  }
  EtcdMembers members(const std::string& url) {
    const std::string pki = folder_ + "/pki/etcd/";
    return *EtcdMembers::connect({url}, *etcd_client_tls({pki + "ca.crt", pki + "member.crt", pki + "member.key"}));
  }

  std::unique_ptr<store::Store> store_in(const std::string& name) {
    const std::string pki = folder_ + "/pki/etcd/";
    return store::etcd_store({{urls_.at(name)}, pki + "ca.crt", pki + "member.crt", pki + "member.key"}).value();
  }
  static void remove_all(store::Store& store) {
    const store::RangeResult all = store.range("", "", {.keys_only = true}).value();
    for (const store::KeyValue& entry : all.entries) EXPECT_TRUE(store.remove(entry.key, entry.mod_revision).ok());
  }
  void expect_start_without_log_fails(const std::string& name) const {
    const std::string folder = folder_ + "/" + name;
    const auto has_log = [&] { return linux::exists(folder + "/data/member/wal"); };
    EXPECT_TRUE(test::Eventually{.limit = std::chrono::seconds(60)}([&] {
      return has_log() || linux::read_file(folder + "/etcd.log").value_or("").contains("cannot fetch cluster info");
    }));
    EXPECT_FALSE(has_log());
  }

  const std::shared_ptr<Clock> clock_ = real_clock();
  std::string folder_;
  std::map<std::string, std::string> urls_;  ///< By the member's name.
};

TEST_F(EtcdMemberTest, AMissingCaCertificateDoesNotReplaceItsKey) {
  const config::Machine machine{{folder_}, "test", "trireme", {"127.0.0.1"}, {}, "127.0.0.1"};
  ASSERT_TRUE(ensure_etcd_certificates(machine, *clock_).ok());
  const std::string key = linux::read_file(folder_ + "/pki/etcd/ca.key").value();
  ASSERT_TRUE(linux::remove_tree(folder_ + "/pki/etcd/ca.crt").ok());

  EXPECT_TRUE(ensure_etcd_certificates(machine, *clock_).is(Reason::kConflict));
  EXPECT_EQ(linux::read_file(folder_ + "/pki/etcd/ca.key").value(), key);
}

TEST_F(EtcdMemberTest, OneJoinsAnotherGetsAVoteAndLeaves) {
  auto first = EtcdMember::start(options("a"), clock_);
  ASSERT_TRUE(first.ok()) << first.status().to_string();
  EXPECT_TRUE(EtcdMember::exists(folder_ + "/a"));
  auto second = EtcdMember::start(options("b", {urls_.at("a")}), clock_);
  ASSERT_TRUE(second.ok()) << second.status().to_string();

  EtcdMembers both = members(urls_.at("b"));
  const auto peers = both.list();
  ASSERT_TRUE(peers.ok()) << peers.status().to_string();
  ASSERT_EQ(peers->size(), 2U);
  std::string own;
  for (const EtcdPeer& peer : *peers) {
    EXPECT_FALSE(peer.is_learner) << peer.name;
    if (peer.name == "b") own = peer.id;
  }
  const Status removed = members(urls_.at("a")).remove(own, *clock_);
  ASSERT_TRUE(removed.ok()) << removed.to_string();
  EXPECT_EQ(members(urls_.at("a")).list()->size(), 1U);
}

TEST_F(EtcdMemberTest, AMemberWithUnreadableDataIsNotReplaced) {
  const auto first = EtcdMember::start(options("a"), clock_).value();
  const EtcdMemberOptions unreadable = options("b", {urls_.at("a")});
  ASSERT_TRUE(linux::make_dirs(unreadable.folder).ok());
  ASSERT_EQ(::symlink("data", (unreadable.folder + "/data").c_str()), 0);

  const Status started = EtcdMember::start(unreadable, clock_).status();
  EXPECT_TRUE(started.message().starts_with("read " + unreadable.folder + "/data/member")) << started.to_string();
  EXPECT_EQ(members(urls_.at("a")).list()->size(), 1U);
}

TEST_F(EtcdMemberTest, AJoinThatEndedBeforeEtcdHadALogIsContinued) {
  const auto first = EtcdMember::start(options("a"), clock_).value();
  const EtcdMemberOptions joining = options("b", {urls_.at("a")});
  ASSERT_TRUE(members(urls_.at("a")).add_learner(joining.peer_url()).ok());
  ASSERT_TRUE(linux::make_dirs(joining.folder + "/data/member/snap", 0700).ok());
  ASSERT_TRUE(linux::replace_file(joining.folder + "/data/member/snap/db", "").ok());
  EXPECT_FALSE(EtcdMember::exists(joining.folder));

  const auto second = EtcdMember::start(joining, clock_);
  ASSERT_TRUE(second.ok()) << second.status().to_string();
  EXPECT_EQ(members(urls_.at("b")).list()->size(), 2U);
}

TEST_F(EtcdMemberTest, AMemberThatLosesItsDataWhileItRunsFoundsNoCluster) {
  const auto member = EtcdMember::start(options("a"), clock_).value();
  ASSERT_TRUE(linux::remove_tree(folder_ + "/a/data").ok());
  ASSERT_EQ(::kill(linux::read_pid_file(folder_ + "/a/etcd.pid"), SIGKILL), 0);
  expect_start_without_log_fails("a");
}

TEST_F(EtcdMemberTest, AMemberThatHasLostItsLogKeepsItsDatabaseAndFoundsNoCluster) {
  const EtcdMemberOptions own = options("a");
  ASSERT_TRUE(EtcdMember::start(own, clock_).ok());
  ASSERT_TRUE(linux::remove_tree(own.folder + "/data/member/wal").ok());
  EXPECT_TRUE(EtcdMember::exists(own.folder));

  std::stop_source without_waiting;
  without_waiting.request_stop();
  EtcdMember member(own, clock_);
  EXPECT_FALSE(member.reconcile(without_waiting.get_token()).ok());
  expect_start_without_log_fails("a");
  EXPECT_TRUE(linux::exists(own.folder + "/data/member/snap/db"));
}

TEST_F(EtcdMemberTest, StartsWhenFullAndResumesAfterDeletions) {
  EtcdMemberOptions small = options("a");
  small.quota = 8 << 20;
  auto member = EtcdMember::start(small, clock_).value();
  Status refused;
  {
    const auto store = store_in("a");
    // etcd 3.5 and later see the file's size only at a commit, which follows at most 200 writes.
    constexpr int kLargeWrites = 10, kWritesToCommit = 200;
    for (int i = 0; i <= kLargeWrites + kWritesToCommit && refused.ok(); ++i) {
      const std::string value(i < kLargeWrites ? store::kMaxValueBytes : 1, 'x');
      refused = store->put(fmt::format("/registry/{}", i), share(value), 0).status();
    }
  }
  ASSERT_TRUE(store::is_full(refused)) << refused.to_string();
  member.reset();
  small.quota /= 2;
  auto again = EtcdMember::start(small, clock_);
  ASSERT_TRUE(again.ok()) << again.status().to_string();
  const auto store = store_in("a");
  EXPECT_TRUE(store::is_full(store->put("/registry/small", share("1"), 0).status()));

  remove_all(*store);
  EtcdUpkeep upkeep(members(urls_.at("a")), small.quota, std::make_shared<test::VirtualClock>());
  for (int i = 0; i < 2; ++i) ASSERT_TRUE(upkeep.tend().ok());
  EXPECT_TRUE(store->put("/registry/small", share("1"), 0).ok());
}

TEST_F(EtcdMemberTest, AFileOfMostlyFreePagesIsDefragmented) {
  const auto member = EtcdMember::start(options("a"), clock_).value();
  const auto store = store_in("a");
  for (int i = 0; i < 12; ++i) {
    ASSERT_TRUE(store->put(fmt::format("/registry/{}", i), share(std::string(1 << 20, 'x')), 0).ok());
  }
  remove_all(*store);
  // etcd counts pages as free only some commits after a compaction.
  for (int i = 0; i < 4; ++i) {
    ASSERT_TRUE(store->compact(*store->put(fmt::format("/registry/{}", i), share("1"), 0)).ok());
  }
  EtcdMembers own = members(urls_.at("a"));
  ASSERT_GT(own.space()->file_bytes, 12 << 20);
  ASSERT_TRUE(EtcdUpkeep(own, 32 << 20, clock_).tend().ok());
  EXPECT_LT(own.space()->file_bytes, 1 << 20);
}

TEST_F(EtcdMemberTest, ChecksWriteNothing) {
  const auto member = EtcdMember::start(options("a"), clock_).value();
  const auto log_length = [&] {
    const std::string pki = folder_ + "/pki/etcd/";
    const auto tls = etcd_client_tls({pki + "ca.crt", pki + "member.crt", pki + "member.key"}).value();
    const auto etcd = net::http_transport({.base_url = urls_.at("a"), .tls = tls}).value();
    const auto status = etcd->round_trip({.method = "POST", .target = "/v3/maintenance/status", .body = "{}"}).value();
    return std::stoi(std::string(api::parse_value(status.body).value().text_at({"raftIndex"})));
  };
  const int before = log_length();
  EtcdMembers own = members(urls_.at("a"));
  for (int i = 0; i < 10; ++i) ASSERT_TRUE(own.check().ok());
  EXPECT_LT(log_length() - before, 5);  // A new member also records its version.
}

TEST_F(EtcdMemberTest, AnOperatorsVariableReplacesATuningFlag) {
  ::setenv("ETCD_SNAPSHOT_COUNT", "500", /*replace=*/1);
  const auto member = EtcdMember::start(options("a"), clock_);
  ::unsetenv("ETCD_SNAPSHOT_COUNT");
  ASSERT_TRUE(member.ok()) << member.status().to_string();
  const std::vector<std::string> words = linux::command_line_of(linux::read_pid_file(folder_ + "/a/etcd.pid"));
  EXPECT_EQ(std::ranges::count(words, "--snapshot-count=10000"), 0);
  EXPECT_EQ(std::ranges::count(words, "--backend-batch-interval=10s"), 1);
}

TEST_F(EtcdMemberTest, AWriteOutlivesAKillBeforeTheDatabasesCommit) {
  const auto member = EtcdMember::start(options("a"), clock_).value();
  ASSERT_TRUE(store_in("a")->put("/registry/kept", share("value"), 0).ok());
  ASSERT_EQ(::kill(linux::read_pid_file(folder_ + "/a/etcd.pid"), SIGKILL), 0);
  EXPECT_TRUE(test::Eventually{.limit = std::chrono::seconds(60)}(
      [&] { return members(urls_.at("a")).check().ok() && store_in("a")->get("/registry/kept").ok(); }));
}

TEST_F(EtcdMemberTest, IsStartedAgainWhenItEnds) {
  auto member = EtcdMember::start(options("a"), clock_);
  ASSERT_TRUE(member.ok()) << member.status().to_string();
  const pid_t before = linux::read_pid_file(folder_ + "/a/etcd.pid");
  ASSERT_EQ(::kill(before, SIGKILL), 0);
  EtcdMembers own = members(urls_.at("a"));
  bool back = false;
  for (int i = 0; i < 1000 && !back; ++i) {
    clock_->sleep_for(std::chrono::milliseconds(20), {});
    back = linux::read_pid_file(folder_ + "/a/etcd.pid") != before && own.list().ok();
  }
  EXPECT_TRUE(back);
}

}  // namespace
}  // namespace trireme::controlplane
