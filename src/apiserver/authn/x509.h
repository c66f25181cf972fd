#pragma once

#include <memory>
#include <mutex>
#include <optional>
#include <string>
#include <unordered_map>
#include <utility>

#include "apiserver/authn/authn.h"
#include "apiserver/authn/credential_uses.h"
#include "base/clock.h"
#include "base/metrics.h"
#include "net/x509.h"

namespace trireme::apiserver::authn {

/// The client certificates of the connections that are open, as the server's listener tells of them
/// (net::ServerOptions::on_client_certificate). Thread-safe.
class ClientCertificates {
 public:
  struct Shown {
    std::string issuer;
    WallTime not_before, not_after;
  };

  /// Without a certificate: the connection has ended.
  void note(const std::string& address, const net::CertificateInfo* certificate);
  std::optional<Shown> of(const std::string& address) const;

  /// The common name of the authority that signs now.
  void set_signer(std::string common_name);
  std::string signer() const;
  /// Of the certificate of each request: the time until it ends.
  metrics::Histograms& lifetimes() { return lifetimes_; }

 private:
  mutable std::mutex mutex_;
  std::string signer_;
  std::unordered_map<std::string, Shown> shown_;
  metrics::Histograms lifetimes_{
      "apiserver_client_certificate_expiration_seconds",
      "Remaining lifetime of the certificate that authenticated a request.",
      {},
      {0, 1800, 3600, 7200, 21600, 43200, 86400, 172800, 345600, 604800, 2592000, 7776000, 15552000, 31104000}};
};

/// Users by client certificate: the common name is the user, the organizations are its groups. The connection has
/// verified the chain already (net::Peer).
/// Source: https://kubernetes.io/docs/reference/access-authn-authz/authentication/#x509-client-certificates
class X509Authenticator final : public Authenticator {
 public:
  /// What more is known of certificates, for warnings and rotations.
  struct Observation {
    std::shared_ptr<ClientCertificates> certificates;
    std::shared_ptr<CredentialUses> uses;
    std::shared_ptr<Clock> clock;
  };

  X509Authenticator() = default;
  /// Users whose certificate ends soon are warned (a header that kubectl prints), and those whose certificate was
  /// signed by an authority that does not sign any more are noted.
  explicit X509Authenticator(Observation observation) : observation_(std::move(observation)) {}
  Result<std::optional<UserInfo>> authenticate(const net::Request& request) override;

 private:
  void observe(const std::string& address, const UserInfo& user) const;

  const Observation observation_ = {};
};

}  // namespace trireme::apiserver::authn
