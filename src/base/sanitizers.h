#pragma once

// Defines TRIREME_ASAN or TRIREME_TSAN in a build with that sanitizer. GCC and clang announce them differently.
#if defined(__SANITIZE_ADDRESS__)
#define TRIREME_ASAN 1
#elif defined(__SANITIZE_THREAD__)
#define TRIREME_TSAN 1
#elif defined(__has_feature)
#if __has_feature(address_sanitizer)
#define TRIREME_ASAN 1
#elif __has_feature(thread_sanitizer)
#define TRIREME_TSAN 1
#endif
#endif
