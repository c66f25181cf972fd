#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/clock.h"
#include "base/result.h"
#include "net/http.h"
#include "net/tls.h"

namespace trireme::net {

struct CertificateInfo;

struct ServerOptions {
  std::string address = "127.0.0.1";  ///< IPv4, IPv6, or "::" for both.
  uint16_t port = 0;                  ///< 0: any free port; see Server::port.
  std::optional<TlsServerOptions> tls;
  /// With it, TLS sessions resume across a restart, until it or one of the TLS files changes. Its holder can act as any
  /// client. Called once a second at most, on an event loop. Null or empty: sessions do not resume.
  std::function<std::string()> ticket_secret;
  int workers = 4;  ///< Threads that run handlers.
  /// The most event loops. A further one starts when each that runs has `connections_per_loop` connections.
  int loops = 1;
  size_t connections_per_loop = 16;
  /// Whether the handler answers a request within microseconds and without waiting. The event loop then calls the
  /// handler itself, which spares two changes of threads. Null: there are no such requests.
  std::function<bool(const Request& request)> is_quick;
  /// Such requests have workers of their own, so that they do not queue behind the others. May be null.
  std::function<bool(const Request& request)> is_urgent;
  /// Told on its event loop of each connection whose client certificate was verified, before its first request, and
  /// again with null when it has ended. `address` is Peer::address. May be null.
  std::function<void(const std::string& address, const CertificateInfo* certificate)> on_client_certificate;
  /// The authority of proxies, besides that of clients. Its certificates never reach Peer. Empty: none.
  std::string proxy_ca_file;
  /// As `on_client_certificate`, for a certificate of that authority; the name is empty when the connection has ended.
  std::function<void(const std::string& address, const std::string& common_name)> on_proxy_certificate;
  size_t max_body_bytes = 3 * 1024 * 1024;  ///< Larger bodies are answered 413.
  size_t max_header_bytes = 64 * 1024;
  /// For all requests that are arriving, and for large ones until they are answered (net/request_budget.h). The server
  /// raises it to what its largest request needs.
  size_t max_buffered_bytes = 8 * 1024 * 1024;
  size_t max_connections = 20'000;
  /// Connections that have not shown credentials (Exchange::note_authenticated). A further one replaces the oldest.
  size_t max_anonymous_connections = 512;
  uint32_t max_streams = 1000;                         ///< Of one HTTP/2 connection.
  Duration header_timeout = std::chrono::seconds(30);  ///< To receive a request's head, and its body's progress.
  Duration idle_timeout = std::chrono::seconds(120);
};

/// Serves HTTP/1.1 and HTTP/2 (ALPN h2; prior knowledge on plain text) with event loops and a pool of workers.
/// Destruction stops accepting, closes every connection and joins the threads.
class Server {
 public:
  /// `handler` must outlive the server.
  static Result<std::unique_ptr<Server>> start(ServerOptions options, Handler& handler);
  virtual ~Server() = default;
  virtual uint16_t port() const = 0;
  /// Changed TLS files apply to the next request. Without this call they apply within a second.
  virtual void reload_tls_files() = 0;
  /// Stops accepting, closes streams after `grace`, and unanswered requests after twice that or at the cut-off.
  virtual void shutdown(Duration grace) = 0;
};

}  // namespace trireme::net
