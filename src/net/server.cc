#include "net/server.h"

#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <boost/asio/executor_work_guard.hpp>
#include <boost/asio/io_context.hpp>
#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/ip/v6_only.hpp>
#include <boost/asio/post.hpp>
#include <boost/asio/steady_timer.hpp>
#include <condition_variable>
#include <deque>
#include <map>
#include <mutex>
#include <set>
#include <thread>
#include <unordered_map>

#include "base/cut_off.h"
#include "base/host_port.h"
#include "base/log.h"
#include "base/thread_name.h"
#include "base/watched_loop.h"
#include "net/backlog.h"
#include "net/session.h"
#include "net/socket_stream.h"
#include "net/tls_context.h"
#include "net/worker_pool.h"
#include "net/x509.h"

namespace trireme::net {
namespace {

namespace asio = boost::asio;
using asio::ip::tcp;
using boost::system::error_code;
using Steady = std::chrono::steady_clock;

constexpr size_t kReadBuffer = 64 * 1024;    // one for all connections: what is read is used or copied at once
constexpr size_t kOutputTarget = 64 * 1024;  // taken from exchanges ahead of the socket
constexpr size_t kTurn = 1024 * 1024;        // read or written before other connections have their turn
constexpr Duration kLinger = std::chrono::seconds(2);         // for the peer to read a last answer
constexpr Duration kWakeTurn = std::chrono::milliseconds(1);  // of serving wakes before the loop reads sockets again
constexpr Duration kAcceptPause = std::chrono::milliseconds(100);
/// A new connection has this long to show credentials before another one may replace it.
constexpr Duration kTimeToAuthenticate = std::chrono::seconds(2);
/// A rejected certificate may only have been too new for this machine's clock.
constexpr Duration kVerifyRejectedAgain = std::chrono::seconds(5);

size_t budget_bytes(const ServerOptions& options) {
  constexpr size_t kMargin = 2 * 1024 * 1024;
  return std::max(options.max_buffered_bytes, 2 * (options.max_body_bytes + options.max_header_bytes) + kMargin);
}

bool has_unacknowledged_bytes(int descriptor) {
  int bytes = 0;
  return ::ioctl(descriptor, SIOCOUTQ, &bytes) == 0 && bytes > 0;
}

/// A peer that vanished ends its watches within a minute, whether something is on its way to it or not. But TCP counts
/// one that lives and does not read among the vanished.
void set_patience(int descriptor, bool limited) {
  const unsigned int milliseconds = limited ? 30'000 : 0;
  ::setsockopt(descriptor, IPPROTO_TCP, TCP_USER_TIMEOUT, &milliseconds, sizeof milliseconds);
}

class Connection;

/// What the loops of one server share.
struct Shared {
  const ServerOptions options;
  const std::shared_ptr<RequestBudget> budget = std::make_shared<RequestBudget>(budget_bytes(options));
  std::unique_ptr<TlsServerContext> tls = nullptr;  // null without TLS
};

/// An event loop and what its connections share. Outlives the server for as long as a connection is referred to.
class Loop {
 public:
  Loop(std::shared_ptr<Shared> server, WorkerPool& workers)
      : shared(std::move(server)), timer_(io), workers_(workers) {}

  // On any thread.
  void enqueue_wake(Connection& connection, int32_t stream, bool is_first);
  /// Runs `work` on the loop, unless it has stopped.
  template <typename Work>
  bool post(Work work) {
    std::lock_guard lock(mutex_);
    if (stopped_) return false;
    asio::post(io, std::move(work));
    return true;
  }
  void stop() {
    std::lock_guard lock(mutex_);
    stopped_ = true;
    woken_.clear();
    woken_first_.clear();
    io.stop();
  }

  // On the loop.
  void dispatch(std::shared_ptr<ServerExchange> exchange) {
    if (options.is_quick && options.is_quick(exchange->request())) return workers_.handle(std::move(exchange));
    const bool is_urgent = options.is_urgent && options.is_urgent(exchange->request());
    workers_.enqueue(std::move(exchange), is_urgent);
  }
  void screen(std::shared_ptr<ServerExchange> head) { workers_.enqueue_screening(std::move(head)); }
  void schedule(Connection& connection, Steady::time_point when);
  void unschedule(Connection& connection);

