#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/certificate_names.h"

struct x509_st;  // OpenSSL's X509

namespace trireme::net {

/// What verification reads of a certificate. It is valid as long as `source`.
struct CertificateFields {
  x509_st* source = nullptr;
  std::string_view subject;  ///< DER, because Go compares names byte by byte.
  std::string_view issuer;
  WallTime not_before;
  WallTime not_after;
  bool has_usable_key = false;       ///< RSA of at least 1,024 bits, ECDSA or Ed25519.
  bool predates_extensions = false;  ///< Version 1 or 2.
  bool is_ca = false;
  bool key_may_certify = true;
  std::optional<uint64_t> max_path_length;
  std::vector<int> extended_usages;  ///< OpenSSL's NIDs.
  GeneralNames names;
  std::string_view encoded_names;
  std::optional<NameConstraints> constraints;
  bool restricts_policies = false;
  bool has_unhandled_critical_extension = false;
};

/// Unauthorized for a certificate that OpenSSL has decoded, but that Go's stricter parser refuses.
Result<CertificateFields> fields_of(x509_st* certificate);

}  // namespace trireme::net
