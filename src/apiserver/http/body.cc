#include "apiserver/http/body.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/custom_resource.h"
#include "api/scheme.h"
#include "api/status_convert.h"
#include "api/strict_json.h"
#include "api/types/metav1.h"
#include "api/validation/field.h"
#include "api/value.h"
#include "api/yaml.h"
#include "apiserver/extensions/custom_objects.h"
#include "apiserver/http/body_gate.h"
#include "base/json_string_end.h"
#include "base/text.h"

namespace trireme::apiserver {

namespace {

std::string_view version_of(std::string_view api_version) {
  size_t slash = api_version.find('/');
  return slash == std::string_view::npos ? api_version : api_version.substr(slash + 1);
}

/// Walks JSON text at one level; only as strict as finding the ends of values needs.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : text_(text) {}

  void skip_space() {
    while (at_ < text_.size() &&
           (text_[at_] == ' ' || text_[at_] == '\n' || text_[at_] == '\t' || text_[at_] == '\r')) {
      ++at_;
    }
  }
  bool take(char c) {
    skip_space();
    if (at_ >= text_.size() || text_[at_] != c) return false;
    ++at_;
    return true;
  }
  bool next_is(char c) {
    skip_space();
    return at_ < text_.size() && text_[at_] == c;
  }
  /// The raw text of a string, without its quotes.
  bool string(std::string_view& out) {
    if (!take('"')) return false;
    const size_t start = at_;
    const size_t end = json_string_end(text_, start - 1);
    if (end == std::string_view::npos) {
      at_ = text_.size();
      return false;
    }
    out = text_.substr(start, end - start);
    at_ = end + 1;
    return true;
  }
  bool skip_value() {
    skip_space();
    int depth = 0;
    while (at_ < text_.size()) {
      char c = text_[at_];
      if (c == '"') {
        std::string_view ignored;
        if (!string(ignored)) return false;
        if (depth == 0) return true;
        continue;
      }
      if (c == '{' || c == '[') ++depth;
      if (c == '}' || c == ']') {
        if (depth == 0) return true;
        if (--depth == 0) {
          ++at_;
          return true;
        }
      }
      if (c == ',' && depth == 0) return true;
      ++at_;
    }
    return false;
  }

