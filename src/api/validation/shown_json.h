#pragma once

#include <string>
#include <vector>

#include "api/codec.h"
#include "api/json_text.h"
#include "api/types/metav1.h"
#include "api/validation/field.h"

namespace trireme::api::validation {

/// A structure, list or map as a field error shows it: as JSON, and as `null` when it is absent or has no items.
template <typename T>
BadValue shown_json(const T& structure) {
  return BadValue::raw(encode_json(structure));
}

inline BadValue shown_json(const std::string& text) {
  std::string json;
  append_escaped_string(text, json);
  return BadValue::raw(std::move(json));
}

inline BadValue shown_json(const Quantity& amount) { return amount.to_string(); }

template <typename T>
BadValue shown_json(const Box<T>& optional) {
  return optional ? shown_json(*optional) : BadValue::null();
}

template <typename T>
BadValue shown_json(const std::vector<T>& list) {
  if (list.empty()) return BadValue::null();
  std::string json = "[";
  for (const T& item : list) json += shown_json(item).text() + ",";
  json.back() = ']';
  return BadValue::raw(std::move(json));
}

template <typename T>
BadValue shown_json(const Map<T>& map) {
  if (map.empty()) return BadValue::null();
  std::string json = "{";
  for (const auto& [key, value] : map) json += shown_json(key).text() + ":" + shown_json(value).text() + ",";
  json.back() = '}';
  return BadValue::raw(std::move(json));
}

}  // namespace trireme::api::validation
