#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "api/validation/field.h"

/// Where a webhook is reached: by a URL, or through a service.
namespace trireme::api::validation {

/// `https://host[/path]`. Go's net/url decides what a URL is, and errors repeat its messages.
void check_url(std::string_view url, const Path& at, ErrorList& errors);

/// Path of a service: empty, or absolute and made of DNS subdomains.
void check_service_path(std::string_view path, const Path& at, ErrorList& errors);

/// Whether a webhook that reads these versions of AdmissionReview or ConversionReview reads one that API servers write.
bool knows_review_version(const std::vector<std::string>& versions);
/// The versions of a review that a webhook reads. `known`: one that API servers write must be among them.
void check_review_versions(const std::vector<std::string>& versions, bool known, const Path& at, ErrorList& errors);

/// For the ServiceReference of any API group. Upstream confuses the name and the namespace: the error about a missing
/// one names the other's field.
template <typename Service>
void check_service_reference(const Service& service, const Path& at, ErrorList& errors) {
  if (service.namespace_.empty()) errors.required(at.child("name"));
  if (service.name.empty()) errors.required(at.child("namespace"));
  if (const int32_t port = service.port.value_or(443); port < 1 || port > 65535) {
    errors.invalid(at.child("port"), port, "port is not valid: must be between 1 and 65535, inclusive");
  }
  if (service.path) check_service_path(*service.path, at.child("path"), errors);
}

}  // namespace trireme::api::validation
