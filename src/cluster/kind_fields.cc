#include "cluster/kind_fields.h"

#include <fmt/format.h>

#include <algorithm>

#include "base/text.h"

namespace trireme::cluster {

std::string Field::text() const {
  if (!is_set() || value_->is_string()) return is_set() ? value_->as_string() : "";
  if (!value_->is_array() && !value_->is_object()) return api::to_json(*value_);
  refuse("expected a single value");
  return {};
}

bool Field::is_true() const {
  const std::string word = text();
  if (!word.empty() && word != "true" && word != "false") refuse("expected true or false");
  return word == "true";
}

std::vector<Field> Field::items() const {
  if (is_set() && !value_->is_array()) refuse("expected a list");
  std::vector<Field> fields;
  if (!is_set() || !value_->is_array()) return fields;
  for (const api::Value& item : value_->as_array())
    fields.emplace_back(&item, fmt::format("{}[{}]", path_, fields.size()), *findings_);
  return fields;
}

std::vector<std::pair<std::string, Field>> Field::pairs() const {
  std::vector<std::pair<std::string, Field>> fields;
  if (is_set() && value_->is_object()) {
    for (const auto& [key, member] : value_->as_object()) fields.emplace_back(key, (*this)[key]);
  } else if (is_set() && value_->is_array()) {
    for (const Field& item : items()) {
      const std::string name = item["name"].text();
      fields.emplace_back(name, Field(item["value"].value_, path_ + "." + name, *findings_));
    }
  } else if (is_set()) {
    refuse("expected a map");
  }
  return fields;
}

Field Field::operator[](const std::string& key) const {
  if (is_set() && !value_->is_object()) refuse("expected a map");
  return {is_set() ? value_->find(key) : nullptr, path_.empty() ? key : path_ + "." + key, *findings_};
}

void Field::ignore_all_but(std::string_view known) const {
  if (!is_set() || !value_->is_object()) return;
  for (const auto& [key, member] : value_->as_object()) {
    if (!member.is_null() && std::ranges::count(split(known, ' '), key) == 0) (*this)[key].ignore();
  }
}

void Field::ignore(std::string_view why) const {
  std::string line = fmt::format("{} is ignored: {}", path_, why.empty() ? "it has no counterpart" : why);
  if (std::ranges::count(findings_->ignored, line) == 0) findings_->ignored.push_back(std::move(line));
}

void Field::refuse(std::string_view why) const {
  std::string line = path_.empty() ? std::string(why) : fmt::format("{}: {}", path_, why);
  if (std::ranges::count(findings_->errors, line) == 0) findings_->errors.push_back(std::move(line));
}

}  // namespace trireme::cluster
