#include "pki/rotation.h"

#include <fmt/format.h>
#include <sys/stat.h>

#include <algorithm>
#include <charconv>
#include <utility>
#include <vector>

#include "linux/file.h"
#include "net/jwt.h"
#include "pki/certificates.h"
#include "pki/credentials.h"
#include "process/instance_lock.h"

namespace trireme::pki {
namespace {

constexpr auto kNextAuthorityLifetime = std::chrono::hours(24 * 3650);

std::string text_of(const std::string& file) { return linux::read_file(file).value_or(""); }

bool holds(const std::string& bundle_pem, const std::string& certificate_pem) {
  const auto all = net::split_certificates(bundle_pem);
  return all.ok() && std::ranges::find(*all, certificate_pem) != all->end();
}

/// "kubernetes-2" after "kubernetes": two authorities of one name could not be told apart.
std::string next_name(std::string name) {
  const size_t dash = name.rfind('-');
  int number = 1;
  if (dash != std::string::npos) {
    const char* end = name.data() + name.size();
    const auto [rest, error] = std::from_chars(name.data() + dash + 1, end, number);
    if (error == std::errc() && rest == end && number > 0) {
      name.resize(dash);
    } else {
      number = 1;
    }
  }
  return fmt::format("{}-{}", name, number + 1);
}

net::CertifiedKey authority_of(const Pki& pki, const std::string& name) {
  if (name == kEtcdAuthority) return pki.load_authority(name).value_or({});
  return name == "ca" ? pki.authority() : pki.front_proxy_authority();
}

Status not_now(std::string_view what) {
  return Status(Reason::kConflict, fmt::format("the rotation of {} is at another step", what));
}

/// Of public keys, the first being the one that signs.
std::string key_bundle(const std::vector<std::string>& keys) {
  std::string text;
  for (const std::string& key : keys) text += key;
  return text;
}

}  // namespace

RotationStep account_key_step(const Pki& pki) {
  const std::string next = text_of(pki.path("sa-next.key"));
  if (!next.empty() && next != pki.service_account_key_pem()) {
    const auto its_half = net::public_key(next);
    const auto& accepted = pki.accepted_account_keys();
    if (its_half.ok() && std::ranges::find(accepted, *its_half) != accepted.end()) return RotationStep::kTrusted;
    return accepted.size() > 1 ? RotationStep::kSigning : RotationStep::kNone;
  }
  return pki.accepted_account_keys().size() > 1 ? RotationStep::kSigning : RotationStep::kNone;
}

std::string next_account_key_id(const Pki& pki) {
  if (account_key_step(pki) != RotationStep::kTrusted) return {};
  return net::key_id(text_of(pki.path("sa-next.key"))).value_or("");
}

Status trust_next_account_key(Pki& pki) {
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(pki.folder()));
  TRY(pki.reload());
  const RotationStep step = account_key_step(pki);
  if (step == RotationStep::kTrusted) return {};
  if (step != RotationStep::kNone) return not_now("the service account key");
  std::string next = text_of(pki.path("sa-next.key"));
  if (!net::public_key(next).ok() || next == pki.service_account_key_pem()) {
    TRY_ASSIGN(next, net::generate_rsa_key());
    TRY(linux::replace_file(pki.path("sa-next.key"), next));
  }
  TRY_ASSIGN(std::string its_half, net::public_key(next));
  std::vector<std::string> accepted = pki.accepted_account_keys();
  accepted.push_back(std::move(its_half));
  TRY(linux::replace_file(pki.path("sa.pub"), key_bundle(accepted), 0644));
  return pki.reload();
}

Status sign_with_next_account_key(Pki& pki) {
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(pki.folder()));
  TRY(pki.reload());
  const RotationStep step = account_key_step(pki);
  if (step == RotationStep::kNone) return not_now("the service account key");
  // Written, not renamed: its date tells since when it signs.
  if (step == RotationStep::kTrusted) {
    TRY(linux::replace_file(pki.path("sa.key"), text_of(pki.path("sa-next.key"))));
  }
  TRY(pki.reload());
  const std::string bundle = key_bundle(pki.accepted_account_keys());
  if (text_of(pki.path("sa.pub")) != bundle) TRY(linux::replace_file(pki.path("sa.pub"), bundle, 0644));
  return linux::remove_tree(pki.path("sa-next.key"));
}

Status drop_earlier_account_keys(Pki& pki) {
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(pki.folder()));
  TRY(pki.reload());
  if (account_key_step(pki) == RotationStep::kTrusted) return not_now("the service account key");
  TRY(linux::replace_file(pki.path("sa.pub"), pki.accepted_account_keys().front(), 0644));
  return pki.reload();
}

WallTime account_key_signs_since(const Pki& pki) {
  struct stat about {};
  if (::stat(pki.path("sa.key").c_str(), &about) != 0) return {};
  return WallTime(Seconds(about.st_mtim.tv_sec));
}

