#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <stop_token>
#include <string>

#include "base/clock.h"
#include "base/descriptor.h"
#include "base/result.h"
#include "base/wakeup.h"
#include "net/socket_stream.h"
#include "net/tls_context.h"

struct sockaddr;

namespace trireme::net {

struct HttpsProxy;

/// Until when, and how long no longer, a blocking call may wait.
struct Patience {
  std::optional<std::chrono::steady_clock::time_point> deadline;
  std::stop_token stop;

  static Patience for_duration(Duration duration, std::stop_token stop);
  /// A Timeout after a stop request or the deadline.
  Status check() const;
};

/// The largest head of a response that a client reads.
inline constexpr uint32_t kMaxResponseHead = 256 * 1024;

/// Where a transport connects to.
struct Endpoint {
  bool tls = false;
  std::string host;  ///< Without brackets; empty for a Unix socket.
  std::string port;
  std::string unix_path;
  std::string authority;      ///< The Host field's value.
  std::string base_path;      ///< Goes before each request's target, without a trailing '/'.
  bool offers_http2 = false;  ///< In the TLS handshake, before HTTP/1.1.
};

/// "http://host:port/base", "https://[::1]:6443", "unix:///run/x.sock"; BadRequest for anything else.
Result<Endpoint> parse_base_url(const std::string& url);

/// A client's connection with blocking calls. A stop request wakes them at once, through an eventfd. One thread at a
/// time.
class ClientConnection {
 public:
  /// Connects to the first address that answers, and shakes hands. `tls` is null for plain connections,
  /// `proxy` for direct ones.
  static Result<std::unique_ptr<ClientConnection>> open(const Endpoint& endpoint, const TlsClientContext* tls,
                                                        const Patience& patience, const HttpsProxy* proxy = nullptr);
  /// The same over a non-blocking socket that leads to `endpoint` already.
  static Result<std::unique_ptr<ClientConnection>> over(Descriptor socket, const Endpoint& endpoint = {},
                                                        const TlsClientContext* tls = nullptr,
                                                        const Patience& patience = {});
  ClientConnection(const ClientConnection&) = delete;
  ClientConnection& operator=(const ClientConnection&) = delete;

  /// Sends all of `queue`; `sent` tells how much went out before a failure.
  Status write(OutputQueue& queue, const Patience& patience, size_t& sent);
  /// Waits for bytes; 0 at the end of input.
  Result<size_t> read(char* buffer, size_t capacity, const Patience& patience);
  /// Its socket, for a caller that waits for several things at once.
  int descriptor() const { return descriptor_.get(); }
  SocketStream& stream() { return stream_; }
  /// From now on the server may stop reading for any time while it lives.
  void allow_pauses();
  /// Whether a connection that was idle still stands with nothing unexpected received.
  bool reusable();
  /// The connection is closed after its request, and not kept for another.
  void forbid_reuse() { may_be_kept_ = false; }
  bool may_be_kept() const { return may_be_kept_; }
  /// Blocks until the socket is ready for `events`. Another thread may use `stream` meanwhile.
  Status wait(short events, const Patience& patience);  // NOLINT: poll's type
  /// The cause of a failed write.
  std::string why_refused();
  /// If nothing has arrived by TCP for `silence`, this and every later wait fails with ServiceUnavailable. A socket
  /// that cannot tell counts as silent. Thread-safe.
  void abandon_if_silent(Duration silence);
  std::stop_token abandoned() const { return abandoned_.get_token(); }

 private:
  explicit ClientConnection(Wakeup wake) : wake_(std::move(wake)) {}
  Status connect_to(const sockaddr* address, unsigned length, const Patience& patience);
  Status shake_hands(const Endpoint& endpoint, const TlsClientContext* tls, const Patience& patience);

  Descriptor descriptor_;
  const Wakeup wake_;  // becomes readable at a stop request
  SocketStream stream_;
  std::stop_source abandoned_;
  bool may_be_kept_ = true;
};

}  // namespace trireme::net
