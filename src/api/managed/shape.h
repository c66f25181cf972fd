#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "api/structural/schema.h"
#include "api/type_info.h"
#include "api/value.h"
#include "base/result.h"

namespace trireme::api::managed {

/// How the values at one place of an object merge: told by the markers of a built-in type, by the schema of a custom
/// kind, or by the value itself where neither says anything. A small value; what it was made of must outlive it.
class Shape {
 public:
  /// An object of a built-in type.
  static Shape of(const TypeInfo& type);
  /// An object of a custom kind.
  static Shape of(const structural::Schema& schema);
  /// A field of a built-in type.
  static Shape of_field(const FieldInfo& field);

  enum class Merge : uint8_t {
    kWhole,  ///< A scalar, or a list or map that has one owner.
    kMap,    ///< By members.
    kSet,    ///< A list whose elements are told apart by their values.
    kKeyed,  ///< A list whose elements are told apart by some of their members.
  };
  /// `sample` decides where the type leaves it open.
  Merge merge(const Value& sample) const;

  /// Whether the shape comes from a definition, which may have changed since fields were noted.
  bool is_custom() const { return kind_ == Kind::kSchema; }
  /// Whether the type declares this member; those of a map with any keys are not declared.
  bool declares(std::string_view member) const;
  /// Whether objects may have this member at all.
  bool takes(std::string_view member) const;
  Shape member(std::string_view name) const;
  Shape element() const;
  /// The branch of an element in a FieldSet. BadRequest when it lacks one of its keys.
  Result<std::string> branch_of(const Value& element) const;
  /// The same, but an element without a usable key is known by its index: it may be older than the type's keys.
  std::string branch_or_index(const Value& element, size_t index) const;
  /// The members that identify an element of this list, which belongs to a built-in type.
  std::span<const std::string_view> key_names() const;

 private:
  enum class Kind : uint8_t { kLeaf, kUnknown, kStruct, kList, kMap, kSchema };
  explicit Shape(Kind kind) : kind_(kind) {}
  /// What a field holds, or an element of its list or map.
  static Shape of_value(const FieldInfo& field);
  static Shape of_schema(const structural::Schema& schema, bool open);
  Value key_default(std::string_view key) const;

  Kind kind_;
  bool whole_ = false;  ///< A list or a map that has one owner.
  bool root_ = false;   ///< A whole object, which has apiVersion, kind and metadata, whatever its type says.
  bool open_ = false;   ///< This level of a schema, or one above it, preserves unknown fields.
  const TypeInfo* type_ = nullptr;
  const FieldInfo* field_ = nullptr;
  const structural::Schema* schema_ = nullptr;
};

}  // namespace trireme::api::managed
