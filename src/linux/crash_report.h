#pragma once

#include <string>

namespace trireme::linux {

/// From now on a fatal signal writes a line "Fatal signal", with `program` (version and build), and a backtrace to
/// standard error. The process then ends by that signal, so a core dump and the exit status are as without the report.
/// Called once, before any thread starts. docs/troubleshooting.md says how to read the backtrace.
void report_crashes(const std::string& program);

}  // namespace trireme::linux
