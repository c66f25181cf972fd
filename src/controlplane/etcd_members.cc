#include "controlplane/etcd_members.h"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <utility>

#include "api/value.h"
#include "base/base64.h"
#include "base/text.h"
#include "base/wait_notice.h"
#include "net/failover.h"

namespace trireme::controlplane {
namespace {

constexpr std::string_view kSupersededKey = "trireme-superseded-members";
constexpr Duration kRemovalTimeout = std::chrono::seconds(30);
constexpr Duration kHandOverTimeout = std::chrono::seconds(5);
constexpr Duration kRemovalPause = std::chrono::milliseconds(500);

std::vector<std::string> texts(const api::Value* list) {
  std::vector<std::string> out;
  if (list == nullptr || !list->is_array()) return out;
  for (const api::Value& each : list->as_array()) out.emplace_back(each.string_or_empty());
  return out;
}

std::string text(const api::Value& value, std::string_view key) {
  const api::Value* found = value.find(key);
  return found ? std::string(found->string_or_empty()) : std::string();
}

/// etcd's JSON has numbers of 64 bits as strings.
int64_t number_in(std::string_view digits) {
  int64_t number = 0;
  std::from_chars(digits.data(), digits.data() + digits.size(), number);
  return number;
}

std::string with_id(const std::string& id) { return fmt::format(R"({{"ID":"{}"}})", id); }

net::Request call_request(const std::string& method, std::string body) {
  net::Request request{.method = "POST", .target = "/v3/" + method, .body = std::move(body)};
  request.headers.add("Content-Type", "application/json");
  request.headers.add("Grpc-Metadata-Hasleader", "true");  // A member without a leader refuses at once.
  return request;
}

}  // namespace

Result<EtcdMembers> EtcdMembers::connect(const std::vector<std::string>& servers, const net::TlsClientOptions& tls,
                                         Duration timeout) {
  net::FailoverOptions options;
  options.http.tls = tls;
  options.http.timeout = timeout;
  options.servers = servers;
  options.check_target = "/health";
  TRY_ASSIGN(auto transport, net::FailoverTransport::create(std::move(options)));
  return EtcdMembers(std::move(transport), tls);
}

Result<std::string> EtcdMembers::call(const std::string& method, std::string body, const std::stop_token& stop) {
  auto answer = transport_->round_trip(call_request(method, std::move(body)), stop);
  if (!answer.ok()) return answer.status().with_context("etcd");
  if (answer->status != 200) return read_etcd_failure(answer->status, answer->body);
  return std::move(answer->body);
}

Status read_etcd_failure(int code, std::string_view json) {
  const api::Value error = api::parse_value(json).value_or({});
  // etcd 3.6 has `message` only, and the gateways of older ones have `error` as well, or instead.
  std::string message = text(error, "message");
  if (message.empty()) message = text(error, "error");
  if (message.empty()) message = fmt::format("answered with status {}", code);
  const bool later = message.contains("in sync with leader") || message.contains("too many learner") ||
                     message.contains("unhealthy cluster");
  return Status(later ? Reason::kConflict : Reason::kInternalError, "etcd: " + message);
}

Status EtcdMembers::ping(const std::stop_token& stop) { return cluster_version(stop).status(); }

Result<std::string> EtcdMembers::cluster_version(const std::stop_token& stop) {
  net::Request request;
  request.target = "/version";
  const auto answer = transport_->round_trip(request, stop);
  TRY(answer.status().with_context("etcd"));
  return text(api::parse_value(answer->body).value_or({}), "etcdcluster");
}

Status EtcdMembers::check(const std::stop_token& stop) {
  // A read needs a quorum, too. In etcd 3.4, each request for /health is written to the log of every member.
  net::Request read = call_request("kv/range", fmt::format(R"({{"key":"{}"}})", base64_encode("health")));
  read.headers.add("Grpc-Timeout", "1S");
  const auto found = transport_->round_trip(read, stop);
  if (!found.ok() || found->status == 200) return found.status().with_context("etcd");
  // A learner refuses reads, and so does a member with the alarm CORRUPT.
  net::Request request;
  request.target = "/health";
  const auto answer = transport_->round_trip(request, stop);
  if (!answer.ok()) return answer.status().with_context("etcd");
  if (answer->status == 200) return {};
  // /health also fails on any alarm. Only an etcd with a quorum lists its alarms.
  const auto alarms = call("maintenance/alarm", R"({"action":"GET"})", stop);
  if (!alarms.ok()) return Status::unavailable("etcd has no quorum: " + answer->body);
  if (!alarms->contains("CORRUPT")) return {};
  return Status::unavailable("etcd has the alarm CORRUPT: its members' data differ; restore a backup");
}

Result<EtcdSpace> EtcdMembers::space(const std::stop_token& stop) {
  TRY_ASSIGN(const std::string answer, call("maintenance/status", "{}", stop));
  TRY_ASSIGN(const api::Value status, api::parse_value(answer));
  const auto is_no_space = [](const std::string& error) { return error.contains("NOSPACE"); };
  return EtcdSpace{.member = std::string(status.text_at({"header", "member_id"})),
                   .revision = number_in(status.text_at({"header", "revision"})),
                   .file_bytes = number_in(status.text_at({"dbSize"})),
                   .used_bytes = number_in(status.text_at({"dbSizeInUse"})),
                   .alarm = std::ranges::any_of(texts(status.find("errors")), is_no_space)};
}

Status EtcdMembers::compact(int64_t revision, const std::stop_token& stop) {
  const Status status =
      call("kv/compaction", fmt::format(R"({{"revision":"{}","physical":true}})", revision), stop).status();
  return !status.ok() && status.message().contains("has been compacted") ? Status() : status;
}

Status EtcdMembers::commit_database() {
  const auto answer = transport_->round_trip({.method = "POST", .target = "/v3/maintenance/hash", .body = "{}"});
  TRY(answer.status().with_context("etcd"));
  return answer->status == 200 ? Status() : read_etcd_failure(answer->status, answer->body);
}

Status EtcdMembers::defragment(const std::stop_token& stop) {
  return call("maintenance/defragment", "{}", stop).status();
}

Status EtcdMembers::disarm_no_space(const std::stop_token& stop) {
  TRY_ASSIGN(const std::string answer, call("maintenance/alarm", R"({"action":"GET"})", stop));
  TRY_ASSIGN(const api::Value listed, api::parse_value(answer));
  const api::Value* alarms = listed.find("alarms");
  if (alarms == nullptr || !alarms->is_array()) return {};
  for (const api::Value& alarm : alarms->as_array()) {
    if (text(alarm, "alarm") != "NOSPACE") continue;
    const std::string member = text(alarm, "memberID");  // JSON leaves a 0 out.
    const std::string body =
        fmt::format(R"({{"action":"DEACTIVATE","alarm":"NOSPACE","memberID":"{}"}})", member.empty() ? "0" : member);
    TRY(call("maintenance/alarm", body, stop).status());
  }
  return {};
}

Result<std::vector<EtcdPeer>> read_etcd_peers(std::string_view json) {
  TRY_ASSIGN(const api::Value value, api::parse_value(json));
  const api::Value* members = value.find("members");
  if (members == nullptr || !members->is_array()) return Status::internal("etcd does not tell its members");
  std::vector<EtcdPeer> peers;
  for (const api::Value& each : members->as_array()) {
    const api::Value* learner = each.find("isLearner");
    peers.push_back({text(each, "ID"), text(each, "name"), texts(each.find("peerURLs")), texts(each.find("clientURLs")),
                     learner != nullptr && learner->is_bool() && learner->as_bool()});
  }
  return peers;
}

Result<std::vector<EtcdPeer>> EtcdMembers::list(const std::stop_token& stop) {
  TRY_ASSIGN(const std::string answer, call("cluster/member/list", "{}", stop));
  return read_etcd_peers(answer);
}

Result<std::vector<EtcdPeer>> EtcdMembers::add_learner(const std::string& peer_url) {
  TRY_ASSIGN(const std::string answer,
             call("cluster/member/add", fmt::format(R"({{"peerURLs":["{}"],"isLearner":true}})", peer_url)));
  return read_etcd_peers(answer);
}

Result<std::vector<std::string>> EtcdMembers::superseded_members(const std::stop_token& stop) {
  TRY_ASSIGN(const std::string answer,
             call("kv/range", fmt::format(R"({{"key":"{}"}})", base64_encode(kSupersededKey)), stop));
  TRY_ASSIGN(const api::Value found, api::parse_value(answer));
  TRY_ASSIGN(const std::string list, base64_decode(found.text_at({"kvs", "0", "value"})));
  const std::vector<std::string_view> ids = split_list(list);
  return std::vector<std::string>(ids.begin(), ids.end());
}

Status EtcdMembers::add_superseded_members(std::vector<std::string> ids) {
  TRY_ASSIGN(const std::vector<std::string> earlier, superseded_members());
  ids.insert(ids.end(), earlier.begin(), earlier.end());
  const std::string list = join_texts(ids, ",");
  return call("kv/put",
              fmt::format(R"({{"key":"{}","value":"{}"}})", base64_encode(kSupersededKey), base64_encode(list)))
      .status();
}

Status EtcdMembers::promote(const std::string& id) { return call("cluster/member/promote", with_id(id)).status(); }

Status EtcdMembers::set_peer_url(const std::string& id, const std::string& peer_url) {
  return call("cluster/member/update", fmt::format(R"({{"ID":"{}","peerURLs":["{}"]}})", id, peer_url)).status();
}

/// etcd removes its leader without an election, and the writes on their way to it time out.
Status EtcdMembers::hand_over_leadership(const std::string& id, const std::stop_token& stop) {
  TRY_ASSIGN(const std::string answer, call("maintenance/status", "{}", stop));
  if (api::parse_value(answer).value_or({}).text_at({"leader"}) != id) return {};
  TRY_ASSIGN(const std::vector<EtcdPeer> peers, list(stop));
  const auto own = std::ranges::find(peers, id, &EtcdPeer::id);
  if (own == peers.end()) return {};
  TRY_ASSIGN(EtcdMembers leader, connect(own->client_urls, tls_, kHandOverTimeout));
  for (const EtcdPeer& peer : peers) {
    if (peer.id == id || peer.is_learner) continue;
    if (leader.call("maintenance/transfer-leadership", fmt::format(R"({{"targetID":"{}"}})", peer.id), stop).ok())
      break;
  }
  return {};
}

Status EtcdMembers::remove(const std::string& id, Clock& clock, const std::stop_token& stop) {
  static_cast<void>(hand_over_leadership(id, stop));  // The removal works without it, too.
  const Duration deadline = clock.monotonic() + kRemovalTimeout;
  for (WaitNotice notice(clock);;) {
    const Status removed = call("cluster/member/remove", with_id(id)).status();
    if (!removed.is(Reason::kConflict) || clock.monotonic() > deadline) return removed;
    notice.show(removed.message());
    if (!clock.sleep_for(kRemovalPause, stop)) return removed;
  }
}

std::string initial_cluster(const std::vector<EtcdPeer>& peers, const std::string& own_name,
                            const std::string& own_url) {
  std::string out;
  for (const EtcdPeer& peer : peers) {
    for (const std::string& url : peer.peer_urls) {
      out += fmt::format("{}{}={}", out.empty() ? "" : ",", url == own_url ? own_name : peer.name, url);
    }
  }
  return out;
}

}  // namespace trireme::controlplane
