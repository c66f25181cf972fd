#pragma once

#include <concepts>
#include <cstdint>
#include <initializer_list>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "api/level.h"
#include "api/status_convert.h"
#include "base/box.h"
#include "base/status.h"

/// Field paths and the list of field errors that every validator appends to. The texts are those that clients see in
/// `status.details.causes`, so they follow upstream's word for word.
namespace trireme::api::validation {

/// The path of a field, for example `spec.containers[0].image` or `metadata.annotations[a/b]`. A value type. Validating
/// a pod makes a hundred of them and shows hardly ever one, so an ordinary path takes no memory from the heap.
class Path {
 public:
  Path() = default;
  explicit Path(std::string_view root) { append(root); }

  /// `.a.b` below this path.
  template <std::convertible_to<std::string_view>... Names>
  Path child(const Names&... names) const {
    Path below = *this;
    (below.append_name(names), ...);
    return below;
  }
  Path index(size_t i) const { return key(std::to_string(i)); }
  Path key(std::string_view name) const {
    Path below = *this;
    below.append("[");
    below.append(name);
    below.append("]");
    return below;
  }

  std::string str() const { return long_.empty() ? std::string(short_, size_) : long_; }

 private:
  void append_name(std::string_view name) {
    if (size_ > 0 && name.empty()) return append("[]");  // as upstream writes it
    if (size_ > 0) append(".");
    append(name);
  }
  void append(std::string_view text) {
    if (size_ + text.size() <= sizeof short_) {
      text.copy(short_ + size_, text.size());
    } else {
      if (long_.empty()) long_.assign(short_, size_);
      long_ += text;
    }
    size_ += text.size();
  }

  size_t size_ = 0;
  char short_[88] = {};
  std::string long_;  ///< The whole text, when it does not fit above.
};

/// The offending value as an error prints it: strings quoted, numbers and booleans bare.
class BadValue {
 public:
  BadValue(std::string_view text) : text_(go_quote(text)) {}                  // NOLINT: implicit by intent
  BadValue(const std::string& text) : text_(go_quote(text)) {}                // NOLINT
  BadValue(const char* text) : text_(go_quote(text)) {}                       // NOLINT
  BadValue(std::same_as<bool> auto flag) : text_(flag ? "true" : "false") {}  // NOLINT
  template <std::integral T>
  requires(!std::same_as<T, bool>) BadValue(T number) : text_(std::to_string(number)) {}  // NOLINT
  /// An absent value is `null`.
  BadValue(const Box<std::string>& text) : BadValue(text ? BadValue(*text) : null()) {}  // NOLINT
  template <std::integral T>
  BadValue(const std::optional<T>& scalar) : BadValue(scalar ? BadValue(*scalar) : null()) {}  // NOLINT
  /// A list of strings, as JSON.
  BadValue(const std::vector<std::string>& list);  // NOLINT
  /// The error prints `text` verbatim. For values of the API's types, see shown_json.h.
  static BadValue raw(std::string text) {
    BadValue value(false);
    value.text_ = std::move(text);
    return value;
  }
  static BadValue null() { return raw("null"); }

  /// One that errors leave out: "Invalid value: " is followed by what is wrong with it.
  static BadValue not_shown() {
    BadValue value(false);
    value.text_.clear();
    value.shown_ = false;
    return value;
  }

  const std::string& text() const { return text_; }
  bool shown() const { return shown_; }

 private:
  std::string text_;
  bool shown_ = true;
};

/// The values a field may have, in the order in which errors list them. A view: made from an array, or from a braced
/// list within one call.
class Supported {
 public:
  Supported(std::initializer_list<std::string_view> list) : values_(list.begin(), list.size()) {}  // NOLINT
  template <size_t N>
  Supported(const std::string_view (&list)[N]) : values_(list) {}  // NOLINT: implicit by intent
  explicit Supported(std::span<const std::string_view> values) : values_(values) {}
  auto begin() const { return values_.begin(); }
  auto end() const { return values_.end(); }
  bool contains(std::string_view value) const;

 private:
  std::span<const std::string_view> values_;
};

/// Collects field errors in the order found, and tells validators which release's rules apply.
///
/// The list keeps errors until their texts exceed kMaxBytes, because a small request can have millions of errors, or
/// many that each quote a long list. One last cause, of type FieldValueTooMany, then says that the rest is omitted.
class ErrorList {
 public:
  static constexpr size_t kMaxBytes = 1 << 20;

  ErrorList() = default;
  explicit ErrorList(Level level) : level_(level) {}
  Level level() const { return level_; }

  void required(const Path& at, std::string_view detail = {});
  void invalid(const Path& at, const BadValue& value, std::string_view detail);
  /// `invalid` for a value of a wrong type.
  void type_invalid(const Path& at, const BadValue& value, std::string_view detail);
  /// One `invalid` for each message. `value`: what a BadValue is made of, which is seldom needed.
  template <typename Value>
  void invalid_each(const Path& at, const Value& value, std::span<const std::string> messages) {
    for (const std::string& message : messages) invalid(at, value, message);
  }
  void not_supported(const Path& at, const BadValue& value, Supported supported);
  void duplicate(const Path& at, const BadValue& value, std::string_view detail = {});
  void not_found(const Path& at, const BadValue& value, std::string_view detail = {});
  void forbidden(const Path& at, std::string_view detail);
  void too_long(const Path& at, size_t max_bytes);
  void too_many(const Path& at, size_t actual, size_t max_items);
  void internal(const Path& at, std::string_view detail);

  /// `invalid` unless `value` is one of `supported`; an empty value is `required`.
  void check_enum(const Path& at, std::string_view value, Supported supported);

  bool empty() const { return causes_.empty(); }
  /// Counts omitted errors too, so that a validator can tell whether a check has found one.
  size_t size() const { return causes_.size() + omitted_; }
  /// Whether errors are being omitted. A loop whose errors are expensive to format stops then.
  bool truncated() const { return omitted_ > 0; }
  void append(ErrorList other) { append(other.take()); }
  void append(std::vector<StatusCause> causes);
  /// Those of `other` that are not in this list yet.
  void append_new(ErrorList other);
  const std::vector<StatusCause>& causes() const { return causes_; }
  std::vector<StatusCause> take() { return std::exchange(*this, ErrorList(level_)).causes_; }

 private:
  void add(std::string_view type, const Path& at, std::string message, std::string_view detail);
  void add(StatusCause cause);

  Level level_;
  std::vector<StatusCause> causes_;
  size_t bytes_ = 0;
  size_t omitted_ = 0;
};

inline constexpr std::string_view kImmutable = "field is immutable";
inline constexpr std::string_view kNotNegative = "must be greater than or equal to 0";

}  // namespace trireme::api::validation
