#pragma once

#include <array>
#include <string_view>

#include "apiserver/admission/admission.h"
#include "apiserver/authz/authz.h"
#include "cel/evaluate.h"

namespace trireme::apiserver::admission {

inline constexpr std::array<std::string_view, 14> kAuthorizerMethods = {
    "path",          "group",         "serviceAccount", "resource", "subresource", "namespace", "name",
    "fieldSelector", "labelSelector", "check",          "allowed",  "reason",      "errored",   "error"};

/// The variable `authorizer`, by which an expression asks what the request's user may do. Refers to its arguments.
/// https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-authorizer-library
cel::Value authorizer_variable(const Attributes& attributes, authz::Authorizer& authorizer, cel::Budget& budget);

}  // namespace trireme::apiserver::admission
