#pragma once

#include <string_view>

#include "api/type_info.h"

namespace trireme::api {

/// Adds entries to the maps of one object while a decoder reads it, in O(n log n) for any order of the keys.
///
/// Entries are appended, because sorted insertion takes quadratic time. If a key came out of order, the destructor
/// sorts all maps of the object and keeps the last of equal keys. Until then the maps must not be searched.
class MapFiller {
 public:
  MapFiller(const TypeInfo& type, void* object) : type_(type), object_(object) {}
  ~MapFiller();
  MapFiller(const MapFiller&) = delete;
  MapFiller& operator=(const MapFiller&) = delete;

  /// Returns the new entry's value. `map` is a member of the object, at any depth, and `field` describes it.
  void* add(const FieldInfo& field, void* map, std::string_view key) { return field.ops->append(map, key, sorted_); }

 private:
  const TypeInfo& type_;
  void* object_;
  bool sorted_ = true;
};

}  // namespace trireme::api
