#pragma once

#include "api/object.h"
#include "api/types/apiextensionsv1.h"
#include "api/validation/field.h"

namespace trireme::apiserver {

/// Adds what is wrong with the PEM texts of a CertificateSigningRequest or a CustomResourceDefinition; api/validation,
/// which knows no cryptography, checks the rest. `old` is null for a new object. Texts that are stored already are not
/// looked at again, so that objects of earlier releases can still be changed.
void check_certificate_texts(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors);

/// Whether the conversion webhook has a `caBundle` without a readable certificate, such as an injector's placeholder.
bool has_invalid_ca_bundle(const api::apiextensionsv1::CustomResourceDefinition& definition);

}  // namespace trireme::apiserver
