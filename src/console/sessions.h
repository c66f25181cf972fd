#pragma once

#include <memory>
#include <string>

#include "apiserver/authn/authn.h"
#include "apiserver/authn/token_keys.h"
#include "base/clock.h"

namespace trireme::console {

/// Bearer tokens that stand in for a client certificate, which a browser does not have. They are signed with the keys
/// of service account tokens, so they hold on every server and across restarts. Thread-safe.
class Sessions final : public apiserver::authn::Authenticator {
 public:
  Sessions(std::shared_ptr<apiserver::authn::TokenKeys> keys, std::shared_ptr<Clock> clock)
      : keys_(std::move(keys)), clock_(std::move(clock)) {}

  /// The token ends after twelve hours, or with the certificate.
  Result<std::string> issue(const net::CertificateSubject& subject, WallTime certificate_end) const;
  Result<std::optional<apiserver::authn::UserInfo>> authenticate(const net::Request& request) override;

 private:
  const std::shared_ptr<apiserver::authn::TokenKeys> keys_;
  const std::shared_ptr<Clock> clock_;
};

}  // namespace trireme::console