  const std::shared_ptr<Shared> shared;
  const ServerOptions& options = shared->options;
  asio::io_context io{1};
  std::array<char, kReadBuffer> read_buffer;

 private:
  void run_wakes();
  void arm_timer();
  void run_deadlines();

  std::mutex mutex_;
  bool stopped_ = false;
  std::deque<std::shared_ptr<Connection>> woken_;        // each with its `woken_streams`
  std::deque<std::shared_ptr<Connection>> woken_first_;  // may be in `woken_`, too
  bool wakes_posted_ = false;

  // One timer for all deadlines, armed only while there are any.
  asio::steady_timer timer_;
  std::set<std::pair<Steady::time_point, Connection*>> deadlines_;
  std::optional<Steady::time_point> armed_for_;

  WorkerPool& workers_;  // the server's: alive while the loop runs
};

/// One accepted connection: its socket, TLS and session. Lives on the loop; only `post` and the calls of Waker may
/// come from elsewhere.
class Connection final : public Waker, public SessionHost, public std::enable_shared_from_this<Connection> {
 public:
  Connection(std::shared_ptr<Loop> loop, tcp::socket socket, ssl_st* tls, Peer peer, std::function<void()> on_gone)
      : loop_(std::move(loop)),
        socket_(std::move(socket)),
        stream_(socket_.native_handle(), tls),
        peer_(std::move(peer)),
        on_gone_(std::move(on_gone)),
        established_(tls == nullptr) {}

  /// Calls `method` on the connection's loop. For any thread.
  void post(void (Connection::*method)()) {
    loop_->post([self = shared_from_this(), method] { (*self.*method)(); });
  }

  void begin() {
    set_deadline(Steady::now() + loop_->options.header_timeout);
    arm_read();
  }

  // SessionHost and Waker.
  const ServerOptions& options() const override { return loop_->options; }
  const Peer& peer() const override { return peer_; }
  std::weak_ptr<Waker> waker() override { return weak_from_this(); }
  void dispatch(std::shared_ptr<ServerExchange> exchange) override {
    allow_pauses(false);  // that was for the answer before
    loop_->dispatch(std::move(exchange));
  }
  std::shared_ptr<RequestBudget> budget() const override { return loop_->shared->budget; }
  bool authenticated() const override { return authenticated_; }
  void screen(std::shared_ptr<ServerExchange> head) override { loop_->screen(std::move(head)); }
  void note_authenticated() override { authenticated_ = true; }
  void wake(int32_t stream) override { loop_->enqueue_wake(*this, stream, /*is_first=*/false); }
  void wake_first(int32_t stream) override { loop_->enqueue_wake(*this, stream, /*is_first=*/true); }

  /// The connection's turn among those that were woken.
  void deliver_wakes(const std::vector<int32_t>& streams) {
    for (const int32_t stream : streams) {
      if (stream == kCloseConnection) return close();
      if (session_ && !closed_) session_->wake(stream);
    }
    pump();
  }

  void shut_down() {
    if (closed_) return;
    if (!session_) return close();
    session_->shut_down();
    pump();
  }

  void close_unless_answer_is_owed() {
    if (closed_ || (session_ && session_->owes_answer())) return;
    close();
  }

  void close() {
    if (std::exchange(closed_, true)) return;
    const auto self = shared_from_this();
    loop_->unschedule(*this);
    error_code ignored;
    socket_.close(ignored);
    output_.clear();
    if (session_) session_->disconnect();
    if (certificate_told_) options().on_client_certificate(peer_.address, nullptr);
    if (is_proxy_) options().on_proxy_certificate(peer_.address, "");
    on_gone_();
  }