RotationStep authority_step(const Pki& pki, const std::string& name) {
  const net::CertifiedKey authority = authority_of(pki, name);
  const auto next = pki.load(name + "-next");
  if (next.ok() && next->key_pem != authority.key_pem && holds(authority.certificate_pem, next->certificate_pem)) {
    return RotationStep::kTrusted;
  }
  // A bundle may always have held more, such as the root of an authority of the operator's.
  const bool under_way = linux::exists(pki.path(name + "-old.crt"));
  return under_way && authority.certificate_pem != text_of(pki.path(name + "-old.crt")) ? RotationStep::kSigning
                                                                                        : RotationStep::kNone;
}

std::string next_authority_pem(const Pki& pki, const std::string& name) {
  return authority_step(pki, name) == RotationStep::kTrusted ? text_of(pki.path(name + "-next.crt")) : std::string();
}

Status trust_next_authority(Pki& pki, const std::string& name) {
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(pki.folder()));
  TRY(pki.reload());
  const RotationStep step = authority_step(pki, name);
  if (step == RotationStep::kTrusted) return {};
  if (step != RotationStep::kNone) return not_now("the CA");
  const net::CertifiedKey authority = authority_of(pki, name);
  if (authority.key_pem.empty()) {
    return Status(Reason::kForbidden,
                  fmt::format("the key of the CA is kept elsewhere: append the certificate of the next one to "
                              "{}.crt, and replace the certificates in {} one after the other",
                              pki.path(name), pki.folder()));
  }
  auto next = pki.load(name + "-next");
  if (!next.ok()) {
    TRY_ASSIGN(const net::CertificateInfo info, net::parse_certificate(authority.certificate_pem));
    const WallTime now = pki.clock().now();
    next = net::create_authority(next_name(info.common_name), now - kAuthorityBackdate, now + kNextAuthorityLifetime);
    TRY(next.status());
    TRY(pki.save(name + "-next", *next));
  }
  // Those who trust an authority before the present one follow the whole way.
  TRY_ASSIGN(std::string cross, net::cross_sign(authority, next->certificate_pem));
  const std::string before = text_of(pki.path(name + "-cross.crt"));
  const auto vouched_for = net::public_key(before);
  const auto signing = net::public_key(authority.certificate_pem);
  if (vouched_for.ok() && signing.ok() && *vouched_for == *signing) cross += before;
  // All clients of etcd are servers of the cluster, which get both authorities first.
  if (name != kEtcdAuthority) TRY(linux::replace_file(pki.path(name + "-next-cross.crt"), cross, 0644));
  TRY(linux::replace_file(pki.path(name + "-old.crt"), authority.certificate_pem, 0644));
  TRY(linux::replace_file(pki.path(name) + ".crt", authority.certificate_pem + next->certificate_pem, 0644));
  return pki.reload();
}

Status sign_with_next_authority(Pki& pki, const std::string& name) {
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(pki.folder()));
  TRY(pki.reload());
  const RotationStep step = authority_step(pki, name);
  if (step == RotationStep::kNone) return not_now("the CA");
  const std::string cross = text_of(pki.path(name + "-next-cross.crt"));
  // It is taken for the signer's only when it fits, so that it may come first.
  if (!cross.empty()) TRY(linux::replace_file(pki.path(name + "-cross.crt"), cross, 0644));
  if (step == RotationStep::kTrusted) {
    TRY(linux::replace_file(pki.path(name) + ".key", text_of(pki.path(name + "-next.key"))));
  }
  TRY(pki.reload());
  // Other programs expect the one that signs first.
  const std::string bundle = authority_of(pki, name).certificate_pem;
  if (text_of(pki.path(name) + ".crt") != bundle) TRY(linux::replace_file(pki.path(name) + ".crt", bundle, 0644));
  for (const char* rest : {"-next-cross.crt", "-next.crt", "-next.key"}) TRY(linux::remove_tree(pki.path(name + rest)));
  return {};
}

Status drop_earlier_authority(Pki& pki, const std::string& name) {
  TRY_ASSIGN(const process::InstanceLock lock, process::InstanceLock::take(pki.folder()));
  TRY(pki.reload());
  if (authority_step(pki, name) != RotationStep::kSigning) return not_now("the CA");
  TRY(linux::replace_file(pki.path(name) + ".crt", net::first_certificate(authority_of(pki, name).certificate_pem),
                          0644));
  // Last: it tells that a rotation is under way. The cross certificate stays for those who have not noticed it.
  TRY(linux::remove_tree(pki.path(name + "-old.crt")));
  return pki.reload();
}

Status renew_outdated(Pki& pki, const std::string& data_dir) {
  for (const KeptCertificate& each : kept_certificates(data_dir)) {
    constexpr std::string_view kEnd = ".kubeconfig";
    if (each.info.is_ca) continue;
    const bool in_kubeconfig = each.name.ends_with(kEnd);
    const std::string pair = in_kubeconfig ? each.name.substr(0, each.name.size() - kEnd.size()) : each.name;
    if (!linux::exists(pki.path(pair) + ".crt")) continue;
    if (!pki.is_current(pair)) {
      TRY(renew_certificate(pki, data_dir, each.name));
    } else if (in_kubeconfig) {
      TRY(refresh_kubeconfig(pki, each.file, pair));
    }
  }
  return {};
}

}  // namespace trireme::pki
