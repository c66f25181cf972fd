#include <fmt/format.h>

#include <algorithm>
#include <boost/beast/http/basic_parser.hpp>
#include <boost/beast/http/error.hpp>
#include <boost/version.hpp>
#include <cctype>
#include <optional>

#include "base/text.h"
#include "net/incoming_request.h"
#include "net/session.h"
#include "net/websocket_frames.h"

namespace trireme::net {
namespace {

namespace http = boost::beast::http;
using boost::beast::error_code;
using boost::beast::string_view;

// While a request is answered, this much of the pipelined rest is read ahead; it also bounds what is kept.
constexpr size_t kReadAhead = 16 * 1024;
// The most one chunk of a streamed body holds, so that a slow reader's connection keeps little in its own queue.
constexpr size_t kMostChunk = 256 * 1024;

/// Beast's parser, filling a Request.
class RequestParser final : public http::basic_parser<true> {
 public:
  explicit RequestParser(SessionHost& host) : incoming(host, 0) {
    eager(true);
    header_limit(static_cast<std::uint32_t>(std::min<size_t>(host.options().max_header_bytes, UINT32_MAX)));
    body_limit(host.options().max_body_bytes);
  }

  IncomingRequest incoming;
  int version = 11;
  bool has_transfer_encoding = false;
  bool expects_continue = false;
  size_t hosts = 0;

 private:
  void on_request_impl(http::verb, string_view method, string_view target, int parsed_version, error_code&) override {
    if (Request* request = incoming.grow_head(method.size() + target.size())) {
      request->method.assign(method.data(), method.size());
      request->target.assign(target.data(), target.size());
    }
    version = parsed_version;
  }
  void on_response_impl(int, string_view, int, error_code&) override {}
  void on_field_impl(http::field name, string_view name_text, string_view value, error_code&) override {
    if (in_body_) return;  // trailers must not pose as headers
    if (name == http::field::transfer_encoding) has_transfer_encoding = true;
    if (name == http::field::expect && boost::beast::iequals(value, "100-continue")) expects_continue = true;
    if (name == http::field::host) ++hosts;
    if (Request* request = incoming.grow_head(name_text.size() + value.size())) {
      request->headers.add(std::string(name_text), std::string(value));
    }
  }
#if BOOST_VERSION >= 109000
  void on_trailer_field_impl(http::field, string_view, string_view, error_code&) override {}
#endif
  void on_header_impl(error_code&) override { in_body_ = true; }
  void on_body_init_impl(const boost::optional<std::uint64_t>&, error_code&) override {}
  size_t on_body_impl(string_view part, error_code&) override {
    incoming.append_body({part.data(), part.size()});
    return part.size();
  }
  void on_chunk_header_impl(std::uint64_t, string_view, error_code&) override {}
  size_t on_chunk_body_impl(std::uint64_t, string_view part, error_code&) override {
    incoming.append_body({part.data(), part.size()});
    return part.size();
  }
  void on_finish_impl(error_code&) override {}

  bool in_body_ = false;
};

/// The status that tells a client what was wrong with its bytes.
int status_of(const error_code& error) {
  if (error == http::error::header_limit || error == http::error::buffer_overflow) return 431;
  if (error == http::error::body_limit) return 413;
  if (error == http::error::bad_version) return 505;
  return 400;
}

/// One connection speaking HTTP/1.x: a request at a time, pipelined ones wait in `input_`.
class Http1Session final : public Session {
 public:
  explicit Http1Session(SessionHost& host) : host_(host) {}

  void receive(std::string_view bytes) override {
    look_for_close_frame(bytes);
    if (closing_) return;  // lingering: nothing more is served
    if (upgraded_) return exchange_->deliver(bytes);
    if (input_.empty()) {
      bytes.remove_prefix(parse(bytes));
      input_.assign(bytes);
    } else {
      input_.append(bytes);
      parse_input();
    }
    if (parser_) parser_->incoming.hold(input_.size());
  }

  void receive_end() override {
    input_ended_ = true;
    if (!exchange_) {
      closing_ = true;
      return;
    }
    if (upgraded_) return exchange_->deliver({});
    // A client may half-close after its request; one that is being streamed to has gone.
    if (streaming_ || exchange_->follows_client()) broken_ = true;
  }

  void wake(int32_t) override {
    if (parser_) {
      advance();
      parse_input();
    }
    if (!exchange_) return;
    exchange_->acknowledge_wake();
    const bool left_alone = input_ended_ && !upgraded_ && exchange_->follows_client();
    if (left_alone || exchange_->available(0).aborted) broken_ = true;
  }

  void produce(OutputQueue& out, size_t target) override {
    if (!preamble_.empty()) {
      out.append(preamble_);
      preamble_.clear();
    }
    while (exchange_ && !broken_ && out.size() < target) {
      if (!head_sent_ && !produce_head(out)) return;
      if (!produce_body(out, target)) return;
      finish_exchange();
      parse_input();
      if (!preamble_.empty()) {
        out.append(preamble_);
        preamble_.clear();
      }
    }
  }

