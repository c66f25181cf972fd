#include "linux/pressure.h"

#include <charconv>

#include "base/text.h"

namespace trireme::linux {
namespace {

Pressure::Stall parse_stall(std::string_view line) {
  const auto read = [&](std::string_view key, auto& number) {
    const size_t at = line.find(key);
    if (at != std::string_view::npos) std::from_chars(line.data() + at + key.size(), line.data() + line.size(), number);
  };
  Pressure::Stall stall;
  read("avg10=", stall.avg10);
  read("avg60=", stall.avg60);
  read("avg300=", stall.avg300);
  read("total=", stall.total_us);
  return stall;
}

}  // namespace

std::optional<Pressure> parse_pressure(std::string_view text) {
  if (!text.starts_with("some ")) return std::nullopt;
  Pressure pressure;
  for (const std::string_view line : split(text, '\n')) {
    if (line.starts_with("some ")) pressure.some = parse_stall(line);
    if (line.starts_with("full ")) pressure.full = parse_stall(line);
  }
  return pressure;
}

}  // namespace trireme::linux