  /// The deadline passed.
  void expire() {
    if (in_closing_handshake_) {
      if (authenticated_ && has_unacknowledged_bytes(socket_.native_handle()))
        return set_deadline(Steady::now() + kLinger);
      session_->shut_down();
      return pump();
    }
    if (lingering_ && pauses_ && authenticated_ && has_unacknowledged_bytes(socket_.native_handle())) {
      return set_deadline(Steady::now() + options().idle_timeout);
    }
    if (session_ && !lingering_) {
      session_->shut_down();  // lets HTTP/2 say why
      session_->produce(output_, kOutputTarget);
      size_t sent = 0;
      if (!blocked_) stream_.write(output_, kTurn, sent);
      if (output_.empty()) stream_.finish_sending();
    }
    close();
  }

  // The loop's bookkeeping of deadlines.
  std::optional<Steady::time_point> deadline() const { return deadline_; }
  std::optional<Steady::time_point> scheduled;
  std::vector<int32_t> woken_streams;  // guarded by the loop's mutex

 private:
  void set_deadline(std::optional<Steady::time_point> when) {
    deadline_ = when;
    // An entry that is too early is corrected when it comes up; so a busy connection seldom touches the set.
    if (when && (!scheduled || *when < *scheduled)) loop_->schedule(*this, *when);
  }

  void arm_read() {
    if (reading_ || closed_) return;
    reading_ = true;
    socket_.async_wait(tcp::socket::wait_read, [self = shared_from_this()](const error_code& error) {
      self->reading_ = false;
      if (self->closed_) return;
      if (error) return self->close();
      self->on_ready();
    });
  }

  void arm_write() {
    if (blocked_ || closed_) return;
    blocked_ = true;
    socket_.async_wait(tcp::socket::wait_write, [self = shared_from_this()](const error_code& error) {
      self->blocked_ = false;
      if (self->closed_) return;
      if (error) return self->close();
      // TLS may have waited for room in order to read.
      if (self->stream_.encrypted()) return self->on_ready();
      self->pump();
    });
  }

  void on_ready() {
    if (!established_ && !handshake()) return;
    const bool lost_trust = !is_trust_current() && !verify_client();
    read();
    // The requests at hand are answered 401. The client then connects again, with a renewed certificate if it has one.
    if (lost_trust && session_ && !closed_) session_->shut_down();
    if (!closed_) pump();
  }

  bool handshake() {
    switch (stream_.handshake()) {
      case Io::kDone:
        established_ = true;
        if (stream_.has_peer_certificate()) verify_client();
        if (stream_.protocol() == "h2") session_ = new_http2_session(*this);
        return true;
      case Io::kWantRead:
        arm_read();
        return false;
      case Io::kWantWrite:
        arm_write();
        return false;
      default:
        log::debug("TLS handshake failed", {{"peer", peer_.address}, {"error", stream_.error()}});
        close();
        return false;
    }
  }

  /// Whether the last verification of the client's certificate still holds: the certificate has not expired, and the
  /// server's authorities are the same.
  bool is_trust_current() {
    return !trust_ || (loop_->shared->tls->generation() == trust_->generation &&
                       std::chrono::system_clock::now() <= trust_->until);
  }

  /// Verifies the client's certificate as that of a user and of a proxy. False if it counted before and no longer does.
  bool verify_client() {
    const uint64_t generation = loop_->shared->tls->generation();
    const TlsServerContext::Authorities authorities = loop_->shared->tls->authorities();
    const bool was_trusted = peer_.certificate || is_proxy_;
    const auto user = stream_.verify_peer(authorities.clients.get());
    const auto proxy = stream_.verify_peer(options().on_proxy_certificate ? authorities.proxies.get() : nullptr);
    trust_ = {generation, user || proxy ? WallTime::max() : std::chrono::system_clock::now() + kVerifyRejectedAgain};
    if (user) trust_->until = user->not_after;
    if (proxy) trust_->until = std::min(trust_->until, proxy->not_after);
    peer_.certificate = user ? std::optional(user->subject) : std::nullopt;
    peer_.certificate_rejected = !user;
    if (user && options().on_client_certificate && !certificate_told_) tell_of_certificate();
    const std::string proxy_name = proxy ? proxy->subject.common_name : std::string();
    if (is_proxy_ || !proxy_name.empty()) options().on_proxy_certificate(peer_.address, proxy_name);
    is_proxy_ = !proxy_name.empty();
    if (user || is_proxy_) authenticated_ = true;
    return user || is_proxy_ || !was_trusted;
  }

