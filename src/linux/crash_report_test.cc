#include "linux/crash_report.h"

#include <gtest/gtest.h>

#include <csignal>

#include "base/thread_name.h"

namespace trireme::linux {
namespace {

// NOLINTNEXTLINE(misc-no-recursion): the test needs the overflow.
int overflow_stack(const volatile char* above) {
  volatile char frame[4096] = {};
  return *above == 1 ? 0 : overflow_stack(frame) + frame[0];
}

TEST(CrashReportDeathTest, AStackOverflowIsReportedAndStillEndsTheProcess) {
  const auto crash = [] {
    report_crashes("trireme v1 build abc");
    const char start = 0;
    named_thread("worker", [&] { overflow_stack(&start); }).join();
  };
  EXPECT_EXIT(crash(), testing::KilledBySignal(SIGSEGV),
              "Fatal signal SIGSEGV in thread worker of trireme v1 build abc\nBacktrace:\n.*linux_test.*0x");
}

}  // namespace
}  // namespace trireme::linux
