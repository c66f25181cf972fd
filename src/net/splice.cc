#include "net/splice.h"

#include <poll.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <functional>
#include <mutex>
#include <thread>

#include "base/wakeup.h"

namespace trireme::net {
namespace {

constexpr size_t kMostQueued = 256 * 1024;  // of each direction, before its source has to wait
constexpr size_t kReadSize = 64 * 1024;
constexpr int kReads = 16;                               // before the client and a stop are looked at again
constexpr std::chrono::milliseconds kThrottleStep{100};  // likewise

/// What the event loop tells the thread that splices. Shared with the exchange's callbacks, which may outlive it.
class Mailbox {
 public:
  int event() const { return event_.fd(); }

  /// The client sent something, or nothing more. False when there is enough for now.
  bool put(std::string_view bytes) {
    const std::lock_guard lock(mutex_);
    if (bytes.empty()) {
      ended_ = true;
    } else {
      from_client_.append(bytes);
    }
    ring();
    paused_ = from_client_.size() >= kMostQueued;
    return !paused_;
  }
  void drained() {
    const std::lock_guard lock(mutex_);
    ++drains_;
    ring();
  }
  void closed() {
    const std::lock_guard lock(mutex_);
    closed_ = true;
    ring();
  }
  void ring() const { event_.notify(); }

  uint64_t drains() {
    const std::lock_guard lock(mutex_);
    return drains_;
  }

  struct Letters {
    std::string bytes;
    bool resume = false;  ///< The client's sending was paused and may go on.
    bool ended = false;   ///< Nothing comes after `bytes`.
    bool closed = false;
    uint64_t drains = 0;
  };
  /// Everything since the last time; the bytes only with `take_bytes`.
  Letters collect(bool take_bytes) {
    event_.clear();
    const std::lock_guard lock(mutex_);
    Letters letters;
    if (take_bytes) {
      letters.bytes.swap(from_client_);
      letters.resume = std::exchange(paused_, false);
    }
    letters.ended = ended_ && from_client_.empty();
    letters.closed = closed_;
    letters.drains = drains_;
    return letters;
  }

 private:
  const Wakeup event_;
  std::mutex mutex_;
  std::string from_client_;
  bool paused_ = false;
  bool ended_ = false;
  bool closed_ = false;
  uint64_t drains_ = 0;
};

class Splice {
 public:
  Splice(std::shared_ptr<Exchange> exchange, ClientConnection& server, std::shared_ptr<Mailbox> mailbox,
         size_t bytes_per_second)
      : exchange_(std::move(exchange)),
        server_(server),
        mailbox_(std::move(mailbox)),
        bytes_per_second_(bytes_per_second) {}

  Status run(std::string first, const std::stop_token& stop) {
    server_.allow_pauses();
    if (!first.empty()) to_client(std::move(first));
    for (;;) {
      const bool throttled = is_throttled();
      const bool takes = to_server_.empty() && !throttled;
      const auto letters = mailbox_->collect(takes);
      if (letters.closed || stop.stop_requested()) {
        exchange_->abort();
        return {};
      }
      if (throttled) {
        std::this_thread::sleep_until(std::min(resume_at_, std::chrono::steady_clock::now() + kThrottleStep));
        continue;
      }
      if (letters.drains != drains_seen_) client_has_room_ = true;
      note_passed(letters.bytes.size());
      if (!letters.bytes.empty()) to_server_.append(letters.bytes);
      if (letters.resume) exchange_->resume_input();
      short events = 0;  // NOLINT: poll's type
      send(events);
      // No protocol that is carried here goes on when its client has ended: nor does a server's work for it.
      const bool client_ended = letters.ended && to_server_.empty();
      if (client_ended) server_.stream().finish_sending();
      const Io received = receive(events);
      if (client_ended || received == Io::kEnd || received == Io::kFailed) {
        exchange_->finish();
        if (received != Io::kFailed) return {};
        return Status::unavailable("an upgraded connection broke: " + server_.stream().error());
      }
      std::array<pollfd, 2> descriptors = {{{server_.descriptor(), events, 0}, {mailbox_->event(), POLLIN, 0}}};
      // A socket that nothing is expected of would still report its end, again and again.
      if (events == 0) descriptors[0].fd = -1;
      // Nobody rings again for bytes that were left in the mailbox because earlier ones were still to be sent.
      const bool more = (!takes && to_server_.empty()) || (received == Io::kDone && client_has_room_);
      const int timeout = more ? 0 : -1;
      if (::poll(descriptors.data(), descriptors.size(), timeout) < 0 && errno != EINTR) {
        exchange_->abort();
        return Status::unavailable("cannot wait for a connection");
      }
    }
  }