  void tell_of_certificate() {
    const CertificateInfo info = stream_.peer_certificate();
    certificate_told_ = true;
    options().on_client_certificate(peer_.address, &info);
  }

  void read() {
    size_t total = 0;
    while (!closed_ && !input_ended_ && total < kTurn && (!session_ || session_->wants_input() || lingering_)) {
      size_t count = 0;
      switch (stream_.read(loop_->read_buffer.data(), loop_->read_buffer.size(), count)) {
        case Io::kDone:
          total += count;
          if (!lingering_) receive({loop_->read_buffer.data(), count});
          // A short read emptied the socket: the next wait tells when there is more.
          if (stream_.encrypted() ? !stream_.has_pending() : count < loop_->read_buffer.size()) return;
          break;
        case Io::kWantRead:
          return;
        case Io::kWantWrite:
          arm_write();
          return;
        case Io::kEnd:
          input_ended_ = true;
          if (!session_ || lingering_) return close();
          session_->receive_end();
          return;
        case Io::kFailed:
          return close();
      }
    }
    more_input_ = total >= kTurn || stream_.has_pending();
  }

  void receive(std::string_view bytes) {
    if (session_) return session_->receive(bytes);
    // The first bytes tell the versions apart; usually they come at once.
    preface_.append(bytes);
    const size_t size = std::min(preface_.size(), kHttp2Preface.size());
    const bool http2_allowed = !options().tls || !options().tls->policy.disable_http2;
    if (http2_allowed && preface_.compare(0, size, kHttp2Preface, 0, size) == 0) {
      if (size < kHttp2Preface.size()) return;
      session_ = new_http2_session(*this);
    } else {
      session_ = new_http1_session(*this);
    }
    const std::string first = std::move(preface_);
    std::string().swap(preface_);
    session_->receive(first);
  }

  /// Sends what can be sent and waits for what comes next.
  void pump() {
    if (closed_) return;
    if (session_ && !lingering_ && !send()) return close();
    if (closed_) return;
    if (has_sent_all() && session_->awaits_close_frame()) {
      // Vert.x drops the messages that it has queued if the connection ends before the closing handshake (RFC
      // 6455, 5.5.1).
      allow_pauses(true);
      if (!std::exchange(in_closing_handshake_, true)) set_deadline(Steady::now() + kLinger);
    } else if (has_sent_all()) {
      in_closing_handshake_ = false;
      stream_.finish_sending();
      if (input_ended_) return close();
      // Closing right away could reset the connection under the last answer.
      lingering_ = true;
      // A short stream may begin and end within one call of this function.
      if (session_->waiting() == Session::Waiting::kFollowing) allow_pauses(true);
      // A client that may pause has megabytes left to read from the kernel's buffers, and sends pings meanwhile.
      set_deadline(Steady::now() + (pauses_ && authenticated_ ? options().idle_timeout : kLinger));
    }
    if (!input_ended_ && (!session_ || lingering_ || session_->wants_input())) {
      if (std::exchange(more_input_, false) || stream_.has_pending()) {
        repeat();
      } else {
        arm_read();
      }
    }
    if (!lingering_ && !in_closing_handshake_) update_deadline();
  }

  bool has_sent_all() const { return session_ && !lingering_ && session_->finished() && output_.empty() && !blocked_; }

  /// False when the connection must go.
  bool send() {
    size_t total = 0;
    while (!blocked_) {
      session_->produce(output_, kOutputTarget);
      if (session_->broken()) return false;
      if (output_.empty()) return true;
      size_t sent = 0;
      const Io outcome = stream_.write(output_, kOutputTarget, sent);
      total += sent;
      if (sent > 0) sent_progress_ = Steady::now();
      switch (outcome) {
        case Io::kDone:
          if (total >= kTurn) {
            repeat();
            return true;
          }
          break;
        case Io::kWantWrite:
          if (sent == 0 && !stalled_) sent_progress_ = Steady::now();
          stalled_ = true;
          arm_write();
          return true;
        case Io::kWantRead:
          arm_read();
          return true;
        default:
          return false;
      }
      stalled_ = false;
    }
    // Blocked: still hear of an abort.
    session_->produce(output_, 0);
    return !session_->broken();
  }

