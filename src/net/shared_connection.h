#pragma once

#include <condition_variable>
#include <functional>
#include <memory>
#include <mutex>
#include <utility>

#include "base/result.h"
#include "net/client_connection.h"
#include "net/http.h"
#include "net/transport.h"

namespace trireme::net {

/// Opens streams on one HTTP/2 connection, so that a node's many watches cost their server one TLS session. A
/// connection ends with its last stream; one that is full or closing is followed by a new one. Thread-safe.
///
/// A connection gets a PING every `ping_interval`. If nothing arrives until the next is due, its streams fail with
/// ServiceUnavailable.
class SharedConnection {
 public:
  /// Returns null if the server does not speak HTTP/2.
  using Connect = std::function<Result<std::unique_ptr<ClientConnection>>(const Patience& patience)>;

  /// `on_silence` is called on the clock's thread before a silent connection fails, which may outlive this object.
  SharedConnection(Connect connect, Duration ping_interval, std::function<void()> on_silence)
      : connect_(std::move(connect)), ping_interval_(ping_interval), on_silence_(std::move(on_silence)) {}

  /// Sends a request without a body and waits for the answer's head. `fields` begins with the pseudo-headers. Returns
  /// null, with nothing sent, if the server does not speak HTTP/2. `reached`: see HttpClient.
  Result<std::unique_ptr<ResponseStream>> open(const Headers& fields, const Patience& patience, bool& reached);

  /// Keeps a pinged connection open until the result is destroyed: the present one, or a new one. Null if that fails.
  std::shared_ptr<void> open_canary(const Patience& patience);

 private:
  class Multiplexer;
  class Stream;

  /// A stream on a new connection.
  Result<std::unique_ptr<Stream>> connect_and_start(const Headers& fields, const Patience& patience,
                                                    std::unique_lock<std::mutex>& lock);
  /// `is_reused` tells whether the connection was made for another stream.
  Result<std::unique_ptr<Stream>> start(const Headers& fields, const Patience& patience, bool& is_reused);

  const Connect connect_;
  const Duration ping_interval_;
  const std::function<void()> on_silence_;
  std::mutex mutex_;
  std::condition_variable_any connected_;
  std::weak_ptr<Multiplexer> current_;
  bool is_connecting_ = false;
  bool lacks_http2_ = false;
  Status last_attempt_;  ///< Callers that waited for a connection share its failure.
};

}  // namespace trireme::net
