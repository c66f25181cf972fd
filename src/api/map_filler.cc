#include "api/map_filler.h"

namespace trireme::api {
namespace {

void sort_maps(const TypeInfo& type, void* object) {
  for (const FieldInfo& field : type.fields) {
    void* member = member_at(object, field);
    const bool is_map = field.shape == FieldShape::kMap || field.shape == FieldShape::kMapOfSlices;
    if (is_map) field.ops->sort(member);
    if (field.kind != FieldKind::kStruct) continue;
    if (field.shape == FieldShape::kPlain) {
      sort_maps(*field.type, member);
    } else if (is_map) {
      field.ops->each(member, const_cast<TypeInfo*>(field.type),
                      [](void* value_type, std::string_view, const void* value) {
                        sort_maps(*static_cast<const TypeInfo*>(value_type), const_cast<void*>(value));
                      });
    } else {
      for (size_t i = 0; i < field.ops->size(member); ++i) {
        sort_maps(*field.type, const_cast<void*>(field.ops->at(member, i)));
      }
    }
  }
}

}  // namespace

MapFiller::~MapFiller() {
  if (!sorted_) sort_maps(type_, object_);
}

}  // namespace trireme::api
