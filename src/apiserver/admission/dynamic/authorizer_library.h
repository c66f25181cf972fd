#pragma once

#include "apiserver/admission/admission.h"
#include "apiserver/authz/authz.h"
#include "cel/evaluate.h"

namespace trireme::apiserver::admission {

/// The variable `authorizer`, by which an expression asks what the request's user may do. Refers to its arguments.
/// https://kubernetes.io/docs/reference/using-api/cel/#kubernetes-authorizer-library
cel::Value authorizer_variable(const Attributes& attributes, authz::Authorizer& authorizer);

}  // namespace trireme::apiserver::admission
