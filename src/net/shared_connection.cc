#include "net/shared_connection.h"

#include <fmt/format.h>
#include <nghttp2/nghttp2.h>
#include <poll.h>

#include <array>
#include <charconv>
#include <optional>
#include <unordered_map>
#include <vector>

#include "base/duration.h"
#include "net/either_stop.h"
#include "net/http2_bytes.h"

namespace trireme::net {
namespace {

/// Unread bytes of one stream. The server holds back the rest, and the other streams continue.
constexpr int32_t kUnreadBytes = 1 << 20;
constexpr int32_t kBytesInFlight = 16 << 20;
/// Limits how long one connection occupies the clock's thread.
constexpr int kMaxReadsAtPing = 4096;

void wait_patiently(std::condition_variable_any& changed, std::unique_lock<std::mutex>& lock, const Patience& patience,
                    const std::function<bool()>& holds) {
  if (patience.deadline) {
    changed.wait_until(lock, patience.stop, *patience.deadline, holds);
  } else {
    changed.wait(lock, patience.stop, holds);
  }
}

/// What has arrived of one answer. The mutex of its connection guards it; a complete head does not change.
struct Arrival {
  int32_t id = 0;
  int status = 0;
  Headers headers;
  size_t head_bytes = 0;
  bool has_head = false;
  std::string body;
  std::optional<Status> end;
  bool is_awaited = false;
  std::condition_variable_any changed;

  void finish(const Status& status) {
    if (!end) end = status;
    changed.notify_one();
  }
};

}  // namespace

/// One connection. It has no thread: of the threads that wait for their streams, one reads the socket for all.
class SharedConnection::Multiplexer : public std::enable_shared_from_this<Multiplexer> {
 public:
  Multiplexer(std::unique_ptr<ClientConnection> connection, const SharedConnection& owner)
      : connection_(std::move(connection)), ping_interval_(owner.ping_interval_), on_silence_(owner.on_silence_) {
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_option* options = nullptr;
    if (nghttp2_session_callbacks_new(&callbacks) == 0 && nghttp2_option_new(&options) == 0) {
      nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
      nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks, on_frame);
      nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
      nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
      nghttp2_option_set_no_auto_window_update(options, 1);
      nghttp2_session_client_new2(&session_, callbacks, this, options);
    }
    nghttp2_option_del(options);
    nghttp2_session_callbacks_del(callbacks);
    if (session_ == nullptr) throw std::bad_alloc();
    const nghttp2_settings_entry settings[] = {{NGHTTP2_SETTINGS_ENABLE_PUSH, 0},
                                               {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, kUnreadBytes}};
    nghttp2_submit_settings(session_, NGHTTP2_FLAG_NONE, settings, std::size(settings));
    nghttp2_session_set_local_window_size(session_, NGHTTP2_FLAG_NONE, 0, kBytesInFlight);
  }
  ~Multiplexer() { nghttp2_session_del(session_); }
  Multiplexer(const Multiplexer&) = delete;
  Multiplexer& operator=(const Multiplexer&) = delete;

  void start_pinging() {
    const std::lock_guard lock(mutex_);
    schedule_ping();
  }

  bool is_broken() {
    const std::lock_guard lock(mutex_);
    return is_broken_;
  }

  /// For a connection without a request, because a server waits only briefly for the preface.
  void send_preface() {
    const std::lock_guard lock(mutex_);
    send();
  }

  /// Sends a request. False if the connection takes no further stream.
  bool start(const Headers& fields, Arrival& arrival) {
    const std::lock_guard lock(mutex_);
    const uint32_t most = nghttp2_session_get_remote_settings(session_, NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS);
    if (is_broken_ || is_retired_ || nghttp2_session_check_request_allowed(session_) == 0 || arrivals_.size() >= most)
      return false;
    std::vector<nghttp2_nv> list;
    list.reserve(fields.size());
    for (const auto& [name, value] : fields) {
      list.push_back({as_field_bytes(name), as_field_bytes(value), name.size(), value.size(), NGHTTP2_NV_FLAG_NONE});
    }
    arrival.id = nghttp2_submit_request(session_, nullptr, list.data(), list.size(), nullptr, nullptr);
    if (arrival.id < 0) return false;
    arrivals_[arrival.id] = &arrival;
    send();
    return true;
  }

