#include <fmt/format.h>

#include <algorithm>
#include <array>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>
#include <deque>
#include <functional>
#include <mutex>
#include <optional>
#include <vector>

#include "net/bridge.h"
#include "net/client_connection.h"
#include "net/either_stop.h"
#include "net/http_client.h"
#include "net/https_proxy.h"
#include "net/response_head.h"
#include "net/session.h"
#include "net/shared_connection.h"
#include "net/splice.h"
#include "net/transport.h"

namespace trireme::net {
namespace {

namespace http = boost::beast::http;
using boost::beast::error_code;
using boost::beast::string_view;

constexpr size_t kReadSize = 64 * 1024;

/// `patience`, but ending after `limit` at the latest. Zero is no limit.
Patience at_most(Duration limit, const Patience& patience) {
  const Patience limited = Patience::for_duration(limit, patience.stop);
  return !limited.deadline || (patience.deadline && *patience.deadline < *limited.deadline) ? patience : limited;
}

/// Beast's parser, collecting a head and the bytes of the body that were read since they were last taken.
class ResponseParser final : public http::basic_parser<false> {
 public:
  explicit ResponseParser(bool no_body) {
    eager(true);
    header_limit(kMaxResponseHead);
    body_limit(boost::none);  // counted by the caller
    if (no_body) skip(true);
  }

  int status = 0;
  Headers headers;
  std::string body;

 private:
  void on_request_impl(http::verb, string_view, string_view, int, error_code&) override {}
  void on_response_impl(int code, string_view, int, error_code&) override { status = code; }
  void on_field_impl(http::field, string_view name, string_view value, error_code&) override {
    if (!in_body_) headers.add(std::string(name), std::string(value));
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(http::field, string_view, string_view, error_code&) override {}
#endif
  void on_header_impl(error_code&) override { in_body_ = true; }
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error_code&) override {}
  size_t on_body_impl(string_view part, error_code&) override {
    body.append(part.data(), part.size());
    return part.size();
  }
  void on_chunk_header_impl(std::uint64_t, string_view, error_code&) override {}
  size_t on_chunk_body_impl(std::uint64_t, string_view part, error_code&) override {
    body.append(part.data(), part.size());
    return part.size();
  }
  void on_finish_impl(error_code&) override {}

  bool in_body_ = false;
};

/// Idle connections, the one used last on top. Those of a burst stay a few seconds for the next burst, because a
/// handshake costs as much as ten requests. The pool also knows the connections that are in use.
class Pool {
 public:
  Pool(size_t most, Duration max_idle_time) : most_(most), max_idle_time_(max_idle_time) {}

  std::unique_ptr<ClientConnection> take() {
    for (;;) {
      std::unique_ptr<ClientConnection> connection;
      {
        std::lock_guard lock(mutex_);
        if (!idle_.empty() && std::chrono::steady_clock::now() - idle_.back().since >= max_idle_time_) idle_.clear();
        if (idle_.empty()) return nullptr;
        connection = std::move(idle_.back().connection);
        idle_.pop_back();
      }
      if (connection->reusable()) return connection;
    }
  }

  void give(std::unique_ptr<ClientConnection> connection) {
    if (!connection || !connection->may_be_kept() || most_ == 0) return;
    const auto now = std::chrono::steady_clock::now();
    std::lock_guard lock(mutex_);
    idle_.push_back({std::move(connection), now});
    while (idle_.size() > most_ && (idle_.size() > kMostOfBurst || now - idle_.front().since > kBurstPause)) {
      idle_.pop_front();
    }
  }

  void begin_use(ClientConnection* connection) {
    const std::lock_guard lock(mutex_);
    in_use_.push_back(connection);
  }
  void end_use(ClientConnection* connection) {
    const std::lock_guard lock(mutex_);
    std::erase(in_use_, connection);
  }

  void close_idle() {
    const std::lock_guard lock(mutex_);
    idle_.clear();
  }

