#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <ctime>
#include <functional>
#include <memory>
#include <mutex>
#include <string>

#include "base/result.h"
#include "net/tls.h"

struct ssl_ctx_st;     // OpenSSL's SSL_CTX
struct x509_store_st;  // OpenSSL's X509_STORE
struct ssl_st;         // OpenSSL's SSL

/// TLS settings of this folder's server and client: TLS 1.2 and newer, no renegotiation.
namespace trireme::net {

/// A server's certificate and trust, read again when the files change. Thread-safe.
class TlsServerContext {
 public:
  static Result<std::unique_ptr<TlsServerContext>> load(TlsServerOptions options, std::string proxy_ca_file = {},
                                                        std::function<std::string()> ticket_secret = nullptr);
  ~TlsServerContext();
  TlsServerContext(const TlsServerContext&) = delete;
  TlsServerContext& operator=(const TlsServerContext&) = delete;

  /// A session for a new connection, with the files' present content. The caller owns it; null when out of memory.
  /// Files are looked at once a second at most. A change that cannot be loaded is logged, and the old content serves
  /// on.
  ssl_st* accept(int descriptor);
  /// Changes whenever the files have been read again. Looks at the files as `accept` does.
  uint64_t generation();
  /// Looks at the files now, however recent the last look was.
  void reload_if_changed();
  /// Each is null without its file.
  struct Authorities {
    std::shared_ptr<x509_store_st> clients;
    std::shared_ptr<x509_store_st> proxies;
  };
  Authorities authorities() const;

 private:
  struct Stamp {
    timespec modified{};
    long long size = 0;            // NOLINT: off_t's range
    unsigned long long inode = 0;  // NOLINT: ino_t's range
    bool operator==(const Stamp& other) const;
  };
  using Stamps = std::array<Stamp, 4>;

  TlsServerContext(TlsServerOptions options, std::string proxy_ca_file)
      : options_(std::move(options)), proxy_ca_file_(std::move(proxy_ca_file)) {}
  Status read_files();
  /// Differs after every renewal and rotation.
  Result<std::string> ticket_key_material() const;
  Stamps stamps() const;
  void reload_if_due();

  const TlsServerOptions options_;
  const std::string proxy_ca_file_;
  std::function<std::string()> ticket_secret_;  ///< See ServerOptions.
  std::atomic<uint64_t> generation_ = 0;
  std::atomic<std::chrono::steady_clock::time_point> next_look_{};
  mutable std::mutex mutex_;  ///< Guards the rest.
  Authorities authorities_;
  ssl_ctx_st* context_ = nullptr;
  Stamps loaded_{};
  std::string loaded_secret_;
};

/// A client's trust and certificate; shared by its connections. Thread-safe.
class TlsClientContext {
 public:
  static Result<std::unique_ptr<TlsClientContext>> create(TlsClientOptions options);
  ~TlsClientContext();
  TlsClientContext(const TlsClientContext&) = delete;
  TlsClientContext& operator=(const TlsClientContext&) = delete;

  /// A session that accepts only a certificate for `host` (a name or an address), unless the options say otherwise.
  Result<ssl_st*> connect(int descriptor, const std::string& host, bool offers_http2) const;

 private:
  explicit TlsClientContext(TlsClientOptions options) : options_(std::move(options)) {}

  const TlsClientOptions options_;
  ssl_ctx_st* context_ = nullptr;
};

/// Why a client's session has refused the server's certificate. OK if it has not, and for a server's session.
Status server_verdict(const ssl_st* tls);

/// Tells a session of either side whether more bytes will be written right after the next ones, so that the kernel
/// need not send them alone.
void announce_more(ssl_st* tls, bool more);

/// Call before any other use of OpenSSL. Its handler at exit would free what gRPC's threads may still use.
void keep_openssl_at_exit();

}  // namespace trireme::net
