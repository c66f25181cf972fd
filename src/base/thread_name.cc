#include "base/thread_name.h"

#include <sys/mman.h>

#include <csignal>

namespace trireme {
namespace {

class SignalStack {
 public:
  SignalStack() {
    stack_t present = {};
    // A sanitizer brings its own.
    if (::sigaltstack(nullptr, &present) != 0 || (present.ss_flags & SS_DISABLE) == 0) return;
    memory_ = ::mmap(nullptr, kSize, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    const stack_t stack = {.ss_sp = memory_, .ss_flags = 0, .ss_size = kSize};
    if (memory_ != MAP_FAILED) ::sigaltstack(&stack, nullptr);
  }
  ~SignalStack() {
    if (memory_ == MAP_FAILED) return;
    const stack_t none = {.ss_sp = nullptr, .ss_flags = SS_DISABLE, .ss_size = 0};
    ::sigaltstack(&none, nullptr);
    ::munmap(memory_, kSize);
  }
  SignalStack(const SignalStack&) = delete;
  SignalStack& operator=(const SignalStack&) = delete;

 private:
  static constexpr size_t kSize = 64 * 1024;
  void* memory_ = MAP_FAILED;
};

}  // namespace

void use_signal_stack() { thread_local const SignalStack stack; }

}  // namespace trireme