  /// Goes on after the other connections had their turn.
  void repeat() {
    if (std::exchange(repeating_, true)) return;
    asio::post(loop_->io, [self = shared_from_this()] {
      self->repeating_ = false;
      if (!self->closed_) self->on_ready();
    });
  }

  void allow_pauses(bool allowed) {
    if (std::exchange(pauses_, allowed) != allowed) set_patience(socket_.native_handle(), !allowed);
  }

  void update_deadline() {
    const ServerOptions& options = loop_->options;
    if (!session_) return;  // the deadline of `begin` holds for handshake and preface
    const auto waiting = session_->waiting();
    if (waiting == Session::Waiting::kFollowing) allow_pauses(true);
    if (blocked_ && !output_.empty()) {
      return set_deadline(pauses_ ? std::nullopt : std::optional(sent_progress_ + options.idle_timeout));
    }
    switch (waiting) {
      case Session::Waiting::kIdle:
        set_deadline(Steady::now() + options.idle_timeout);
        break;
      case Session::Waiting::kReceiving:
        if (waiting != waited_ || session_->progress() != progress_)
          set_deadline(Steady::now() + options.header_timeout);
        break;
      case Session::Waiting::kAnswering:
      case Session::Waiting::kFollowing:
        set_deadline(std::nullopt);
        break;
    }
    waited_ = waiting;
    progress_ = session_->progress();
  }

  const std::shared_ptr<Loop> loop_;
  tcp::socket socket_;
  SocketStream stream_;
  Peer peer_;
  const std::function<void()> on_gone_;
  std::unique_ptr<Session> session_;
  OutputQueue output_;
  std::string preface_;
  struct Trust {
    uint64_t generation;
    WallTime until;
  };
  std::optional<Trust> trust_;  // none without a client certificate
  std::atomic<bool> authenticated_ = false;

  std::optional<Steady::time_point> deadline_;
  Steady::time_point sent_progress_{};
  uint64_t progress_ = 0;
  Session::Waiting waited_ = Session::Waiting::kIdle;

