#include "join/server_follower.h"

#include <gtest/gtest.h>

#include <future>

namespace trireme::join {
namespace {

using Strings = std::vector<std::string>;

TEST(KnownServers, AreAllThatTheClusterNamesWhereItHasSeveral) {
  const std::string a = "https://192.0.2.1:6443";
  const std::string b = "https://192.0.2.2:6443";
  const std::string c = "https://192.0.2.3:6443";
  const std::string name = "https://server.example:6443";
  EXPECT_EQ(known_servers(name, {.active = {}}, {}), (Strings{name}));
  EXPECT_EQ(known_servers(name, {.active = {a}}, {a}), (Strings{name})) << "the same server by another name";
  EXPECT_EQ(known_servers(b, {.active = {a, b}}, {a}), (Strings{b, a})) << "one that is down may come back";
  EXPECT_EQ(known_servers(a, {.active = {a}}, {a, b}), (Strings{a, b}))
      << "a new server's endpoint comes before its entry";
  EXPECT_EQ(known_servers(name, {.active = {a, b}}, {b, c}), (Strings{name, a, b, c}));
}

TEST(SubstituteServer, IsTheAddressThatAnswersWhileNoEndpointDoes) {
  const std::string inner = "https://10.0.0.1:6443";
  const std::string outer = "https://192.0.2.1:6443";
  const auto only = [](const Strings& urls) {
    return [urls](const std::string& url) { return std::ranges::count(urls, url) > 0; };
  };
  EXPECT_EQ(substitute_server({outer, inner}, {inner}, only({outer})), outer);
  EXPECT_EQ(substitute_server({outer, inner}, {inner}, only({outer, inner})), "");
  EXPECT_EQ(substitute_server({outer, inner}, {inner}, only({})), std::nullopt) << "an outage changes nothing";
  EXPECT_EQ(substitute_server({inner, outer}, {inner}, only({outer})), "") << "the node has joined by an endpoint";
}

TEST(KnownServers, IncludeAStandbyAndForgetTheServerThatItReplaces) {
  const std::string a = "https://192.0.2.1:6443";
  const std::string b = "https://192.0.2.2:6443";
  const std::string name = "https://server.example:6443";
  ServerList servers = {.active = {a}, .standby = {b}};
  EXPECT_EQ(known_servers(a, servers, {a}), (Strings{a, b}));
  servers.retire(a);
  servers.activate(b);
  EXPECT_EQ(known_servers(a, servers, {a}), (Strings{b})) << "the endpoints may lag behind";
  EXPECT_EQ(known_servers(name, servers, {b}), (Strings{name, b})) << "the name may still lead to the old server";
}

TEST(ServerUrls, LeaveOutWhatOtherMachinesCannotReach) {
  api::discoveryv1::EndpointSlice slice;
  EXPECT_TRUE(server_urls(slice).empty());
  slice.ports.emplace_back().port = 6443;
  for (const char* address : {"127.0.0.1", "192.0.2.1", "::1", "2001:db8::1"}) {
    slice.endpoints.emplace_back().addresses = {address};
  }
  EXPECT_EQ(server_urls(slice), (Strings{"https://192.0.2.1:6443", "https://[2001:db8::1]:6443"}));
}

TEST(ServerFollowerTest, UsesEachNewListOnce) {
  const std::string a = "https://192.0.2.1:6443";
  const std::string b = "https://192.0.2.2:6443";
  std::promise<Strings> first;
  std::promise<Strings> second;
  int calls = 0;
  ServerFollower follower(
      a, {}, [&]() -> Result<ClusterFacts> { return ClusterFacts(); }, [](const std::string&) { return true; },
      [&](const Strings& servers) { (++calls == 1 ? first : second).set_value(servers); }, real_clock());
  follower.endpoints_changed({a, b});
  EXPECT_EQ(first.get_future().get(), (Strings{a, b}));
  follower.endpoints_changed({b, a});  // says the same
  follower.endpoints_changed({a});
  EXPECT_EQ(second.get_future().get(), (Strings{a}));
  follower.stop();
  EXPECT_EQ(calls, 2);
}

TEST(ServerFollowerTest, AsksAgainSoonWhileAPromotedServerIsListedAsAStandby) {
  int questions = 0;
  const auto ask = [&]() -> Result<ClusterFacts> {
    ClusterFacts facts;
    facts.servers = ++questions == 1 ? ServerList{.active = {"lost"}, .standby = {"promoted"}}
                                     : ServerList{.active = {"promoted"}, .former = {"lost"}};
    return facts;
  };
  std::promise<void> forgotten;
  const auto use = [&](const Strings& servers) {
    if (servers == Strings{"promoted"}) forgotten.set_value();
  };
  ServerFollower follower(
      "lost", {"lost", "promoted"}, ask, [](const std::string&) { return true; }, use, real_clock());
  follower.endpoints_changed({"promoted"});
  EXPECT_EQ(forgotten.get_future().wait_for(std::chrono::seconds(30)), std::future_status::ready);
}

TEST(NextServers, LoseAnAddressOnlyAfterAnotherHasAnswered) {
  const auto answers = [](const std::string& url) { return url == "near"; };
  EXPECT_EQ(next_servers({"old"}, {"far"}, answers), (Strings{"old", "far"}));
  EXPECT_EQ(next_servers({"old", "far"}, {"far"}, answers), (Strings{"old", "far"}));
  EXPECT_EQ(next_servers({"old", "far"}, {"far", "near"}, answers), (Strings{"far", "near"}));
  EXPECT_EQ(next_servers({"old"}, {"old", "far"}, nullptr), (Strings{"old", "far"})) << "a growing list needs no probe";
}

TEST(ServerFollowerTest, KeepsStoredAddressesWhileTheAdvertisedOneIsUnreachable) {
  ClusterFacts facts;
  facts.servers = {.active = {"private"}, .former = {"joined", "second"}};
  std::promise<Strings> used;
  ServerFollower follower(
      "joined", {"second", "joined"}, [&]() -> Result<ClusterFacts> { return facts; },
      [](const std::string&) { return false; }, [&](const Strings& servers) { used.set_value(servers); }, real_clock());
  follower.endpoints_changed({"private"});
  EXPECT_EQ(used.get_future().get(), (Strings{"joined", "second", "private"}));
}

}  // namespace
}  // namespace trireme::join
