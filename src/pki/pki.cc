#include "pki/pki.h"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

#include "base/log.h"
#include "linux/file.h"
#include "process/instance_lock.h"

namespace trireme::pki {
namespace {

using std::chrono::hours;

constexpr auto kAuthorityLifetime = hours(24 * 3650);
constexpr auto kLifetime = hours(24 * 365);
constexpr auto kRenewBefore = hours(24 * 30);
// Clocks of the machines in a cluster differ a little.
constexpr auto kBackdate = hours(1);

bool contains_all(const std::vector<std::string>& have, const std::vector<std::string>& wanted) {
  return std::all_of(wanted.begin(), wanted.end(),
                     [&](const std::string& each) { return std::find(have.begin(), have.end(), each) != have.end(); });
}

bool has_subject(const net::CertificateInfo& info, const Pki::Identity& identity) {
  return info.common_name == identity.common_name && info.organizations == identity.organizations;
}

bool has_names(const net::CertificateInfo& info, const Pki::Identity& identity) {
  return contains_all(info.dns_names, identity.dns_names) && contains_all(info.ip_addresses, identity.ip_addresses);
}

WallTime valid_from(const net::CertifiedKey& authority) {
  const auto info = net::parse_certificate(authority.certificate_pem);
  return info.ok() ? info->not_before : WallTime();
}

net::CertificateSpec spec_of(const Pki::Identity& identity) {
  net::CertificateSpec spec;
  spec.common_name = identity.common_name;
  spec.organizations = identity.organizations;
  spec.dns_names = identity.dns_names;
  spec.ip_addresses = identity.ip_addresses;
  spec.use = identity.use;
  return spec;
}

}  // namespace

Result<Pki> Pki::open(std::string folder, Clock& clock) {
  TRY(linux::make_dirs(folder, 0700));
  Pki pki(std::move(folder), clock);
  TRY(ensure_authority(pki.path("ca"), "kubernetes", pki.path("sa.key"), clock.now()));
  TRY(ensure_authority(pki.path("front-proxy-ca"), "front-proxy-ca", pki.path("sa.key"), clock.now()));
  TRY(pki.create_account_key());
  if (const Status loaded = pki.reload(); !loaded.ok())
    return Status(loaded.reason(), fmt::format("{}. {}", loaded.message(), kKeyFileRemedy));
  if (clock.now() < valid_from(pki.authority_)) {
    log::warning("The clock is behind the cluster's CA, so no certificate is accepted until it is set (timedatectl)");
  }
  for (const char* name : {"ca", "front-proxy-ca"}) {
    if (linux::exists(pki.path(name) + ".key")) continue;
    log::warning("The key of a certificate authority is kept elsewhere: its certificates cannot be renewed here",
                 {{"authority", pki.path(name) + ".crt"}, {"look", "trireme certs"}});
  }
  return pki;
}

Status save_pair(const std::string& certificate_file, const std::string& key_file, const net::CertifiedKey& pair) {
  TRY(linux::replace_file(key_file, pair.key_pem, 0600));
  return linux::replace_file(certificate_file, pair.certificate_pem, 0644);
}

Status ensure_authority(const std::string& stem, std::string_view common_name, const std::string& later_file,
                        WallTime now) {
  if (linux::exists(stem + ".crt")) return {};
  if (linux::exists(stem + ".key") && linux::exists(later_file)) {
    return {Reason::kConflict, fmt::format("{0}.crt is missing. {1}. If you delete {0}.key too, a new CA is made, "
                                           "which no node and no kubeconfig trusts",
                                           stem, kKeyFileRemedy)};
  }
  TRY_ASSIGN(const net::CertifiedKey created,
             net::create_authority(common_name, now - kAuthorityBackdate, now + kAuthorityLifetime));
  return save_pair(stem + ".crt", stem + ".key", created);
}

Status Pki::create_account_key() const {
  if (linux::exists(path("sa.key"))) return {};
  TRY_ASSIGN(const std::string key, net::generate_rsa_key());
  TRY_ASSIGN(const std::string public_half, net::public_key(key));
  TRY(linux::replace_file(path("sa.pub"), public_half, 0644));
  return linux::replace_file(path("sa.key"), key);
}

Status Pki::reload() {
  TRY_ASSIGN(net::CertifiedKey authority, load_authority("ca"));
  TRY_ASSIGN(net::CertifiedKey front_proxy_authority, load_authority("front-proxy-ca"));
  TRY_ASSIGN(std::string account_key, linux::read_file(path("sa.key")));
  const auto signing_half = net::public_key(account_key);
  if (!signing_half.ok()) return signing_half.status().with_context(path("sa.key"));
  std::vector<std::string> accepted = {*signing_half};
  if (const auto bundle = linux::read_file(path("sa.pub")); bundle.ok()) {
    auto keys = net::public_keys(*bundle);
    if (!keys.ok()) return keys.status().with_context(path("sa.pub"));
    for (std::string& key : *keys) {
      if (key != *signing_half) accepted.push_back(std::move(key));
    }
  }
  std::string cross = cross_certificates("ca", authority);
  std::string front_proxy_cross = cross_certificates("front-proxy-ca", front_proxy_authority);
  authority_ = std::move(authority);
  cross_ = std::move(cross);
  front_proxy_cross_ = std::move(front_proxy_cross);
  front_proxy_authority_ = std::move(front_proxy_authority);
  service_account_key_ = std::move(account_key);
  accepted_account_keys_ = std::move(accepted);
  return {};
}

bool Pki::is_behind_folder() const {
  Pki present = *this;
  return present.reload().ok() &&
         (present.authority_pem() != authority_pem() || present.accepted_account_keys_ != accepted_account_keys_ ||
          present.front_proxy_authority_.certificate_pem != front_proxy_authority_.certificate_pem);
}

Result<net::CertifiedKey> Pki::load_authority(std::string_view name) const {
  net::CertifiedKey authority;
  TRY_ASSIGN(authority.certificate_pem, linux::read_file(path(name) + ".crt"));
  TRY(net::parse_certificate(authority.certificate_pem).status().with_context(path(name) + ".crt"));
  auto key = linux::read_file(path(name) + ".key");
  if (key.status().is(Reason::kNotFound)) return authority;
  TRY_ASSIGN(authority.key_pem, std::move(key));
  auto bundle = net::with_owner_first(authority.certificate_pem, authority.key_pem);
  if (!bundle.ok()) return bundle.status().with_context(path(name) + ".key");
  authority.certificate_pem = std::move(*bundle);
  return authority;
}

Result<net::CertifiedKey> Pki::load(std::string_view name) const {
  net::CertifiedKey pair;
  TRY_ASSIGN(pair.certificate_pem, linux::read_file(path(name) + ".crt"));
  TRY_ASSIGN(pair.key_pem, linux::read_file(path(name) + ".key"));
  TRY(net::check_key_pair(pair.certificate_pem, pair.key_pem).with_context(path(name)));
  return pair;
}

Status Pki::save(std::string_view name, const net::CertifiedKey& pair) const {
  return save_pair(path(name) + ".crt", path(name) + ".key", pair);
}

/// By which an earlier authority vouches for the present one.
std::string Pki::cross_certificates(std::string_view name, const net::CertifiedKey& authority) const {
  std::string cross = linux::read_file(path(std::string(name) + "-cross.crt")).value_or("");
  const auto vouched_for = net::public_key(cross);
  const auto signing = net::public_key(authority.certificate_pem);
  // Written a moment before the next authority begins to sign.
  return vouched_for.ok() && signing.ok() && *vouched_for == *signing ? cross : std::string();
}

const std::string& Pki::cross_of(const Identity& identity) const {
  return identity.by_front_proxy_authority ? front_proxy_cross_ : cross_;
}

const net::CertifiedKey& Pki::signer_of(const Identity& identity) const {
  return identity.by_front_proxy_authority ? front_proxy_authority_ : authority_;
}

/// Whether it proves the identity now, though perhaps not for long and not under every name.
bool Pki::fits(const net::CertifiedKey& pair, const Identity& identity) const {
  const auto info = net::parse_certificate(pair.certificate_pem);
  if (!info.ok() || !has_subject(*info, identity)) return false;
  const net::CertifiedKey& signer = signer_of(identity);
  // A certificate that is issued while the clock is behind would be no more valid, and may end before the clock is set.
  const WallTime now = clock_->now();
  const WallTime at = now < valid_from(signer) ? std::max(valid_from(signer), info->not_before) : now;
  return net::verify_certificate(pair.certificate_pem, signer.certificate_pem, identity.use, at).ok();
}

bool Pki::still_good(const net::CertifiedKey& pair, const Identity& identity) const {
  if (!fits(pair, identity)) return false;
  const auto info = net::parse_certificate(pair.certificate_pem);
  const net::CertifiedKey& signer = signer_of(identity);
  const auto authority = net::parse_certificate(signer.certificate_pem);
  if (!info.ok() || !authority.ok() || !has_names(*info, identity)) return false;
  // No certificate lasts longer than its authority: a new one would not help.
  const bool lasts = info->not_after - clock_->now() > kRenewBefore || info->not_after >= authority->not_after;
  if (!lasts || signer.key_pem.empty()) return lasts;
  return pair.certificate_pem.ends_with(cross_of(identity)) &&
         net::is_signed_by(pair.certificate_pem, net::first_certificate(signer.certificate_pem));
}

Result<net::CertifiedKey> Pki::issue(const Identity& identity, const net::CertifiedKey& signer,
                                     const std::string& cross) const {
  TRY_ASSIGN(const net::CertificateInfo authority, net::parse_certificate(signer.certificate_pem));
  net::CertificateSpec spec = spec_of(identity);
  spec.not_before = clock_->now() - kBackdate;
  spec.not_after = std::min<WallTime>(clock_->now() + kLifetime, authority.not_after);
  if (spec.not_after <= clock_->now()) {
    return Status(Reason::kExpired, fmt::format("the certificate authority {} has expired; `trireme certs rotate "
                                                "ca` makes a new one",
                                                authority.common_name));
  }
  TRY_ASSIGN(net::CertifiedKey pair, net::issue_certificate(signer, spec));
  pair.certificate_pem += cross;
  TRY(save(identity.name, pair));
  return pair;
}

/// For an authority that is kept elsewhere. Nothing is written that is there already: who follows the folder would be
/// called again and again.
Result<net::CertifiedKey> Pki::request(const Identity& identity, const Result<net::CertifiedKey>& existing) const {
  const std::string file = path(identity.name) + ".csr";
  std::string key = linux::read_file(path(identity.name) + ".key").value_or("");
  if (!net::public_key(key).ok()) {
    TRY_ASSIGN(key, net::generate_key());
    TRY(linux::replace_file(path(identity.name) + ".key", key));
  }
  const auto before = net::parse_request(linux::read_file(file).value_or(""));
  if (!before.ok() || !has_subject(*before, identity) || !has_names(*before, identity)) {
    TRY_ASSIGN(const std::string text, net::create_request(key, spec_of(identity)));
    TRY(linux::replace_file(file, text, 0644));
  }
  if (existing.ok() && fits(*existing, identity)) {
    log::warning("A certificate should be renewed by the CA, whose key is kept elsewhere",
                 {{"sign", file}, {"replace", path(identity.name) + ".crt"}});
    return existing;
  }
  return Status(Reason::kForbidden, fmt::format("the key of the certificate authority is kept elsewhere: sign {0}.csr "
                                                "with that CA and store the certificate as {0}.crt",
                                                path(identity.name)));
}

Result<net::CertifiedKey> Pki::ensure(const Identity& identity) {
  // A pair that an interrupted start left half-written is replaced like one that has ended.
  auto existing = load(identity.name);
  if (existing.ok() && still_good(*existing, identity)) return existing;
  if (signer_of(identity).key_pem.empty()) return request(identity, existing);
  // `trireme certs` may be at it as well.
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(folder_));
  existing = load(identity.name);
  if (existing.ok() && still_good(*existing, identity)) return existing;
  return issue(identity, signer_of(identity), cross_of(identity));
}

