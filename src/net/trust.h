#pragma once

#include <optional>
#include <string_view>
#include <vector>

#include "base/clock.h"
#include "base/result.h"
#include "net/openssl_util.h"
#include "net/x509.h"

/// Decides which certificates are trusted, by the rules of Go's crypto/x509, because the certificates in a cluster are
/// made for Go programs (docs/certificates.md). OpenSSL decodes them and checks every signature. Thread-safe.
namespace trireme::net {

/// A store that trusts exactly the certificates of `pem`, self-signed or not. Unreadable blocks are skipped.
Result<StorePtr> trust_store(std::string_view pem);
/// What a client trusts: `pem`, or the system's authorities if that is empty.
Result<StorePtr> client_trust_store(std::string_view pem);

struct ChainDemands {
  CertificateUse use;
  WallTime now;
  std::optional<std::string_view> host = std::nullopt;  ///< The server's DNS name or IP address.
};

/// Verifies the first certificate of `presented`; the others may serve as intermediates, in any order. Returns the
/// earliest expiry in the chain that was found, or Unauthorized with the reason.
Result<WallTime> verify_chain(const std::vector<x509_st*>& presented, x509_store_st* roots,
                              const ChainDemands& demands);
Result<WallTime> verify_chain(std::string_view presented_pem, x509_store_st* roots, const ChainDemands& demands);

}  // namespace trireme::net
