#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "net/request_budget.h"
#include "net/session.h"

namespace trireme::net {

/// A request while it arrives, in either version of HTTP. It counts its memory in the server's budget, and has the
/// handler screen its head before it grows large. Lives on the event loop.
///
///   IncomingRequest incoming(host, stream);
///   if (Request* request = incoming.grow_head(size)) request->headers.add(name, value);
///   incoming.end_head(content_length);
///   incoming.append_body(bytes);              // The session reads no more while incoming.screening().
///   if (auto answer = incoming.poll()) …      // After each step and each wake: the refusal to send.
///   host.dispatch(incoming.finish());
class IncomingRequest {
 public:
  IncomingRequest(SessionHost& host, int32_t stream);
  ~IncomingRequest();
  IncomingRequest(const IncomingRequest&) = delete;
  IncomingRequest& operator=(const IncomingRequest&) = delete;

  /// Empty after a refusal.
  const Request& request() const { return request_; }
  /// Counts one more field or line of the head. Returns the request to add it to, or null after a refusal.
  Request* grow_head(size_t bytes);
  /// Counts the most bytes that the session has had to keep because the parser cannot use them yet.
  void hold(size_t bytes);
  /// `announced` is the Content-Length, or 0.
  void end_head(size_t announced);
  void append_body(std::string_view bytes);

  /// Frees the request, and answers it in the server's own name.
  void refuse(int status);
  bool screening() const { return screen_ != nullptr; }
  /// Takes up the outcome of the screening. Returns the exchange that holds the answer if the request is refused.
  std::shared_ptr<ServerExchange> poll();
  /// Returns the exchange of the complete request, which must be neither refused nor under screening.
  std::shared_ptr<ServerExchange> finish();

 private:
  bool count(size_t bytes);
  void screen_if_large();
  void discard(std::shared_ptr<ServerExchange> answer);

  SessionHost& host_;
  const int32_t stream_;
  Request request_;
  std::unique_ptr<RequestBudget::Share> share_;
  std::shared_ptr<ServerExchange> screen_;
  std::shared_ptr<ServerExchange> refusal_;
  size_t head_bytes_ = 0;
  size_t held_bytes_ = 0;
  size_t announced_ = 0;
  bool head_ended_ = false;
  bool passed_ = false;
};

}  // namespace trireme::net
