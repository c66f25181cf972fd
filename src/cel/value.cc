#include "cel/value.h"

#include <fmt/format.h>

#include <algorithm>
#include <cmath>
#include <compare>
#include <map>

#include "api/time.h"
#include "base/base64.h"
#include "base/duration.h"
#include "base/text.h"
#include "cel/format.h"

namespace trireme::cel {
namespace {

using api::structural::Schema;
using api::structural::ValueType;

/// What the schema's format makes of a text.
Value typed_text(const std::string& text, const Schema* schema) {
  const std::string_view format = schema != nullptr ? std::string_view(schema->rules().format) : std::string_view();
  if (format == "date-time") {
    if (const auto time = Timestamp::parse(text); time.ok()) return *time;
  } else if (format == "date") {
    if (const auto time = Timestamp::parse(text + "T00:00:00Z"); time.ok()) return *time;
  } else if (format == "duration") {
    if (const auto duration = parse_duration(text); duration.ok()) return *duration;
  } else if (format == "byte") {
    if (auto bytes = base64_decode(text); bytes.ok()) return Bytes{std::move(*bytes)};
  }
  return text;
}

const Schema* schema_of_member(const Schema* schema, std::string_view name) {
  if (schema == nullptr) return nullptr;
  const auto found = schema->properties.find(name);
  return found != schema->properties.end() ? &found->second : schema->additional_properties.get();
}

/// A field of a schema that is null counts as not set.
bool is_absent(const Json& object, std::string_view name, const api::Value& member) {
  return member.is_null() && object.schema != nullptr && object.schema->properties.contains(name);
}

/// Numbers of all three types, in one order.
std::optional<std::partial_ordering> compare_numbers(const Value& a, const Value& b) {
  const auto to_double = [](const Value& value) -> std::optional<double> {
    if (const auto* number = value.as<int64_t>()) return static_cast<double>(*number);
    if (const auto* number = value.as<uint64_t>()) return static_cast<double>(*number);
    if (const auto* number = value.as<double>()) return *number;
    return std::nullopt;
  };
  if (const auto* x = a.as<int64_t>(), *y = b.as<int64_t>(); x != nullptr && y != nullptr) return *x <=> *y;
  if (const auto* x = a.as<uint64_t>(), *y = b.as<uint64_t>(); x != nullptr && y != nullptr) return *x <=> *y;
  if (const auto* x = a.as<int64_t>(); x != nullptr && b.as<uint64_t>() != nullptr) {
    return *x < 0 ? std::partial_ordering::less : static_cast<uint64_t>(*x) <=> *b.as<uint64_t>();
  }
  if (const auto* y = b.as<int64_t>(); y != nullptr && a.as<uint64_t>() != nullptr) {
    return *y < 0 ? std::partial_ordering::greater : *a.as<uint64_t>() <=> static_cast<uint64_t>(*y);
  }
  const auto x = to_double(a);
  const auto y = to_double(b);
  if (!x || !y) return std::nullopt;
  return *x <=> *y;
}

/// Lists of type set and map are equal in any order.
bool is_unordered(const Value& list) {
  const Json* json = list.as<Json>();
  if (json == nullptr || json->schema == nullptr) return false;
  return json->schema->rules().list_type == "set" || json->schema->rules().list_type == "map";
}

/// A text that equal values share.
std::string canonical(const Value& value) {
  if (!value.is_list() && !value.is_map()) return format_value(value, /*nested=*/true).value_or("");
  std::vector<std::string> parts;
  for (const Value& each : value.is_map() ? value.keys() : value.elements()) {
    parts.push_back(value.is_map() ? canonical(each) + ":" + canonical(*value.member(each).value) : canonical(each));
  }
  if (value.is_map() || is_unordered(value)) std::ranges::sort(parts);
  return fmt::format("[{}]", join_texts(parts, ","));
}

std::vector<std::string> sorted_elements(const Value& list) {
  std::vector<std::string> elements;
  for (const Value& each : list.elements()) elements.push_back(canonical(each));
  std::ranges::sort(elements);
  return elements;
}

constexpr int64_t kFirstSecond = -62'135'596'800;  // 0001-01-01T00:00:00Z
constexpr int64_t kLastSecond = 253'402'300'799;   // 9999-12-31T23:59:59Z

}  // namespace

Result<Timestamp> Timestamp::of(int64_t seconds, int64_t nanos) {
  const int64_t rest = nanos % std::nano::den;
  const int64_t carry = nanos / std::nano::den - (rest < 0 ? 1 : 0);
  if (seconds < kFirstSecond - carry || seconds > kLastSecond - carry) return Status::bad_request("timestamp overflow");
  return Timestamp{seconds + carry, rest < 0 ? rest + std::nano::den : rest};
}

Result<Timestamp> Timestamp::parse(std::string_view text) {
  TRY_ASSIGN(const api::Time seconds, api::Time::parse(text));
  int64_t nanos = 0;
  if (const size_t point = text.find('.'); point != std::string_view::npos) {
    size_t at = point + 1;
    for (int64_t weight = 100'000'000; at < text.size() && text[at] >= '0' && text[at] <= '9'; ++at, weight /= 10) {
      nanos += (text[at] - '0') * weight;
    }
  }
  // The API reads the first second as an unset time.
  return of(seconds.is_zero() ? kFirstSecond : seconds.unix_seconds(), nanos);
}

Result<Optional> LazyMap::call(std::string_view, std::span<const Value>) const { return Optional(); }

Value Value::of(const api::Value& value, const Schema* schema) {
  if (value.is_null()) return Null();
  if (value.is_bool()) return value.as_bool();
  if (value.is_int()) {
    if (schema != nullptr && schema->type == ValueType::kNumber) return static_cast<double>(value.as_int());
    return value.as_int();
  }
  if (value.is_double()) return value.as_double();
  if (value.is_string()) return typed_text(value.as_string(), schema);
  return Json{&value, schema};
}

bool Value::is_list() const {
  if (as<List>() != nullptr) return true;
  const Json* json = as<Json>();
  return json != nullptr && json->value->is_array();
}

bool Value::is_map() const {
  if (as<Map>() != nullptr || as<LazyMapPointer>() != nullptr) return true;
  const Json* json = as<Json>();
  return json != nullptr && json->value->is_object();
}

size_t Value::size() const {
  if (const auto* list = as<List>()) return (*list)->size();
  if (const auto* map = as<Map>()) return (*map)->size();
  if (const auto* lazy = as<LazyMapPointer>()) return (*lazy)->keys().size();
  if (const auto* text = as<std::string>()) return count_characters(*text);
  if (const auto* bytes = as<Bytes>()) return bytes->data.size();
  if (const Json* json = as<Json>()) {
    if (json->value->is_array()) return json->value->as_array().size();
    return json->schema != nullptr && !json->schema->properties.empty() ? keys().size()
                                                                        : json->value->as_object().size();
  }
  return 0;
}

Value Value::element(size_t index) const {
  if (const auto* list = as<List>()) return (**list)[index];
  const Json& json = *as<Json>();
  return of(json.value->as_array()[index], json.schema != nullptr ? json.schema->items.get() : nullptr);
}

Optional Value::member(const Value& key) const {
  if (const auto* lazy = as<LazyMapPointer>()) return (*lazy)->find(key).value_or(Optional());
  if (const auto* map = as<Map>()) {
    for (const auto& [name, value] : **map) {
      if (name == key) return {std::make_shared<const Value>(value)};
    }
    return {};
  }
  const Json* json = as<Json>();
  const auto* name = key.as<std::string>();
  if (json == nullptr || name == nullptr) return {};
  const api::Value* found = json->value->find(*name);
  if (found == nullptr || is_absent(*json, *name, *found)) return {};
  return {std::make_shared<const Value>(of(*found, schema_of_member(json->schema, *name)))};
}

std::vector<Value> Value::keys() const {
  if (const auto* lazy = as<LazyMapPointer>()) return (*lazy)->keys();
  std::vector<Value> out;
  if (const auto* map = as<Map>()) {
    for (const auto& entry : **map) out.push_back(entry.first);
  } else if (const Json* json = as<Json>()) {
    for (const auto& member : json->value->as_object()) {
      if (!is_absent(*json, member.first, member.second)) out.emplace_back(member.first);
    }
  }
  return out;
}

std::vector<Value> Value::elements() const {
  if (const auto* list = as<List>()) return **list;
  std::vector<Value> out;
  out.reserve(size());
  for (size_t i = 0; i < size(); ++i) out.push_back(element(i));
  return out;
}

std::string_view Value::type_name() const {
  if (is_list()) return "list";
  if (is_map()) return "map";
  constexpr std::string_view kNames[] = {"null_type",
                                         "bool",
                                         "int",
                                         "uint",
                                         "double",
                                         "string",
                                         "bytes",
                                         "list",
                                         "map",
                                         "map",
                                         "google.protobuf.Timestamp",
                                         "google.protobuf.Duration",
                                         "type",
                                         "optional_type",
                                         "kubernetes.Quantity",
                                         "kubernetes.URL",
                                         "net.IP",
                                         "net.CIDR",
                                         "kubernetes.NamedFormat",
                                         "kubernetes.Semver",
                                         "map"};
  static_assert(std::size(kNames) == std::variant_size_v<Data>);
  return kNames[data_.index()];
}

bool operator==(const Value& a, const Value& b) {
  if (const auto order = compare_numbers(a, b)) return *order == std::partial_ordering::equivalent;
  if (a.is_list() && b.is_list()) {
    if (a.size() != b.size()) return false;
    if (is_unordered(a)) return sorted_elements(a) == sorted_elements(b);
    for (size_t i = 0; i < a.size(); ++i) {
      if (!(a.element(i) == b.element(i))) return false;
    }
    return true;
  }
  if (a.is_map() && b.is_map()) {
    if (a.size() != b.size()) return false;
    return std::ranges::all_of(a.keys(), [&](const Value& key) {
      const Optional theirs = b.member(key);
      return theirs.value && *a.member(key).value == *theirs.value;
    });
  }
  if (a.data_.index() != b.data_.index()) return false;
  if (const auto* x = a.as<bool>()) return *x == *b.as<bool>();
  if (const auto* x = a.as<std::string>()) return *x == *b.as<std::string>();
  if (const auto* x = a.as<Bytes>()) return x->data == b.as<Bytes>()->data;
  if (const auto* x = a.as<Timestamp>()) return *x == *b.as<Timestamp>();
  if (const auto* x = a.as<Duration>()) return *x == *b.as<Duration>();
  if (const auto* x = a.as<TypeName>()) return x->name == b.as<TypeName>()->name;
  if (const auto* x = a.as<Quantity>()) return *x == *b.as<Quantity>();
  if (const auto* x = a.as<Url>()) return x->text == b.as<Url>()->text;
  if (const auto* x = a.as<IpAddress>()) return *x == *b.as<IpAddress>();
  if (const auto* x = a.as<IpPrefix>()) return *x == *b.as<IpPrefix>();
  if (const auto* x = a.as<NamedFormat>()) return x->name == b.as<NamedFormat>()->name;
  if (const auto* x = a.as<Semver>()) return *x == *b.as<Semver>();
  if (const auto* x = a.as<Optional>()) {
    const Optional& y = *b.as<Optional>();
    return static_cast<bool>(x->value) == static_cast<bool>(y.value) && (!x->value || *x->value == *y.value);
  }
  return true;  // null
}

Value concatenated(const Value& a, const Value& b) {
  std::vector<Value> all = a.elements();
  std::map<std::string, size_t> places;  // by identity
  const auto identity = [&](const Value& element) {
    const std::vector<std::string>& keys = a.as<Json>()->schema->rules().list_map_keys;
    std::string text = keys.empty() ? canonical(element) : "";
    for (const std::string& key : keys)
      text += (element.member(key).value ? canonical(*element.member(key).value) : "") + ",";
    return text;
  };
  for (size_t i = 0; is_unordered(a) && i < all.size(); ++i) places.emplace(identity(all[i]), i);
  for (Value& each : b.elements()) {
    const size_t place = is_unordered(a) ? places.emplace(identity(each), all.size()).first->second : all.size();
    (place < all.size() ? all[place] : all.emplace_back()) = std::move(each);
  }
  return Value::list(std::move(all));
}

uint64_t weight_of(const Value& value) {
  constexpr uint64_t kBytesPerStep = 10;
  if (const auto* text = value.as<std::string>()) return text->size() / kBytesPerStep;
  if (const auto* bytes = value.as<Bytes>()) return bytes->data.size() / kBytesPerStep;
  if (const auto* optional = value.as<Optional>()) return optional->value ? 1 + weight_of(*optional->value) : 0;
  uint64_t weight = value.size();
  if (const auto* list = value.as<Value::List>()) {
    for (const Value& element : **list) weight += weight_of(element);
  } else if (const auto* map = value.as<Value::Map>()) {
    for (const auto& [key, member] : **map) weight += weight_of(key) + weight_of(member);
  }
  return weight;
}

Result<int> compare(const Value& a, const Value& b) {
  const auto sign = [](auto order) { return order < 0 ? -1 : order > 0 ? 1 : 0; };
  if (const auto order = compare_numbers(a, b)) {
    if (*order == std::partial_ordering::unordered) return Status::bad_request("NaN values cannot be ordered");
    return sign(*order);
  }
  if (a.data().index() == b.data().index()) {
    if (const auto* x = a.as<std::string>()) return sign(x->compare(*b.as<std::string>()));
    if (const auto* x = a.as<Bytes>()) return sign(x->data.compare(b.as<Bytes>()->data));
    if (const auto* x = a.as<bool>()) return static_cast<int>(*x) - static_cast<int>(*b.as<bool>());
    if (const auto* x = a.as<Timestamp>()) return sign(*x <=> *b.as<Timestamp>());
    if (const auto* x = a.as<Duration>()) return sign(*x <=> *b.as<Duration>());
  }
  return Status::bad_request("no such overload");
}

Result<api::Value> to_json_value(const Value& value) {
  if (value.as<Null>() != nullptr) return api::Value();
  if (const auto* x = value.as<bool>()) return api::Value(*x);
  if (const auto* x = value.as<int64_t>()) return api::Value(*x);
  if (const auto* x = value.as<uint64_t>(); x != nullptr && *x <= INT64_MAX)
    return api::Value(static_cast<int64_t>(*x));
  if (const auto* x = value.as<double>()) return api::Value(*x);
  if (const auto* x = value.as<std::string>()) return api::Value(*x);
  if (const auto* x = value.as<Bytes>()) return api::Value(base64_encode(x->data));
  if (const auto* x = value.as<Json>()) return *x->value;
  if (value.is_list()) {
    api::Value out = api::Value::array();
    for (const Value& element : value.elements()) {
      TRY_ASSIGN(api::Value converted, to_json_value(element));
      out.push_back(std::move(converted));
    }
    return out;
  }
  if (value.is_map()) {
    api::Value out = api::Value::object();
    for (const Value& key : value.keys()) {
      const auto* name = key.as<std::string>();
      if (name == nullptr) return Status::bad_request("a map with keys that are no texts has no JSON form");
      TRY_ASSIGN(out[*name], to_json_value(*value.member(key).value));
    }
    return out;
  }
  return Status::bad_request(fmt::format("{} has no JSON form", value.type_name()));
}

}  // namespace trireme::cel
