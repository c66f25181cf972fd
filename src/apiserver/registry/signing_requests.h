#pragma once

#include "api/object.h"
#include "api/validation/field.h"

namespace trireme::apiserver {

/// Adds what is wrong with the PEM texts of a CertificateSigningRequest; api/validation, which knows no cryptography,
/// checks the rest. `old` is null for a new object. Texts that are stored already are not looked at again, so that
/// requests of earlier releases can still be changed. Other kinds have no such texts.
void check_certificate_texts(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors);

}  // namespace trireme::apiserver
