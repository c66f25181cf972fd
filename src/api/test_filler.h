#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "api/int_or_string.h"
#include "api/map.h"
#include "api/map_filler.h"
#include "api/object.h"
#include "api/raw_json.h"
#include "api/time.h"
#include "base/quantity.h"

namespace trireme::api {

/// Sets every field of a struct to a value of its own.
class Filler {
 public:
  Filler(const TypeInfo& type, void* object) : maps_(type, object) {}

  void fill(const TypeInfo& type, void* object, int depth = 0) {
    for (const FieldInfo& field : type.fields) {
      void* member = member_at(object, field);
      // Of a union one field is set: the schema, and the boolean that a schema implies.
      if (type.json_union && field.shape == FieldShape::kSlice) continue;
      if (field.shape == FieldShape::kPlain) {
        value(field, member, depth);
      } else if (!too_deep(field, depth)) {
        container(field, member, depth);
      }
    }
  }

 private:
  /// Schemas contain schemas; a union must keep room for the schema that it needs.
  static bool too_deep(const FieldInfo& field, int depth) {
    constexpr int kLimit = 8;
    if (field.kind != FieldKind::kStruct) return false;
    return depth + (field.type->json_union ? 1 : 0) >= kLimit;
  }

  void container(const FieldInfo& field, void* member, int depth) {
    const std::string key = "key<" + std::to_string(++counter_);
    switch (field.shape) {
      case FieldShape::kMap:
        value(field, maps_.add(field, member, key), depth + 1);
        value(field, maps_.add(field, member, "a/b"), depth + 1);
        break;
      case FieldShape::kMapOfSlices:
        *static_cast<std::vector<std::string>*>(maps_.add(field, member, key)) = {"one", ""};
        break;
      case FieldShape::kSlice:
        value(field, field.ops->add(member), depth + 1);
        value(field, field.ops->add(member), depth + 1);
        break;
      default:
        value(field, field.ops->add(member), depth + 1);
    }
  }

  void value(const FieldInfo& field, void* value, int depth) {
    const int n = ++counter_;
    switch (field.kind) {
      case FieldKind::kBool:
        *static_cast<bool*>(value) = true;
        break;
      case FieldKind::kInt32:
        *static_cast<int32_t*>(value) = n % 3 == 0 ? -n : n;
        break;
      case FieldKind::kInt64:
        *static_cast<int64_t*>(value) = n % 3 == 0 ? INT64_MIN + n : INT64_MAX - n;
        break;
      case FieldKind::kDouble:
        *static_cast<double*>(value) = n * 1.25e-3;
        break;
      case FieldKind::kString:
        *static_cast<std::string*>(value) = "täxt \"<&>\\\n\x01 " + std::to_string(n);
        break;
      case FieldKind::kBytes:
        *static_cast<Bytes*>(value) = std::string("\0\xff", 2) + std::to_string(n);
        break;
      case FieldKind::kTime:
        *static_cast<Time*>(value) = Time::from_unix(1'700'000'000 + n);
        break;
      case FieldKind::kMicroTime:
        *static_cast<MicroTime*>(value) = MicroTime::from_unix_micros(1'700'000'000'000'001 + n);
        break;
      case FieldKind::kDuration:
        *static_cast<GoDuration*>(value) = GoDuration(Duration(1'500'000'000LL * n));
        break;
      case FieldKind::kQuantity:
        *static_cast<Quantity*>(value) = Quantity::of_milli(n);
        break;
      case FieldKind::kIntOrString:
        *static_cast<IntOrString*>(value) = n % 2 == 0 ? IntOrString(n) : IntOrString(std::to_string(n) + "%");
        break;
      case FieldKind::kRawJson:
        static_cast<RawJson*>(value)->text = R"({"n":)" + std::to_string(n) + R"(,"list":[1.50,"a b",null]})";
        break;
      case FieldKind::kStruct:
        fill(*field.type, value, depth + 1);
        break;
    }
  }

  MapFiller maps_;
  int counter_ = 0;
};

inline Object filled(const TypeInfo& type) {
  Object object(type);
  Filler(type, object.data()).fill(type, object.data());
  return object;
}

}  // namespace trireme::api
