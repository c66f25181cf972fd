#include "net/tls_policy.h"

#include <fmt/format.h>
#include <openssl/ssl.h>

#include <memory>
#include <string_view>

#include "base/flags.h"
#include "net/openssl_util.h"

namespace trireme::net {
namespace {

Result<int> min_version_of(const std::string& name) {
  if (name == "VersionTLS13") return TLS1_3_VERSION;
  if (name.empty() || name == "VersionTLS12" || name == "VersionTLS11" || name == "VersionTLS10") return TLS1_2_VERSION;
  return Status::bad_request(fmt::format("flag --tls-min-version: \"{}\" is not VersionTLS12 or VersionTLS13", name));
}

}  // namespace

void add_tls_flags(FlagSet& flags, TlsPolicy& policy) {
  flags.add("tls-min-version", &policy.min_version,
            "oldest TLS version served: VersionTLS12 (default) or VersionTLS13");
  flags.add("tls-cipher-suites", &policy.cipher_suites, "cipher suites served, by IANA's names (default: OpenSSL's)");
  flags.add("disable-http2-serving", &policy.disable_http2, "serve HTTP/1.1 only");
}

Status apply_policy(const TlsPolicy& policy, ssl_ctx_st* context) {
  TRY_ASSIGN(int min_version, min_version_of(policy.min_version));
  std::string tls12, tls13;
  for (std::string name : policy.cipher_suites) {
    // Upstream's lists still name these two ciphers, which are broken and never served.
    if (name.contains("_RC4_") || name.contains("_3DES_")) continue;
    if (name.ends_with("_CHACHA20_POLY1305")) name += "_SHA256";  // Go's older name
    const std::string_view known = OPENSSL_cipher_name(name.c_str());
    if (known == "(NONE)") {
      return Status::bad_request(fmt::format(
          "flag --tls-cipher-suites: \"{}\" is not a cipher suite (example: TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256)",
          name));
    }
    std::string& list = known.starts_with("TLS_") ? tls13 : tls12;
    list.append(list.empty() ? "" : ":").append(known);
  }
  if (!policy.cipher_suites.empty() && tls12.empty()) min_version = TLS1_3_VERSION;
  if (SSL_CTX_set_min_proto_version(context, min_version) != 1 ||
      (!tls12.empty() && SSL_CTX_set_cipher_list(context, tls12.c_str()) != 1) ||
      (!tls13.empty() && SSL_CTX_set_ciphersuites(context, tls13.c_str()) != 1)) {
    return openssl_status(Reason::kBadRequest, "flag --tls-cipher-suites: OpenSSL offers none of these");
  }
  return {};
}

Status check_policy(const TlsPolicy& policy) {
  const std::unique_ptr<SSL_CTX, decltype(&SSL_CTX_free)> context(SSL_CTX_new(TLS_server_method()), &SSL_CTX_free);
  return context ? apply_policy(policy, context.get()) : openssl_status(Reason::kInternalError, "SSL_CTX_new");
}

}  // namespace trireme::net
