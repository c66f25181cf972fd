#pragma once

#include <optional>
#include <string>
#include <vector>

#include "api/types/admissionregistrationv1.h"
#include "cel/checker.h"

namespace trireme::cel {

/// The types of the variables that differ between admission policies.
struct AdmissionTypes {
  Type object;                 ///< Also of oldObject.
  std::optional<Type> params;  ///< Null: there is no such variable.
  bool authorizer = true;
};

/// The variables of match conditions and policies.
Declarations admission_variables(const AdmissionTypes& types);

/// Adds `variables`, with a field for each of a policy's variables. Returns what is wrong with each of them.
std::vector<Status> declare_policy_variables(const std::vector<api::admissionregistrationv1::Variable>& variables,
                                             Declarations& declarations);

/// Adds the types that a mutation builds: `Object` and `JSONPatch`.
void declare_patch_types(Declarations& declarations);

/// BadRequest if an object in the literal `expression` is not named after its place, as `Object.spec` is for the field
/// `spec` of an `Object`. Objects that a call or a macro returns are not checked.
Status check_object_names(const Expression& expression, const std::string& expected = "Object");

}  // namespace trireme::cel
