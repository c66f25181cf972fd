#pragma once

#include <string>
#include <vector>

#include "api/value.h"
#include "base/status.h"

namespace trireme::cluster {

/// What reading a file has found.
struct Findings {
  std::vector<std::string> errors;
  std::vector<std::string> ignored;
};

/// A part of a YAML document, with its path. A wrong type is recorded as an error, and reads as empty.
class Field {
 public:
  Field(const api::Value* value, std::string path, Findings& findings)
      : value_(value), path_(std::move(path)), findings_(&findings) {}

  bool is_set() const { return value_ != nullptr && !value_->is_null(); }
  const api::Value* value() const { return value_; }
  /// Of any scalar.
  std::string text() const;
  bool is_true() const;
  std::vector<Field> items() const;
  /// The members of a map, or the entries of a list of {name, value}, as kubeadm's versions write flags.
  std::vector<std::pair<std::string, Field>> pairs() const;

  Field operator[](const std::string& key) const;
  /// Records each member of this map as ignored, except `known`, which has blanks between the names.
  void ignore_all_but(std::string_view known) const;

  void ignore(std::string_view why = "") const;
  void refuse(std::string_view why) const;
  /// A document that this field has as text.
  Field with_value(const api::Value& value) const { return {&value, path_, *findings_}; }

 private:
  const api::Value* value_;
  std::string path_;
  Findings* findings_;
};

}  // namespace trireme::cluster
