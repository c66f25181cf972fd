#include "apiserver/extensions/conversion.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/config_reader.h"
#include "api/conversion.h"
#include "api/names.h"
#include "api/validation/meta.h"
#include "apiserver/extensions/custom_objects.h"
#include "base/text.h"

namespace trireme::apiserver::extensions {
namespace {

constexpr std::chrono::seconds kConversionTimeout{30};
constexpr size_t kObjectsPerCall = 200;

/// Of a conversion's metadata, only labels and annotations count.
Result<api::Object> accept_converted(const CustomVersion& target, const api::Object& original,
                                     const api::Value& value) {
  const api::TypeInfo& type = *target.resource->type;
  const api::metav1::ObjectMeta& before = original.metadata();
  if (const std::string_view given = value.text_at({"apiVersion"}); given != type.api_version) {
    return Status::internal(fmt::format("invalid groupVersion (expected {}, received {})", type.api_version, given));
  }
  if (const std::string_view given = value.text_at({"kind"}); given != type.kind) {
    return Status::internal(fmt::format("invalid kind (expected {}, received {})", type.kind, given));
  }
  for (const auto& [field, kept] :
       {std::pair("name", &before.name), {"namespace", &before.namespace_}, {"UID", &before.uid}}) {
    if (const std::string_view given = value.text_at({"metadata", lowered(field)}); given != *kept) {
      return Status::internal(fmt::format("must have the same {}: {} != {}", field, *kept, given));
    }
  }
  TRY_ASSIGN(api::Object object, api::from_value(type, value));
  api::metav1::ObjectMeta metadata = before;
  metadata.labels = std::move(object.metadata().labels);
  metadata.annotations = std::move(object.metadata().annotations);
  api::validation::ErrorList errors;
  api::validation::check_labels(metadata.labels, api::validation::Path("metadata.labels"), errors);
  api::validation::check_annotations(metadata.annotations, api::validation::Path("metadata.annotations"), errors);
  TRY(api::config_status(errors));
  object.metadata() = std::move(metadata);
  TRY(prune_converted(target, *api::as_custom(object)));
  return object;
}

Result<std::vector<api::Object>> call_converter(const CustomVersion& target,
                                                std::span<const api::Object* const> objects) {
  const auto& config = *target.definition->definition->spec.conversion->webhook;
  const std::string uid = api::new_uuid(api::system_random);
  api::Value review;
  review["apiVersion"] = "apiextensions.k8s.io/" + webhook::review_version(config.conversion_review_versions);
  review["kind"] = "ConversionReview";
  review["request"]["uid"] = uid;
  review["request"]["desiredAPIVersion"] = target.resource->api_version();
  api::Value& sent = review["request"]["objects"] = api::Value::array();
  for (const api::Object* object : objects) {
    TRY_ASSIGN(api::Value value, api::to_value(*object));
    sent.push_back(std::move(value));
  }
  std::string text = api::to_json(review);
  review = {};  // The text is many times smaller, and the wait may be long.
  TRY_ASSIGN(const api::Value answer, target.definition->converter->post(webhook::Target::of(*config.client_config),
                                                                         std::move(text), kConversionTimeout));
  if (answer.find("response") == nullptr) return Status::internal("no response provided");
  if (const std::string_view given = answer.text_at({"response", "uid"}); given != uid) {
    return Status::internal(fmt::format("expected response.uid=\"{}\", got \"{}\"", uid, given));
  }
  if (const std::string_view result = answer.text_at({"response", "result", "status"}); result != "Success") {
    const std::string message(answer.text_at({"response", "result", "message"}));
    return Status::internal(message.empty() ? fmt::format("response.result.status was '{}', not 'Success'", result)
                                            : message);
  }
  const api::Value* received = answer.at_path({"response", "convertedObjects"});
  const size_t count = received != nullptr && received->is_array() ? received->as_array().size() : 0;
  if (count != objects.size()) {
    return Status::internal(fmt::format("returned {} objects, expected {}", count, objects.size()));
  }
  std::vector<api::Object> converted(count);
  for (size_t i = 0; i < count; ++i) {
    TRY_ASSIGN(converted[i], accept_converted(target, *objects[i], received->as_array()[i]));
  }
  return converted;
}

/// `objects` is not empty.
Result<std::vector<api::Object>> convert_all(const CustomVersion& target, std::span<const api::Object* const> objects) {
  if (!target.definition->converter) {
    std::vector<api::Object> copies(objects.size());
    for (size_t i = 0; i < objects.size(); ++i) {
      TRY_ASSIGN(copies[i], api::convert(*objects[i], *target.resource->type));
    }
    return copies;
  }
  auto converted = call_converter(target, objects);
  if (converted.ok()) return converted;
  const api::TypeInfo& from = objects.front()->type();
  return Status(Reason::kUnknown, fmt::format("conversion webhook for {}, Kind={} failed: {}", from.api_version,
                                              from.kind, converted.status().message()));
}

}  // namespace

Result<api::Object> convert(const CustomVersion& target, const api::Object& object) {
  if (&object.type() == target.resource->type) return object.clone();
  const api::Object* const one = &object;
  TRY_ASSIGN(auto converted, convert_all(target, {&one, 1}));
  return std::move(converted.front());
}

Status convert_stored(const CustomVersion& target, std::span<CachedPointer> objects) {
  while (!objects.empty()) {
    std::vector<CachedPointer*> places;
    std::vector<const api::Object*> batch;
    for (; !objects.empty() && batch.size() < kObjectsPerCall; objects = objects.subspan(1)) {
      if (&objects.front()->object().type() == target.resource->type) continue;
      places.push_back(&objects.front());
      batch.push_back(&objects.front()->object());
    }
    if (batch.empty()) break;
    TRY_ASSIGN(const auto converted, convert_all(target, batch));
    for (size_t i = 0; i < places.size(); ++i) {
      CachedPointer& place = *places[i];
      place = std::make_shared<const CachedObject>(place->key(), place->revision(), converted[i]);
    }
  }
  return {};
}

}  // namespace trireme::apiserver::extensions
