#include "net/incoming_request.h"

#include <algorithm>
#include <utility>

namespace trireme::net {
namespace {

// Smaller requests are not screened, because that takes two more changes of threads.
constexpr size_t kUnscreenedHead = 16 * 1024;
constexpr size_t kUnscreenedBody = 64 * 1024;
// What a request and a header field cost besides their text.
constexpr size_t kRequestOverhead = 2048;
constexpr size_t kFieldOverhead = 2 * sizeof(std::string);

}  // namespace

IncomingRequest::IncomingRequest(SessionHost& host, int32_t stream)
    : host_(host),
      stream_(stream),
      share_(std::make_unique<RequestBudget::Share>(host.budget(), [waker = host.waker(), stream] {
        // The request that evicts this one may be another loop's. `poll` refuses this one on its own loop.
        if (const auto connection = waker.lock()) connection->wake(stream);
      })) {
  count(kRequestOverhead);
}

IncomingRequest::~IncomingRequest() {
  if (screen_) screen_->close();
}

bool IncomingRequest::count(size_t bytes) {
  if (!refusal_ && !share_->grow(bytes)) refuse(429);
  return !refusal_;
}

Request* IncomingRequest::grow_head(size_t bytes) {
  head_bytes_ += bytes + kFieldOverhead;
  return count(bytes + kFieldOverhead) ? &request_ : nullptr;
}

void IncomingRequest::hold(size_t bytes) {
  if (bytes > held_bytes_) count(bytes - std::exchange(held_bytes_, bytes));
}

void IncomingRequest::end_head(size_t announced) {
  head_ended_ = true;
  announced_ = announced;
  if (!request_.target.starts_with('/')) return refuse(400);  // Handlers rely on a path.
  request_.peer = host_.peer();
  screen_if_large();
}

void IncomingRequest::append_body(std::string_view bytes) {
  if (!count(bytes.size())) return;
  request_.body.append(bytes);
  screen_if_large();
}

void IncomingRequest::screen_if_large() {
  if (!head_ended_ || passed_ || screen_ || refusal_) return;
  if (head_bytes_ <= kUnscreenedHead && std::max(announced_, request_.body.size()) <= kUnscreenedBody) return;
  Request head{request_.method, request_.target, request_.headers, {}, request_.peer};
  screen_ = std::make_shared<ServerExchange>(std::move(head), host_.waker(), stream_);
  host_.screen(screen_);
}

void IncomingRequest::refuse(int status) {
  if (refusal_) return;
  if (screen_) std::exchange(screen_, nullptr)->close();
  discard(std::make_shared<ServerExchange>(Request(), host_.waker(), stream_));
  Response answer = refusal(status, host_.options());
  refusal_->respond(answer.status, std::move(answer.headers), std::move(answer.body));
}

void IncomingRequest::discard(std::shared_ptr<ServerExchange> answer) {
  refusal_ = std::move(answer);
  const Request freed = std::exchange(request_, {});
  share_.reset();
}

std::shared_ptr<ServerExchange> IncomingRequest::poll() {
  if (share_ && share_->evicted()) refuse(429);
  if (!screen_ || !screen_->answered()) return refusal_;
  std::shared_ptr<ServerExchange> screen = std::exchange(screen_, nullptr);
  passed_ = !screen->passed_for().empty();
  if (!passed_) {
    discard(std::move(screen));
  } else if (share_->assign(screen->passed_for())) {
    request_.body.reserve(announced_);  // The pages become resident only as the body arrives.
  } else {
    refuse(429);
  }
  return refusal_;
}

std::shared_ptr<ServerExchange> IncomingRequest::finish() {
  const auto exchange = std::make_shared<ServerExchange>(std::move(request_), host_.waker(), stream_);
  if (passed_) {
    share_->on_eviction(nullptr);
    exchange->keep(std::move(share_), ServerExchange::Until::kDestroyed);
  } else if (!host_.authenticated()) {
    // The answer occupies memory until the client reads it, which a client without credentials may never do.
    share_->on_eviction([waker = host_.waker()] {
      if (const auto connection = waker.lock()) connection->wake(Waker::kCloseConnection);
    });
    exchange->keep(std::move(share_), ServerExchange::Until::kAuthenticated);
  }
  share_.reset();
  return exchange;
}

}  // namespace trireme::net
