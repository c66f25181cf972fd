#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "api/type_info.h"
#include "base/result.h"

/// Bounds on what a document may become in memory. Two bytes of a body can stand for a struct of several hundred.
namespace trireme::api {

/// The memory that one decoder may allocate for list elements, map entries and optional structs. Texts are not counted,
/// because the size of the document bounds them.
class DecodeBudget {
 public:
  /// About what one value costs as an api::Value.
  static constexpr size_t kBytesPerValue = 128;

  DecodeBudget() = default;  ///< Without a limit.
  explicit DecodeBudget(size_t bytes) : left_(bytes) {}

  /// Pays for one more element of `field`.
  Status add_element(const FieldInfo& field) {
    constexpr size_t kScalar = 32, kOverhead = 32;
    return spend((field.kind == FieldKind::kStruct ? field.type->size : kScalar) + kOverhead);
  }
  /// Pays for JSON that is kept as text now, but parsed when it is used.
  Status add_raw(std::string_view json);
  bool exhausted() const { return exhausted_; }

 private:
  Status spend(size_t bytes) {
    exhausted_ = exhausted_ || bytes > left_;
    if (exhausted_) return {Reason::kRequestEntityTooLarge, "the decoded object is too large"};
    left_ -= bytes;
    return {};
  }

  size_t left_ = SIZE_MAX;
  bool exhausted_ = false;
};

/// Upper bounds of the number of values in a document, from one pass that allocates nothing. They accept any bytes.
size_t count_json_values(std::string_view json);
/// Marks inside texts count, too. What aliases repeat does not; the parser bounds that.
size_t count_yaml_values(std::string_view yaml);
size_t count_proto_values(std::string_view bytes);

/// parse_proto (api/codec.h) within a budget.
Status parse_proto(const TypeInfo& type, std::string_view bytes, void* object, DecodeBudget& budget);

}  // namespace trireme::api
