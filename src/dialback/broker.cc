#include "dialback/broker.h"

#include <sys/socket.h>

#include <algorithm>
#include <array>
#include <utility>

#include "api/status_convert.h"
#include "base/cut_off.h"
#include "base/log.h"
#include "net/digest.h"
#include "net/either_stop.h"
#include "net/jwt.h"
#include "net/pass_on.h"
#include "net/query.h"
#include "net/splice.h"

namespace trireme::dialback {
namespace {

using Steady = std::chrono::steady_clock;

constexpr size_t kTicketBytes = 24;
/// A call is sent again, because the node may have been between two streams.
constexpr std::chrono::milliseconds kRepeatInterval{500};
/// Longer than a node's pause between two attempts to listen.
constexpr std::chrono::seconds kListenerTimeout{3};
/// After a server's start, nodes may take this long to notice that their earlier connections are dead.
constexpr std::chrono::seconds kStartGrace{30};

Status too_many_connections(const std::string& node) {
  return api::too_many_requests("too many connections lead to node " + node, 1);
}

}  // namespace

Result<Descriptor> Broker::dial(const std::string& node, const Target& target, const net::Patience& patience) {
  const std::shared_ptr<void> unit = calls_.take(node);
  if (!unit) return api::too_many_requests("too many calls wait for node " + node, 1);
  TRY_ASSIGN(const std::string secret, net::random_bytes(kTicketBytes));
  const Call call{net::base64url_encode(secret), servers_.own_url(), target};
  const auto pending = std::make_shared<Pending>();
  pending->node = node;
  {
    const std::lock_guard lock(mutex_);
    by_ticket_[call.ticket] = pending;
  }
  const net::EitherStop either(patience.stop, stop_.get_token());
  Result<Descriptor> socket = await(call, pending, {patience.deadline, either.token()});
  const std::lock_guard lock(mutex_);
  by_ticket_.erase(call.ticket);
  return socket;
}

Result<Descriptor> Broker::await(const Call& call, const std::shared_ptr<Pending>& pending,
                                 const net::Patience& patience) {
  const Steady::time_point give_up = std::max(Steady::now() + kListenerTimeout, started_ + kStartGrace);
  for (bool is_first = true;; is_first = false) {
    const bool listens_here = listeners_->send(pending->node, call.line());
    if (listens_here) pending->is_delivered = true;
    // The stream at this server may be dead, and the node at another one.
    if (!listens_here || !is_first) relay(call, pending);
    const Steady::time_point repeat = Steady::now() + kRepeatInterval;
    std::unique_lock lock(mutex_);
    pending->changed.wait_until(lock, patience.stop, std::min(repeat, patience.deadline.value_or(repeat)),
                                [&] { return pending->outcome.has_value(); });
    if (auto& outcome = pending->outcome; outcome) return *std::move(outcome);
    if (is_cut_off()) return Status::timeout(kCutOffMessage);
    TRY(patience.check().with_context("the node has not dialled back"));
    if (!pending->is_delivered && Steady::now() >= give_up)
      return Status::unavailable("the node has no connection to a server");
  }
}

void Broker::relay(const Call& call, const std::shared_ptr<Pending>& pending) {
  for (const std::string& url : servers_.other_urls()) {
    std::shared_ptr<void> unit = relays_.take(pending->node);
    if (!unit) return;
    tasks_.post([this, url, pending, line = call.line(), unit = std::move(unit)] {
      const auto server = servers_.connect(url);
      if (!server.ok()) return;
      const auto answer = (*server)->round_trip({.method = "POST",
                                                 .target = std::string(kCallsPath),
                                                 .headers = {{kNodeHeader, pending->node}},
                                                 .body = line},
                                                stop_.get_token());
      if (answer.ok() && answer->status == 200) pending->is_delivered = true;
    });
  }
}

Status Broker::serve(const std::shared_ptr<net::Exchange>& exchange, const Peer& peer) {
  const net::Request& request = exchange->request();
  if (request.path() == kCallsPath && request.method == "GET") {
    if (listeners_->add(peer.node, exchange)) return {};
    return api::too_many_requests("the API server is shutting down", 1);
  }
  if (request.path() == kCallsPath) {
    if (!peer.is_server) return {Reason::kForbidden, "only a server can call a node"};
    return take_relayed(*exchange, peer.node);
  }
  if (request.path() != kAnswerPath) return Status::not_found("the server could not find the requested resource");
  const net::Query query(request.query());
  const Status redeemed = redeem(exchange, peer.node, query.get("ticket"));
  // A forwarded answer is not forwarded again, because only the server that it names has the ticket.
  if (!redeemed.is(Reason::kNotFound) || query.has("forwarded")) return redeemed;
  const std::string& server = query.get("server");
  return std::ranges::count(servers_.other_urls(), server) > 0 ? forward(exchange, peer.node, server) : redeemed;
}

Status Broker::take_relayed(net::Exchange& exchange, const std::string& node) {
  TRY_ASSIGN(const Call call, Call::parse(exchange.request().body));
  if (!listeners_->send(node, call.line())) return Status::not_found("the node does not listen at this server");
  exchange.respond(200, {}, std::string());
  return {};
}

Status Broker::redeem(const std::shared_ptr<net::Exchange>& exchange, const std::string& node,
                      const std::string& ticket) {
  if (!net::asks_for_upgrade(exchange->request())) {
    TRY(settle(node, ticket, reported_failure(exchange->request())));
    exchange->respond(200, {}, std::string());
    return {};
  }
  std::shared_ptr<void> unit = connections_.take(node);
  std::array<int, 2> ends{};
  if (!unit || ::socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, ends.data()) != 0) {
    static_cast<void>(settle(node, ticket, too_many_connections(node)));  // The ticket may be another server's.
    return too_many_connections(node);
  }
  Descriptor callers_end(ends[0]);
  TRY_ASSIGN(std::shared_ptr<net::ClientConnection> own_end, net::ClientConnection::over(Descriptor(ends[1])));
  TRY(settle(node, ticket, std::move(callers_end)));
  tasks_.post([this, exchange, own_end = std::move(own_end), unit = std::move(unit)] {
    const Status ended = net::splice(exchange, upgrade_headers(), *own_end, {}, stop_.get_token());
    if (!ended.ok()) log::debug("A node's dial-back connection broke off", {{"error", ended}});
  });
  return {};
}

