#include "net/tls_context.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <sys/socket.h>
#include <sys/stat.h>

#include <cerrno>
#include <cstdint>
#include <cstring>
#include <iterator>

#include "base/log.h"
#include "base/whole_file.h"
#include "net/certificate_info.h"
#include "net/openssl_util.h"
#include "net/tls_resumption.h"
#include "net/trust.h"

namespace trireme::net {
namespace {

constexpr unsigned char kProtocols[] = "\x02h2\x08http/1.1";  // the server's preference
constexpr unsigned char kClientProtocols[] = "\x08http/1.1";

// --- OpenSSL's own socket BIO raises SIGPIPE when the peer has gone; this one does not.

/// A flag of this BIO alone: more will be written at once.
constexpr int kMoreFollows = 0x10000;

int descriptor_of(BIO* bio) { return static_cast<int>(reinterpret_cast<intptr_t>(BIO_get_data(bio))); }

/// What a BIO returns, with the retry flag that makes OpenSSL say "want read" or "want write".
int transferred(BIO* bio, ssize_t count, int retry_flag) {
  BIO_clear_retry_flags(bio);
  if (count >= 0) return static_cast<int>(count);
  if (errno == EAGAIN || errno == EWOULDBLOCK || errno == EINTR)
    BIO_set_flags(bio, retry_flag | BIO_FLAGS_SHOULD_RETRY);
  return -1;
}

int socket_write(BIO* bio, const char* data, int size) {
  errno = 0;
  const int flags = MSG_NOSIGNAL | (BIO_test_flags(bio, kMoreFollows) != 0 ? MSG_MORE : 0);
  return transferred(bio, ::send(descriptor_of(bio), data, static_cast<size_t>(size), flags), BIO_FLAGS_WRITE);
}

int socket_read(BIO* bio, char* data, int size) {
  errno = 0;
  const ssize_t count = ::recv(descriptor_of(bio), data, static_cast<size_t>(size), 0);
  if (count == 0) BIO_set_flags(bio, BIO_FLAGS_IN_EOF);
  return transferred(bio, count, BIO_FLAGS_READ);
}

long socket_control(BIO* bio, int command, long, void*) {  // NOLINT: OpenSSL's types
  switch (command) {
    case BIO_CTRL_FLUSH:
      return 1;
    case BIO_CTRL_EOF:
      return BIO_test_flags(bio, BIO_FLAGS_IN_EOF) != 0 ? 1 : 0;
    default:
      return 0;
  }
}

const BIO_METHOD* socket_method() {
  static const BIO_METHOD* const kMethod = [] {
    BIO_METHOD* made = BIO_meth_new(BIO_get_new_index() | BIO_TYPE_SOURCE_SINK, "socket without signals");
    BIO_meth_set_write(made, socket_write);
    BIO_meth_set_read(made, socket_read);
    BIO_meth_set_ctrl(made, socket_control);
    return made;
  }();
  return kMethod;
}

/// A session over `descriptor`; null when out of memory.
SslPtr new_session(SSL_CTX* context, int descriptor) {
  SslPtr tls(SSL_new(context));
  BIO* bio = BIO_new(socket_method());
  if (!tls || bio == nullptr) {
    BIO_free(bio);
    return nullptr;
  }
  BIO_set_data(bio, reinterpret_cast<void*>(static_cast<intptr_t>(descriptor)));
  BIO_set_init(bio, 1);
  SSL_set_bio(tls.get(), bio, bio);
  return tls;
}

/// Leaf, intermediates and key.
Status use_certificate(SSL_CTX* context, std::string_view certificate_pem, std::string_view key_pem) {
  TRY_ASSIGN(const std::vector<CertificatePtr> chain, certificates_from_pem(certificate_pem));
  TRY_ASSIGN(const KeyPtr key, private_key_from_pem(key_pem));
  if (SSL_CTX_use_certificate(context, chain.front().get()) != 1 || SSL_CTX_use_PrivateKey(context, key.get()) != 1) {
    return openssl_status(Reason::kBadRequest, "certificate and key do not fit");
  }
  for (size_t i = 1; i < chain.size(); ++i) {
    if (SSL_CTX_add1_chain_cert(context, chain[i].get()) != 1) {
      return openssl_status(Reason::kBadRequest, "cannot use certificate chain");
    }
  }
  return {};
}

/// OpenSSL completes a client's lone certificate from its trust store. The server has the root anyway, and would spend
/// time on decoding it.
void leave_out_root(SSL_CTX* client) {
  STACK_OF(X509)* chain = nullptr;
  if (SSL_CTX_get0_certificate(client) == nullptr || SSL_CTX_get0_chain_certs(client, &chain) != 1 || chain != nullptr)
    return;
  SSL_CTX_build_cert_chain(client, SSL_BUILD_CHAIN_FLAG_NO_ROOT | SSL_BUILD_CHAIN_FLAG_IGNORE_ERROR);
  ERR_clear_error();
}

SslContextPtr new_context(const SSL_METHOD* method) {
  SslContextPtr context(SSL_CTX_new(method));
  if (!context) return context;
  SSL_CTX_set_min_proto_version(context.get(), TLS1_2_VERSION);
  SSL_CTX_set_options(
      context.get(), SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_COMPRESSION | SSL_OP_IGNORE_UNEXPECTED_EOF | SSL_OP_NO_TICKET);
  // An idle connection gives its record buffers back (34 KiB of them).
  SSL_CTX_set_mode(context.get(),
                   SSL_MODE_RELEASE_BUFFERS | SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
  SSL_CTX_set_read_ahead(context.get(), 1);  // a record takes one system call, not two
  SSL_CTX_set_session_cache_mode(context.get(), SSL_SESS_CACHE_OFF);
  return context;
}

int select_protocol(SSL*, const unsigned char** out, unsigned char* out_size, const unsigned char* offered,
                    unsigned offered_size, void*) {
  unsigned char* chosen = nullptr;
  if (SSL_select_next_proto(&chosen, out_size, kProtocols, sizeof kProtocols - 1, offered, offered_size) !=
      OPENSSL_NPN_NEGOTIATED) {
    return SSL_TLSEXT_ERR_NOACK;
  }
  *out = chosen;
  return SSL_TLSEXT_ERR_OK;
}

SSL* session_of(X509_STORE_CTX* verification) {
  return static_cast<SSL*>(X509_STORE_CTX_get_ex_data(verification, SSL_get_ex_data_X509_STORE_CTX_idx()));
}

/// Lets the handshake go on with any certificate. The connection verifies it (SocketStream::verify_peer), now and
/// whenever the outcome may change, and answers a rejected one with 401 as upstream does, not with an alert.
int defer_verification(X509_STORE_CTX* context, void*) {
  // A ticket holds no intermediate certificates, so a client that needs some could not be verified again.
  if (sk_X509_num(X509_STORE_CTX_get0_untrusted(context)) == 1) grant_ticket(session_of(context));
  return 1;
}

/// Makes the server ask clients for a certificate of the authorities in `file`, and returns those.
Result<StorePtr> ask_for_certificates(SSL_CTX* context, const std::string& file) {
  if (file.empty()) return StorePtr();
  TRY_ASSIGN(const std::string authorities, read_whole_file(file));
  TRY_ASSIGN(const std::vector<CertificatePtr> certificates, certificates_from_pem(authorities));
  // Their names tell a client that has several certificates which one to show.
  for (const CertificatePtr& certificate : certificates) SSL_CTX_add_client_CA(context, certificate.get());
  SSL_CTX_set_verify(context, SSL_VERIFY_PEER, nullptr);
  SSL_CTX_set_cert_verify_callback(context, defer_verification, nullptr);
  return trust_store(authorities);
}

Result<SslContextPtr> server_context(const TlsServerOptions& options) {
  SslContextPtr context = new_context(TLS_server_method());
  if (!context) return openssl_status(Reason::kInternalError, "cannot create TLS context");
  TRY_ASSIGN(const std::string certificate, read_whole_file(options.certificate_file));
  TRY_ASSIGN(const std::string key, read_whole_file(options.key_file));
  TRY(use_certificate(context.get(), certificate, key).with_context(options.certificate_file));
  SSL_CTX_set_num_tickets(context.get(), 0);
  // The cheapest first, as Go's servers choose; clients without instructions for AES still get ChaCha20.
  SSL_CTX_set_options(context.get(), SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
  SSL_CTX_set_ciphersuites(context.get(), "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256");
  TRY(apply_policy(options.policy, context.get()));
  if (!options.policy.disable_http2) SSL_CTX_set_alpn_select_cb(context.get(), select_protocol, nullptr);
  return context;
}

/// Belongs to a client's session, which frees it.
struct ServerCheck {
  std::string host;
  std::function<Status(const CertificateInfo&)> custom;  ///< See TlsClientOptions::check_server.
  Status verdict;
};

int server_check_index() {
  static const int kIndex = SSL_get_ex_new_index(
      0, nullptr, nullptr, nullptr,
      [](void*, void* check, CRYPTO_EX_DATA*, int, long, void*) { delete static_cast<ServerCheck*>(check); });
  return kIndex;
}

/// Replaces OpenSSL's verification in a client's handshake.
int verify_server(X509_STORE_CTX* context, void*) {
  SSL* tls = session_of(context);
  auto* check = static_cast<ServerCheck*>(SSL_get_ex_data(tls, server_check_index()));
  std::vector<X509*> presented = {X509_STORE_CTX_get0_cert(context)};
  const STACK_OF(X509)* sent = X509_STORE_CTX_get0_untrusted(context);
  for (int i = 1; i < sk_X509_num(sent); ++i) presented.push_back(sk_X509_value(sent, i));
  ChainDemands demands{CertificateUse::kServer, std::chrono::system_clock::now()};
  if (!check->custom) demands.host = check->host;
  const auto expiry = verify_chain(presented, X509_STORE_CTX_get0_store(context), demands);
  check->verdict = expiry.status();
  if (expiry.ok() && check->custom) check->verdict = check->custom(describe_certificate(presented.front()));
  if (check->verdict.ok()) {
    note_verified_server(tls, check->host, *expiry);
    return 1;
  }
  X509_STORE_CTX_set_error(context, X509_V_ERR_CERT_REJECTED);
  return 0;
}

}  // namespace

Status server_verdict(const ssl_st* tls) {
  const auto* check = static_cast<const ServerCheck*>(SSL_get_ex_data(tls, server_check_index()));
  return check != nullptr ? check->verdict : Status();
}

void announce_more(ssl_st* tls, bool more) {
  BIO* bio = SSL_get_wbio(tls);
  if (more) {
    BIO_set_flags(bio, kMoreFollows);
  } else {
    BIO_clear_flags(bio, kMoreFollows);
  }
}

bool TlsServerContext::Stamp::operator==(const Stamp& other) const {
  return modified.tv_sec == other.modified.tv_sec && modified.tv_nsec == other.modified.tv_nsec && size == other.size &&
         inode == other.inode;
}

Result<std::unique_ptr<TlsServerContext>> TlsServerContext::load(TlsServerOptions options, std::string proxy_ca_file,
                                                                 std::function<std::string()> ticket_secret) {
  std::unique_ptr<TlsServerContext> result(new TlsServerContext(std::move(options), std::move(proxy_ca_file)));
  result->loaded_ = result->stamps();
  if (ticket_secret) result->loaded_secret_ = ticket_secret();
  result->ticket_secret_ = std::move(ticket_secret);
  TRY(result->read_files());
  return result;
}

Result<std::string> TlsServerContext::ticket_key_material() const {
  std::string material = loaded_secret_;
  for (const std::string& path :
       {options_.certificate_file, options_.key_file, options_.client_ca_file, proxy_ca_file_}) {
    if (path.empty()) continue;
    TRY_ASSIGN(const std::string content, read_whole_file(path));
    material += content;
  }
  return material;
}

/// Changes nothing when it fails.
Status TlsServerContext::read_files() {
  TRY_ASSIGN(SslContextPtr context, server_context(options_));
  TRY_ASSIGN(StorePtr clients, ask_for_certificates(context.get(), options_.client_ca_file));
  TRY_ASSIGN(StorePtr proxies, ask_for_certificates(context.get(), proxy_ca_file_));
  if (!loaded_secret_.empty()) {
    TRY_ASSIGN(const std::string material, ticket_key_material());
    TRY(accept_tickets(context.get(), material));
  }
  authorities_ = {std::move(clients), std::move(proxies)};
  ++generation_;
  SSL_CTX_free(context_);
  context_ = context.release();
  return {};
}

TlsServerContext::~TlsServerContext() { SSL_CTX_free(context_); }

TlsServerContext::Stamps TlsServerContext::stamps() const {
  Stamps stamps;
  size_t i = 0;
  for (const std::string* path :
       {&options_.certificate_file, &options_.key_file, &options_.client_ca_file, &proxy_ca_file_}) {
    struct stat file {};
    if (!path->empty() && ::stat(path->c_str(), &file) == 0) {
      stamps[i] = {file.st_mtim, static_cast<long long>(file.st_size), static_cast<unsigned long long>(file.st_ino)};
    }
    ++i;
  }
  return stamps;
}

void TlsServerContext::reload_if_due() {
  if (std::chrono::steady_clock::now() >= next_look_.load()) reload_if_changed();
}

void TlsServerContext::reload_if_changed() {
  const std::lock_guard lock(mutex_);
  next_look_ = std::chrono::steady_clock::now() + std::chrono::seconds(1);
  const Stamps present = stamps();
  std::string secret = ticket_secret_ ? ticket_secret_() : std::string();
  if (present == loaded_ && secret == loaded_secret_) return;
  loaded_secret_ = std::move(secret);
  // Remembered even when loading fails: half-written files change again when they are whole.
  loaded_ = present;
  if (const Status read = read_files(); !read.ok()) {
    log::warning("Cannot load changed TLS files, serving with the old ones",
                 {{"certificate", options_.certificate_file}, {"error", read}});
    return;
  }
  log::info("Reloaded TLS files", {{"certificate", options_.certificate_file}});
}

uint64_t TlsServerContext::generation() {
  reload_if_due();
  return generation_;
}

TlsServerContext::Authorities TlsServerContext::authorities() const {
  const std::lock_guard lock(mutex_);
  return authorities_;
}

ssl_st* TlsServerContext::accept(int descriptor) {
  reload_if_due();
  const std::lock_guard lock(mutex_);
  SslPtr tls = new_session(context_, descriptor);
  if (!tls) return nullptr;
  SSL_set_accept_state(tls.get());
  return tls.release();
}

Result<std::unique_ptr<TlsClientContext>> TlsClientContext::create(TlsClientOptions options) {
  std::unique_ptr<TlsClientContext> result(new TlsClientContext(std::move(options)));
  const TlsClientOptions& given = result->options_;
  SslContextPtr context = new_context(TLS_client_method());
  if (!context) return openssl_status(Reason::kInternalError, "cannot create TLS context");
  if (!given.certificate_pem.empty() || !given.key_pem.empty()) {
    TRY(use_certificate(context.get(), given.certificate_pem, given.key_pem).with_context("client certificate"));
    keep_tickets(context.get());
  }
  if (given.insecure_skip_verify) {
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_NONE, nullptr);
  } else {
    SSL_CTX_set_verify(context.get(), SSL_VERIFY_PEER, nullptr);
    SSL_CTX_set_cert_verify_callback(context.get(), verify_server, nullptr);
    Result<StorePtr> store = client_trust_store(given.ca_pem);
    if (!store.ok()) return store.status().with_context("certificate authority");
    SSL_CTX_set_cert_store(context.get(), std::move(store).value().release());
  }
  leave_out_root(context.get());
  SSL_CTX_set_alpn_protos(context.get(), kClientProtocols, sizeof kClientProtocols - 1);
  result->context_ = context.release();
  return result;
}

TlsClientContext::~TlsClientContext() { SSL_CTX_free(context_); }

Result<ssl_st*> TlsClientContext::connect(int descriptor, const std::string& host, bool offers_http2) const {
  SslPtr tls = new_session(context_, descriptor);
  if (!tls) return openssl_status(Reason::kInternalError, "TLS session");
  const std::string& name = options_.server_name.empty() ? host : options_.server_name;
  in6_addr address;
  const bool is_address =
      inet_pton(AF_INET, name.c_str(), &address) == 1 || inet_pton(AF_INET6, name.c_str(), &address) == 1;
  // SNI has no final dot (RFC 6066, section 3), and Go's servers refuse one.
  const std::string indicated = name.substr(0, name.find_last_not_of('.') + 1);
  if (!is_address) SSL_set_tlsext_host_name(tls.get(), indicated.c_str());
  auto* check = new ServerCheck{name, options_.check_server, {}};
  if (SSL_set_ex_data(tls.get(), server_check_index(), check) != 1) {
    delete check;
    return openssl_status(Reason::kInternalError, "TLS session");
  }
  if (offers_http2) SSL_set_alpn_protos(tls.get(), kProtocols, sizeof kProtocols - 1);
  offer_ticket(tls.get(), name);
  SSL_set_connect_state(tls.get());
  return tls.release();
}

void keep_openssl_at_exit() { OPENSSL_init_crypto(OPENSSL_INIT_NO_ATEXIT, nullptr); }

}  // namespace trireme::net
