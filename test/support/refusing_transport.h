#pragma once

#include <algorithm>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "base/text.h"
#include "net/transport.h"

namespace trireme::test {

/// Records requests as "METHOD TARGET BODY", and fails those that match a pattern. A pattern lists texts
/// that the request contains, separated by spaces.
class RefusingTransport final : public net::Transport {
 public:
  explicit RefusingTransport(std::shared_ptr<net::Transport> next) : next_(std::move(next)) {}

  Result<net::Response> round_trip(const net::Request& request, std::stop_token stop) override {
    {
      const std::lock_guard lock(mutex_);
      requests_.push_back(request.method + " " + request.target + " " + request.body);
      if (matches(requests_.back(), refused_)) return Status::internal("refused by the test");
    }
    return next_->round_trip(request, stop);
  }
  Result<std::unique_ptr<net::ResponseStream>> open(const net::Request& request, std::stop_token stop) override {
    return next_->open(request, stop);
  }
  bool local() const override { return next_->local(); }

  void refuse(std::string pattern) {
    const std::lock_guard lock(mutex_);
    refused_ = std::move(pattern);
  }
  std::ptrdiff_t count(std::string_view pattern) {
    const std::lock_guard lock(mutex_);
    return std::ranges::count_if(requests_, [&](const std::string& each) { return matches(each, pattern); });
  }

 private:
  static bool matches(std::string_view request, std::string_view pattern) {
    return !pattern.empty() &&
           std::ranges::all_of(split_list(pattern, ' '), [&](std::string_view part) { return request.contains(part); });
  }

  const std::shared_ptr<net::Transport> next_;
  std::mutex mutex_;
  std::string refused_;
  std::vector<std::string> requests_;
};

}  // namespace trireme::test
