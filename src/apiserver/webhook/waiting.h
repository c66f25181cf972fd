#pragma once

#include <utility>

#include "base/task_pool.h"

namespace trireme::apiserver::webhook {

/// Marks the calling thread as waiting for another server. Meanwhile it gives up its place in its pool and all its
/// leases (the seat of its priority level, its turn at the body gate), so that a webhook which calls the API server
/// back cannot block itself.
class Waiting {
 public:
  /// What a thread gives up while it waits.
  class Lease {
   public:
    virtual void suspend() = 0;
    virtual void resume() = 0;
    Lease(const Lease&) = delete;
    Lease& operator=(const Lease&) = delete;

   protected:
    /// The calling thread holds the lease until its destruction.
    Lease() : outer_(std::exchange(held(), this)) {}
    virtual ~Lease() { held() = outer_; }

   private:
    friend Waiting;
    Lease* const outer_;
  };

  Waiting() : lease_(std::exchange(held(), nullptr)) {
    for (Lease* each = lease_; each != nullptr; each = each->outer_) each->suspend();
  }
  ~Waiting() {
    held() = lease_;
    for (Lease* each = lease_; each != nullptr; each = each->outer_) each->resume();
  }
  Waiting(const Waiting&) = delete;
  Waiting& operator=(const Waiting&) = delete;

 private:
  static Lease*& held() {
    thread_local Lease* lease = nullptr;
    return lease;
  }

  const TaskPool::Waiting in_pool_;
  Lease* const lease_;
};

}  // namespace trireme::apiserver::webhook
