#pragma once

#include <atomic>
#include <map>
#include <memory>
#include <mutex>
#include <optional>
#include <string>

#include "api/value.h"
#include "base/clock.h"
#include "base/result.h"
#include "net/web_client.h"

namespace trireme::apiserver::webhook {

/// A webhook that a kubeconfig file names, with the credentials for it. Cheap to copy; thread-safe.
class Remote {
 public:
  static Result<Remote> from_kubeconfig(const std::string& file, Duration timeout);
  Result<api::Value> post(const api::Value& review) const;
  /// `post` that repeats a call which was answered 429 or 5xx, up to four times within about four seconds.
  Result<api::Value> post_with_retries(const api::Value& review, Clock& clock) const;
  /// For a webhook whose answer has no content.
  Status send(const api::Value& body) const;

 private:
  /// With a clock, failed calls are repeated.
  Result<net::Response> call(const api::Value& body, Clock* clock) const;

  std::shared_ptr<std::atomic<int>> under_way_ = std::make_shared<std::atomic<int>>(0);
  net::WebClient client_;
  net::Url url_;
  net::Headers headers_;
};

/// Answers of a webhook by the digests of their questions, each for its time. Thread-safe.
template <typename Answer>
class AnswerCache {
 public:
  std::optional<Answer> find(const std::string& digest, Duration now) {
    const std::lock_guard lock(mutex_);
    const auto found = answers_.find(digest);
    return found != answers_.end() && now < found->second.second ? std::optional(found->second.first) : std::nullopt;
  }
  void add(std::string digest, Answer answer, Duration until) {
    const std::lock_guard lock(mutex_);
    if (answers_.size() >= kMaxAnswers) answers_.clear();
    answers_.insert_or_assign(std::move(digest), std::pair(std::move(answer), until));
  }

 private:
  static constexpr size_t kMaxAnswers = 8192;
  std::mutex mutex_;
  std::map<std::string, std::pair<Answer, Duration>> answers_;
};

}  // namespace trireme::apiserver::webhook