  /// Closes the idle connections, and fails the calls that have received nothing for `silence`.
  void abandon_silent(Duration silence) {
    const std::lock_guard lock(mutex_);
    idle_.clear();
    for (ClientConnection* connection : in_use_) connection->abandon_if_silent(silence);
  }

 private:
  static constexpr size_t kMostOfBurst = 256;
  static constexpr std::chrono::seconds kBurstPause{5};
  struct Idle {
    std::unique_ptr<ClientConnection> connection;
    std::chrono::steady_clock::time_point since;
  };

  const size_t most_;
  const Duration max_idle_time_;
  std::mutex mutex_;
  std::deque<Idle> idle_;
  std::vector<ClientConnection*> in_use_;
};

/// One request's exchange on a connection: sends it, then reads the answer piece by piece.
class Call {
 public:
  Call(std::shared_ptr<Pool> pool, std::unique_ptr<ClientConnection> connection, bool no_body)
      : pool_(std::move(pool)), connection_(std::move(connection)), no_body_(no_body) {
    pool_->begin_use(connection_.get());
  }
  /// Returns the connection to the pool if it can serve another request.
  ~Call() {
    pool_->end_use(connection_.get());
    if (request_sent_ && !ended_ && done() && parser_->status != 101 && parser_->keep_alive() && input_.empty())
      pool_->give(std::move(connection_));
  }
  Call(const Call&) = delete;
  Call& operator=(const Call&) = delete;

  /// Sends the request and reads the answer's head. `untouched` tells, after a failure, that not one byte of an answer
  /// arrived.
  Status exchange(OutputQueue& request, const Patience& patience, bool& untouched) {
    untouched = true;
    size_t sent = 0;
    // A server may answer and close before it has read everything: look for its answer before giving up.
    const Status written = connection_->write(request, patience, sent);
    if (!written.ok() && (sent == 0 || written.is(Reason::kTimeout))) return written;
    for (;;) {
      parser_ = std::make_unique<ResponseParser>(no_body_);
      while (!parser_->is_header_done()) {
        const Status status = feed(patience);
        if (received_ > 0) untouched = false;
        if (!status.ok()) return written.ok() ? status : written;
        if (ended_ && !parser_->is_header_done()) return Status::unavailable("connection closed before an answer");
      }
      const bool interim = parser_->status >= 100 && parser_->status < 200 && parser_->status != 101;
      if (!interim) break;
    }
    request_sent_ = written.ok();
    return {};
  }

  /// The next bytes of the body, empty at its end.
  Result<std::string> next(const Patience& patience) {
    while (parser_->body.empty() && !parser_->is_done()) {
      if (ended_) return Status::unavailable("connection closed in the middle of an answer");
      TRY(feed(patience));
    }
    return std::exchange(parser_->body, {});
  }

  /// After a 101: what was received behind the head, and the connection.
  std::string take_rest() { return std::move(input_); }
  ClientConnection& connection() { return *connection_; }

  bool done() const { return parser_->is_done() && parser_->body.empty(); }
  ResponseParser& parser() { return *parser_; }

 private:
  /// Parses what is at hand; reads when that is not enough for a step.
  Status feed(const Patience& patience) {
    // On the stack and not cleared: a connection that waits for a watch's next event has touched none of its pages.
    std::array<char, kReadSize> buffer;
    if (!input_.empty() && !starved_) {
      size_t used = 0;
      const Status status = parse(input_, used);
      input_.erase(0, used);
      return status;
    }
    TRY_ASSIGN(const size_t count, connection_->read(buffer.data(), buffer.size(), patience));
    received_ += count;
    starved_ = false;
    if (count == 0) return end();
    std::string_view bytes(buffer.data(), count);
    size_t used = 0;
    if (input_.empty()) {
      const Status status = parse(bytes, used);
      input_.assign(bytes.substr(used));
      return status;
    }
    input_.append(bytes);
    const Status status = parse(input_, used);
    input_.erase(0, used);
    return status;
  }

