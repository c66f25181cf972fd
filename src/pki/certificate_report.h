#pragma once

#include <string>
#include <vector>

#include "pki/certificates.h"

namespace trireme::pki {

/// A table with a row for each certificate: subject, end, authority, how it is renewed and what it is used for.
std::string certificate_table(const std::vector<KeptCertificate>& all, WallTime now);

/// The same with the field names of `kubeadm certs check-expiration -o json`.
std::string certificates_json(const std::vector<KeptCertificate>& all, WallTime now);

}  // namespace trireme::pki
