#include "net/digest.h"

#include <fmt/format.h>
#include <openssl/evp.h>

#include <span>

namespace trireme::net {

std::string sha256_hex(std::string_view data) {
  unsigned char digest[EVP_MAX_MD_SIZE] = {};
  unsigned int size = 0;
  EVP_Digest(data.data(), data.size(), digest, &size, EVP_sha256(), nullptr);
  return fmt::format("{:02x}", fmt::join(std::span(digest, size), ""));
}

}  // namespace trireme::net
