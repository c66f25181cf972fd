#include "store/etcd/tls_credentials.h"

#include <grpcpp/security/credentials.h>

#include "base/sanitizers.h"
#include "net/trust.h"

#ifdef TRIREME_TSAN
#include <dlfcn.h>
#include <grpc/support/sync.h>
#include <sanitizer/tsan_interface.h>

// gRPC's threads share a TLS connection under a gpr_mu. Debian's gRPC is not instrumented, so the thread sanitizer
// would report each memcpy inside OpenSSL as a race. These two functions wrap gRPC's own and announce the lock.
extern "C" void gpr_mu_lock(gpr_mu* mutex) {
  static const auto lock = reinterpret_cast<void (*)(gpr_mu*)>(::dlsym(RTLD_NEXT, "gpr_mu_lock"));
  lock(mutex);
  __tsan_acquire(mutex);
}

extern "C" void gpr_mu_unlock(gpr_mu* mutex) {
  static const auto unlock = reinterpret_cast<void (*)(gpr_mu*)>(::dlsym(RTLD_NEXT, "gpr_mu_unlock"));
  __tsan_release(mutex);
  unlock(mutex);
}
#endif

namespace trireme::store::etcd {
namespace {

using CheckRequest = grpc::experimental::TlsCustomVerificationCheckRequest;

class ServerVerifier final : public grpc::experimental::ExternalCertificateVerifier {
 public:
  explicit ServerVerifier(std::string ca_pem) : ca_pem_(std::move(ca_pem)) {}

  /// Returns true, which tells gRPC that `verdict` is set and that no callback follows.
  bool Verify(CheckRequest* request, std::function<void(grpc::Status)>, grpc::Status* verdict) override {
    const Status verified = verify(*request);
    *verdict = verified.ok() ? grpc::Status::OK : grpc::Status(grpc::StatusCode::UNAUTHENTICATED, verified.message());
    return true;
  }

  void Cancel(CheckRequest*) override {}

 private:
  Status verify(const CheckRequest& request) const {
    const auto view = [](const grpc::string_ref& text) { return std::string_view(text.data(), text.size()); };
    TRY_ASSIGN(const net::StorePtr roots, net::client_trust_store(ca_pem_));
    return net::verify_chain(
               view(request.peer_cert_full_chain()), roots.get(),
               {net::CertificateUse::kServer, std::chrono::system_clock::now(), view(request.target_name())})
        .status();
  }

  const std::string ca_pem_;
};

}  // namespace

std::shared_ptr<grpc::ChannelCredentials> tls_credentials(const net::TlsClientOptions& tls) {
  // The verifier is created first, because that initializes gRPC.
  auto verifier = ServerVerifier::Create<ServerVerifier>(tls.ca_pem);
  grpc::experimental::TlsChannelCredentialsOptions options;
  // The verifier replaces gRPC's own checks of the chain and of the name.
  options.set_certificate_verifier(std::move(verifier));
  options.set_verify_server_certs(false);
  options.set_check_call_host(false);
  std::vector<grpc::experimental::IdentityKeyCertPair> identities;
  if (!tls.certificate_pem.empty()) {
    identities.push_back({tls.key_pem, tls.certificate_pem});
    options.watch_identity_key_cert_pairs();
  }
  // gRPC gets the authorities too, because it would otherwise load the system's.
  if (!tls.ca_pem.empty()) options.watch_root_certs();
  if (!tls.ca_pem.empty() || !identities.empty())
    options.set_certificate_provider(
        std::make_shared<grpc::experimental::StaticDataCertificateProvider>(tls.ca_pem, identities));
  return grpc::experimental::TlsCredentials(options);
}

}  // namespace trireme::store::etcd
