#include "apiserver/registry/signing_requests.h"

#include "api/types/certificatesv1.h"
#include "base/base64.h"
#include "net/certificate_checks.h"

namespace trireme::apiserver {

using api::certificatesv1::CertificateSigningRequest;

void check_certificate_texts(const api::Object& object, const api::Object* old, api::validation::ErrorList& errors) {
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
