#include "dialback/agent.h"

#include <fmt/format.h>

#include <utility>

#include "api/names.h"
#include "base/doubling.h"
#include "base/host_port.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "net/client_connection.h"

namespace trireme::dialback {
namespace {

constexpr size_t kMaxOpenConnections = 1024;
constexpr Duration kFirstListenPause = std::chrono::milliseconds(100);
constexpr Duration kLongestListenPause = std::chrono::seconds(2);
/// A server of an earlier release refuses until it is upgraded.
constexpr Duration kLongestPauseAfterRefusal = std::chrono::minutes(1);
/// A quiet stream is opened again, so that it does not keep a connection with a replaced certificate alive.
constexpr Duration kQuietStreamLifetime = std::chrono::minutes(20);
constexpr Duration kTargetTimeout = std::chrono::seconds(5);

Result<std::unique_ptr<net::ClientConnection>> connect_to(const Target& target, const std::stop_token& stop) {
  TRY_ASSIGN(const net::Endpoint endpoint, net::parse_base_url("http://" + host_port(target.address, target.port)));
  return net::ClientConnection::open(endpoint, nullptr, net::Patience::for_duration(kTargetTimeout, stop));
}

}  // namespace

Agent::Agent(Options options, std::shared_ptr<Clock> clock) : options_(std::move(options)), clock_(std::move(clock)) {
  thread_ = named_thread("dial-back-calls", [this](const std::stop_token& stop) { run(stop); });
}

Agent::~Agent() {
  thread_ = {};
  tasks_.shut_down();
}

void Agent::run(const std::stop_token& stop) {
  for (Duration pause = kFirstListenPause;;) {
    const Duration began = clock_->monotonic();
    const Status ended = listen(stop);
    if (!ended.ok()) log::debug("The node does not listen for servers' calls", {{"error", ended}});
    const bool has_worked = clock_->monotonic() - began > kLongestListenPause;
    pause = has_worked ? kFirstListenPause
                       : doubled(pause, ended.is(Reason::kNotFound) ? kLongestPauseAfterRefusal : kLongestListenPause);
    if (!clock_->sleep_for(jittered_down(pause, api::system_random()), stop)) return;
  }
}

Status Agent::listen(const std::stop_token& stop) {
  TRY_ASSIGN(const auto stream, options_.calls->open({.target = std::string(kCallsPath)}, stop));
  if (const int status = stream->status(); status != 200) {
    return {status == 403 || status == 404 ? Reason::kNotFound : Reason::kServiceUnavailable,
            fmt::format("the server answers {}", status)};
  }
  for (std::string lines; lines.size() <= kMaxCallBytes;) {
    TRY_ASSIGN(const std::string bytes, stream->read(stop, kQuietStreamLifetime));
    if (bytes.empty()) return {};
    lines += bytes;
    for (size_t end = 0; (end = lines.find('\n')) != std::string::npos; lines.erase(0, end + 1)) {
      TRY_ASSIGN(const Call call, Call::parse(std::string_view(lines).substr(0, end)));
      take(call, stop);
    }
  }
  return Status::bad_request("a call is too long");
}

void Agent::take(const Call& call, const std::stop_token& stop) {
  {
    const std::lock_guard lock(mutex_);
    if (tickets_.size() >= kMaxOpenConnections || !tickets_.insert(call.ticket).second) return;
  }
  tasks_.post([this, call, stop] {
    if (const Status answered = answer(call, stop); !answered.ok())
      log::debug("A server's call was not answered", {{"server", call.server}, {"error", answered}});
    const std::lock_guard lock(mutex_);
    tickets_.erase(call.ticket);
  });
}

Status Agent::answer(const Call& call, const std::stop_token& stop) const {
  TRY_ASSIGN(const std::shared_ptr<net::Transport> server, options_.answers());
  const Result<Target> target = options_.locate(call.target);
  const auto local = target.ok() ? connect_to(*target, stop) : target.status();
  if (!local.ok()) return server->round_trip(failure_request(options_.node_name, call, local.status()), stop).status();
  TRY_ASSIGN(const auto stream, server->open(answer_request(options_.node_name, call), stop));
  if (stream->status() != 101) return Status::unavailable(fmt::format("the server answers {}", stream->status()));
  return stream->bridge(**local, stop);
}

}  // namespace trireme::dialback