  Status await_head(Arrival& arrival, const Patience& patience) {
    std::unique_lock lock(mutex_);
    const Status waited = await(lock, arrival, patience, [&] { return arrival.has_head || arrival.end; });
    // A server that hangs may still answer pings, and a balancer may lead the next connection to another one.
    if (!waited.ok() && !patience.stop.stop_requested()) is_retired_ = true;
    TRY(waited);
    return arrival.has_head ? Status() : arrival.end->with_context("no answer");
  }

  /// The next bytes of the body, empty at its end.
  Result<std::string> read(Arrival& arrival, const Patience& patience) {
    TRY(patience.check());
    std::unique_lock lock(mutex_);
    TRY(await(lock, arrival, patience, [&] { return !arrival.body.empty() || arrival.end; }));
    if (arrival.body.empty()) TRY(*arrival.end);
    std::string bytes = std::exchange(arrival.body, {});
    if (!arrival.end) {
      nghttp2_session_consume_stream(session_, arrival.id, bytes.size());
      send();
    }
    return bytes;
  }

  void cancel(const Arrival& arrival) {
    const std::lock_guard lock(mutex_);
    if (arrivals_.erase(arrival.id) == 0 || arrival.end) return;
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, arrival.id, NGHTTP2_CANCEL);
    send();
  }

 private:
  void schedule_ping() {
    ping_timer_ = clock_->call_after(ping_interval_, [weak = weak_from_this()] {
      if (const auto self = weak.lock()) self->ping();
    });
  }

  void ping() {
    const std::lock_guard lock(mutex_);
    // No thread may be reading. The answer to the last ping then waits in the socket, and a server gives up a
    // connection whose socket stays full.
    for (int reads = 0; reads < kMaxReadsAtPing && !is_broken_ && read_socket() == Io::kDone; ++reads)
      interrupt_reader();
    if (is_broken_) return;
    if (std::exchange(is_ping_unanswered_, true)) {
      on_silence_();
      return fail("the server has not answered a ping in " + format_duration(ping_interval_));
    }
    nghttp2_submit_ping(session_, NGHTTP2_FLAG_NONE, nullptr);
    send();
    schedule_ping();
  }

  Status await(std::unique_lock<std::mutex>& lock, Arrival& arrival, const Patience& patience,
               const std::function<bool()>& holds) {
    Status outcome;
    arrival.is_awaited = true;
    while (outcome.ok() && !holds() && (outcome = patience.check()).ok()) {
      if (reader_) {
        wait_patiently(arrival.changed, lock, patience, [&] { return holds() || !reader_; });
      } else {
        outcome = receive(lock, patience);
      }
    }
    arrival.is_awaited = false;
    if (!reader_) wake_next_reader();
    return outcome;
  }

  void wake_next_reader() {
    for (const auto& [id, arrival] : arrivals_) {
      if (arrival->is_awaited) return arrival->changed.notify_one();
    }
  }

  /// Reads once, without waiting. A failure of the connection ends all streams.
  Io read_socket() {
    std::array<char, 16 * 1024> buffer;
    size_t count = 0;
    const Io outcome = connection_->stream().read(buffer.data(), buffer.size(), count);
    if (outcome == Io::kDone) {
      is_ping_unanswered_ = false;
      const ssize_t used = nghttp2_session_mem_recv(session_, reinterpret_cast<const uint8_t*>(buffer.data()), count);
      if (used < 0) fail(fmt::format("malformed answer: {}", nghttp2_strerror(static_cast<int>(used))));
    } else if (outcome == Io::kEnd) {
      fail("connection closed");
    } else if (outcome == Io::kFailed) {
      fail("cannot receive: " + connection_->stream().error());
    }
    return outcome;
  }

  /// Takes what the socket has, or waits for it. A failure of the connection is not returned.
  Status receive(std::unique_lock<std::mutex>& lock, const Patience& patience) {
    Status waited;
    if (const Io outcome = read_socket(); outcome == Io::kWantRead || outcome == Io::kWantWrite) {
      const bool must_write = outcome == Io::kWantWrite || !unsent_.empty();
      const EitherStop either(patience.stop, reader_.emplace().get_token());
      lock.unlock();
      waited = connection_->wait(must_write ? POLLIN | POLLOUT : POLLIN, {patience.deadline, either.token()});
      lock.lock();
      reader_.reset();
      if (either.given_up()) waited = {};
    }
    send();
    return waited;
  }

  /// Sends as much as the socket takes. The reader sends the rest.
  void send() {
    while (!is_broken_) {
      // Otherwise frames stay in nghttp2's queue, which has a limit against floods.
      if (unsent_.empty()) collect_frames();
      if (unsent_.empty()) break;
      size_t count = 0;
      const Io outcome = connection_->stream().write(unsent_, unsent_.size(), count);
      if (outcome == Io::kEnd || outcome == Io::kFailed) return fail("cannot send: " + connection_->why_refused());
      if (outcome != Io::kDone) return interrupt_reader();
    }
    if (nghttp2_session_want_read(session_) == 0) fail("connection closed");
  }

  void collect_frames() {
    const uint8_t* frame = nullptr;
    ssize_t size = 0;
    while ((size = nghttp2_session_mem_send(session_, &frame)) > 0) {
      unsent_.append(as_text(frame, static_cast<size_t>(size)));
    }
    if (size < 0) fail(fmt::format("cannot send: {}", nghttp2_strerror(static_cast<int>(size))));
  }

  void interrupt_reader() {
    if (reader_) reader_->request_stop();
  }

  void fail(std::string reason) {
    is_broken_ = true;
    const Status failure = Status::unavailable(std::move(reason));
    for (const auto& [id, arrival] : arrivals_) arrival->finish(failure);
    interrupt_reader();
  }

  /// Null after `cancel`.
  static Arrival* arrival_of(void* self, int32_t id) {
    const auto& arrivals = static_cast<Multiplexer*>(self)->arrivals_;
    const auto found = arrivals.find(id);
    return found == arrivals.end() ? nullptr : found->second;
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t name_size,
                       const uint8_t* value, size_t value_size, uint8_t, void* self) {
    Arrival* const arrival = arrival_of(self, frame->hd.stream_id);
    if (arrival == nullptr || arrival->has_head) return 0;
    arrival->head_bytes += name_size + value_size + 32;  // as RFC 9113, 6.5.2 counts
    if (arrival->head_bytes > kMaxResponseHead) return NGHTTP2_ERR_TEMPORAL_CALLBACK_FAILURE;  // resets the stream
    const std::string_view text = as_text(value, value_size);
    if (as_text(name, name_size) == ":status") {
      std::from_chars(text.data(), text.data() + text.size(), arrival->status);
    } else if (arrival->status >= 200) {
      arrival->headers.add(std::string(as_text(name, name_size)), std::string(text));
    }
    return 0;
  }

  static int on_frame(nghttp2_session*, const nghttp2_frame* frame, void* self) {
    Arrival* const arrival = arrival_of(self, frame->hd.stream_id);
    if (arrival == nullptr || (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)) return 0;
    arrival->has_head = arrival->status >= 200;
    if ((frame->hd.flags & NGHTTP2_FLAG_END_STREAM) != 0 && arrival->has_head) arrival->end = Status();
    arrival->changed.notify_one();
    return 0;
  }

  static int on_data(nghttp2_session* session, uint8_t, int32_t id, const uint8_t* data, size_t size, void* self) {
    nghttp2_session_consume_connection(session, size);
    if (Arrival* const arrival = arrival_of(self, id)) arrival->body += as_text(data, size);
    return 0;
  }

  static int on_close(nghttp2_session*, int32_t id, uint32_t error, void* self) {
    if (Arrival* const arrival = arrival_of(self, id)) {
      arrival->finish(Status::unavailable(fmt::format("the stream was reset: {}", nghttp2_http2_strerror(error))));
    }
    return 0;
  }

  const std::unique_ptr<ClientConnection> connection_;
  const Duration ping_interval_;
  const std::function<void()> on_silence_;
  const std::shared_ptr<Clock> clock_ = real_clock();
  std::mutex mutex_;  ///< Released only while the reader waits for the socket.
  nghttp2_session* session_ = nullptr;
  std::unordered_map<int32_t, Arrival*> arrivals_;
  OutputQueue unsent_;
  std::optional<std::stop_source> reader_;  ///< Set while a thread waits for the socket; a stop request wakes it.
  bool is_broken_ = false;
  bool is_retired_ = false;          ///< The open streams continue, but the connection takes no new one.
  bool is_ping_unanswered_ = false;  ///< Any byte counts as an answer.
  std::unique_ptr<Clock::Timer> ping_timer_;
};

