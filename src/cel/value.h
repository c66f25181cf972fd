#pragma once

#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "api/structural/schema.h"
#include "api/value.h"
#include "base/clock.h"
#include "base/ip_address.h"
#include "base/quantity.h"
#include "base/result.h"
#include "base/semver.h"

/// The Common Expression Language, by which users write rules for objects: parser, evaluator and Kubernetes' functions.
/// https://github.com/google/cel-spec/blob/master/doc/langdef.md
namespace trireme::cel {

class Value;

struct Null {};
struct Bytes {
  std::string data;
};
/// An instant of the years 1 to 9999, which a WallTime cannot hold.
struct Timestamp {
  int64_t seconds = 0;  ///< Since 1970.
  int64_t nanos = 0;    ///< From 0 to 999,999,999.

  /// `nanos` may be any number. BadRequest outside those years.
  static Result<Timestamp> of(int64_t seconds, int64_t nanos);
  friend auto operator<=>(const Timestamp&, const Timestamp&) = default;
  /// RFC 3339, with a fraction of a second or without.
  static Result<Timestamp> parse(std::string_view text);
};
/// The name of a type: what type(x) returns.
struct TypeName {
  std::string name;
};
/// A value or none, which `?.` and `[?]` return.
struct Optional {
  std::shared_ptr<const Value> value;  ///< Null: none.
};
struct Url {
  std::string scheme, host, hostname, port, path;
  std::vector<std::pair<std::string, std::vector<std::string>>> query;
  std::string text;

  /// An absolute URL or path.
  static Result<Url> parse(const std::string& given);
};
/// A format by name, which validates texts: format.dns1123Label().
struct NamedFormat {
  std::string name;
};
/// A part of an object, read as the schema says: an integer of a number field is a double. Refers to both.
struct Json {
  const api::Value* value;
  const api::structural::Schema* schema;  ///< Null: nothing is known of it.
};

/// A map whose entries the program computes when an expression asks for them, or an object with functions.
class LazyMap {
 public:
  virtual ~LazyMap() = default;
  /// May have an answer for more keys than `keys` lists.
  virtual Result<Optional> find(const Value& key) const = 0;
  virtual std::vector<Value> keys() const = 0;
  /// `object.function(arguments)`; none for a function that is not the object's own.
  virtual Result<Optional> call(std::string_view /*function*/, std::span<const Value> /*arguments*/) const;
};
using LazyMapPointer = std::shared_ptr<const LazyMap>;

/// One value. Lists and maps are shared, never changed.
class Value {
 public:
  using List = std::shared_ptr<const std::vector<Value>>;
  using Map = std::shared_ptr<const std::vector<std::pair<Value, Value>>>;
  using Data =
      std::variant<Null, bool, int64_t, uint64_t, double, std::string, Bytes, List, Map, Json, Timestamp, Duration,
                   TypeName, Optional, Quantity, Url, IpAddress, IpPrefix, NamedFormat, Semver, LazyMapPointer>;

  Value() = default;
  template <typename T>
  requires std::constructible_from<Data, T> Value(T value) : data_(std::move(value)) {}  // NOLINT: implicit by intent
  static Value list(std::vector<Value> elements) {
    return Value(List(std::make_shared<const std::vector<Value>>(std::move(elements))));
  }
  static Value map(std::vector<std::pair<Value, Value>> entries) {
    return Value(Map(std::make_shared<const std::vector<std::pair<Value, Value>>>(std::move(entries))));
  }
  /// Scalars by value, lists and objects by reference.
  static Value of(const api::Value& value, const api::structural::Schema* schema);

  template <typename T>
  const T* as() const {
    return std::get_if<T>(&data_);
  }
  const Data& data() const { return data_; }

  bool is_list() const;
  bool is_map() const;
  /// Of a list, a map, a text (in characters) or bytes.
  size_t size() const;
  /// Of a list.
  Value element(size_t index) const;
  /// Of a map; none when there is no such key.
  Optional member(const Value& key) const;
  std::vector<Value> keys() const;
  std::vector<Value> elements() const;

  std::string_view type_name() const;
  /// As CEL's == has it: numbers of different types are equal when their values are.
  friend bool operator==(const Value& a, const Value& b);

 private:
  Data data_;
};

/// A value, or what went wrong.
class Outcome : public Result<Value> {
 public:
  Outcome(Value value) : Result(std::move(value)) {}            // NOLINT: implicit by intent, as are the next ones
  Outcome(Status status) : Result(std::move(status)) {}         // NOLINT
  Outcome(Result<Value> result) : Result(std::move(result)) {}  // NOLINT
  template <typename T>
  requires std::constructible_from<Value::Data, T> Outcome(T value) : Result(Value(std::move(value))) {}  // NOLINT
};

/// `a + b` of lists. For a list of type set or map, an element of `b` takes the place of the one with its identity.
Value concatenated(const Value& a, const Value& b);

/// The steps of a Budget that it takes to go through a value once. The inside of a part of an object does not count.
uint64_t weight_of(const Value& value);

/// Less than zero, zero or more. BadRequest for values that have no order.
Result<int> compare(const Value& a, const Value& b);

/// The value as JSON, where it has such a form.
Result<api::Value> to_json_value(const Value& value);

}  // namespace trireme::cel
