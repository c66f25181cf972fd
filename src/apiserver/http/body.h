#pragma once

#include <string>
#include <string_view>

#include "api/object.h"
#include "api/strict_json.h"
#include "api/type_info.h"
#include "api/validation/field.h"
#include "apiserver/http/context.h"
#include "base/result.h"

namespace trireme::apiserver {

/// The media type of server-side apply.
inline constexpr std::string_view kApplyPatch = "application/apply-patch+yaml";
bool is_apply(const RequestContext& context);

/// How unknown and duplicate fields of a body are treated.
enum class FieldValidation : uint8_t { kIgnore, kWarn, kStrict };
/// The `fieldValidation` parameter; Warn when missing. BadRequest.
Result<FieldValidation> field_validation(const Query& query);

/// kind and apiVersion of a JSON object, without parsing the rest of it more than needed; empty where missing.
struct TypeMeta {
  std::string api_version;
  std::string kind;
};
Result<TypeMeta> peek_type(std::string_view json);

/// Decodes a request body in the form its Content-Type names into `expected` (which a body without kind is taken for).
/// `also`: an older apiVersion of the same fields that the body may name instead.
/// Warnings are added to the context. BadRequest in upstream's words; UnsupportedMediaType.
Result<api::Object> decode_body(RequestContext& context, std::string body, const api::TypeInfo& expected,
                                std::string_view also = {});
/// JSON text made on the server (a patched object) under the same field validation. `first`: the fault to report.
Result<api::Object> decode_json(RequestContext& context, std::string_view json, const api::TypeInfo& expected,
                                std::string_view also = {}, api::FirstFault first = api::FirstFault::kOfDocument);

/// Like decode_body for DeleteOptions; an empty body gives the options of the query.
Result<api::metav1::DeleteOptions> delete_options(RequestContext& context, std::string body);

/// Refuses an unknown `dryRun`, and a propagation policy that does not exist or contradicts `orphanDependents`.
Status check_delete_options(const api::metav1::DeleteOptions& options);
/// `All` is the only value of `dryRun`.
void check_dry_run(const std::vector<std::string>& values, api::validation::ErrorList& errors);

}  // namespace trireme::apiserver
