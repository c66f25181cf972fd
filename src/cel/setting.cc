#include "cel/setting.h"

namespace trireme::cel {

Setting Setting::read(api::ConfigReader& reader, const std::string& name, std::string_view variable) {
  Setting setting;
  setting.variable_ = variable;
  reader.read(name, setting.text_);
  if (setting.text_.empty()) return setting;
  auto expression = parse(setting.text_);
  if (const Status status = expression.ok() ? check_names(*expression, {variable}) : expression.status();
      !status.ok()) {
    reader.errors().invalid(reader.at(name), setting.text_, "compilation failed: " + status.message());
  } else {
    setting.expression_ = std::make_shared<const Expression>(std::move(*expression));
  }
  return setting;
}

Outcome Setting::evaluate(const api::Value& value) const {
  Budget budget(1'000'000);
  return cel::evaluate(*expression_, {{variable_, Value::of(value, nullptr)}}, budget);
}

}  // namespace trireme::cel