  Status parse(std::string_view bytes, size_t& used) {
    error_code error;
    used = parser_->put(boost::asio::const_buffer(bytes.data(), bytes.size()), error);
    starved_ = error == http::error::need_more;
    return error && !starved_ ? malformed(error) : Status();
  }

  Status end() {
    ended_ = true;
    if (!parser_->is_header_done() || !parser_->need_eof()) return {};
    error_code error;
    parser_->put_eof(error);
    return error ? malformed(error) : Status();
  }

  static Status malformed(const error_code& error) {
    return Status::unavailable("malformed answer: " + error.message());
  }

  const std::shared_ptr<Pool> pool_;
  std::unique_ptr<ClientConnection> connection_;
  const bool no_body_;
  std::unique_ptr<ResponseParser> parser_;
  std::string input_;  // received, not parsed
  size_t received_ = 0;
  bool starved_ = false;  // the parser needs more than `input_`
  bool ended_ = false;
  bool request_sent_ = false;
};

class HttpStream final : public ResponseStream {
 public:
  HttpStream(std::unique_ptr<Call> call, size_t bytes_per_second, std::shared_ptr<void> canary)
      : call_(std::move(call)),
        status_(call_->parser().status),
        bytes_per_second_(bytes_per_second),
        canary_(std::move(canary)) {}

  int status() const override { return status_; }
  const Headers& headers() const override { return call_->parser().headers; }
  Result<std::string> read(std::stop_token stop, Duration idle_timeout) override {
    return call_->next(Patience::for_duration(idle_timeout, std::move(stop)));
  }
  Status join(const std::shared_ptr<Exchange>& exchange, std::stop_token stop) override {
    if (status_ != 101) return Status::internal("this stream was not upgraded");
    const EitherStop either(std::move(stop), call_->connection().abandoned());
    return splice(exchange, headers(), call_->connection(), call_->take_rest(), either.token(), bytes_per_second_);
  }
  Status bridge(ClientConnection& other, std::stop_token stop) override {
    if (status_ != 101) return Status::internal("this stream was not upgraded");
    const EitherStop either(std::move(stop), call_->connection().abandoned());
    return net::bridge(call_->connection(), call_->take_rest(), other, either.token());
  }

 private:
  const std::unique_ptr<Call> call_;
  const int status_;
  const size_t bytes_per_second_;
  const std::shared_ptr<void> canary_;
};

class HttpTransport final : public HttpClient {
 public:
  HttpTransport(HttpTransportOptions options, Endpoint endpoint, std::optional<HttpsProxy> proxy,
                std::unique_ptr<TlsClientContext> tls, Streams streams, Duration ping_interval)
      : options_(std::move(options)),
        endpoint_(std::move(endpoint)),
        proxy_(std::move(proxy)),
        tls_(std::move(tls)),
        ping_interval_(ping_interval),
        pool_(std::make_shared<Pool>(options_.max_idle_connections, ping_interval)) {
    if (streams != Streams::kShared || !tls_) return;
    // Half an interval, because the silence may have begun shortly after the ping was sent.
    shared_.emplace(std::bind_front(&HttpTransport::connect_http2, this), ping_interval,
                    std::bind_front(&Pool::abandon_silent, pool_, ping_interval / 2));
  }

  Result<Response> round_trip(const Request& request, std::stop_token stop) override {
    bool reached = false;
    return round_trip(request, Patience::for_duration(options_.timeout, std::move(stop)), reached);
  }
  Result<std::unique_ptr<ResponseStream>> open(const Request& request, std::stop_token stop) override {
    bool reached = false;
    return open(request, Patience::for_duration(options_.timeout, std::move(stop)), reached);
  }

