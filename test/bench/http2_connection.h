#pragma once

#include <arpa/inet.h>
#include <netinet/tcp.h>
#include <nghttp2/nghttp2.h>
#include <openssl/err.h>
#include <openssl/ssl.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <functional>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/descriptor.h"

namespace trireme::bench {

/// An HTTP/2 client connection over TLS to a port of loopback. No call blocks, so one thread can drive thousands.
class Http2Connection {
 public:
  struct Call {
    std::string method = "GET";
    std::string path;
    std::vector<std::pair<std::string, std::string>> headers = {};
    std::string body = {};
    /// Each may be null. None is called once the connection is broken.
    std::function<void(int status)> on_status = nullptr;
    std::function<void(std::string_view bytes)> on_data = nullptr;
    std::function<void()> on_end = nullptr;
  };

  /// Takes over `tls`.
  Http2Connection(SSL* tls, int port)
      : socket_(::socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0)), tls_(tls) {
    const int on = 1;
    ::setsockopt(socket_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
    const sockaddr_in address{
        .sin_family = AF_INET, .sin_port = htons(static_cast<uint16_t>(port)), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    // A failure shows in the first `exchange`.
    (void)::connect(socket_.get(), reinterpret_cast<const sockaddr*>(&address), sizeof address);
    SSL_set_fd(tls_, socket_.get());
    SSL_set_alpn_protos(tls_, reinterpret_cast<const unsigned char*>("\x02h2"), 3);
    SSL_set_mode(tls_, SSL_MODE_ENABLE_PARTIAL_WRITE | SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER);
    SSL_set_read_ahead(tls_, 1);
    SSL_set_connect_state(tls_);
    nghttp2_session_callbacks* callbacks = nullptr;
    nghttp2_session_callbacks_new(&callbacks);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_close);
    nghttp2_session_client_new(&session_, callbacks, this);
    nghttp2_session_callbacks_del(callbacks);
    // client-go's windows.
    const nghttp2_settings_entry window = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, 4 << 20};
    nghttp2_submit_settings(session_, 0, &window, 1);
    nghttp2_session_set_local_window_size(session_, 0, 0, 1 << 30);
  }
  ~Http2Connection() {
    nghttp2_session_del(session_);
    SSL_free(tls_);
  }
  Http2Connection(const Http2Connection&) = delete;
  Http2Connection& operator=(const Http2Connection&) = delete;

  int descriptor() const { return socket_.get(); }
  bool is_established() const { return SSL_is_init_finished(tls_) != 0; }

  /// The request is sent by `exchange`. Callbacks may call this. Returns the stream.
  int32_t start(Call call) {
    call.headers.insert(
        call.headers.begin(),
        {{":method", call.method}, {":scheme", "https"}, {":authority", "127.0.0.1"}, {":path", call.path}});
    std::vector<nghttp2_nv> fields;
    fields.reserve(call.headers.size());
    for (auto& [name, value] : call.headers) {
      fields.push_back({reinterpret_cast<uint8_t*>(name.data()), reinterpret_cast<uint8_t*>(value.data()), name.size(),
                        value.size(), 0});
    }
    const nghttp2_data_provider body = {{}, read_body};
    const int32_t stream = nghttp2_submit_request(session_, nullptr, fields.data(), fields.size(),
                                                  call.body.empty() ? nullptr : &body, nullptr);
    call.headers = {};
    calls_.emplace(stream, std::move(call));
    return stream;
  }

  /// None of the call's callbacks runs afterwards.
  void cancel(int32_t stream) {
    calls_.at(stream) = {};
    nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, stream, NGHTTP2_CANCEL);
  }

  /// Reads all that has come, and sends what the socket takes. False when the connection is broken.
  bool exchange() {
    std::array<uint8_t, 16'384> buffer;
    int size = 0;
    while ((size = SSL_read(tls_, buffer.data(), buffer.size())) > 0) {
      if (nghttp2_session_mem_recv(session_, buffer.data(), static_cast<size_t>(size)) < 0) return false;
    }
    return must_wait(size) && flush();
  }

  /// Only sends.
  bool flush() {
    if (!is_established()) return true;
    const uint8_t* data = nullptr;
    for (ssize_t made = 0; (made = nghttp2_session_mem_send(session_, &data)) > 0;) {
      unsent_.append(reinterpret_cast<const char*>(data), static_cast<size_t>(made));
    }
    while (!unsent_.empty()) {
      const int size = SSL_write(tls_, unsent_.data(), static_cast<int>(unsent_.size()));
      if (size <= 0) return must_wait(size);
      unsent_.erase(0, static_cast<size_t>(size));
    }
    return true;
  }

 private:
  bool must_wait(int result) {
    const int error = SSL_get_error(tls_, result);
    if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE) return true;
    ERR_clear_error();
    return false;
  }

  static Call& call_of(void* self, int32_t stream) { return static_cast<Http2Connection*>(self)->calls_.at(stream); }

  static ssize_t read_body(nghttp2_session*, int32_t stream, uint8_t* buffer, size_t room, uint32_t* flags,
                           nghttp2_data_source*, void* self) {
    std::string& body = call_of(self, stream).body;
    const size_t size = body.copy(reinterpret_cast<char*>(buffer), room);
    if (body.erase(0, size).empty()) *flags |= NGHTTP2_DATA_FLAG_EOF;
    return static_cast<ssize_t>(size);
  }

  static int on_header(nghttp2_session*, const nghttp2_frame* frame, const uint8_t* name, size_t, const uint8_t* value,
                       size_t, uint8_t, void* self) {
    if (std::strcmp(reinterpret_cast<const char*>(name), ":status") != 0) return 0;
    const Call& call = call_of(self, frame->hd.stream_id);
    if (call.on_status) call.on_status(std::stoi(reinterpret_cast<const char*>(value)));
    return 0;
  }

  static int on_data(nghttp2_session*, uint8_t, int32_t stream, const uint8_t* data, size_t size, void* self) {
    const Call& call = call_of(self, stream);
    if (call.on_data) call.on_data({reinterpret_cast<const char*>(data), size});
    return 0;
  }

  static int on_close(nghttp2_session*, int32_t stream, uint32_t, void* self) {
    const auto ended = static_cast<Http2Connection*>(self)->calls_.extract(stream);
    if (ended && ended.mapped().on_end) ended.mapped().on_end();
    return 0;
  }

  const Descriptor socket_;
  SSL* const tls_;
  nghttp2_session* session_ = nullptr;
  std::unordered_map<int32_t, Call> calls_;
  std::string unsent_;
};

}  // namespace trireme::bench