class SharedConnection::Stream final : public ResponseStream {
 public:
  /// Null if the connection takes no further stream.
  static std::unique_ptr<Stream> start(std::shared_ptr<Multiplexer> connection, const Headers& fields) {
    auto stream = std::make_unique<Stream>(std::move(connection));
    return stream->connection_->start(fields, stream->arrival_) ? std::move(stream) : nullptr;
  }

  explicit Stream(std::shared_ptr<Multiplexer> connection) : connection_(std::move(connection)) {}
  ~Stream() override { connection_->cancel(arrival_); }

  Status await_head(const Patience& patience) { return connection_->await_head(arrival_, patience); }

  int status() const override { return arrival_.status; }
  const Headers& headers() const override { return arrival_.headers; }
  Result<std::string> read(std::stop_token stop, Duration idle_timeout) override {
    return connection_->read(arrival_, Patience::for_duration(idle_timeout, std::move(stop)));
  }

 private:
  const std::shared_ptr<Multiplexer> connection_;
  Arrival arrival_;
};

Result<std::unique_ptr<ResponseStream>> SharedConnection::open(const Headers& fields, const Patience& patience,
                                                               bool& reached) {
  reached = false;
  // The server may have closed a connection that was reused. Then the request is sent once more.
  for (bool is_first = true;; is_first = false) {
    bool is_reused = false;
    TRY_ASSIGN(std::unique_ptr<Stream> stream, start(fields, patience, is_reused));
    if (!stream) return std::unique_ptr<ResponseStream>();
    reached = true;
    const Status answered = stream->await_head(patience);
    if (answered.ok()) return std::unique_ptr<ResponseStream>(std::move(stream));
    if (!is_first || !is_reused || answered.is(Reason::kTimeout)) return answered;
  }
}

