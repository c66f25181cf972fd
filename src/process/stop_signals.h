#pragma once

#include <csignal>
#include <stop_token>
#include <thread>

#include "base/thread_name.h"

namespace trireme::process {

/// Blocks SIGINT and SIGTERM and returns their set, for sigwait. To be called before any thread starts, so that they
/// reach sigwait alone.
inline sigset_t block_stop_signals() {
  sigset_t signals;
  sigemptyset(&signals);
  sigaddset(&signals, SIGINT);
  sigaddset(&signals, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  return signals;
}

/// Waits for one of the blocked signals on a thread of its own, so that what takes long can end early.
class StopListener {
 public:
  explicit StopListener(const sigset_t& signals)
      : thread_([signals, stop = stop_] {
          name_thread("signals");
          int signal = 0;
          sigwait(&signals, &signal);
          std::stop_source(stop).request_stop();
        }) {}
  ~StopListener() {
    if (!thread_.joinable()) return;
    pthread_kill(thread_.native_handle(), SIGTERM);  // for that thread alone
    thread_.join();
  }
  StopListener(const StopListener&) = delete;
  StopListener& operator=(const StopListener&) = delete;

  std::stop_token token() const { return stop_.get_token(); }
  void wait() { thread_.join(); }

 private:
  const std::stop_source stop_;
  std::thread thread_;
};

}  // namespace trireme::process
