#include "api/validation/field.h"

#include <fmt/format.h>

#include <algorithm>
#include <set>
#include <tuple>

#include "api/status_convert.h"
#include "api/validation/shown_json.h"

namespace trireme::api::validation {

BadValue::BadValue(const std::vector<std::string>& list) : BadValue(shown_json(list)) {}

bool Supported::contains(std::string_view value) const {
  return std::find(values_.begin(), values_.end(), value) != values_.end();
}

void ErrorList::add(std::string_view type, const Path& at, std::string message, std::string_view detail) {
  if (!detail.empty()) {
    message += ": ";
    message += detail;
  }
  add({std::string(type), std::move(message), at.str()});
}

void ErrorList::add(StatusCause cause) {
  if (bytes_ <= kMaxBytes) {
    bytes_ += cause.type.size() + cause.message.size() + cause.field.size();
    causes_.push_back(std::move(cause));
  } else if (omitted_++ == 0) {
    causes_.push_back({"FieldValueTooMany", "Too many errors: the remaining ones are omitted", std::move(cause.field)});
  }
}

void ErrorList::required(const Path& at, std::string_view detail) {
  add("FieldValueRequired", at, "Required value", detail);
}

void ErrorList::invalid(const Path& at, const BadValue& value, std::string_view detail) {
  add("FieldValueInvalid", at, value.shown() ? "Invalid value: " + value.text() : "Invalid value", detail);
}

void ErrorList::type_invalid(const Path& at, const BadValue& value, std::string_view detail) {
  add("FieldValueTypeInvalid", at, "Invalid value: " + value.text(), detail);
}

void ErrorList::not_supported(const Path& at, const BadValue& value, Supported supported) {
  std::string detail;
  for (std::string_view each : supported) {
    detail += detail.empty() ? "supported values: " : ", ";
    detail += go_quote(each);
  }
  add("FieldValueNotSupported", at, "Unsupported value: " + value.text(), detail);
}

void ErrorList::duplicate(const Path& at, const BadValue& value, std::string_view detail) {
  add("FieldValueDuplicate", at, value.shown() ? "Duplicate value: " + value.text() : "Duplicate value", detail);
}

void ErrorList::not_found(const Path& at, const BadValue& value, std::string_view detail) {
  add("FieldValueNotFound", at, "Not found: " + value.text(), detail);
}

void ErrorList::forbidden(const Path& at, std::string_view detail) {
  add("FieldValueForbidden", at, "Forbidden", detail);
}

void ErrorList::too_long(const Path& at, size_t max_bytes) {
  add("FieldValueTooLong", at, "Too long", fmt::format("may not be more than {} bytes", max_bytes));
}

void ErrorList::too_many(const Path& at, size_t actual, size_t max_items) {
  add("FieldValueTooMany", at, fmt::format("Too many: {}", actual),
      fmt::format("must have at most {} items", max_items));
}

void ErrorList::internal(const Path& at, std::string_view detail) {
  add("InternalError", at, "Internal error", detail);
}

void ErrorList::check_enum(const Path& at, std::string_view value, Supported supported) {
  if (value.empty()) {
    required(at);
  } else if (!supported.contains(value)) {
    not_supported(at, value, supported);
  }
}

void ErrorList::append(std::vector<StatusCause> causes) {
  for (StatusCause& cause : causes) add(std::move(cause));
}

void ErrorList::append_new(ErrorList other) {
  if (other.empty()) return;
  std::set<std::tuple<std::string, std::string, std::string>> known;
  for (const StatusCause& cause : causes_) known.emplace(cause.field, cause.type, cause.message);
  for (StatusCause& cause : other.causes_) {
    if (known.emplace(cause.field, cause.type, cause.message).second) add(std::move(cause));
  }
}

}  // namespace trireme::api::validation