Status Broker::settle(const std::string& node, const std::string& ticket, Result<Descriptor> outcome) {
  const std::lock_guard lock(mutex_);
  const auto found = by_ticket_.find(ticket);
  if (found == by_ticket_.end() || found->second->node != node)
    return Status::not_found("no call to this node has the ticket");
  found->second->outcome = std::move(outcome);
  found->second->changed.notify_all();
  by_ticket_.erase(found);
  return {};
}

Status Broker::forward(const std::shared_ptr<net::Exchange>& exchange, const std::string& node,
                       const std::string& server) {
  std::shared_ptr<void> unit = connections_.take(node);
  if (!unit) return too_many_connections(node);
  TRY_ASSIGN(std::shared_ptr<net::Transport> transport, servers_.connect(server));
  const net::Request& asked = exchange->request();
  net::Request request{.method = asked.method,
                       .target = asked.target + "&forwarded",
                       .headers = net::upgrade_fields(asked.headers),
                       .body = asked.body.substr(0, kMaxCallBytes)};
  request.headers.add(kNodeHeader, node);
  tasks_.post([this, exchange, transport = std::move(transport), request = std::move(request), unit = std::move(unit)] {
    const Status passed = net::pass_on(exchange, *transport, request, stop_.get_token());
    // Not 5xx, for which the node would suspect this server.
    if (!passed.ok()) exchange->respond(404, {}, api::status_json(Status::not_found(passed.message())));
  });
  return {};
}

void Broker::stop() {
  drain();
  stop_.request_stop();
  tasks_.shut_down();
}

}  // namespace trireme::dialback
