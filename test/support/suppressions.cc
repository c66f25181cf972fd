// Linked into every program with a sanitizer. A file of suppressions would be missing on a throw-away cluster's nodes.

// NOLINTBEGIN(bugprone-reserved-identifier, readability-identifier-naming): the sanitizers look for these names
extern "C" const char* __tsan_default_suppressions() {
  return R"(
# Debian's gRPC is not instrumented, so the thread sanitizer does not see its locks.
race:grpc
race:libgpr
race:absl
race:google::protobuf
# gRPC's threads share a TLS connection. The stack ends in OpenSSL, which has no frame pointers, before it names gRPC.
race:CRYPTO_gcm128_finish
race:OSSL_PARAM_set_octet_string
race:OSSL_PARAM_get_octet_string
)";
}

extern "C" const char* __lsan_default_suppressions() {
  return R"(
# c-ares 1.18, which gRPC resolves names with, loses a copy of "localhost" in ares_getaddrinfo.
leak:libcares.so
)";
}
// NOLINTEND(bugprone-reserved-identifier, readability-identifier-naming)
