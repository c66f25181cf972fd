#include "backup/stored_object.h"

#include "api/codec.h"
#include "api/object.h"
#include "api/scheme.h"
#include "backup/key_files.h"
#include "store/encrypted_marker.h"

namespace trireme::backup {

using api::Value;

Result<Value> stored_object(std::string_view bytes) {
  if (!bytes.starts_with(std::string_view("k8s\0", 4))) return api::parse_value(bytes);
  TRY_ASSIGN(const api::UnwrappedProto unwrapped, api::unwrap_proto(bytes));
  const api::TypeInfo* type = api::find_type(unwrapped.api_version, unwrapped.kind);
  if (type == nullptr) {
    return Status::bad_request("this version does not know the kind " + std::string(unwrapped.kind) + " of " +
                               std::string(unwrapped.api_version));
  }
  api::Object object(*type);
  TRY(api::parse_proto(*type, unwrapped.raw, object.data()));
  return api::to_value(object);
}

bool is_whole_object(std::string_view bytes) {
  if (bytes.starts_with(store::kEncryptedMarker)) return true;
  if (!bytes.starts_with(std::string_view("k8s\0", 4))) return api::parse_value(bytes).ok();
  const auto unwrapped = api::unwrap_proto(bytes);
  return unwrapped.ok() &&
         (api::find_type(unwrapped->api_version, unwrapped->kind) == nullptr || stored_object(bytes).ok());
}

}  // namespace trireme::backup
