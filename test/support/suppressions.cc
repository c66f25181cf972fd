// Linked into every program with a sanitizer. A file of suppressions would be missing on a throw-away cluster's nodes.

#include <absl/base/options.h>
#include <dlfcn.h>

#include <array>

// NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming): the sanitizers look for these names
extern "C" const char* __tsan_default_suppressions() {
  return R"(
# Debian's gRPC is not instrumented, so the thread sanitizer does not see its locks.
# A pattern matches any part of a frame's library, file or function, parameters included. So these name only the
# libraries and their headers, and nothing that our own files or signatures contain.
race:/libgrpc*.so
race:/libgpr.so
race:/libabsl_*.so
race:/libprotobuf*.so
race:/include/grpcpp/
race:/include/absl/
race:/include/google/protobuf/
# A stripped copy of the program has no file names.
race:^grpc::internal::
)";
}

extern "C" const char* __lsan_default_suppressions() {
  return R"(
# c-ares 1.18, which gRPC resolves names with, loses a copy of "localhost" in ares_getaddrinfo.
leak:libcares.so
)";
}

extern "C" [[gnu::weak]] void __tsan_acquire(void* address);
extern "C" [[gnu::weak]] void __tsan_release(void* address);
extern "C" [[gnu::weak]] void __tsan_func_entry(void* caller);
extern "C" [[gnu::weak]] void __tsan_func_exit();

extern "C" [[gnu::weak]] void __sanitizer_symbolize_pc(void* address, const char* format, char* text, size_t size);

// Even a suppressed report needs symbols, and the process pauses for seconds while they are first read. This
// reads them before gRPC's first connection, which would time out meanwhile.
extern "C" void grpc_init() {
  static const auto init = [] {
    std::array<char, 64> unused{};
    if (__tsan_acquire != nullptr)
      __sanitizer_symbolize_pc(reinterpret_cast<void*>(&__tsan_default_suppressions), "%f", unused.data(),
                               unused.size());
    return reinterpret_cast<void (*)()>(dlsym(RTLD_NEXT, "grpc_init"));
  }();
  init();
}

namespace {

/// Adds an uninstrumented caller to the stacks in the thread sanitizer's reports, so that a suppression can match it.
struct CallerFrame {
  explicit CallerFrame(void* caller) {
    if (__tsan_func_entry != nullptr) __tsan_func_entry(caller);
  }
  CallerFrame(const CallerFrame&) = delete;
  CallerFrame& operator=(const CallerFrame&) = delete;
  ~CallerFrame() {
    if (__tsan_func_exit != nullptr) __tsan_func_exit();
  }
};

}  // namespace

// The last owner of a channel or a TLS connection frees it. gRPC's atomic counts order that, which the sanitizer does
// not see. These three functions make it name their caller, so that only gRPC's calls are suppressed.
extern "C" void grpc_channel_destroy(void* channel) {
  static const auto destroy = reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, "grpc_channel_destroy"));
  const CallerFrame frame(__builtin_return_address(0));
  destroy(channel);
}

extern "C" void SSL_free(void* connection) {
  static const auto destroy = reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, "SSL_free"));
  const CallerFrame frame(__builtin_return_address(0));
  destroy(connection);
}

extern "C" int BIO_free(void* buffer) {
  static const auto destroy = reinterpret_cast<int (*)(void*)>(dlsym(RTLD_NEXT, "BIO_free"));
  const CallerFrame frame(__builtin_return_address(0));
  return destroy(buffer);
}

// gRPC's threads share a TLS connection under this lock. Their races would be reported inside OpenSSL, without a frame
// of gRPC, and a suppression of OpenSSL would hide our own.
extern "C" void gpr_mu_lock(void* mutex) {
  static const auto lock = reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, "gpr_mu_lock"));
  lock(mutex);
  if (__tsan_acquire != nullptr) __tsan_acquire(mutex);
}

extern "C" void gpr_mu_unlock(void* mutex) {
  static const auto unlock = reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, "gpr_mu_unlock"));
  if (__tsan_release != nullptr) __tsan_release(mutex);
  unlock(mutex);
}

// The same for the lock of a handshake. The names carry Debian's name of Abseil's release, which has seven letters.
#define TRIREME_TEXT(name) #name
#define TRIREME_ABSL_NAME(release, member) "_ZN4absl7" TRIREME_TEXT(release) "5Mutex" member "Ev"
#define TRIREME_ABSL_LOCK TRIREME_ABSL_NAME(ABSL_OPTION_INLINE_NAMESPACE_NAME, "4Lock")
#define TRIREME_ABSL_UNLOCK TRIREME_ABSL_NAME(ABSL_OPTION_INLINE_NAMESPACE_NAME, "6Unlock")

void lock_absl_mutex(void* mutex) asm(TRIREME_ABSL_LOCK);
void lock_absl_mutex(void* mutex) {
  static const auto lock = reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, TRIREME_ABSL_LOCK));
  lock(mutex);
  if (__tsan_acquire != nullptr) __tsan_acquire(mutex);
}

void unlock_absl_mutex(void* mutex) asm(TRIREME_ABSL_UNLOCK);
void unlock_absl_mutex(void* mutex) {
  static const auto unlock = reinterpret_cast<void (*)(void*)>(dlsym(RTLD_NEXT, TRIREME_ABSL_UNLOCK));
  if (__tsan_release != nullptr) __tsan_release(mutex);
  unlock(mutex);
}
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming)
