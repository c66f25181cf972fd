#include "cel/setting.h"

#include "cel/checker.h"

namespace trireme::cel {

Setting Setting::read(api::ConfigReader& reader, const std::string& name, std::string_view variable) {
  Setting setting;
  setting.variable_ = variable;
  reader.read(name, setting.text_);
  if (setting.text_.empty()) return setting;
  if (const Status status = check_text(setting.text_, {{std::string(variable), Type()}}).status(); !status.ok()) {
    reader.errors().invalid(reader.at(name), setting.text_, "compilation failed: " + status.message());
  } else {
    setting.expression_ = std::make_shared<const Expression>(*parse(setting.text_));
  }
  return setting;
}

Outcome Setting::evaluate(const api::Value& value) const {
  Budget budget(kMaxExpressionCost);
  return cel::evaluate(*expression_, {{variable_, Value::of(value, nullptr)}}, budget);
}

}  // namespace trireme::cel
