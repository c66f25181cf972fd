#pragma once

#include <fmt/format.h>

#include <initializer_list>
#include <string>
#include <string_view>

#include "base/status.h"

/// Structured logs: a constant message and key/value pairs. Thread-safe; one line a call, on stderr.
///
///   log::info("Started container", {{"pod", key}, {"attempt", attempt}});
namespace trireme::log {

enum class Level { kDebug, kInfo, kWarning, kError };

/// One key/value pair. Any fmt-formattable value is accepted.
struct Field {
  Field(std::string_view name, std::string_view text);
  Field(std::string_view name, const std::string& text);
  Field(std::string_view name, const char* text);
  Field(std::string_view name, const Status& status);
  template <typename T>
  Field(std::string_view name, const T& any) : key(name), value(fmt::format("{}", any)) {}

  std::string_view key;
  std::string value;
};

using Fields = std::initializer_list<Field>;

/// Lines below `level` are dropped. The default is kInfo.
void set_level(Level level);
bool enabled(Level level);
/// Writes each line as a JSON object with the keys `ts`, `level` and `msg`, and the fields.
void set_json(bool json);
bool is_json();
/// Receives every finished line instead of stderr (tests); null restores stderr.
void set_sink(void (*sink)(Level level, std::string_view line));

void write(Level level, std::string_view message, Fields fields);

/// Prints `text` for the user on standard output. With JSON logs it becomes a log line.
void print(std::string_view text);

inline void debug(std::string_view message, Fields fields = {}) {
  if (enabled(Level::kDebug)) write(Level::kDebug, message, fields);
}
inline void info(std::string_view message, Fields fields = {}) { write(Level::kInfo, message, fields); }
inline void warning(std::string_view message, Fields fields = {}) { write(Level::kWarning, message, fields); }
inline void error(std::string_view message, Fields fields = {}) { write(Level::kError, message, fields); }

}  // namespace trireme::log
