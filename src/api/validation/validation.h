#pragma once

#include <string_view>
#include <vector>

#include "api/level.h"
#include "api/object.h"
#include "base/status.h"

/// Upstream's validation of every served kind. Objects must have been defaulted and prepared (names generated,
/// status cleared) before. Stateless and thread-safe; empty results mean valid. The Status around the causes comes from
/// api::invalid (status_convert.h).
namespace trireme::api::validation {

/// `requested` is the type that the client used, where that can be another version than the stored one: events have
/// stricter rules in events.k8s.io/v1. Null: the object's own.
std::vector<StatusCause> validate_create(const Object& object, const TypeInfo* requested = nullptr, Level level = {});
/// Both of the same type. An object that only another release accepts, which has stored it, keeps that release's rules.
std::vector<StatusCause> validate_update(const Object& updated, const Object& old, const TypeInfo* requested = nullptr,
                                         Level level = {});
/// `subresource`: "status", or "ephemeralcontainers", "resize" (pods), "finalize" (namespaces), "approval" (CSRs),
/// "binding" is a create of a Binding. Others are checked as updates.
std::vector<StatusCause> validate_subresource_update(const Object& updated, const Object& old,
                                                     std::string_view subresource, Level level = {});

}  // namespace trireme::api::validation