 private:
  bool is_throttled() const { return bytes_per_second_ > 0 && std::chrono::steady_clock::now() < resume_at_; }
  void note_passed(size_t bytes) {
    if (bytes_per_second_ == 0 || bytes == 0) return;
    resume_at_ = std::max(resume_at_, std::chrono::steady_clock::now()) +
                 std::chrono::microseconds(bytes * 1'000'000 / bytes_per_second_);
  }

  void to_client(std::string bytes) {
    note_passed(bytes.size());
    drains_seen_ = mailbox_->drains();
    client_has_room_ = exchange_->write(share(std::move(bytes))) < kMostQueued;
  }

  /// Sends what waits; adds to `events` what must happen before more can be sent.
  void send(short& events) {  // NOLINT: poll's type
    if (to_server_.empty()) return;
    size_t sent = 0;
    const Io io = deaf_ ? Io::kFailed : server_.stream().write(to_server_, to_server_.size(), sent);
    await(io, events);
    if (io != Io::kFailed && io != Io::kEnd) return;
    // A server that takes no more may still have said something, a command's last words and exit code for one.
    deaf_ = true;
    to_server_.clear();
  }

  /// Passes on what has come. `kDone` when there may be more at once.
  Io receive(short& events) {  // NOLINT: poll's type
    std::array<char, kReadSize> buffer;
    for (int turn = 0; turn < kReads && client_has_room_; ++turn) {
      size_t count = 0;
      const Io read = server_.stream().read(buffer.data(), buffer.size(), count);
      await(read, events);
      if (read != Io::kDone) return read;
      to_client(std::string(buffer.data(), count));
      if (is_throttled()) break;
    }
    return Io::kDone;
  }

  static void await(Io io, short& events) {  // NOLINT: poll's type
    if (io == Io::kWantRead) events |= POLLIN;
    if (io == Io::kWantWrite) events |= POLLOUT;
  }

  const std::shared_ptr<Exchange> exchange_;
  ClientConnection& server_;
  const std::shared_ptr<Mailbox> mailbox_;
  const size_t bytes_per_second_;
  std::chrono::steady_clock::time_point resume_at_;
  OutputQueue to_server_;
  bool client_has_room_ = true;
  bool deaf_ = false;  // the server takes nothing more
  uint64_t drains_seen_ = 0;
};

}  // namespace

Status splice(const std::shared_ptr<Exchange>& exchange, const Headers& headers, ClientConnection& server,
              std::string first, std::stop_token stop, size_t bytes_per_second) {
  const auto mailbox = std::make_shared<Mailbox>();
  if (mailbox->event() < 0) return Status::unavailable("cannot create an eventfd");
  exchange->on_closed([mailbox] { mailbox->closed(); });
  exchange->on_drained([mailbox] { mailbox->drained(); });
  if (!exchange->upgrade(headers, [mailbox](std::string_view bytes) { return mailbox->put(bytes); })) {
    return Status::bad_request("Upgrade request required");
  }
  const std::stop_callback on_stop(stop, [mailbox] { mailbox->ring(); });
  return Splice(exchange, server, mailbox, bytes_per_second).run(std::move(first), stop);
}

}  // namespace trireme::net
