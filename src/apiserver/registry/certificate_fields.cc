#include "apiserver/registry/certificate_fields.h"

#include "api/conditions.h"
#include "api/types/certificatesv1.h"
#include "base/base64.h"
#include "net/certificate_checks.h"
#include "net/x509.h"

namespace trireme::apiserver {

using api::apiextensionsv1::CustomResourceDefinition;
using api::certificatesv1::CertificateSigningRequest;

namespace {

std::string_view ca_bundle_of(const CustomResourceDefinition& definition) {
  const auto& conversion = definition.spec.conversion;
  if (!conversion || conversion->strategy != api::apiextensionsv1::kWebhookConverter || !conversion->webhook ||
      !conversion->webhook->client_config)
    return {};
  return conversion->webhook->client_config->ca_bundle;
}

/// A placeholder is allowed until the definition is established, and where it is stored already.
void check_ca_bundle(const CustomResourceDefinition& definition, const CustomResourceDefinition& old,
                     api::validation::ErrorList& errors) {
  const bool was_established = api::is_condition_true(old.status.conditions, api::apiextensionsv1::kEstablished);
  if (!was_established || !has_invalid_ca_bundle(definition) || has_invalid_ca_bundle(old)) return;
  errors.invalid(api::validation::Path("spec.conversion.webhookClientConfig.caBundle"),
                 base64_encode(ca_bundle_of(definition)),
                 "unable to load root certificates: unable to parse bytes as PEM block");
}

}  // namespace

bool has_invalid_ca_bundle(const CustomResourceDefinition& definition) {
  const std::string_view bundle = ca_bundle_of(definition);
  return !bundle.empty() && net::first_certificate(bundle).empty();
}

void check_certificate_texts(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors) {
  if (const auto* definition = object.as<CustomResourceDefinition>(); definition != nullptr && old != nullptr)
    check_ca_bundle(*definition, *old->as<CustomResourceDefinition>(), errors);
  const auto* request = object.as<CertificateSigningRequest>();
  if (request == nullptr) return;
  const auto* before = old != nullptr ? old->as<CertificateSigningRequest>() : nullptr;
  if (before == nullptr) {
    const Status status = net::check_certificate_request(request->spec.request);
    if (!status.ok())
      errors.invalid(api::validation::Path("spec.request"), base64_encode(request->spec.request), status.message());
  }
  const std::string& certificate = request->status.certificate;
  if (!certificate.empty() && (before == nullptr || certificate != before->status.certificate)) {
    const Status status = net::check_issued_certificates(certificate);
    if (!status.ok()) {
      errors.invalid(api::validation::Path("status.certificate"), "<certificate data>", status.message());
    }
  }
}

}  // namespace trireme::apiserver
