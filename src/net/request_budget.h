#pragma once

#include <cstddef>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <mutex>
#include <string>

namespace trireme::net {

/// Bounds the memory that the requests of one server hold. Thread-safe.
///
/// One caller may use half of the budget, and all requests whose caller is not known yet a quarter. A caller over its
/// limit loses the request that grows. Unknown callers lose their oldest request instead, because a stalled request is
/// old and an honest one is young. When the whole budget is used, the caller that holds the most loses a request.
class RequestBudget {
  struct Account;
  using Accounts = std::map<std::string, Account>;

 public:
  /// The memory of one request. Destruction returns it.
  class Share {
   public:
    /// The share begins empty, and its caller is unknown. `evict` is called, on the thread of another share's `grow`
    /// or `assign`, after the budget has taken this share's memory back.
    Share(std::shared_ptr<RequestBudget> budget, std::function<void()> evict);
    ~Share();
    Share(const Share&) = delete;
    Share& operator=(const Share&) = delete;

    /// Returns false, and holds nothing from then on, if the budget has no room.
    bool grow(size_t bytes);
    /// Moves the share to the account of `caller`, which is not empty. Fails as `grow` does.
    bool assign(const std::string& caller);
    /// Whether the budget has taken the share's memory back.
    bool evicted() const;
    /// Replaces `evict`. With null the share stays until its destruction.
    void on_eviction(std::function<void()> evict);

   private:
    friend class RequestBudget;
    void enter(const std::string& caller);
    void leave();

    const std::shared_ptr<RequestBudget> budget_;
    // The budget's mutex guards the rest.
    std::function<void()> evict_;
    Accounts::iterator account_;
    std::list<Share*>::iterator place_;
    size_t bytes_ = 0;
    bool counted_ = false;
  };

  explicit RequestBudget(size_t bytes) : limit_(bytes) {}

 private:
  struct Account {
    size_t bytes = 0;
    std::list<Share*> shares;  ///< The oldest first.
  };

  /// Returns null if `growing` fits, and otherwise the share that has to leave.
  Share* next_to_evict(Share& growing);

  const size_t limit_;
  std::mutex mutex_;
  size_t used_ = 0;
  Accounts accounts_;  ///< By caller. The empty name holds the unknown callers.
};

}  // namespace trireme::net
