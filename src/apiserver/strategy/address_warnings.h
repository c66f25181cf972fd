#pragma once

#include <string>

#include "api/object.h"
#include "api/validation/field.h"
#include "apiserver/strategy/warning_list.h"

/// Warnings for addresses and ranges that are accepted, but not in their standard form.
namespace trireme::apiserver::strategy {

void warn_ip(std::string_view text, const api::validation::Path& at, WarningList& out);
/// For the specification of a service, endpoints, a slice, a network policy or a node; other kinds have none.
void warn_addresses(const api::Object& object, WarningList& out);
/// For the status of a pod, a service or an ingress.
void warn_status_addresses(const api::Object& object, WarningList& out);

}  // namespace trireme::apiserver::strategy
