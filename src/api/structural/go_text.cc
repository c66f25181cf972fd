#include "api/go_number.h"
#include "api/structural/validate.h"

namespace trireme::api::structural {

std::string plain_text(const Value& value) {
  if (value.is_null()) return "<nil>";
  if (value.is_string()) return value.as_string();
  if (value.is_double()) return go_number(value.as_double());
  std::string text;
  const auto add = [&](const std::string& part) { text += (text.empty() ? "" : " ") + part; };
  if (value.is_array()) {
    for (const Value& element : value.as_array()) add(plain_text(element));
    return "[" + text + "]";
  }
  if (!value.is_object()) return to_json(value);
  for (const auto& [name, member] : value.as_object()) add(name + ":" + plain_text(member));
  return "map[" + text + "]";
}

validation::BadValue shown(const Value& value) {
  if (value.is_string()) return {value.as_string()};
  return validation::BadValue::raw(value.is_double() ? go_number(value.as_double()) : to_json(value));
}

}  // namespace trireme::api::structural