  bool wants_input() const override {
    if (parser_ && parser_->incoming.screening()) return false;
    return upgraded_ ? exchange_->wants_input() : !exchange_ || input_.size() < kReadAhead;
  }
  Waiting waiting() const override {
    if (was_upgraded_) return Waiting::kFollowing;
    if (exchange_) return exchange_->follows_client() ? Waiting::kFollowing : Waiting::kAnswering;
    return parser_ || !input_.empty() ? Waiting::kReceiving : Waiting::kIdle;
  }
  uint64_t progress() const override { return progress_; }
  bool finished() const override { return closing_ && !exchange_; }
  bool awaits_close_frame() const override { return frames_ && !last_request_ && !input_ended_; }
  bool broken() const override { return broken_; }
  bool owes_answer() const override { return exchange_ && !exchange_->answered(); }

  void shut_down() override {
    last_request_ = true;
    if (!exchange_ && !parser_ && input_.empty()) closing_ = true;
  }

  void disconnect() override {
    upgraded_ = false;
    if (exchange_) exchange_->close();
    exchange_.reset();
    parser_.reset();
    closing_ = true;
  }

 private:
  void look_for_close_frame(std::string_view bytes) {
    bool is_found = false;
    if (frames_)
      frames_->take(
          bytes, [&](uint8_t opcode, std::string_view) { is_found |= opcode == kClose; }, nullptr);
    if (is_found) frames_.reset();
  }

  void parse_input() {
    if (input_.empty() || exchange_ || closing_) return;
    input_.erase(0, parse(input_));
    if (input_.empty() || closing_) std::string().swap(input_);
  }

  /// Parses requests until one is complete (and dispatched) or bytes are missing; returns how many bytes were used.
  size_t parse(std::string_view bytes) {
    size_t used = 0;
    while (!exchange_ && !closing_ && used < bytes.size()) {
      if (parser_ && parser_->is_done()) break;  // It waits for its screening.
      if (!parser_) {
        // Empty lines before a request are to be ignored (RFC 9112, 2.2).
        while (used < bytes.size() && (bytes[used] == '\r' || bytes[used] == '\n')) ++used;
        if (used == bytes.size()) break;
        parser_.emplace(host_);
        ++progress_;
      }
      const bool head_was_done = parser_->is_header_done();
      error_code error;
      const size_t count = parser_->put(boost::asio::const_buffer(bytes.data() + used, bytes.size() - used), error);
      used += count;
      if (error && error != http::error::need_more) {
        refuse(status_of(error));
        return bytes.size();
      }
      if (parser_->is_header_done()) {
        if (head_was_done) ++progress_;
        if (!head_was_done && !check_head(bytes.size() == used)) return bytes.size();
      }
      advance();
      if (closing_) return bytes.size();
      if (parser_ && (error || count == 0)) break;
    }
    return used;
  }

  /// After the head: refuses what Beast lets pass but must not be guessed at, and answers Expect.
  bool check_head(bool body_is_missing) {
    ++progress_;
    RequestParser& parser = *parser_;
    if ((parser.has_transfer_encoding && (!parser.chunked() || parser.version < 11)) ||
        (parser.version >= 11 && parser.hosts != 1) || parser.hosts > 1) {
      refuse(400);
      return false;
    }
    owes_continue_ = parser.expects_continue && parser.version >= 11 && body_is_missing && !parser.is_done();
    parser.incoming.end_head(parser.content_length().value_or(0));
    return true;
  }

  /// Acts on the state of the request that is arriving.
  void advance() {
    if (auto refused = parser_->incoming.poll()) {
      // The rest of the request is not parsed, so the connection ends with the answer.
      begin_answer(std::move(refused));
      keep_alive_ = false;
      closing_ = true;
      std::string().swap(input_);
      return;
    }
    if (parser_->incoming.screening()) return;
    if (std::exchange(owes_continue_, false)) preamble_ += "HTTP/1.1 100 Continue\r\n\r\n";
    if (!parser_->is_done()) return;
    begin_answer(parser_->incoming.finish());
    if (version_ >= 11 && exchange_->request().headers.has("Upgrade")) exchange_->allow_upgrade();
    host_.dispatch(exchange_);
  }

  void begin_answer(std::shared_ptr<ServerExchange> exchange) {
    keep_alive_ = parser_->is_header_done() && parser_->keep_alive() && !last_request_;
    version_ = parser_->version;
    parser_.reset();
    exchange_ = std::move(exchange);
    head_request_ = exchange_->request().method == "HEAD";
    head_sent_ = streaming_ = chunked_ = false;
  }

  /// Answers in the server's own name and closes.
  void refuse(int status) {
    const Response answer = refusal(status, host_.options());
    preamble_ += fmt::format(
        "HTTP/1.1 {} {}\r\nDate: {}\r\nContent-Type: {}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{}", status,
        reason_phrase(status), http_date(), answer.headers.get("Content-Type"), answer.body.size(), answer.body);
    parser_.reset();
    std::string().swap(input_);
    closing_ = true;
  }