  bool established_;
  bool reading_ = false;  // a wait for input is armed
  bool blocked_ = false;  // a wait for output is armed
  bool stalled_ = false;
  bool repeating_ = false;
  bool more_input_ = false;
  bool input_ended_ = false;
  bool in_closing_handshake_ = false;
  bool lingering_ = false;
  bool pauses_ = false;  // the client may stop reading for any time
  bool closed_ = false;
  bool certificate_told_ = false;
  bool is_proxy_ = false;
};

void Loop::enqueue_wake(Connection& connection, int32_t stream, bool is_first) {
  {
    const std::lock_guard lock(mutex_);
    if (stopped_) return;
    if (is_first || connection.woken_streams.empty())
      (is_first ? woken_first_ : woken_).push_back(connection.shared_from_this());
    connection.woken_streams.push_back(stream);
    if (std::exchange(wakes_posted_, true)) return;
  }
  asio::post(io, [this] { run_wakes(); });
}

/// A stream stays woken until its connection's turn, so the events of a busy server leave in batches.
void Loop::run_wakes() {
  std::unique_lock lock(mutex_);
  const auto serve_next = [&](std::deque<std::shared_ptr<Connection>>& queue) {
    if (queue.empty()) return false;
    std::shared_ptr<Connection> connection = std::move(queue.front());
    queue.pop_front();
    const std::vector<int32_t> streams = std::exchange(connection->woken_streams, {});
    lock.unlock();
    if (!streams.empty()) connection->deliver_wakes(streams);
    connection.reset();
    lock.lock();
    return true;
  };
  const Steady::time_point began = Steady::now();
  for (size_t answers = woken_first_.size(); answers > 0; --answers) serve_next(woken_first_);
  // Streams get at least as much time as the answers have taken, so that neither starves.
  const Steady::time_point end = Steady::now() + std::max<Duration>(kWakeTurn, Steady::now() - began);
  while (serve_next(woken_) && Steady::now() < end) continue;
  wakes_posted_ = !woken_.empty() || !woken_first_.empty();
  if (!wakes_posted_) return;
  lock.unlock();
  asio::post(io, [this] { run_wakes(); });
}

void Loop::schedule(Connection& connection, Steady::time_point when) {
  unschedule(connection);
  connection.scheduled = when;
  deadlines_.emplace(when, &connection);
  arm_timer();
}

void Loop::unschedule(Connection& connection) {
  if (!connection.scheduled) return;
  deadlines_.erase({*connection.scheduled, &connection});
  connection.scheduled.reset();
}

void Loop::arm_timer() {
  if (deadlines_.empty()) return;
  const Steady::time_point first = deadlines_.begin()->first;
  if (armed_for_ && *armed_for_ <= first) return;
  armed_for_ = first;
  timer_.expires_at(first);
  timer_.async_wait([this](const error_code& error) {
    if (error) return;  // armed anew for an earlier time
    armed_for_.reset();
    run_deadlines();
  });
}

void Loop::run_deadlines() {
  const auto now = Steady::now();
  while (!deadlines_.empty() && deadlines_.begin()->first <= now) {
    const std::shared_ptr<Connection> connection = deadlines_.begin()->second->shared_from_this();
    unschedule(*connection);
    if (const auto deadline = connection->deadline(); !deadline)
      continue;
    else if (*deadline > now)
      schedule(*connection, *deadline);
    else
      connection->expire();
  }
  arm_timer();
}

/// The first loop also accepts the connections and keeps the lists of them.
class HttpServer final : public Server {
 public:
  HttpServer(ServerOptions options, Handler& handler)
      : workers_(options.workers, handler),
        loop_(std::make_shared<Loop>(std::make_shared<Shared>(Shared{std::move(options)}), workers_)),
        acceptor_(loop_->io),
        accept_pause_(loop_->io) {
    runners_.push_back({loop_});
  }

  Status listen() {
    const ServerOptions& options = loop_->options;
    error_code error;
    const auto address = asio::ip::make_address(options.address, error);
    if (error) return Status::bad_request("invalid listen address " + options.address);
    if (options.tls) {
      TRY_ASSIGN(loop_->shared->tls,
                 TlsServerContext::load(*options.tls, options.proxy_ca_file, options.ticket_secret));
    }
    const tcp::endpoint endpoint(address, options.port);
    acceptor_.open(endpoint.protocol(), error);
    if (!error) acceptor_.set_option(tcp::acceptor::reuse_address(true), error);
    if (!error && address.is_v6()) acceptor_.set_option(asio::ip::v6_only(!address.is_unspecified()), error);
    if (!error) acceptor_.bind(endpoint, error);
    if (!error) acceptor_.listen(asio::socket_base::max_listen_connections, error);
    if (!error) acceptor_.non_blocking(true, error);
    if (!error) port_ = acceptor_.local_endpoint(error).port();
    if (error) return Status::unavailable("cannot listen on " + options.address + ": " + error.message());
    accept();
    runners_.front().start();
    running_ = true;
    return {};
  }

  ~HttpServer() override {
    if (running_) shutdown(Duration::zero());
    for (Runner& runner : runners_) {
      runner.loop->stop();
      if (runner.thread.joinable()) runner.thread.join();
    }
    // What was posted before the stop refers to closed connections: run it to release them.
    error_code ignored;
    acceptor_.close(ignored);
    accept_pause_.cancel();
    for (const Runner& runner : runners_) {
      runner.loop->io.restart();
      runner.loop->io.poll();
    }
  }

  uint16_t port() const override { return port_; }

  void reload_tls_files() override {
    if (loop_->shared->tls) loop_->shared->tls->reload_if_changed();
  }