 private:
  std::string_view text_;
  size_t at_ = 0;
};

/// The beginning of a body as errors show it: JSON as it is, anything else in hexadecimal digits.
std::string summary(std::string_view body) {
  constexpr size_t kShown = 30;
  if (body.empty()) return "<empty>";
  const std::string_view shown = body.substr(0, kShown);
  std::string text;
  if (body.front() == '{') {
    text = shown;
  } else {
    for (const char c : shown) text += fmt::format("{:02x}", static_cast<unsigned char>(c));
  }
  return body.size() > kShown ? text + " ..." : text;
}

Status unrecognized(const api::TypeInfo& expected, std::string_view why, std::string_view body) {
  return Status::bad_request(fmt::format("the object provided is unrecognized (must be of type {}): {} ({})",
                                         expected.kind, why, summary(body)));
}

/// `Pod in version "v1" cannot be handled as a Pod: …`
Status unusable(const TypeMeta& given, const api::TypeInfo& expected, std::string_view why) {
  std::string_view kind = given.kind.empty() ? expected.kind : given.kind;
  std::string_view version = version_of(given.api_version.empty() ? expected.api_version : given.api_version);
  return Status::bad_request(
      fmt::format("{} in version \"{}\" cannot be handled as a {}: {}", kind, version, expected.kind, why));
}

Status check_type(const TypeMeta& given, const api::TypeInfo& expected, std::string_view also) {
  std::string_view api_version = given.api_version.empty() ? expected.api_version : given.api_version;
  if (api_version == "/v1") api_version = "v1";  // The core group's name is empty.
  std::string_view kind = given.kind.empty() ? expected.kind : given.kind;
  if (kind == expected.kind && (api_version == expected.api_version || api_version == also)) return {};
  if (api::find_type(api_version, kind) == nullptr) {
    return unusable(given, expected, fmt::format("no kind \"{}\" is registered for version \"{}\"", kind, api_version));
  }
  if (api_version != expected.api_version) {
    return Status::bad_request(
        fmt::format("the API version in the data ({}) does not match the expected API version ({})", api_version,
                    expected.api_version));
  }
  return unusable(given, expected,
                  fmt::format("converting ({}.{}) to ({}.{}): unknown conversion", version_of(api_version), kind,
                              version_of(expected.api_version), expected.kind));
}

/// A custom resource has to say what it is. Its kind is checked last, like the rest of the object.
Status check_custom_type(const TypeMeta& given, const api::TypeInfo& expected, std::string_view json,
                         std::string_view body) {
  if (given.kind.empty()) return unrecognized(expected, fmt::format("Object 'Kind' is missing in '{}'", json), body);
  if (given.api_version != expected.api_version) {
    api::Object read(expected);
    TRY(api::parse_json(expected, json, read.data()));
    return Status::bad_request(
        fmt::format("the API version in the data ({}) does not match the expected API version ({})", given.api_version,
                    expected.api_version));
  }
  if (given.kind == expected.kind) return {};
  const api::Value object = api::parse_value(json).value_or(api::Value());
  const api::Value* name = object.at_path({"metadata", "name"});
  api::validation::ErrorList errors;
  errors.invalid(api::validation::Path("kind"), given.kind, fmt::format("must be {}", expected.kind));
  return api::invalid(expected.api_version.substr(0, expected.api_version.find('/')), given.kind,
                      name != nullptr ? name->string_or_empty() : "", errors.take());
}

api::DecodeBudget budget_of(const RequestContext& context) {
  return api::DecodeBudget(context.max_values * api::DecodeBudget::kBytesPerValue);
}

/// Whether an update has `managedFields: []`. That means the same as `[{}]`, but is decoded like an absent list.
bool clears_managers(const RequestContext& context, std::string_view json, const api::Object& object) {
  const bool updates = context.info.verb == "update" || context.info.verb == "patch";
  if (!updates || !context.info.subresource.empty() || !object.metadata().managed_fields.empty()) return false;
  if (!json.contains("\"managedFields\"")) return false;
  const api::Value document = api::parse_value(json).value_or(api::Value());
  const api::Value* entries = document.at_path({"metadata", "managedFields"});
  return entries != nullptr && entries->is_array();
}

/// `repeated_keys` are those that the body had before it was converted from YAML.
Result<api::Object> from_json(RequestContext& context, std::string_view json, const TypeMeta& given,
                              const api::TypeInfo& expected, std::vector<std::string> repeated_keys,
                              api::FirstFault first) {
  TRY_ASSIGN(FieldValidation validation, field_validation(context.query));
  const bool ignore = validation == FieldValidation::kIgnore;
  std::vector<std::string> problems;
  api::Object object(expected);
  // The gate has seen the body, but not what a patch or YAML's aliases have made of it.
  if (json.size() > context.max_values && api::count_json_values(json) > context.max_values) {
    return too_many_values(context.max_values);
  }
  api::DecodeBudget budget = budget_of(context);
  const Status parsed = api::parse_json_strictly(expected, json, object.data(), problems, first, &budget);
  if (budget.exhausted()) return too_many_values(context.max_values);
  TRY(parsed);
  if (api::CustomResource* custom = api::as_custom(object); custom != nullptr && context.custom) {
    // A null in an apply would otherwise delete the stored field.
    const auto nulls = is_apply(context) ? api::structural::Nulls::kKeep : api::structural::Nulls::kRemove;
    const Status refined = extensions::refine(*context.custom, *custom, nulls, &problems);
    if (!refined.ok()) return unusable(given, expected, refined.message());
  }
  if (clears_managers(context, json, object)) object.metadata().managed_fields.emplace_back();
  if (ignore || (problems.empty() && repeated_keys.empty())) return object;
  if (validation == FieldValidation::kWarn) {
    context.warnings.add_all(repeated_keys);
    context.warnings.add_all(problems);
    return object;
  }
  std::string all;
  if (!repeated_keys.empty()) all = fmt::format("yaml: unmarshal errors:\n  {}", join_texts(repeated_keys, "\n  "));
  for (const std::string& problem : problems) all += (all.empty() ? "" : ", ") + problem;
  return unusable(given, expected, "strict decoding error: " + all);
}

Result<api::Object> decode_text(RequestContext& context, std::string_view json, const api::TypeInfo& expected,
                                std::string_view also, std::string_view body, std::vector<std::string> repeated_keys,
                                api::FirstFault first = api::FirstFault::kOfDocument) {
  // An empty YAML document is null, and null is an object without fields.
  if (json == "null") json = "{}";
  auto given = peek_type(json);
  if (!given.ok()) return unrecognized(expected, given.status().message(), body);
  TRY(api::is_custom(expected) ? check_custom_type(*given, expected, json, body) : check_type(*given, expected, also));
  return from_json(context, json, *given, expected, std::move(repeated_keys), first);
}

}  // namespace

bool is_apply(const RequestContext& context) {
  return context.request().headers.get("Content-Type").starts_with(kApplyPatch);
}

Result<FieldValidation> field_validation(const Query& query) {
  const std::string& text = query.get("fieldValidation");
  if (text.empty() || text == api::metav1::kFieldValidationWarn) return FieldValidation::kWarn;
  if (text == api::metav1::kFieldValidationIgnore) return FieldValidation::kIgnore;
  if (text == api::metav1::kFieldValidationStrict) return FieldValidation::kStrict;
  api::validation::ErrorList errors;
  errors.not_supported(api::validation::Path("fieldValidation"), text, {"Ignore", "Strict", "Warn", ""});
  return api::invalid("meta.k8s.io", "CreateOptions", "", errors.take());
}

