#include "apiserver/strategy/certificate_texts.h"

#include <fmt/format.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509.h>

#include <vector>

#include "base/text.h"
#include "net/openssl_util.h"

namespace trireme::apiserver::strategy {
namespace {

/// The types of the blocks up to the first one that `wanted` takes; that one is the last. Without it `found` is false.
template <typename Wanted>
std::vector<std::string> block_types(std::string_view pem, Wanted wanted, bool& found) {
  const net::BioPtr source = net::read_bio(pem);
  std::vector<std::string> types;
  char* name = nullptr;
  char* header = nullptr;
  unsigned char* data = nullptr;
  long size = 0;
  found = false;
  while (!found && PEM_read_bio(source.get(), &name, &header, &data, &size) == 1) {
    types.emplace_back(name);
    found = wanted(types.back());
    OPENSSL_free(name);
    OPENSSL_free(header);
    OPENSSL_free(data);
  }
  ERR_clear_error();
  return types;
}

}  // namespace

std::string key_pair_problem(std::string_view certificate_pem, std::string_view key_pem) {
  const auto is_certificate = [](std::string_view type) { return type == "CERTIFICATE"; };
  const auto is_key = [](std::string_view type) { return type == "PRIVATE KEY" || type.ends_with(" PRIVATE KEY"); };
  bool found = false;
  auto skipped = block_types(certificate_pem, is_certificate, found);
  if (!found) {
    if (skipped.empty()) return "tls: failed to find any PEM data in certificate input";
    if (skipped.size() == 1 && is_key(skipped[0])) {
      return "tls: failed to find certificate PEM data in certificate input, but did find a private key; PEM inputs "
             "may "
             "have been switched";
    }
    return fmt::format(
        "tls: failed to find \"CERTIFICATE\" PEM block in certificate input after skipping PEM blocks of "
        "the following types: [{}]",
        join_texts(skipped, " "));
  }
  skipped = block_types(key_pem, is_key, found);
  if (!found) {
    if (skipped.empty()) return "tls: failed to find any PEM data in key input";
    if (skipped.size() == 1 && is_certificate(skipped[0])) {
      return "tls: found a certificate rather than a key in the PEM for the private key";
    }
    return fmt::format(
        "tls: failed to find PEM block with type ending in \"PRIVATE KEY\" in key input after skipping PEM "
        "blocks of the following types: [{}]",
        join_texts(skipped, " "));
  }
  const net::CertificatePtr certificate(
      PEM_read_bio_X509(net::read_bio(certificate_pem).get(), nullptr, nullptr, nullptr));
  // The server cannot ask for the password of an encrypted key.
  const auto no_password = [](char*, int, int, void*) { return 0; };
  const net::KeyPtr key(PEM_read_bio_PrivateKey(net::read_bio(key_pem).get(), nullptr, no_password, nullptr));
  std::string problem;
  if (!certificate) {
    problem = "x509: malformed certificate";
  } else if (!key) {
    problem = "tls: failed to parse private key";
  } else if (EVP_PKEY_base_id(X509_get0_pubkey(certificate.get())) != EVP_PKEY_base_id(key.get())) {
    problem = "tls: private key type does not match public key type";
  } else if (X509_check_private_key(certificate.get(), key.get()) != 1) {
    problem = "tls: private key does not match public key";
  }
  ERR_clear_error();
  return problem;
}

}  // namespace trireme::apiserver::strategy
