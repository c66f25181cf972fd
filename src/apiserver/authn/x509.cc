#include "apiserver/authn/x509.h"

#include <fmt/format.h>

#include <algorithm>

#include "api/time.h"
#include "apiserver/authn/notices.h"

namespace trireme::apiserver::authn {
namespace {

constexpr Duration kWarnOfEnd = std::chrono::hours(24 * 30);
/// Of a certificate's life: kubelets and others that renew theirs have done so before.
constexpr int kLastPart = 12;

}  // namespace

void ClientCertificates::note(const std::string& address, const net::CertificateInfo* certificate) {
  const std::lock_guard lock(mutex_);
  if (certificate == nullptr) {
    shown_.erase(address);
  } else {
    shown_.insert_or_assign(address,
                            Shown{certificate->issuer_common_name, certificate->not_before, certificate->not_after});
  }
}

std::optional<ClientCertificates::Shown> ClientCertificates::of(const std::string& address) const {
  const std::lock_guard lock(mutex_);
  const auto found = shown_.find(address);
  return found == shown_.end() ? std::nullopt : std::optional(found->second);
}

void ClientCertificates::set_signer(std::string common_name) {
  const std::lock_guard lock(mutex_);
  signer_ = std::move(common_name);
}

std::string ClientCertificates::signer() const {
  const std::lock_guard lock(mutex_);
  return signer_;
}

Result<std::optional<UserInfo>> X509Authenticator::authenticate(const net::Request& request) {
  if (request.peer.certificate_rejected) {
    return Status::unauthorized("x509: the client certificate has expired, or its CA is not trusted");
  }
  const auto& certificate = request.peer.certificate;
  // A certificate without a name says nothing about who calls.
  if (!certificate || certificate->common_name.empty()) return std::optional<UserInfo>();
  UserInfo user;
  user.name = certificate->common_name;
  user.groups = certificate->organizations;
  if (observation_.certificates && !request.peer.address.empty()) observe(request.peer.address, user);
  return std::optional(std::move(user));
}

void X509Authenticator::observe(const std::string& address, const UserInfo& user) const {
  const auto shown = observation_.certificates->of(address);
  if (!shown) return;
  const Duration left = shown->not_after - observation_.clock->now();
  observation_.certificates->lifetimes().observe({}, left);
  if (left < std::min<Duration>(kWarnOfEnd, (shown->not_after - shown->not_before) / kLastPart)) {
    Notices::add(fmt::format(
        "the client certificate of {} ends at {}: copy the renewed admin.kubeconfig from the server, or ask "
        "for a new certificate",
        user.name, api::Time(shown->not_after).to_string()));
  }
  const std::string signer = observation_.certificates->signer();
  if (observation_.uses && !signer.empty() && shown->issuer != signer) {
    observation_.uses->note(user.name, {}, shown->issuer);
  }
}

}  // namespace trireme::apiserver::authn