Result<TypeMeta> peek_type(std::string_view json) {
  Scanner scanner(json);
  TypeMeta meta;
  if (!scanner.take('{')) return Status::bad_request("couldn't get version/kind; json parse error: not an object");
  if (scanner.take('}')) return meta;
  do {
    std::string_view key;
    std::string_view value;
    if (!scanner.string(key) || !scanner.take(':')) {
      return Status::bad_request("couldn't get version/kind; json parse error: invalid character");
    }
    if ((key == "kind" || key == "apiVersion") && scanner.next_is('"')) {
      if (!scanner.string(value)) break;
      (key == "kind" ? meta.kind : meta.api_version) = value;
      if (!meta.kind.empty() && !meta.api_version.empty()) return meta;
    } else if (!scanner.skip_value()) {
      return Status::bad_request("couldn't get version/kind; json parse error: unexpected end of JSON input");
    }
  } while (scanner.take(','));
  return meta;
}

Result<api::Object> decode_json(RequestContext& context, std::string_view json, const api::TypeInfo& expected,
                                std::string_view also, api::FirstFault first) {
  return decode_text(context, json, expected, also, json, {}, first);
}

Result<api::Object> decode_body(RequestContext& context, std::string body, const api::TypeInfo& expected,
                                std::string_view also) {
  TRY_ASSIGN(Media media, body_media(context.request().headers.get("Content-Type")));
  if (media == Media::kYaml) {
    std::vector<std::string> repeated_keys;
    auto json = api::yaml_to_json(body, &repeated_keys);
    if (!json.ok()) return unrecognized(expected, json.status().message(), body);
    return decode_text(context, *json, expected, also, body, std::move(repeated_keys));
  }
  if (media == Media::kJson) return decode_json(context, body, expected, also);

  auto unwrapped = api::unwrap_proto(body);
  if (!unwrapped.ok()) return unrecognized(expected, unwrapped.status().message(), body);
  TypeMeta given{std::string(unwrapped->api_version), std::string(unwrapped->kind)};
  TRY(check_type(given, expected, also));
  if (api::is_custom(expected)) {
    return Status(Reason::kUnsupportedMediaType,
                  "the body of the request was in an unknown format - accepted media types include: application/json, "
                  "application/yaml");
  }
  api::Object object(expected);
  api::DecodeBudget budget = budget_of(context);
  Status parsed = api::parse_proto(expected, unwrapped->raw, object.data(), budget);
  if (budget.exhausted()) return too_many_values(context.max_values);
  if (!parsed.ok()) return unusable(given, expected, parsed.message());
  return object;
}

void check_dry_run(const std::vector<std::string>& values, api::validation::ErrorList& errors) {
  if (std::ranges::all_of(values, [](const std::string& each) { return each == api::metav1::kDryRunAll; })) return;
  errors.not_supported(api::validation::Path("dryRun"), values, {api::metav1::kDryRunAll});
}

Status check_delete_options(const api::metav1::DeleteOptions& options) {
  api::validation::ErrorList errors;
  if (options.propagation_policy) {
    const api::validation::Path at("propagationPolicy");
    const std::string& policy = *options.propagation_policy;
    if (options.orphan_dependents) {
      errors.invalid(at, policy, "orphanDependents and deletionPropagation cannot be both set");
    }
    if (policy != "Orphan" && policy != "Background" && policy != "Foreground") {
      errors.not_supported(at, policy, {"Foreground", "Background", "Orphan", "nil"});
    }
  }
  check_dry_run(options.dry_run, errors);
  return errors.empty() ? Status() : api::invalid("meta.k8s.io", "DeleteOptions", "", errors.take());
}

Result<api::metav1::DeleteOptions> delete_options(RequestContext& context, std::string body) {
  using api::metav1::DeleteOptions;
  const Query& query = context.query;
  DeleteOptions options;
  if (!body.empty()) {
    TRY_ASSIGN(Media media, body_media(context.request().headers.get("Content-Type")));
    TypeMeta given;
    if (media == Media::kProto) {
      TRY_ASSIGN(auto unwrapped, api::unwrap_proto(body));
      given = {std::string(unwrapped.api_version), std::string(unwrapped.kind)};
      api::DecodeBudget budget = budget_of(context);
      TRY(api::parse_proto(api::type_info<DeleteOptions>(), unwrapped.raw, &options, budget));
    } else {
      if (media == Media::kYaml) {
        std::vector<std::string> repeated_keys;  // as in Go, the last one counts
        TRY_ASSIGN(body, api::yaml_to_json(body, &repeated_keys));
      }
      TRY_ASSIGN(given, peek_type(body));
      TRY(api::parse_json(api::type_info<DeleteOptions>(), body, &options));
    }
    // The kind exists in every group's version.
    if (!given.kind.empty() && given.kind != "DeleteOptions") {
      return unusable(given, api::type_info<DeleteOptions>(), "unexpected kind");
    }
  } else {
    TRY_ASSIGN(options.grace_period_seconds, query.number("gracePeriodSeconds"));
    if (query.has("propagationPolicy")) options.propagation_policy = query.get("propagationPolicy");
    if (query.has("orphanDependents")) options.orphan_dependents = query.flag("orphanDependents");
  }
  if (options.dry_run.empty()) options.dry_run = query.all("dryRun");
  if (options.grace_period_seconds && *options.grace_period_seconds < 0) options.grace_period_seconds = 1;
  TRY(check_delete_options(options));
  return options;
}

}  // namespace trireme::apiserver