  void shutdown(Duration grace) override {
    loop_->post([this] {
      stopping_ = true;
      error_code ignored;
      acceptor_.close(ignored);
      for (const auto& [id, connection] : connections_) connection->post(&Connection::shut_down);
      count();
    });
    std::unique_lock lock(mutex_);
    const auto all_closed = [&] { return stopping_ && open_ == 0; };
    const auto post_to_all = [&](void (Connection::*action)()) {
      loop_->post([this, action] {
        for (const auto& [id, connection] : connections_) connection->post(action);
      });
    };
    if (grace > Duration::zero()) {
      // Streams end after the grace. A write may be stored until the cut-off, so its client must get the answer.
      if (!gone_.wait_until(lock, cut_off(), deadline_in(grace), all_closed) && !is_cut_off())
        post_to_all(&Connection::close_unless_answer_is_owed);
      gone_.wait_until(lock, cut_off(), deadline_in(grace), all_closed);
      constexpr auto kLastAnswers = std::chrono::milliseconds(300);
      if (is_cut_off()) gone_.wait_for(lock, kLastAnswers, all_closed);
    }
    post_to_all(&Connection::close);
    gone_.wait(lock, all_closed);
  }

 private:
  struct Runner {
    std::shared_ptr<Loop> loop;
    size_t connections = 0;
    std::jthread thread = {};

    void start() {
      thread = named_thread("http-loop", [running = loop] {
        const auto even_without_work = asio::make_work_guard(running->io);
        const WatchedLoop watched([&](std::function<void()> answer) { running->post(std::move(answer)); });
        running->io.run();
      });
    }
  };

  /// The loop with the fewest connections, or a new one.
  Runner& choose_loop() {
    Runner& fewest = *std::ranges::min_element(runners_, {}, &Runner::connections);
    const ServerOptions& options = loop_->options;
    if (fewest.connections < options.connections_per_loop || std::ssize(runners_) >= options.loops) return fewest;
    try {
      Runner added{std::make_shared<Loop>(loop_->shared, workers_)};
      added.start();
      return runners_.emplace_back(std::move(added));
    } catch (const std::exception& error) {
      log::warning("Cannot start another event loop", {{"error", error.what()}});
      return fewest;
    }
  }

  void accept() {
    if (accepting_ || stopping_ || connections_.size() >= loop_->options.max_connections) return;
    if (!has_room_for_anonymous()) return accept_later();
    accepting_ = true;
    acceptor_.async_accept([this](const error_code& error, tcp::socket socket) {
      accepting_ = false;
      if (stopping_ || error == asio::error::operation_aborted) return;
      if (!error) {
        admit_first_fresh(std::move(socket));
        return accept();
      }
      // Out of descriptors, most likely: the backlog waits until some are free.
      log::warning("Cannot accept a connection", {{"error", error.message()}});
      accept_later();
    });
  }

  /// The loop admits one connection a turn, so that handshakes and first lists cannot crowd out other requests.
  void admit_first_fresh(tcp::socket socket) {
    constexpr int kMostShedInTurn = 64;
    for (int shed = 1; should_shed(acceptor_.native_handle(), socket.native_handle(), {}); ++shed) {
      if (shed == kMostShedInTurn) return;
      error_code error;
      socket = acceptor_.accept(error);
      if (error) return;
    }
    admit(std::move(socket));
  }

  void accept_later() {
    accept_pause_.expires_after(kAcceptPause);
    accept_pause_.async_wait([this](const error_code& cancelled) {
      if (!cancelled) accept();
    });
  }

  /// Whether one more connection can be accepted: below the limit, or in place of the oldest anonymous one.
  bool has_room_for_anonymous() {
    const size_t limit = loop_->options.max_anonymous_connections;
    if (anonymous_.size() >= limit) {
      std::erase_if(anonymous_, [](const auto& entry) { return entry.second.connection->authenticated(); });
    }
    return anonymous_.size() < limit || Steady::now() - anonymous_.begin()->second.since >= kTimeToAuthenticate;
  }

