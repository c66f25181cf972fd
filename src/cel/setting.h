#pragma once

#include <memory>
#include <string>

#include "api/config_reader.h"
#include "cel/evaluate.h"

namespace trireme::cel {

/// An optional expression of a configuration file, about one variable. Cheap to copy.
class Setting {
 public:
  /// Reads the member `name`. A text that does not compile is an error of the reader. `variable` is static text.
  static Setting read(api::ConfigReader& reader, const std::string& name, std::string_view variable);

  explicit operator bool() const { return expression_ != nullptr; }
  const std::string& text() const { return text_; }
  /// The result may refer to `value`.
  Outcome evaluate(const api::Value& value) const;

 private:
  std::string text_;
  std::string_view variable_;
  std::shared_ptr<const Expression> expression_;
};

}  // namespace trireme::cel
