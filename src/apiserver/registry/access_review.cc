#include "apiserver/registry/access_review.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/codec.h"
#include "api/selectors.h"
#include "api/status_convert.h"
#include "api/validation/equal.h"
#include "api/validation/meta.h"
#include "api/validation/shown_json.h"

namespace trireme::apiserver {
namespace {

using api::authorizationv1::ResourceAttributes;
using api::validation::BadValue;
using api::validation::ErrorList;
using api::validation::Path;

/// The parts of a field and of a label selector that are the same. `check_rest(requirement, path)` looks at each
/// requirement's key and values.
template <typename Selector, typename CheckRest>
void check_selector(const Selector& selector, const Path& at, ErrorList& errors, CheckRest check_rest) {
  if (!selector.raw_selector.empty() && !selector.requirements.empty()) {
    errors.invalid(at.child("rawSelector"), selector.raw_selector,
                   "may not specified at the same time as requirements");
  }
  if (selector.raw_selector.empty() && selector.requirements.empty()) {
    errors.required(at.child("requirements"),
                    fmt::format("when {} is specified, requirements or rawSelector is required", at.str()));
  }
  for (size_t i = 0; i < selector.requirements.size(); ++i) {
    const auto& requirement = selector.requirements[i];
    const Path path = at.child("requirements").index(i);
    const bool compares = requirement.operator_ == "In" || requirement.operator_ == "NotIn";
    const bool exists = requirement.operator_ == "Exists" || requirement.operator_ == "DoesNotExist";
    if (compares && requirement.values.empty()) {
      errors.required(path.child("values"), "must be specified when `operator` is 'In' or 'NotIn'");
    }
    if (exists && !requirement.values.empty()) {
      errors.forbidden(path.child("values"), "may not be specified when `operator` is 'Exists' or 'DoesNotExist'");
    }
    check_rest(requirement, path);
  }
}

void check_metadata(const AccessQuestion& question, ErrorList& errors) {
  if (question.metadata == nullptr) return;
  api::metav1::ObjectMeta rest = *question.metadata;
  rest.managed_fields.clear();
  if (question.ns) rest.namespace_.clear();
  if (api::validation::semantic_equal(rest, api::metav1::ObjectMeta())) return;
  errors.invalid(Path("metadata"), api::validation::shown_json(*question.metadata),
                 question.ns ? "must be empty except for namespace" : "must be empty");
}

ErrorList check_question(const AccessQuestion& question) {
  const Path spec("spec");
  const Path path_at = spec.child("nonResourceAttributes");
  ErrorList errors;
  const auto refuse_path = [&](std::string_view why) {
    errors.invalid(path_at, api::validation::shown_json(*question.path), why);
  };
  if (question.resource != nullptr && question.path != nullptr) {
    refuse_path("cannot be specified in combination with resourceAttributes");
  }
  if (question.resource == nullptr && question.path == nullptr) {
    errors.invalid(spec.child("resourceAttributes"), BadValue::null(),
                   "exactly one of nonResourceAttributes or resourceAttributes must be specified");
  }
  if (question.names_subject && !question.has_subject) {
    errors.invalid(spec.child("user"), "", "at least one of user or group must be specified");
  }
  if (question.resource != nullptr) {
    const Path at = spec.child("resourceAttributes");
    if (const auto& selector = question.resource->field_selector) {
      check_selector(*selector, at.child("fieldSelector"), errors, [&](const auto& requirement, const Path& where) {
        if (requirement.key.empty()) errors.required(where.child("key"), "must be specified");
      });
    }
    if (const auto& selector = question.resource->label_selector) {
      check_selector(*selector, at.child("labelSelector"), errors, [&](const auto& requirement, const Path& where) {
        api::validation::check_qualified_name(requirement.key, where.child("key"), errors);
        for (size_t i = 0; i < requirement.values.size(); ++i) {
          const std::string& value = requirement.values[i];
          errors.invalid_each(where.child("values").index(i), value, api::validation::label_value_problems(value));
        }
      });
    }
  }
  check_metadata(question, errors);
  if (question.ns && question.resource != nullptr && question.resource->namespace_ != *question.ns) {
    errors.invalid(spec.child("resourceAttributes", "namespace"), question.resource->namespace_,
                   "must match metadata.namespace");
  }
  if (question.ns && question.path != nullptr) refuse_path("disallowed on this kind of request");
  return errors;
}

/// How much of a selector could be read. What could not is left out: the answer holds without it.
enum class Read { kAll, kPart, kNothing };

template <typename Requirement, typename Take>
Read read_each(const std::vector<Requirement>& requirements, Take take) {
  size_t taken = 0;
  for (const Requirement& requirement : requirements) taken += take(requirement) ? 1 : 0;
  return taken == requirements.size() ? Read::kAll : taken > 0 ? Read::kPart : Read::kNothing;
}

/// Writes the selector as a query parameter has it. Authorizers look for fields that must have one value, so that
/// requirements of other forms are not in it.
Read read_selector(const api::authorizationv1::FieldSelectorAttributes& selector, std::string& text) {
  if (!selector.raw_selector.empty()) {
    if (!api::FieldSelector::parse(selector.raw_selector).ok()) return Read::kNothing;
    text = selector.raw_selector;
    return Read::kAll;
  }
  return read_each(selector.requirements, [&](const auto& requirement) {
    const bool compares = requirement.operator_ == "In" || requirement.operator_ == "NotIn";
    if (!compares || requirement.values.size() != 1) return false;
    if (requirement.operator_ == "NotIn") return true;
    if (!text.empty()) text += ',';
    text += api::FieldSelector::equals(requirement.key, requirement.values[0]).to_string();
    return true;
  });
}

Read read_selector(const api::authorizationv1::LabelSelectorAttributes& selector) {
  if (!selector.raw_selector.empty()) {
    return api::LabelSelector::parse(selector.raw_selector).ok() ? Read::kAll : Read::kNothing;
  }
  return read_each(selector.requirements, [](const auto& requirement) {
    const std::string& op = requirement.operator_;
    return op == "In" || op == "NotIn" || op == "Exists" || op == "DoesNotExist";
  });
}

}  // namespace

Result<Asked> read_question(const AccessQuestion& question) {
  if (ErrorList errors = check_question(question); !errors.empty()) {
    // Upstream names the group only.
    return api::invalid("authorization.k8s.io", "", "", errors.take());
  }
  Asked out;
  authz::Attributes& attributes = out.attributes;
  if (question.path != nullptr) {
    attributes.verb = question.path->verb;
    attributes.path = question.path->path;
    return out;
  }
  const ResourceAttributes& wanted = *question.resource;
  attributes.is_resource = true;
  attributes.verb = wanted.verb;
  attributes.group = wanted.group;
  attributes.version = wanted.version;
  attributes.resource = wanted.resource;
  attributes.subresource = wanted.subresource;
  attributes.namespace_ = wanted.namespace_;
  attributes.name = wanted.name;
  const auto note = [&](std::string_view which, Read read) {
    if (read == Read::kAll) return;
    out.evaluation_error +=
        fmt::format("{}spec.resourceAttributes.{} {}ignored due to parse error",
                    out.evaluation_error.empty() ? "" : "; ", which, read == Read::kPart ? "partially " : "");
  };
  if (wanted.field_selector) {
    note("fieldSelector", read_selector(*wanted.field_selector, attributes.field_selector));
  }
  if (wanted.label_selector) {
    note("labelSelector", read_selector(*wanted.label_selector));
    attributes.label_selector = wanted.label_selector->raw_selector;
  }
  return out;
}

}  // namespace trireme::apiserver