  Result<Response> round_trip(const Request& request, const Patience& patience, bool& reached) override {
    TRY_ASSIGN(const std::unique_ptr<Call> call, send(request, patience, reached));
    Response response;
    while (!call->done()) {
      TRY_ASSIGN(std::string part, call->next(patience));
      if (response.body.size() + part.size() > options_.max_response_bytes) {
        return Status::unavailable("the answer exceeds " + std::to_string(options_.max_response_bytes) + " bytes");
      }
      if (response.body.empty()) {
        response.body = std::move(part);
      } else {
        response.body += part;
      }
    }
    response.status = call->parser().status;
    response.headers = std::move(call->parser().headers);
    return response;
  }

  Result<std::unique_ptr<ResponseStream>> open(const Request& request, const Patience& patience,
                                               bool& reached) override {
    reached = false;
    if (shared_ && request.method == "GET" && request.body.empty() && !request.headers.has("Connection")) {
      TRY(check(request));
      auto stream = shared_->open(http2_fields_of(request), patience, reached);
      if (!stream.ok() || *stream) return stream;
    }
    TRY_ASSIGN(std::unique_ptr<Call> call, send(request, patience, reached));
    // A ping inside an upgraded connection would wait behind input that a command has not read, and end a sound
    // session.
    std::shared_ptr<void> canary = shared_ && call->parser().status == 101 ? shared_->open_canary(patience) : nullptr;
    return std::unique_ptr<ResponseStream>(
        std::make_unique<HttpStream>(std::move(call), options_.upgraded_bytes_per_second, std::move(canary)));
  }

 private:
  /// Sends `request` and waits for the answer's head. `reached`: see HttpClient.
  Result<std::unique_ptr<Call>> send(const Request& request, const Patience& patience, bool& reached) {
    reached = false;
    TRY(check(request));
    const std::string head = head_of(request);
    const SharedBytes body = request.body.empty() ? nullptr : share(request.body);
    // A reused connection may have been closed by the server at the moment of sending, or have gone silent. Then a
    // request that changes nothing is sent once more.
    const bool repeatable = request.method == "GET" || request.method == "HEAD" || request.method == "OPTIONS";
    for (bool fresh = false;; fresh = true) {
      std::unique_ptr<ClientConnection> connection = fresh ? nullptr : pool_->take();
      const bool reused = connection != nullptr;
      if (!reused) {
        TRY_ASSIGN(connection, connect(endpoint_, patience));
      }
      OutputQueue out;
      out.append(head);
      if (body) out.append(body, 0, body->size());
      const size_t total = out.size();
      auto call = std::make_unique<Call>(pool_, std::move(connection), request.method == "HEAD");
      bool untouched = false;
      const Status status =
          call->exchange(out, reused && repeatable ? at_most(2 * ping_interval_, patience) : patience, untouched);
      const bool unsent = out.size() == total;
      reached = !unsent;
      if (status.ok()) return call;
      // Otherwise each idle connection could cost another request its whole timeout.
      if (status.is(Reason::kTimeout)) pool_->close_idle();
      if (!reused || !untouched || !patience.check().ok() || !(repeatable || unsent)) return status;
    }
  }

  Result<std::unique_ptr<ClientConnection>> connect(const Endpoint& endpoint, const Patience& patience) const {
    const Patience limited = at_most(options_.connect_timeout, patience);
    if (options_.connector) return options_.connector(endpoint, tls_.get(), limited);
    return ClientConnection::open(endpoint, tls_.get(), limited, proxy_ ? &*proxy_ : nullptr);
  }

  /// If the server chooses HTTP/1.1, the connection goes to the pool and the result is null.
  Result<std::unique_ptr<ClientConnection>> connect_http2(const Patience& patience) const {
    Endpoint endpoint = endpoint_;
    endpoint.offers_http2 = true;
    TRY_ASSIGN(std::unique_ptr<ClientConnection> connection, connect(endpoint, patience));
    if (connection->stream().protocol() == "h2") return connection;
    pool_->give(std::move(connection));
    return std::unique_ptr<ClientConnection>();
  }