  void close_oldest_anonymous() {
    while (anonymous_.size() > loop_->options.max_anonymous_connections) {
      Connection* oldest = anonymous_.extract(anonymous_.begin()).mapped().connection;
      if (!oldest->authenticated()) oldest->post(&Connection::close);
    }
  }

  /// False, with the socket closed, if the loop cannot take it.
  static bool move_to(Loop& loop, const tcp& protocol, tcp::socket& socket) {
    error_code error;
    const int descriptor = socket.release(error);
    if (error) return false;
    socket = tcp::socket(loop.io);
    socket.assign(protocol, descriptor, error);
    if (error) ::close(descriptor);
    return !error;
  }

  void admit(tcp::socket socket) {
    error_code error;
    const tcp::endpoint remote = socket.remote_endpoint(error);
    if (error) return;
    Runner& runner = choose_loop();
    if (runner.loop != loop_ && !move_to(*runner.loop, remote.protocol(), socket)) return;
    socket.non_blocking(true, error);
    if (error) return;
    const int descriptor = socket.native_handle();
    const int on = 1;
    const int idle_seconds = 30;
    const int interval_seconds = 10;
    const int probes = 3;
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    set_patience(descriptor, true);
    ::setsockopt(descriptor, SOL_SOCKET, SO_KEEPALIVE, &on, sizeof on);
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPIDLE, &idle_seconds, sizeof idle_seconds);
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPINTVL, &interval_seconds, sizeof interval_seconds);
    ::setsockopt(descriptor, IPPROTO_TCP, TCP_KEEPCNT, &probes, sizeof probes);

    ssl_st* tls = nullptr;
    if (loop_->shared->tls) {
      tls = loop_->shared->tls->accept(descriptor);
      if (tls == nullptr) return;
    }
    const uint64_t id = ++last_id_;
    const auto on_gone = [this, id, &runner] { loop_->post([this, id, &runner] { remove(id, runner); }); };
    auto connection =
        std::make_shared<Connection>(runner.loop, std::move(socket), tls, Peer{text_of(remote), std::nullopt}, on_gone);
    ++runner.connections;
    connections_.emplace(id, connection);
    anonymous_.emplace(id, Anonymous{connection.get(), Steady::now()});
    count();
    connection->post(&Connection::begin);
    close_oldest_anonymous();
  }

  static std::string text_of(const tcp::endpoint& endpoint) {
    auto address = endpoint.address();
    if (address.is_v6() && address.to_v6().is_v4_mapped()) {
      address = asio::ip::make_address_v4(asio::ip::v4_mapped, address.to_v6());
    }
    return host_port(address.to_string(), endpoint.port());
  }

  void remove(uint64_t id, Runner& runner) {
    --runner.connections;
    anonymous_.erase(id);
    connections_.erase(id);
    count();
    accept();
  }

  void count() {
    {
      std::lock_guard lock(mutex_);
      open_ = connections_.size();
      if (open_ > 0 || !stopping_) return;
    }
    gone_.notify_all();
  }

  WorkerPool workers_;
  const std::shared_ptr<Loop> loop_;
  tcp::acceptor acceptor_;
  asio::steady_timer accept_pause_;
  uint16_t port_ = 0;
  bool accepting_ = false;
  uint64_t last_id_ = 0;
  std::unordered_map<uint64_t, std::shared_ptr<Connection>> connections_;
  struct Anonymous {
    Connection* connection;
    Steady::time_point since;
  };
  std::map<uint64_t, Anonymous> anonymous_;  // the oldest first; some may have authenticated since

  std::atomic<bool> stopping_ = false;
  std::mutex mutex_;
  std::condition_variable_any gone_;
  size_t open_ = 0;
  bool running_ = false;
  std::deque<Runner> runners_;  // `loop_` first
};

}  // namespace

Result<std::unique_ptr<Server>> Server::start(ServerOptions options, Handler& handler) {
  try {
    auto server = std::make_unique<HttpServer>(std::move(options), handler);
    TRY(server->listen());
    return std::unique_ptr<Server>(std::move(server));
  } catch (const std::exception& error) {
    return Status::unavailable(std::string("cannot start the server: ") + error.what());
  }
}

}  // namespace trireme::net