Result<net::CertifiedKey> Pki::renew(const std::string& name) {
  TRY_ASSIGN(const std::string text, linux::read_file(path(name) + ".crt"));
  TRY_ASSIGN(const net::CertificateInfo info, net::parse_certificate(text));
  Identity identity{.name = name,
                    .common_name = info.common_name,
                    .organizations = info.organizations,
                    .use = info.use,
                    .dns_names = info.dns_names,
                    .ip_addresses = info.ip_addresses};
  if (const auto etcd = load_authority("etcd/ca");
      etcd.ok() && !etcd->key_pem.empty() && net::is_signed_by(text, etcd->certificate_pem)) {
    TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(folder_));
    return issue(identity, *etcd, {});
  }
  const auto front_proxy = net::parse_certificate(front_proxy_authority_.certificate_pem);
  identity.by_front_proxy_authority = front_proxy.ok() && info.issuer_common_name == front_proxy->common_name;
  if (signer_of(identity).key_pem.empty()) {
    return request(identity, Status::not_found("a certificate that is to be replaced does not count"));
  }
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(folder_));
  return issue(identity, signer_of(identity), cross_of(identity));
}

bool Pki::is_current(const std::string& name) const {
  const std::string text = linux::read_file(path(name) + ".crt").value_or("");
  const std::string etcd = net::first_certificate(load_authority("etcd/ca").value_or({}).certificate_pem);
  return net::is_signed_by(text, net::first_certificate(authority_.certificate_pem)) ||
         net::is_signed_by(text, net::first_certificate(front_proxy_authority_.certificate_pem)) ||
         net::is_signed_by(text, etcd);
}

}  // namespace trireme::pki
