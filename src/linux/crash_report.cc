#include "linux/crash_report.h"

#include <execinfo.h>
#include <sys/prctl.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <string_view>

#include "base/thread_name.h"

namespace trireme::linux {
namespace {

struct FatalSignal {
  int number;
  std::string_view name;
};
constexpr std::array<FatalSignal, 6> kFatalSignals = {{{SIGSEGV, "SIGSEGV"},
                                                       {SIGBUS, "SIGBUS"},
                                                       {SIGILL, "SIGILL"},
                                                       {SIGFPE, "SIGFPE"},
                                                       {SIGABRT, "SIGABRT"},
                                                       {SIGTRAP, "SIGTRAP"}}};
/// A report that hangs, because the crash has left a lock of the loader held, must not keep the process alive.
constexpr unsigned kReportSeconds = 5;

std::array<char, 256> program_text = {};

void write_error(std::string_view text) {
  [[maybe_unused]] const ssize_t written = ::write(STDERR_FILENO, text.data(), text.size());
}

/// Allocates nothing, because the heap may be what is broken.
void on_fatal_signal(int number) {
  static std::atomic_flag reporting;
  while (reporting.test_and_set()) ::pause();  // The first thread that crashes ends the process.
  ::alarm(kReportSeconds);
  std::array<char, 17> thread = {};
  ::prctl(PR_GET_NAME, thread.data());
  write_error("Fatal signal ");
  for (const FatalSignal& each : kFatalSignals) {
    if (each.number == number) write_error(each.name);
  }
  for (const char* text : {" in thread ", static_cast<const char*>(thread.data()), " of ",
                           static_cast<const char*>(program_text.data()), "\nBacktrace:\n"}) {
    write_error(text);
  }
  std::array<void*, 64> frames;
  ::backtrace_symbols_fd(frames.data(), ::backtrace(frames.data(), frames.size()), STDERR_FILENO);
  std::signal(number, SIG_DFL);
  std::raise(number);  // It is delivered when this handler returns.
}

}  // namespace

void report_crashes(const std::string& program) {
  program.copy(program_text.data(), program_text.size() - 1);
  void* frame = nullptr;
  ::backtrace(&frame, 1);  // The first call loads the unwinder, which allocates.
  use_signal_stack();
  struct sigaction action = {};
  action.sa_handler = on_fatal_signal;
  action.sa_flags = SA_ONSTACK;
  for (const FatalSignal& each : kFatalSignals) ::sigaction(each.number, &action, nullptr);
}

}  // namespace trireme::linux
