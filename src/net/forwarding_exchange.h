#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "net/http.h"

namespace trireme::net {

/// The base of exchanges that wrap another and override a few calls. It does not forward upgrades and local parts,
/// because these would bypass a wrapper that examines the answer.
class ForwardingExchange : public Exchange {
 public:
  explicit ForwardingExchange(std::shared_ptr<Exchange> wrapped) : wrapped_(std::move(wrapped)) {}

  const Request& request() const override { return wrapped_->request(); }
  std::string take_body() override { return wrapped_->take_body(); }
  using Exchange::respond;
  void respond(int status, Headers headers, std::vector<SharedBytes> body) override {
    wrapped_->respond(status, std::move(headers), std::move(body));
  }
  void start(int status, Headers headers) override { wrapped_->start(status, std::move(headers)); }
  size_t write(SharedBytes bytes) override { return wrapped_->write(std::move(bytes)); }
  void finish() override { wrapped_->finish(); }
  void abort() override { wrapped_->abort(); }
  void follow_client() override { wrapped_->follow_client(); }
  void note_authenticated() override { wrapped_->note_authenticated(); }
  void count_unsent(const std::shared_ptr<std::atomic<size_t>>& unsent) override { wrapped_->count_unsent(unsent); }
  bool closed() const override { return wrapped_->closed(); }
  void on_closed(std::function<void()> callback) override { wrapped_->on_closed(std::move(callback)); }
  void on_drained(std::function<void()> callback) override { wrapped_->on_drained(std::move(callback)); }

 protected:
  const std::shared_ptr<Exchange>& wrapped() const { return wrapped_; }

 private:
  const std::shared_ptr<Exchange> wrapped_;
};

}  // namespace trireme::net
