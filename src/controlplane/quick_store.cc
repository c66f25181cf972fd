#include "controlplane/quick_store.h"

#include <condition_variable>
#include <mutex>
#include <thread>
#include <utility>

#include "base/log.h"
#include "base/thread_name.h"
#include "store/checks.h"

namespace trireme::controlplane {
namespace {

constexpr auto kLook = std::chrono::milliseconds(200);

class QuickStore final : public store::Store {
 public:
  explicit QuickStore(std::shared_ptr<store::Store> inner) : inner_(std::move(inner)) {
    checker_ = named_thread("store-check", [this](const std::stop_token& stop) { run(stop); });
  }

  Result<store::RangeResult> range(std::string_view start, std::string_view end,
                                   const store::RangeOptions& options) override {
    return call([&] { return inner_->range(start, end, options); });
  }
  Result<store::Revision> put(std::string_view key, SharedBytes value, store::Revision expected,
                              store::LeaseId lease) override {
    return call([&] { return inner_->put(key, std::move(value), expected, lease); });
  }
  Result<store::Revision> remove(std::string_view key, store::Revision expected) override {
    return call([&] { return inner_->remove(key, expected); });
  }
  Result<std::unique_ptr<store::Watch>> watch(std::string_view start, std::string_view end, store::Revision after,
                                              std::shared_ptr<store::WatchSink> sink) override {
    return inner_->watch(start, end, after, std::move(sink));
  }
  Result<store::Revision> current_revision() override {
    return call([&] { return inner_->current_revision(); });
  }
  Status compact(store::Revision revision) override {
    return call([&] { return inner_->compact(revision); });
  }
  Result<store::LeaseId> grant_lease(int64_t ttl_seconds) override {
    return call([&] { return inner_->grant_lease(ttl_seconds); });
  }
  Status keep_alive(store::LeaseId lease) override {
    return call([&] { return inner_->keep_alive(lease); });
  }
  Status revoke_lease(store::LeaseId lease) override {
    return call([&] { return inner_->revoke_lease(lease); });
  }
  Result<int64_t> size_bytes() override {
    return call([&] { return inner_->size_bytes(); });
  }

 private:
  static const Status& status_of(const Status& status) { return status; }
  template <typename T>
  static const Status& status_of(const Result<T>& result) {
    return result.status();
  }

  template <typename Call>
  auto call(const Call& inner) -> decltype(inner()) {
    if (Status known = failure(); !known.ok()) return known;
    auto answer = inner();
    const Status& status = status_of(answer);
    const bool unanswered = status.is(Reason::kServiceUnavailable) || status.is(Reason::kTimeout);
    if (unanswered && !store::is_full(status)) fail(status);
    return answer;
  }

  Status failure() {
    const std::lock_guard lock(mutex_);
    return failure_;
  }

  void fail(const Status& status) {
    const std::lock_guard lock(mutex_);
    if (!failure_.ok()) return;
    failure_ = Status::unavailable("etcd cannot be used, it has no quorum or cannot be reached: " + status.message());
    log::warning("etcd does not work; until it does, writes are refused", {{"error", status}});
    changed_.notify_all();
  }

  void run(const std::stop_token& stop) {
    while (true) {
      {
        std::unique_lock lock(mutex_);
        if (!changed_.wait(lock, stop, [this] { return !failure_.ok(); })) return;
      }
      while (!inner_->current_revision().ok()) {
        std::unique_lock lock(mutex_);
        if (changed_.wait_for(lock, stop, kLook, [] { return false; }) || stop.stop_requested()) return;
      }
      const std::lock_guard lock(mutex_);
      failure_ = {};
      log::info("etcd works", {});
    }
  }

  const std::shared_ptr<store::Store> inner_;
  std::mutex mutex_;
  std::condition_variable_any changed_;
  Status failure_;  ///< While etcd does not work.
  std::jthread checker_;
};

}  // namespace

std::shared_ptr<store::Store> quick_to_refuse(std::shared_ptr<store::Store> inner) {
  return std::make_shared<QuickStore>(std::move(inner));
}

}  // namespace trireme::controlplane
