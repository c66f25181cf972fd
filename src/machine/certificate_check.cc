#include "machine/certificate_check.h"

namespace trireme::machine {

health::Outcome CertificateCheck::run(WallTime now) {
  if (now < valid_until_) return {};
  const std::vector<pki::KeptCertificate> all = pki::kept_certificates(data_dir_);
  note(all);
  const pki::KeptCertificate* first = pki::first_to_expire(all);
  if (first == nullptr || now < valid_until_) return {};
  return {Status::unavailable(first->name + " has expired"), std::nullopt, pki::remedy_for(*first)};
}

void CertificateCheck::note(const std::vector<pki::KeptCertificate>& all) {
  if (const pki::KeptCertificate* first = pki::first_to_expire(all)) valid_until_ = first->info.not_after;
}

}  // namespace trireme::machine
