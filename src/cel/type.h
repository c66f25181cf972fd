#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "api/structural/schema.h"
#include "api/type_info.h"

namespace trireme::cel {

/// The static type of an expression. Types of schemas also say how large their values can be, for cost estimates.
struct Type {
  using Fields = std::map<std::string, Type, std::less<>>;

  std::string name = "dyn";
  std::vector<Type> parameters;          ///< Of list, map, optional_type and type.
  std::shared_ptr<const Fields> fields;  ///< Of an object type; null for all other types.
  int variable = -1;                     ///< The number of a type variable of the checker.
  uint64_t max_size = 0;                 ///< Elements or bytes.
  uint64_t min_json_size = 2;            ///< Bytes.
  bool is_any = false;                   ///< A dyn that is shown as "any" and cannot be the range of a macro.
  bool any_fields = false;               ///< An object type without `fields`, whose every field is a dyn.

  /// Of text in the program: "int", "map(string, list(A))", "user{name: string, uid: int}".
  static Type parse(std::string_view text);
  static Type object(std::string name, Fields fields);

  bool is(std::string_view other) const { return name == other; }
  std::string to_string() const;
  friend bool operator==(const Type& a, const Type& b) {
    return a.name == b.name && a.variable == b.variable && a.parameters == b.parameters;
  }
};

/// The largest request, which bounds the values that a schema does not.
inline constexpr uint64_t kMaxRequestBytes = 3 * 1024 * 1024;

/// The type of the values of a schema. A resource also has apiVersion, kind, metadata.name and metadata.generateName.
/// Null for a schema without a type: expressions cannot select such fields.
std::optional<Type> type_of(const api::structural::Schema& schema, const std::string& name, bool is_resource);
/// The type of a built-in kind.
Type type_of(const api::TypeInfo& kind);

}  // namespace trireme::cel
