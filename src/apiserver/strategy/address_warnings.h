#pragma once

#include <string>
#include <vector>

#include "api/object.h"
#include "api/validation/field.h"

/// Warnings for addresses and ranges that are accepted, but not in their standard form.
namespace trireme::apiserver::strategy {

void warn_ip(std::string_view text, const api::validation::Path& at, std::vector<std::string>& out);
/// For the specification of a service, endpoints, a slice, a network policy or a node; other kinds have none.
void warn_addresses(const api::Object& object, std::vector<std::string>& out);
/// For the status of a pod, a service or an ingress.
void warn_status_addresses(const api::Object& object, std::vector<std::string>& out);

}  // namespace trireme::apiserver::strategy
