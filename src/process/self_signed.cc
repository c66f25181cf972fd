#include "process/self_signed.h"

#include <chrono>

#include "base/host_name.h"
#include "linux/file.h"
#include "net/x509.h"

namespace trireme::process {

Status ensure_self_signed(const std::string& folder, const std::string& name, const std::string& address, Clock& clock,
                          net::TlsServerOptions& tls) {
  tls.certificate_file = folder + "/" + name + ".crt";
  tls.key_file = folder + "/" + name + ".key";
  const WallTime now = clock.now();
  if (const auto there = linux::read_file(tls.certificate_file); there.ok()) {
    const auto info = net::parse_certificate(*there);
    // A certificate that another program has put here, as envtest does, is served however soon it ends.
    const bool is_own = info.ok() && info->common_name == name && info->issuer_common_name == name + "-ca";
    if (info.ok() && (!is_own || info->not_after > now + std::chrono::hours(24 * 30))) return {};
  }
  const WallTime begin = now - std::chrono::hours(1), end = now + std::chrono::hours(24 * 365);
  TRY_ASSIGN(const net::CertifiedKey authority, net::create_authority(name + "-ca", begin, end));
  net::CertificateSpec spec;
  spec.common_name = name;
  spec.use = net::CertificateUse::kServer;
  spec.dns_names = {"localhost", host_name()};
  spec.ip_addresses = {"127.0.0.1", "::1"};
  if (address != "0.0.0.0" && address != "::" && address != "127.0.0.1" && address != "::1") {
    spec.ip_addresses.push_back(address);
  }
  spec.not_before = begin;
  spec.not_after = end;
  TRY_ASSIGN(const net::CertifiedKey pair, net::issue_certificate(authority, spec));
  TRY(linux::write_file(tls.key_file, pair.key_pem, 0600));
  return linux::write_file(tls.certificate_file, pair.certificate_pem + authority.certificate_pem, 0644);
}

}  // namespace trireme::process