  bool produce_head(OutputQueue& out) {
    const auto head = exchange_->take_head();
    if (!head) return false;
    head_sent_ = true;
    if (head->status == 101) return produce_upgrade(*head, out);
    streaming_ = !head->length;
    if (streaming_ && input_ended_) {
      broken_ = true;
      return false;
    }
    const bool bodiless = head->status == 204 || head->status == 304 || head->status < 200;
    no_body_ = bodiless || head_request_;
    keep_alive_ = keep_alive_ && !last_request_ && !input_ended_ && !head->headers.has("Connection");
    std::string text;
    text.reserve(256);
    fmt::format_to(std::back_inserter(text), "HTTP/1.1 {} {}\r\n", head->status, reason_phrase(head->status));
    for (const auto& [name, value] : head->headers) {
      if (!valid_field(name, value) || is_framing(name, head_request_)) continue;
      text.append(name).append(": ").append(value).append("\r\n");
    }
    if (!head->headers.has("Date")) text.append("Date: ").append(http_date()).append("\r\n");
    if (head->length && !bodiless) {
      // A HEAD answer announces the length a GET would have, which its handler may know better than we do.
      if (!head_request_ || !head->headers.has("Content-Length")) {
        fmt::format_to(std::back_inserter(text), "Content-Length: {}\r\n", *head->length);
      }
    } else if (streaming_ && !bodiless) {
      chunked_ = version_ >= 11;
      if (chunked_) {
        text += "Transfer-Encoding: chunked\r\n";
      } else {
        keep_alive_ = false;
      }
    }
    if (!keep_alive_) {
      text += "Connection: close\r\n";
    } else if (version_ < 11) {
      text += "Connection: keep-alive\r\n";
    }
    text += "\r\n";
    out.append(text);
    return true;
  }

  /// The last answer of this connection: what follows is bytes that only the handler and the peer understand.
  bool produce_upgrade(const ServerExchange::Head& head, OutputQueue& out) {
    std::string text = "HTTP/1.1 101 Switching Protocols\r\n";
    for (const auto& [name, value] : head.headers) {
      if (valid_field(name, value)) text.append(name).append(": ").append(value).append("\r\n");
    }
    out.append(text + "\r\n");
    upgraded_ = was_upgraded_ = true;
    no_body_ = keep_alive_ = false;
    // What the peer sent ahead of the answer belongs to the new protocol.
    const std::string early = std::move(input_);
    std::string().swap(input_);
    if (same_ignoring_case(head.headers.get("Upgrade"), "websocket")) frames_ = std::make_unique<FrameReader>();
    look_for_close_frame(early);
    if (!early.empty()) exchange_->deliver(early);
    if (input_ended_) exchange_->deliver({});
    return true;
  }

  /// Fields that this session writes itself.
  static bool is_framing(std::string_view name, bool head_request) {
    const auto is = [&](std::string_view other) {
      return boost::beast::iequals({name.data(), name.size()}, {other.data(), other.size()});
    };
    return is("Transfer-Encoding") || is("Connection") || is("Keep-Alive") || (is("Content-Length") && !head_request);
  }

  /// True when the body is complete.
  bool produce_body(OutputQueue& out, size_t target) {
    for (;;) {
      if (out.size() >= target) return false;
      const auto part = exchange_->available(kMostChunk);
      if (part.aborted) {
        broken_ = true;
        return false;
      }
      if (no_body_) {
        OutputQueue dropped;
        exchange_->take(part.bytes, dropped);
      } else if (part.bytes > 0) {
        if (chunked_) out.append(fmt::format("{:x}\r\n", part.bytes));
        exchange_->take(part.bytes, out);
        if (chunked_) out.append("\r\n");
      }
      if (part.end) {
        if (chunked_ && !no_body_) out.append("0\r\n\r\n");
        return true;
      }
      if (part.bytes == 0) return false;
    }
  }

  void finish_exchange() {
    // Released before the callbacks run, which may release the rest of the request.
    const auto done = std::move(exchange_);
    exchange_.reset();
    upgraded_ = false;
    ++progress_;
    if (!keep_alive_ || input_ended_) closing_ = true;
    done->close();
  }

  SessionHost& host_;
  std::optional<RequestParser> parser_;
  std::string input_;     // received, not parsed yet
  std::string preamble_;  // interim answers and refusals, sent before the exchange's answer
  std::shared_ptr<ServerExchange> exchange_;
  uint64_t progress_ = 0;
  bool owes_continue_ = false;

  // Of the request being answered.
  int version_ = 11;
  bool keep_alive_ = true;
  bool head_request_ = false;
  bool head_sent_ = false;
  bool streaming_ = false;
  bool chunked_ = false;
  bool no_body_ = false;
  bool upgraded_ = false;  // only while `exchange_` is there
  bool was_upgraded_ = false;
  std::unique_ptr<FrameReader> frames_;  // of a WebSocket, until the peer's close frame

  bool last_request_ = false;  // shutting down
  bool input_ended_ = false;
  bool closing_ = false;
  bool broken_ = false;
};

}  // namespace

std::unique_ptr<Session> new_http1_session(SessionHost& host) { return std::make_unique<Http1Session>(host); }

}  // namespace trireme::net
