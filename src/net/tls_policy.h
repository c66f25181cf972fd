#pragma once

#include <string>
#include <vector>

#include "base/result.h"

struct ssl_ctx_st;  // OpenSSL's SSL_CTX

namespace trireme {
class FlagSet;
}

namespace trireme::net {

/// What a server agrees to in a handshake, in the words of upstream's flags. TLS before 1.2 is never spoken.
struct TlsPolicy {
  std::string min_version;                 ///< "VersionTLS12" or "VersionTLS13". Empty: 1.2.
  std::vector<std::string> cipher_suites;  ///< IANA's names. Empty: OpenSSL's choice.
  bool disable_http2 = false;
};

/// Adds --tls-min-version, --tls-cipher-suites and --disable-http2-serving.
void add_tls_flags(FlagSet& flags, TlsPolicy& policy);

/// A list without a suite of TLS 1.2 leaves only TLS 1.3. A list without a suite of TLS 1.3 leaves that version's
/// suites as they are, because upstream cannot choose them. BadRequest names the flag.
Status apply_policy(const TlsPolicy& policy, ssl_ctx_st* context);

/// BadRequest for a policy that `apply_policy` would refuse.
Status check_policy(const TlsPolicy& policy);

}  // namespace trireme::net