std::shared_ptr<void> SharedConnection::open_canary(const Patience& patience) {
  {
    const std::lock_guard lock(mutex_);
    if (std::shared_ptr<Multiplexer> present = current_.lock(); present && !present->is_broken()) return present;
  }
  auto connection = connect_(patience);
  if (!connection.ok() || !*connection) return nullptr;
  auto multiplexer = std::make_shared<Multiplexer>(std::move(*connection), *this);
  multiplexer->send_preface();
  multiplexer->start_pinging();
  return multiplexer;
}

Result<std::unique_ptr<SharedConnection::Stream>> SharedConnection::start(const Headers& fields,
                                                                          const Patience& patience, bool& is_reused) {
  std::unique_lock lock(mutex_);
  while (is_connecting_) {
    wait_patiently(connected_, lock, patience, [this] { return !is_connecting_; });
    TRY(patience.check());
    TRY(last_attempt_);
  }
  if (lacks_http2_) return std::unique_ptr<Stream>();
  if (std::shared_ptr<Multiplexer> connection = current_.lock()) {
    if (std::unique_ptr<Stream> stream = Stream::start(std::move(connection), fields)) {
      is_reused = true;
      return stream;
    }
  }
  return connect_and_start(fields, patience, lock);
}

Result<std::unique_ptr<SharedConnection::Stream>> SharedConnection::connect_and_start(
    const Headers& fields, const Patience& patience, std::unique_lock<std::mutex>& lock) {
  is_connecting_ = true;
  lock.unlock();
  auto connection = connect_(patience);
  lock.lock();
  is_connecting_ = false;
  last_attempt_ = patience.check().ok() ? connection.status() : Status();
  connected_.notify_all();
  TRY(connection.status());
  lacks_http2_ = *connection == nullptr;
  if (lacks_http2_) return std::unique_ptr<Stream>();
  auto multiplexer = std::make_shared<Multiplexer>(std::move(*connection), *this);
  multiplexer->start_pinging();
  current_ = multiplexer;
  std::unique_ptr<Stream> stream = Stream::start(std::move(multiplexer), fields);
  if (!stream) return Status::internal("a new HTTP/2 connection takes no request");
  return stream;
}

}  // namespace trireme::net
