#include "net/query.h"

#include <fmt/format.h>

#include <charconv>

#include "base/text.h"
#include "net/http.h"

namespace trireme::net {

Query::Query(std::string_view encoded) : pairs_(parse_query(encoded)) {}

const std::string* Query::find(std::string_view name) const {
  for (const auto& [key, value] : pairs_) {
    if (key == name) return &value;
  }
  return nullptr;
}

const std::string& Query::get(std::string_view name) const {
  static const std::string none;
  const std::string* value = find(name);
  return value != nullptr ? *value : none;
}

std::vector<std::string> Query::all(std::string_view name) const {
  std::vector<std::string> values;
  for (const auto& [key, value] : pairs_) {
    if (key == name) values.push_back(value);
  }
  return values;
}

bool Query::flag(std::string_view name) const {
  const std::string* value = find(name);
  if (value == nullptr) return false;
  std::string text = lowered(*value);
  return text != "false" && text != "0";
}

Result<std::optional<int64_t>> Query::number(std::string_view name) const {
  const std::string* value = find(name);
  if (value == nullptr || value->empty()) return std::optional<int64_t>();
  int64_t number = 0;
  const bool has_plus = value->size() > 1 && value->front() == '+' && is_digit((*value)[1]);
  auto [end, error] = std::from_chars(value->data() + (has_plus ? 1 : 0), value->data() + value->size(), number);
  if (error != std::errc() || end != value->data() + value->size()) {
    return Status::bad_request(fmt::format("strconv.ParseInt: parsing \"{}\": invalid syntax", *value));
  }
  return std::optional<int64_t>(number);
}

}  // namespace trireme::net
