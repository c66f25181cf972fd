#pragma once

#include <stop_token>

/// The cut-off is the moment, a few seconds after SIGTERM, at which this process stops waiting for other programs.
/// From then on every call to another program fails at once, and so does every write to the store, so that no
/// component can act on such a failure (docs/adr/0009-a-stop-has-a-cut-off.md). process/stop_signals.h requests it.
namespace trireme {

/// The source is never destroyed, because the thread that requests it runs while the process exits.
inline std::stop_source& cut_off_source() {
  static auto* const source = new std::stop_source;
  return *source;
}

inline std::stop_token cut_off() { return cut_off_source().get_token(); }
inline bool is_cut_off() { return cut_off_source().stop_requested(); }

/// The message of a call that fails for this reason.
inline constexpr const char* kCutOffMessage = "this process is stopping";

}  // namespace trireme
