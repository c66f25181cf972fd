#pragma once

#include <pthread.h>

#include <stop_token>
#include <thread>
#include <type_traits>
#include <utility>

namespace trireme {

/// Gives the calling thread a stack for signal handlers, so that an overflow of its own stack can still be reported.
/// The pages become resident only when a handler runs.
void use_signal_stack();

/// Names the calling thread, as /proc/PID/task/*/comm, `top -H` and debuggers show it: 15 characters at most. Every
/// thread of the program begins with this call, so it also gets its stack for signals here.
inline void name_thread(const char* name) {
  ::pthread_setname_np(::pthread_self(), name);
  use_signal_stack();
}

/// Starts a thread with a name, which is a literal. `run` may take a stop token, as std::jthread's function may.
template <typename Run>
std::jthread named_thread(const char* name, Run run) {
  return std::jthread([name, run = std::move(run)](std::stop_token stop) mutable {
    name_thread(name);
    if constexpr (std::is_invocable_v<Run, std::stop_token>) {
      run(std::move(stop));
    } else {
      run();
    }
  });
}

}  // namespace trireme
