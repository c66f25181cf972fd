#include "api/decode_budget.h"

#include <algorithm>

#include "base/json_string_end.h"

namespace trireme::api {

Status DecodeBudget::add_raw(std::string_view json) {
  const bool unlimited = left_ > SIZE_MAX / 2;
  return unlimited ? Status() : spend(count_json_values(json) * kBytesPerValue);
}

size_t count_json_values(std::string_view json) {
  size_t values = 1;
  for (size_t i = 0; i < json.size(); ++i) {
    const char c = json[i];
    if (c == '"') {
      i = std::min(json_string_end(json, i), json.size());
    } else if (c == ',' || c == '[' || c == '{') {
      ++values;
    }
  }
  return values;
}

size_t count_yaml_values(std::string_view yaml) {
  size_t values = 1;
  // One search for each sign, because memchr passes over a large value many times faster than a loop.
  for (const char sign : {',', '[', '{', '-', ':', '?'}) {
    const bool needs_blank = sign == '-' || sign == ':' || sign == '?';
    for (size_t at = yaml.find(sign); at != std::string_view::npos; at = yaml.find(sign, at + 1)) {
      if (!needs_blank || at + 1 == yaml.size() || static_cast<unsigned char>(yaml[at + 1]) <= ' ') ++values;
    }
  }
  return values;
}

size_t count_proto_values(std::string_view bytes) {
  // A value either is shorter than this, and then has a length byte below it, or fills this many bytes.
  constexpr unsigned char kShort = 32;
  const auto short_values = std::ranges::count_if(bytes, [](char c) { return static_cast<unsigned char>(c) < kShort; });
  return static_cast<size_t>(short_values) + bytes.size() / kShort;
}

}  // namespace trireme::api
