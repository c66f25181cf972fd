#include "apiserver/http/body_gate.h"

#include <fmt/format.h>
#include <malloc.h>

#include <algorithm>

#include "api/codec.h"
#include "api/decode_budget.h"
#include "api/json_syntax.h"
#include "api/status_convert.h"
#include "apiserver/webhook/waiting.h"

namespace trireme::apiserver {
namespace {

/// A body with fewer values passes at once.
constexpr size_t kSmallBodyValues = 2000;
constexpr Duration kLongestGateWait = std::chrono::seconds(10);
/// Each request that waits holds a thread.
constexpr int kMaxWaitingAtGate = 64;

thread_local bool holds_pass = false;

}  // namespace

Status too_many_values(size_t max_values) {
  return {Reason::kRequestEntityTooLarge,
          fmt::format("Request entity too large: the object has too many list items and fields (the limit of {} is set "
                      "by the API server's flag --max-request-values)",
                      max_values)};
}

Result<BodyGate::Pass> BodyGate::enter(const net::Request& request) {
  const std::string& body = request.body;
  if (body.size() < std::min(kSmallBodyValues, max_values_)) return Pass();
  const std::string_view type = request.headers.get("Content-Type");
  // A handler may read any body as YAML, unless it is JSON.
  const bool proto = type.starts_with("application/vnd.kubernetes.protobuf") && api::unwrap_proto(body).ok();
  size_t values = proto ? std::min(api::count_proto_values(body), max_values_) : api::count_yaml_values(body);
  if (values > max_values_) {
    // In JSON the marks inside texts can be told apart.
    if (const size_t as_json = api::count_json_values(body); as_json <= max_values_ && api::is_json(body))
      values = as_json;
  }
  if (values > max_values_) return too_many_values(max_values_);
  if (values < kSmallBodyValues || holds_pass) return Pass();
  TRY(wait_for_room(values));
  holds_pass = true;
  return Pass(this, [this, values](void*) {
    holds_pass = false;
    // The next body may be decoded in another arena of the allocator, and the two peaks would add up.
    if (values > max_values_ / 4) ::malloc_trim(0);
    const std::lock_guard lock(mutex_);
    inside_ -= values;
    changed_.notify_all();
  });
}

Status BodyGate::wait_for_room(size_t values) {
  const auto take = [&] {
    const bool fits = inside_ + values <= max_values_;
    if (fits) inside_ += values;
    return fits;
  };
  const Status busy = api::too_many_requests("Too many large requests, please try again later.", 1);
  {
    const std::lock_guard lock(mutex_);
    if (take()) return {};
    if (waiting_ == kMaxWaitingAtGate) return busy;
    ++waiting_;
  }
  const webhook::Waiting waiting;
  bool late = false;
  const auto timer = clock_->call_after(kLongestGateWait, [&] {
    const std::lock_guard lock(mutex_);
    late = true;
    changed_.notify_all();
  });
  std::unique_lock lock(mutex_);
  bool taken = false;
  changed_.wait(lock, [&] { return (taken = take()) || late; });
  --waiting_;
  return taken ? Status() : busy;
}

}  // namespace trireme::apiserver