  static Status check(const Request& request) {
    const auto bad = [](char c) { return static_cast<unsigned char>(c) <= ' ' || c == 0x7f; };
    const std::string& target = request.target;
    if (!valid_field(request.method, "") || target.empty() || target.front() != '/' ||
        std::any_of(target.begin(), target.end(), bad)) {
      return Status::bad_request("invalid request line \"" + request.method + " " + target + "\"");
    }
    for (const auto& [name, value] : request.headers) {
      if (!valid_field(name, value)) return Status::bad_request("invalid header field \"" + name + "\"");
    }
    return {};
  }

  Headers http2_fields_of(const Request& request) const {
    Headers fields;
    fields.add(":method", request.method);
    fields.add(":scheme", "https");
    fields.add(":authority",
               request.headers.has("Host") ? std::string(request.headers.get("Host")) : endpoint_.authority);
    fields.add(":path", endpoint_.base_path + request.target);
    for (const auto& [name, value] : request.headers) {
      if (!boost::beast::iequals(name, "Host")) fields.add(name, value);
    }
    return fields;
  }

  std::string head_of(const Request& request) const {
    std::string head = fmt::format("{} {}{} HTTP/1.1\r\n", request.method, endpoint_.base_path, request.target);
    if (!request.headers.has("Host")) head += fmt::format("Host: {}\r\n", endpoint_.authority);
    for (const auto& [name, value] : request.headers) {
      if (boost::beast::iequals(name, "Content-Length") || boost::beast::iequals(name, "Transfer-Encoding")) continue;
      head.append(name).append(": ").append(value).append("\r\n");
    }
    const bool announces =
        !request.body.empty() || request.method == "POST" || request.method == "PUT" || request.method == "PATCH";
    if (announces) head += fmt::format("Content-Length: {}\r\n", request.body.size());
    head += "\r\n";
    return head;
  }

  const HttpTransportOptions options_;
  const Endpoint endpoint_;
  const std::optional<HttpsProxy> proxy_;
  const std::unique_ptr<TlsClientContext> tls_;
  const Duration ping_interval_;
  const std::shared_ptr<Pool> pool_;  // streams give their connections back, perhaps after the transport is gone
  std::optional<SharedConnection> shared_;
};

}  // namespace

Result<std::unique_ptr<HttpClient>> HttpClient::create(HttpTransportOptions options, Streams streams,
                                                       Duration ping_interval) {
  TRY_ASSIGN(Endpoint endpoint, parse_base_url(options.base_url));
  std::unique_ptr<TlsClientContext> tls;
  if (endpoint.tls) {
    TRY_ASSIGN(tls, TlsClientContext::create(options.tls));
  }
  std::optional<HttpsProxy> proxy;
  if (!options.proxy_url.empty()) {
    auto named = parse_proxy(options.proxy_url);
    if (!named.ok()) return Status::bad_request("proxy-url is not of the form http://[USER:PASSWORD@]HOST:PORT");
    proxy = std::move(*named);
  } else if (options.use_proxy) {
    TRY_ASSIGN(proxy, proxy_from_environment(endpoint));
  }
  return std::unique_ptr<HttpClient>(std::make_unique<HttpTransport>(
      std::move(options), std::move(endpoint), std::move(proxy), std::move(tls), streams, ping_interval));
}

Result<std::unique_ptr<Transport>> http_transport(HttpTransportOptions options) {
  TRY_ASSIGN(std::unique_ptr<HttpClient> client,
             HttpClient::create(std::move(options), HttpClient::Streams::kSeparate));
  return std::unique_ptr<Transport>(std::move(client));
}

Response parse_response_head(std::string_view bytes) {
  ResponseParser parser(/*no_body=*/true);
  error_code ignored;
  // The parser reports no field before the head's end, so one is added after the last whole line.
  const std::string head = std::string(bytes.substr(0, bytes.rfind("\r\n"))) + "\r\n\r\n";
  parser.put(boost::asio::buffer(head), ignored);
  return {.status = parser.status, .headers = std::move(parser.headers)};
}

}  // namespace trireme::net
